"""Checks each row of the manual's page on limits against the constants in the source: check_limits.py

A row ends with a comment, which readers do not see. It gives the value of each number in the row's second cell:

    <!-- FILE: NAME -->             a Rust or JavaScript constant. A range or a tuple stands for two numbers
    <!-- FILE: NAME.field -->       a field. NAME.0 is the first item or argument. Arithmetic works too
    <!-- FILE: NAME, OTHER -->      two numbers
    <!-- FILE: NAME in bytes -->    the unit, if neither the type nor the name has it
    <!-- FILE OTHER_FILE: NAME -->  further files, for the constants that FILE imports
    <!-- option -->                 an option sets the limit, and the cell has no number
    <!-- unchecked: REASON -->      the limit has no constant. test_limits.py lists these rows

The cell "1/4" matches a divisor of 4.
"""

import ast
import operator
import re
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import timedelta
from fractions import Fraction
from itertools import pairwise
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
PAGE = "docs/reference/limits.md"

# Each unit's size, in the base unit of its kind.
SIZES: dict[str, dict[str, int]] = {
    "count": {"": 1},
    "µs": {"µs": 1, "ms": 10**3, "s": 10**6, "minute": 60 * 10**6, "hour": 3_600 * 10**6, "day": 86_400 * 10**6},
    "bytes": {"byte": 1, "KiB": 2**10, "MiB": 2**20, "GiB": 2**30, "kB": 10**3, "MB": 10**6, "GB": 10**9},
    "characters": {"character": 1},
    "bit/s": {"bit/s": 1, "kbit/s": 10**3, "Mbit/s": 10**6},
    "cdB": {"cdB": 1, "dB": 100},
    "%": {"%": 1},
}
UNITS = {unit: (kind, size) for kind, sizes in SIZES.items() for unit, size in sizes.items()}
# The words that give a constant's unit in its name. The first match counts.
NAME_UNITS = {
    "KBIT_PER_S": "kbit/s",
    "BYTES": "byte",
    "KIB": "KiB",
    "MIB": "MiB",
    "CHARS": "character",
    "PERCENT": "%",
    "CDB": "cdB",
    "PER_S": "",
    "US": "µs",
    "MS": "ms",
    "S": "s",
    "DAYS": "day",
}
DURATIONS = {"from_millis": "milliseconds", "from_secs": "seconds", "from_mins": "minutes", "from_hours": "hours"}
OPERATORS: dict[type[ast.operator], Callable[[Any, Any], int | timedelta]] = {
    ast.Add: operator.add,
    ast.Sub: operator.sub,
    ast.Mult: operator.mul,
    ast.Div: operator.floordiv,
    ast.LShift: operator.lshift,
}
# These turn the Rust that constants use into Python.
REWRITES = [
    (r"//.*", ""),
    (r"\s+", " "),
    (r" as \w+", ""),
    (r"i32::MAX", str(2**31 - 1)),
    (r"\w+::", ""),
    (r"\.\.=", ", "),
    (r"\w+ \{(.*)\}", r"struct(\1)"),
    (r"(\w+): ", r"\1="),
    (r"(?<=[A-Z])\.(\d)", r"[\1]"),
]
ROW = re.compile(r"\| (?P<what>[^|]+) \| (?P<limit>[^|]+) \| [^|]+ \|(?: <!-- (?P<reference>.+) -->)?")
NUMBER = re.compile(r"(?:1/)?(−?\d+(?:,\d{3})*(?:\.\d+)?)(?: ([\w/%]+))?")


class LimitError(Exception):
    pass


@dataclass(frozen=True)
class Quantity:
    amount: Fraction
    base_unit: str

    @classmethod
    def parse(cls, number: int | str, unit: str) -> "Quantity":
        """A word that is no unit, such as "tracks", makes a count."""
        base_unit, size = UNITS.get(unit) or UNITS.get(unit.removesuffix("s")) or UNITS[""]
        return cls(Fraction(number) * size, base_unit)

    def __str__(self) -> str:
        sizes = SIZES[self.base_unit]
        unit = max((unit for unit in sizes if self.amount % sizes[unit] == 0), key=lambda unit: sizes[unit])
        return f"{int(self.amount / sizes[unit]):,} {unit}".strip()


def parse_expression(text: str) -> ast.expr:
    python = text
    for pattern, replacement in REWRITES:
        python = re.sub(pattern, replacement, python)
    try:
        return ast.parse(python.strip(), mode="eval").body
    except SyntaxError:
        raise LimitError(f"cannot evaluate {text}") from None


