"""Reads calls.txt, the table of `scripts/bench everything`. Its first lines describe its format."""

import re
from dataclasses import dataclass, field
from pathlib import Path

TABLE = Path(__file__).with_suffix(".txt")


@dataclass(frozen=True)
class Kind:
    description: str
    # The node's CPU time in the large station.
    target_ms: int | None


KINDS = {
    "item": Kind("reading or changing one item", 20),
    "page": Kind("a page of a list, a queue, a search", 50),
    "tracks": Kind("listing all tracks", 500),
    "shows": Kind("applying all shows", 1000),
    "edit": Kind("an edit of one track while the mounts play", 20),
    "bulk": Kind("reports, uploads, backups, logins and changes of many items", None),
}
# A line of this kind prepares or undoes a call, and is not measured.
STEP = "step"
OPTIONS = {"as", "expect", "header", "hold", "read", "save", "until", "upload"}


@dataclass(frozen=True, eq=False)
class Call:
    kind: str
    # A radioctl command line, or a method with a target and an optional body.
    request: str
    options: dict[str, str]

    @property
    def target_ms(self) -> int | None:
        return None if self.kind == STEP else KINDS[self.kind].target_ms

    @property
    def may_write(self) -> bool:
        return not self.request.startswith("GET ") and "read" not in self.options


@dataclass
class Group:
    """Calls that depend on each other, in their order."""

    name: str
    is_repeatable: bool
    calls: list[Call] = field(default_factory=list)

    @property
    def may_write(self) -> bool:
        return any(call.may_write for call in self.calls)


def parse_call(line: str) -> Call:
    head, *clauses = (part.strip() for part in line.split(" | "))
    kind, request = head.split(maxsplit=1)
    options = {name: value for name, _, value in (clause.partition(" ") for clause in clauses)}
    if kind not in {*KINDS, STEP} or options.keys() - OPTIONS:
        raise SystemExit(f"{TABLE.name} has an unknown kind or option in: {line}")
    return Call(kind, request, options)


def read_groups() -> list[Group]:
    groups = []
    for line in TABLE.read_text().splitlines():
        if heading := re.fullmatch(r"\[(.+)\]( once)?", line):
            groups.append(Group(heading[1], is_repeatable=not heading[2]))
        elif line and not line.startswith("#"):
            groups[-1].calls.append(parse_call(line))
    return groups
