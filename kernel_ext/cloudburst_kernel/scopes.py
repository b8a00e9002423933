"""What belongs to a cell itself, and where a cell in body form takes its variables for the notebook's.

Law: trees in, texts out. What a plain cell assigns is the notebook's; in body form it is the function's, and
begins without a value. Only what is sure to go wrong is told.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator

Definition = ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef


def own_nodes(tree: ast.AST) -> Iterator[ast.AST]:
    """The nodes that run as part of ``tree`` itself, not of a function or class inside it."""
    for node in ast.iter_child_nodes(tree):
        yield node
        if not isinstance(node, Definition | ast.Lambda):
            yield from own_nodes(node)


def mistakes(function: ast.AST) -> Iterator[tuple[int, str]]:
    """Those of the function that a cell has become: the line of each, and what to say.

    Examples
    --------
    >>> [line for line, _ in mistakes(ast.parse("def f(x):\\n    x += 1\\n    y += x").body[0])]
    [3]
    """
    own = list(own_nodes(function))
    shared = {name for node in own if isinstance(node, ast.Global) for name in node.names}
    updates = [target for node in own for target in _updated_by(node) if target.id not in shared]
    others = set(ast.walk(function)).difference(updates, [function])
    begun = {name for node in others for name in _bound_by(node)}
    for target in updates:
        if target.id not in begun:
            yield (
                target.lineno,
                (
                    f"{target.id!r} has no value yet: in body form what the cell assigns is its own, not the "
                    "notebook's. Make it a parameter, or assign to another name"
                ),
            )
    variables = _variables(own) - shared
    for node in ast.walk(function):
        if isinstance(node, ast.Global) and (names := variables.intersection(node.names)):
            yield (
                node.lineno,
                f"in body form {min(names)!r} is the cell's, not the notebook's: write nonlocal",
            )


def _variables(own: list[ast.AST]) -> set[str]:
    """Those that are assigned among these nodes; a comprehension keeps its own."""
    kept = {part for node in own if isinstance(node, ast.comprehension) for part in ast.walk(node.target)}
    return {node.id for node in own if isinstance(node, ast.Name) and _bound_by(node) and node not in kept}


def _updated_by(node: ast.AST) -> list[ast.Name]:
    """The variables that a statement assigns, and cannot without having read them: ``x = x + 1``."""
    if isinstance(node, ast.AugAssign):
        return [node.target] if isinstance(node.target, ast.Name) else []
    if not isinstance(node, ast.Assign | ast.AnnAssign) or node.value is None:
        return []
    read = set(_surely_read(node.value))
    targets = node.targets if isinstance(node, ast.Assign) else [node.target]
    return [target for target in targets if isinstance(target, ast.Name) and target.id in read]


def _surely_read(node: ast.AST) -> Iterator[str]:
    if isinstance(node, ast.Name):
        yield node.id
    elif not isinstance(node, ast.IfExp | ast.BoolOp | ast.Lambda) and not hasattr(node, "generators"):
        for inner in ast.iter_child_nodes(node):
            yield from _surely_read(inner)


def _bound_by(node: ast.AST) -> list[str]:
    """The names that a node may give a value, in whatever scope."""
    if isinstance(node, ast.Name):
        return [node.id] if isinstance(node.ctx, ast.Store) else []
    fields = () if isinstance(node, ast.keyword) else ("arg", "name", "asname", "rest")
    return [name.partition(".")[0] for each in fields if isinstance(name := getattr(node, each, None), str)]
