"""Query times and memory of a node that stores a year of history. For comparison, sqlite3 sums the same rows by day."""

import json
import os
import signal
import time
from argparse import Namespace
from collections.abc import Callable
from functools import partial

from cluster import Cluster, program, run, temporary, wait_until
from meter import memory_mb
from tables import header, row

TIMEOUT_S = 3600
TIMEZONE = "Europe/Berlin"
OLDEST_DAY = "start_ms <= (SELECT min(start_ms) FROM records WHERE kind = 0 AND length_class = 1)"
HOURS_BY_DAY = "SELECT start_ms / 86400000, sum(end_ms - start_ms) / 3.6e6 FROM records WHERE kind = 0 GROUP BY 1"
# The arguments of radioctl, and the goal in seconds.
QUERIES = {
    "a year by day, one mount": ("stats --from 367d --by day --mount /m0.mp3", 1),
    **{f"a year by {by}": (f"stats --from 367d --by {by}", None) for by in ("month", "mount", "country", "player")},
    # A query by hour reads sessions, as a query by day does for the newest 28 hours at most, which have no totals yet.
    "the last 28 hours by hour": ("stats --from 28h --by hour", None),
    "a month by hour": ("stats --from 30d --by hour", None),
    "a day of one mount's titles": ("history /m0.mp3", None),
}


def history(options: Namespace) -> None:
    def figure(what: str, value: float, unit: str, limit: float | None = None) -> None:
        is_missed = limit is not None and value >= limit
        options.has_failed |= is_missed
        row(what, f"{round(value, 2):g} {unit}", f"under {limit} {unit}{': MISSED' * is_missed}" if limit else "")

    def timed(what: str, action: Callable[[], object], limit_s: float | None = None) -> str:
        start = time.monotonic()
        output = str(action())
        figure(what, time.monotonic() - start, "s", limit_s)
        return output

    os.environ["TZ"] = TIMEZONE
    with temporary(Cluster, 1) as cluster:
        database = cluster.folder / "data1/history/history.db"
        sqlite = partial(run, "sqlite3", "-readonly", database)

        def radioctl(words: str) -> Callable[[], str]:
            return partial(run, *cluster.radioctl_command("--timeout", "600s", *words.split()), timeout_s=TIMEOUT_S)

        def wait_for_day(condition: str) -> None:
            count = f"SELECT count(*) FROM days WHERE {condition}"
            wait_until("the totals exist", lambda: node.poll() is not None or int(sqlite(count)), TIMEOUT_S, 1)

        cluster.options[1] |= {"statsd": "off", "nightly-snapshots": 0}
        cluster.form_without_tls()
        cluster.radioctl("cluster", "set", "timezone", TIMEZONE)
        cluster.stop(cluster.processes[1], signal.SIGTERM)
        header("measure", "figure", "goal")
        size = options.sessions, options.mounts
        fill = partial(run, program("examples/fill-history"), database, *size, timeout_s=TIMEOUT_S)
        hours = timed(f"store {options.sessions} sessions on {options.mounts} mounts", fill)

        cluster.start(1)
        node = cluster.processes[1]
        cluster.wait_until_healthy()
        figure("memory before the first query", memory_mb(node.pid), "MB")
        # The node checks the file first, and then computes the totals from the newest day to the oldest.
        timed("start and check the integrity", partial(wait_for_day, "true"))
        timed("compute a year of daily totals", partial(wait_for_day, OLDEST_DAY))
        figure("database size", database.stat().st_size / 1e6, "MB")
        figure("of which daily totals", int(sqlite("SELECT sum(length(totals)) FROM totals")) / 1e6, "MB")

        year = json.loads(timed("a year by day", radioctl("stats --from 367d --by day -o json"), 1))
        figure("error of its listener hours", 1e6 * abs(year["total"]["listener_hours"] / float(hours) - 1), "ppm", 100)
        timed("sqlite3: only the hours of a year by day", partial(sqlite, HOURS_BY_DAY))
        for what, (words, limit_s) in QUERIES.items():
            timed(what, radioctl(f"{words} -o json"), limit_s)
        for report in ("soundexchange", "ppl", "plays"):
            if timed(f"monthly report: {report}", radioctl(f"report {report}"), 10).count("\n") <= 2:
                raise RuntimeError(f"the report {report} is empty")
        figure("peak memory of the whole node", memory_mb(node.pid, "VmHWM"), "MB", 100)
