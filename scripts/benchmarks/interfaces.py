"""Lists every command, API route and public page, and finds those that `scripts/bench everything` leaves out.

The lists come from generated files. Tests in the crates keep those equal to the definitions.
"""

import functools
import re
from collections.abc import Iterable
from pathlib import Path

from calls import STEP, TABLE, Group

ROOT = Path(__file__).resolve().parents[2]
NEEDS_CA = "needs a certificate authority"
NEEDS_NODES = "needs a second node"
EXCLUDED = {
    "radioctl cert renew": NEEDS_CA,
    "POST certificate/renewal": NEEDS_CA,
    "radioctl node find": NEEDS_NODES,
    "radioctl node leave": NEEDS_NODES,
    "radioctl node remove": NEEDS_NODES,
    "radioctl node restart-now": NEEDS_NODES,
    "POST nodes/{}/removal": NEEDS_NODES,
    "radioctl raft recover": "needs a cluster that has lost its majority",
    "POST /admin/icecast-login": "only the node's own Icecast may call it",
}


def commands() -> list[str]:
    reference = (ROOT / "docs/reference/radioctl.md").read_text()
    return [f"radioctl {name}" for name in re.findall(r"^## (.+)", reference, re.MULTILINE)]


def api_routes() -> list[str]:
    """These declarations are generated from the OpenAPI document."""
    return re.findall(r'^    "([A-Z]+ [^"]+)": ', (ROOT / "node/admin/console/api.d.ts").read_text(), re.MULTILINE)


def pages() -> list[str]:
    """Omits HEAD, which is a GET without the body, and the row that stands for the whole API."""
    rows = re.findall(r"^\| ([A-Z, ]+) \| `(.+?)` \|", (ROOT / "docs/reference/routes.md").read_text(), re.MULTILINE)
    routes = ((method, path) for methods, path in rows for method in methods.split(", "))
    own = [f"{method} {path}" for method, path in routes if method != "HEAD" and path != "/api/v1/{route}"]
    return [*own, "GET /api/v1/openapi.json"]


@functools.cache
def pattern(interface: str) -> str:
    """Matches the requests that may belong to the interface."""
    if interface.startswith("radioctl "):
        # The mount stands between `queue` and its verb.
        return re.escape(interface).replace(r"radioctl\ queue\ ", r"radioctl queue \S+ ") + "( .*)?"
    segment = r"[^ ?]+" if interface.endswith(("{file}", "{station}")) else r"[^ ?/]+"
    return segment.join(map(re.escape, re.split(r"\{\w*\}", interface))) + "([ ?].*)?"


def interface_of(request: str, interfaces: Iterable[str]) -> str | None:
    """The most specific match, so that a request for `/stats` does not count for `/{mount}`."""
    matches = (it for it in interfaces if re.fullmatch(pattern(it), request))
    return max(matches, key=lambda it: len(re.sub(r"\{\w*\}", "", it)), default=None)


def find_gaps(groups: Iterable[Group]) -> list[str]:
    """A message for each difference between the interfaces on one side, and the table and exclusions on the other."""
    interfaces = [*commands(), *api_routes(), *pages()]
    requests = (call.request for group in groups for call in group.calls if call.kind != STEP)
    owners = {request: interface_of(request, interfaces) for request in requests}
    called = set(owners.values())
    advice = f"add a call to scripts/benchmarks/{TABLE.name}, or a reason to EXCLUDED in interfaces.py"
    return [
        *(f"`{it}` is not measured: {advice}" for it in interfaces if it not in called and it not in EXCLUDED),
        *(f"`{request}` is no command, route or page" for request, owner in owners.items() if owner is None),
        *(f"`{it}` is excluded, but it is called or gone" for it in EXCLUDED if it in called or it not in interfaces),
    ]
