"""What was heard, as a table. `heard[kind][player]` has (seconds of silence, breaks) for each death."""

import time


def table(heard, names, versions):
    def cell(deaths):
        silent, broken = [s for s, _ in deaths if s], sum(bool(breaks and not s) for s, breaks in deaths)
        said = f"{len(silent)} of {len(deaths)}" + (f", up to {max(silent):.1f} s" if silent else "")
        return said + (f"; {broken} with a break" if broken else "")

    rows = [["silent in", *heard], ["---"] * (len(heard) + 1), *([name, *(cell(by[name]) for by in heard.values())] for name in names)]
    return f"\nRun on {time.strftime('%F')} with {versions}.\n\n" + "".join(f"| {' | '.join(row)} |\n" for row in rows)
