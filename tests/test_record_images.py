"""Where two images of Pillow differ; matplotlib brings that along."""

from __future__ import annotations

import io
import pickle
from typing import Any

import pytest
from PIL import Image

from cloudburst_nb.content import content_of
from cloudburst_nb.records.difference import Tolerance
from tests.test_record_arrays import told

MODES = ["1", "L", "LA", "P", "PA", "RGB", "RGBA", "CMYK", "YCbCr", "HSV", "I", "I;16", "I;16B", "F"]


def dotted(mode: str, shade: Any) -> Image.Image:
    image = Image.new(mode, (60, 40))
    image.putpixel((5, 2), shade)
    return image


def test_a_difference_is_told_by_row_column_and_band() -> None:
    old, new = dotted("RGB", (0, 7, 0)), dotted("RGB", (0, 9, 0))
    assert told(old, new) == ["[2, 5, 1]: 7 → 9 (1 of 7,200 elements differ, by at most 2)"]
    assert told(old, new, Tolerance(absolute=2)) == []


@pytest.mark.parametrize("mode", MODES)
def test_one_pixel_counts_and_a_pickle_changes_nothing(mode: str) -> None:
    image = dotted(mode, 1)
    assert told(image, dotted(mode, 0))
    assert content_of(pickle.loads(pickle.dumps(image))).digest == content_of(image).digest


def test_the_same_numbers_in_another_mode_or_with_other_notes_are_another_image() -> None:
    assert told(dotted("RGB", 1), dotted("HSV", 1)) == [".mode: 'RGB' → 'HSV'"]
    noted = dotted("RGB", 1)
    noted.info["dpi"] = (300, 300)
    assert told(dotted("RGB", 1), noted) == [".info['dpi']: nothing → (300, 300)"]


def test_no_tolerance_holds_for_the_codes_of_a_palette_and_its_colours_count() -> None:
    assert told(dotted("P", 1), dotted("P", 2), Tolerance(absolute=5))
    red, blue = dotted("P", 0), dotted("P", 0)
    red.putpalette([255, 0, 0])
    blue.putpalette([0, 0, 255])
    assert told(red, blue)


def test_an_opened_file_goes_by_its_pixels_whatever_its_compression() -> None:
    def opened(shade: int, level: int) -> Image.Image:
        dotted("L", shade).save(file := io.BytesIO(), "png", compress_level=level)
        return Image.open(file)

    assert told(opened(1, 0), opened(1, 9)) == []
    assert told(opened(1, 0), opened(3, 0))[0].startswith("[2, 5]: 1 → 3")
    assert told(opened(1, 0), pickle.loads(pickle.dumps(opened(1, 0)))) == []
