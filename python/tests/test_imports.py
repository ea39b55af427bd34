"""The package's modules don't import each other in a circle. Imports for type checkers and inside functions count too."""

from __future__ import annotations

import ast
import graphlib
import importlib.util
import unittest
from collections.abc import Iterator, Mapping
from pathlib import Path

PACKAGE = Path(__file__).parent.parent / "exonode"


def imported(module: str, sources: Mapping[str, str]) -> Iterator[str]:
    """Yields the modules that a module imports. In sources, a package has the name of its __init__."""
    package = module.rpartition(".")[0]
    for node in ast.walk(ast.parse(sources[module])):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            origin = importlib.util.resolve_name("." * node.level + (node.module or ""), package)
            for alias in node.names:
                inner = f"{origin}.{alias.name}"
                yield inner if inner in sources or f"{inner}.__init__" in sources else origin


def circle(sources: Mapping[str, str]) -> list[str]:
    """Returns the modules of one circle, each of which imports the next, or an empty list."""
    graph: graphlib.TopologicalSorter[str] = graphlib.TopologicalSorter()
    for module in sources:
        for name in imported(module, sources):
            graph.add(module, name if name in sources else f"{name}.__init__")
    try:
        graph.prepare()
    except graphlib.CycleError as error:
        return list(reversed(error.args[1]))
    return []


class Imports(unittest.TestCase):
    def test_package_has_no_circle(self) -> None:
        sources = {".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts): path.read_text(encoding="utf-8")
                   for path in PACKAGE.rglob("*.py")}
        self.assertIn("exonode._errors", set(imported("exonode._client", sources)))
        self.assertEqual(circle(sources), [])

    def test_every_form_of_import_counts(self) -> None:
        others = {"p.__init__": "from .a import A", "p.a": "from . import b"}
        self.assertEqual(circle({**others, "p.b": "import json"}), [])
        for source in ("from .a import A", "from . import a", "from . import A", "from p.a import A", "from p import a",
                       "import p", "import p.a", "if TYPE_CHECKING:\n    from .a import A", "def f():\n    from . import a"):
            with self.subTest(source):
                self.assertIn("p.b", circle({**others, "p.b": source}))


if __name__ == "__main__":
    unittest.main()
