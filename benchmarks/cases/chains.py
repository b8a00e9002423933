"""Functions of functions: chains, fan-out and fan-in."""

from __future__ import annotations

from benchmarks.case import Case, Effort, Row, cases_of, messages_limit

GROUP = "Compositions"
LENGTHS = (1, 2, 5, 10, 20)
HOPS = (2, 20)
"""What a further hop takes is measured between chains of these lengths."""
HOP = "each further hop"
WIDTH = 10
APART = {"policy": "round-robin"}
COMPILED = "Ray, compiled graph"
ON_TWO = "cloudburst-nb, on two executors in turn"
OURS_ALONE = (
    ("the same by the original's client", "as_the_original"),
    ("a chain of two that reads a key", "stateful_chain"),
    ("a chain of two with a model that was built from the store", "serving_chain"),
    ("a diamond whose branches read a key", "stateful_diamond"),
    ("a chain of two whose second step has a reference", "referring_chain"),
    ("a chain of two with an output key", "keyed_chain"),
)


@cases_of
def chains(effort: Effort) -> list[Case]:
    """A chain stays on one executor by locality; round-robin sends each link to the other one."""
    composed = Case(
        GROUP,
        "square(increment(x))",
        "square_increment",
        rows=(
            Row("cloudburst", "square_increment", label=ON_TWO, options=APART),
            Row("ray", "compiled_square_increment", label=COMPILED),
        ),
        rounds=effort.more_rounds,
        **messages_limit("ring", 2),
    )
    hop = Case(
        GROUP,
        HOP,
        "further_hop",
        HOPS,
        rows=(Row("ray", "compiled_further_hop", HOPS, COMPILED),),
        peers=not effort.quick,
        bare=True,
        options=APART,
        rounds=effort.more_rounds,
        **messages_limit("further_process", *HOPS),
    )
    alone = [Case(GROUP, *each, peers=False, **messages_limit("ring", 2)) for each in OURS_ALONE]
    return [composed, *alone, *[_chain(length) for length in LENGTHS], hop, _fan(effort)]


def _chain(length: int) -> Case:
    return Case(
        GROUP,
        f"chain of {length}",
        "chain",
        (length,),
        rows=(
            Row("cloudburst", "chain", (length,), ON_TWO, APART),
            Row("ray", "compiled_chain", (length,), COMPILED),
        ),
        series="chain length",
        size=length,
        **messages_limit("ring", length),
    )


def _fan(effort: Effort) -> Case:
    name, limit = f"{WIDTH} at once and their sum", messages_limit("scatter", WIDTH)
    rows = Row("cloudburst", "fan", (WIDTH,), ON_TWO, APART), Row("ray", "compiled_fan", (WIDTH,), COMPILED)
    return Case(GROUP, name, "fan", (WIDTH,), rows=rows, rounds=effort.more_rounds, **limit)