class Constants:
    """The constants of some source files. A name belongs to the first file that defines it."""

    def __init__(self, root: Path, files: list[str]) -> None:
        if missing := [file for file in files if not (root / file).is_file()]:
            raise LimitError(f"{missing[0]} does not exist")
        self.sources = {file: (root / file).read_text("utf-8") for file in files}

    def definition(self, name: str) -> ast.expr:
        pattern = rf"^ *(?:pub\S* |export )?(?:const|static) {name}(?:: [^=]+)? =\s([^;]+);"
        for file, source in self.sources.items():
            found = re.findall(pattern, source, re.MULTILINE)
            if len(found) > 1:
                raise LimitError(f"{file} defines {name} more than once")
            if found:
                return parse_expression(found[0])
        raise LimitError(f"no constant {name} in {' or '.join(self.sources)}")

    def resolve(self, node: ast.expr) -> ast.expr:
        """Follows names, fields and indexes to the expression that they stand for."""
        match node:
            case ast.Name(name):
                return self.resolve(self.definition(name))
            case ast.Attribute(owner, field) if isinstance(struct := self.resolve(owner), ast.Call):
                for keyword in struct.keywords:
                    if keyword.arg == field:
                        return self.resolve(keyword.value)
            case ast.Subscript(owner, ast.Constant(int(index))):
                match self.resolve(owner):
                    case ast.Tuple(items) | ast.List(items) | ast.Call(_, items) if index < len(items):
                        return self.resolve(items[index])
        return node

    def evaluate(self, node: ast.expr) -> int | timedelta:
        match self.resolve(node):
            case ast.Constant(int(number)):
                return number
            case ast.UnaryOp(ast.USub(), operand):
                return -self.evaluate(operand)
            case ast.BinOp(left, op, right) if type(op) in OPERATORS:
                return OPERATORS[type(op)](self.evaluate(left), self.evaluate(right))
            case ast.Call(ast.Name(function), [argument]) if function in DURATIONS:
                return OPERATORS[ast.Mult](timedelta(**{DURATIONS[function]: 1}), self.evaluate(argument))
            case ast.Call(ast.Name("const_new"), [permits]):
                return self.evaluate(permits)
            case other:
                raise LimitError(f"cannot evaluate {ast.unparse(other)}")

    def quantities(self, term: str) -> Iterator[Quantity]:
        expression, _, unit = term.partition(" in ")
        if not re.search("[A-Z]", expression):
            raise LimitError(f"{expression} names no constant")
        node = self.resolve(parse_expression(expression))
        for item in node.elts if isinstance(node, ast.Tuple) else [node]:
            value = self.evaluate(item)
            if isinstance(value, timedelta):
                yield Quantity.parse(value // timedelta(microseconds=1), "µs")
            else:
                yield Quantity.parse(value, unit or unit_in_name(expression))


def unit_in_name(expression: str) -> str:
    words = re.sub(r"\W", "_", f"_{expression.upper()}_")
    return next((unit for word, unit in NAME_UNITS.items() if f"_{word}_" in words), "")


def check_row(root: Path, line: str) -> None:
    row = ROW.fullmatch(line)
    if not row:
        raise LimitError("a row needs three cells, and then its reference")
    limit, reference = row["limit"], row["reference"]
    if not reference:
        raise LimitError("the row has no reference: add <!-- FILE: CONSTANT --> after its last cell")
    if ";" in limit:
        raise LimitError("give each limit its own row")
    stated = [Quantity.parse(n.replace(",", "").replace("−", "-"), unit) for n, unit in NUMBER.findall(limit)]
    if reference == "option":
        if stated or "`--" not in limit:
            raise LimitError("the cell must name an option, and have no number")
    elif not reference.startswith("unchecked: "):
        files, _, terms = reference.partition(": ")
        constants = Constants(root, files.split())
        actual = [quantity for term in terms.split(", ") for quantity in constants.quantities(term)]
        if stated != actual:
            raise LimitError(f"the page has {limit}, but {terms} is {', '.join(map(str, actual))}")


def rows(page: str) -> Iterator[tuple[int, str]]:
    """The rows of all tables with their line numbers, except the headers."""
    for number, (line, following) in enumerate(pairwise([*page.splitlines(), ""]), start=1):
        if line.lstrip().startswith("|") and not line.startswith("|---") and not following.startswith("|---"):
            yield number, line


def problems(root: Path, page: str) -> list[str]:
    found = []
    for number, line in rows(page):
        try:
            check_row(root, line)
        except LimitError as error:
            found.append(f"{PAGE}:{number}: {error}")
    return found


if __name__ == "__main__":
    sys.exit("\n".join(problems(ROOT, (ROOT / PAGE).read_text("utf-8"))) or 0)
