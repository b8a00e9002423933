"""Stored objects and older functions go on knowing a class that is defined again as it was."""

import subprocess
import sys

CLASSES = """
import dataclasses, enum, sys
import cloudburst_nb as cb

CELL = '''
class Color(enum.Enum):
    RED = 1

class TooRed(Exception):
    pass

@dataclasses.dataclass(frozen=True)
class Pixel:
    color: Color
'''
exec(CELL)

def is_red(pixel):
    return isinstance(pixel, Pixel) and pixel.color is Color.RED
"""


def run(program, *arguments):
    command = [sys.executable, "-c", CLASSES + program, *map(str, arguments)]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=120).stdout.split()


def test_the_next_kernel_and_its_functions_know_what_was_stored(tmp_path):
    run("cb.up(state_dir=sys.argv[1]); cb.put('pixel', Pixel(Color.RED))", tmp_path)
    program = """
cb.up(state_dir=sys.argv[1])
print(cb.get('pixel') == Pixel(Color.RED), cb.function(is_red)(cb.ref('pixel')).get())
"""
    assert run(program, tmp_path) == ["True", "True"]


def test_functions_need_not_be_registered_again_after_the_cell_of_their_classes_has_run():
    program = """
def make():
    return Pixel(Color.RED)

def refuse():
    raise TooRed

asks, makes, refuses = map(cb.function, (is_red, make, refuse))
for _ in range(3):
    print(asks(Pixel(Color.RED)).get(), makes().get() == Pixel(Color.RED))
    print(isinstance(refuses().exception(), TooRed))
    exec(CELL)
"""
    assert run(program) == ["True"] * 9
