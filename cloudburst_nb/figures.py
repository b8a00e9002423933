"""What a figure of matplotlib or Plotly shows: two with equal data count as equal, whatever their pixels.

Law: a figure in, plain lists, numbers and arrays out. Fonts, colours and sizes are no data, unless they tell
points apart; titles, labels, limits, lines, points, areas, images, texts and tables are. So are categories
and ticks that were given, but not those that matplotlib chooses, by the room that there is. Of Plotly's, all
counts but the template.
"""

from __future__ import annotations

import base64
import contextlib
from typing import Any

from cloudburst_runtime.imported import imported


def is_figure(value: object) -> bool:
    """Whether a value is a matplotlib figure; matplotlib is not loaded for this."""
    module = imported("matplotlib.figure", "Figure")
    return module is not None and isinstance(value, module.Figure)


def is_drawing(value: object) -> bool:
    """Whether a value is a part of matplotlib's figures, or a figure, also one of Plotly."""
    module = imported("matplotlib.artist", "Artist")
    return (module is not None and isinstance(value, module.Artist)) or _is_plotlys(value)


def _is_plotlys(value: object) -> bool:
    module = imported("plotly.basedatatypes", "BaseFigure")
    return module is not None and isinstance(value, module.BaseFigure)


def of_plotly(figure: Any) -> Any:
    """The data of a figure as Plotly sends it to a page.

    Examples
    --------
    >>> of_plotly({"data": [{"y": {"dtype": "u1", "bdata": "AQI="}}], "layout": {"template": "dark"}})
    {'data': [{'y': array([1., 2.])}], 'layout': {}}
    """
    data = _decoded(figure)
    if isinstance(data, dict) and isinstance(data.get("layout"), dict):
        data["layout"].pop("template", None)
        data.pop("config", None)
    return data


def _decoded(part: Any) -> Any:
    if isinstance(part, list | tuple):
        return [*map(_decoded, part)]
    if not isinstance(part, dict):
        return part
    if "bdata" in part:
        import numpy as np

        with contextlib.suppress(KeyError, TypeError, ValueError):
            shape = [*map(int, str(part.get("shape", -1)).split(","))]
            return _array(np.frombuffer(base64.b64decode(part["bdata"]), part["dtype"]).reshape(shape))
    return {name: _decoded(each) for name, each in part.items()}


def data_of(artist: Any) -> dict[str, Any] | None:
    """The data of a figure, for each of its axes, or of axes alone; None of all else.

    Examples
    --------
    >>> from matplotlib.figure import Figure
    >>> figure = Figure()
    >>> lines = figure.subplots().plot([1, 2], [3, 4])
    >>> data_of(figure)["axes"][0]["lines"][0]["y"].tolist()
    [3.0, 4.0]
    """
    if _is_plotlys(artist):
        return dict(of_plotly(artist.to_dict()))
    if is_figure(artist):
        title = artist.get_suptitle()
        words = _if_any(
            texts=[text.get_text() for text in artist.texts if text.get_text() != title],
            legends=[_legend(legend) for legend in artist.legends],
        )
        return {"title": title, "axes": [_axes(axes) for axes in artist.get_axes()], **words}
    return _axes(artist) if hasattr(artist, "get_xlim") else None


def _axes(axes: Any) -> dict[str, Any]:
    legend = axes.get_legend()
    return {
        "title": [axes.get_title(loc) for loc in ("left", "center", "right")],
        "labels": [axes.get_xlabel(), axes.get_ylabel()],
        "limits": [[float(limit) for limit in limits] for limits in (axes.get_xlim(), axes.get_ylim())],
        "scales": [axes.get_xscale(), axes.get_yscale()],
        "lines": [_line(line) for line in axes.get_lines()],
        "points": [_collection(each) for each in axes.collections],
        "areas": [_patch(patch) for patch in axes.patches],
        "images": [_array(image.get_array()) for image in axes.images],
        "texts": [[text.get_text(), *map(_number, text.get_position())] for text in axes.texts],
        "legend": [] if legend is None else _legend(legend),
        **_if_any(
            xticks=_ticks(axes.xaxis),
            yticks=_ticks(axes.yaxis),
            z=_depth(axes),
            tables=[_table(each) for each in axes.tables],
        ),
    }


def _if_any(**parts: list[Any]) -> dict[str, Any]:
    """Most figures have none of them."""
    return {name: part for name, part in parts.items() if part}


def _legend(legend: Any) -> list[str]:
    return [text.get_text() for text in legend.get_texts()]


def _ticks(axis: Any) -> list[list[Any]]:
    from matplotlib.category import StrCategoryLocator
    from matplotlib.ticker import FixedLocator

    if not isinstance(axis.get_major_locator(), FixedLocator | StrCategoryLocator):
        return []
    places = axis.get_majorticklocs()
    labels = axis.get_major_formatter().format_ticks(places)
    return [[_number(place), str(label)] for place, label in zip(places, labels, strict=True)]


def _depth(axes: Any) -> list[Any]:
    """The third axis, if there is one, and the lines along it."""
    if not hasattr(axes, "zaxis"):
        return []
    lines = [_array(line.get_data_3d()[2]) for line in axes.get_lines() if hasattr(line, "get_data_3d")]
    return [axes.get_zlabel(), [float(limit) for limit in axes.get_zlim()], _ticks(axes.zaxis), lines]


def _table(table: Any) -> list[list[Any]]:
    return [[*place, cell.get_text().get_text()] for place, cell in sorted(table.get_celld().items())]


def _line(line: Any) -> dict[str, Any]:
    return {"label": str(line.get_label()), "x": _array(line.get_xdata()), "y": _array(line.get_ydata())}


def _collection(each: Any) -> dict[str, Any]:
    paths = [_array(path.vertices) for path in each.get_paths()]
    values = each.get_array()
    return {
        "at": _array(each.get_offsets()),
        "paths": paths,
        "values": None if values is None else _array(values),
        **_marks(each),
    }


def _marks(each: Any) -> dict[str, Any]:
    """What tells the points of a flat scatter plot apart. In depth, colours are shaded and sorted."""
    if type(each).__name__ != "PathCollection":
        return {}
    marks = {"sizes": each.get_sizes()}
    if each.get_array() is None:  # else they follow from that, once it is drawn
        marks |= {"colours": each.get_facecolor(), "edges": each.get_edgecolor()}
    return {name: _array(part) for name, part in marks.items() if len(part) > 1 and (part != part[0]).any()}


def _patch(patch: Any) -> dict[str, Any]:
    path = patch.get_patch_transform().transform_path(patch.get_path())
    return {"label": str(patch.get_label()), "outline": _array(path.vertices)}


def _array(values: Any) -> Any:
    """As an array of numbers where it is one (also of a masked one: what is masked is nan)."""
    import numpy as np

    if isinstance(values, np.ma.MaskedArray) and values.dtype.kind == "f":
        values = values.filled(np.nan)
    found = np.asarray(values)
    return found.astype(float) if found.dtype.kind in "iuf" else found


def _number(value: Any) -> Any:
    try:
        return float(value)
    except (TypeError, ValueError):  # a date, or a category
        return str(value)
