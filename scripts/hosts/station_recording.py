"""station_recording.py BEFORE AFTER CUTS: compares two downloads of a recording. Exit code: 1 if they differ too much.

A download is cut by time, at its ends and between the sides of a partition. Each node has its own times for a frame, so
these cuts move a little when other copies are read. CUTS is the number of places in which the downloads may differ.
"""

import sys
from difflib import SequenceMatcher
from pathlib import Path

from soak_streams import FRAME_S, Mp3

CUT_ERROR_S = 1


def frames_of(file: Path) -> list[bytes]:
    frames: list[bytes] = []
    Mp3(frames.append).feed(file.read_bytes())
    return frames


def main(before: list[bytes], after: list[bytes], cuts: int) -> int:
    errors_s: list[float] = []
    for kind, start, end, after_start, after_end in SequenceMatcher(None, before, after, autojunk=False).get_opcodes():
        if kind != "equal":
            removed_s, added_s = (end - start) * FRAME_S, (after_end - after_start) * FRAME_S
            print(f"at {start * FRAME_S:.1f} s, the recording lacks {removed_s:.2f} s, and has {added_s:.2f} s more")
            errors_s.append(max(removed_s, added_s))
    return int(not before or len(errors_s) > cuts or max(errors_s, default=0) > CUT_ERROR_S)


if __name__ == "__main__":
    sys.exit(main(frames_of(Path(sys.argv[1])), frames_of(Path(sys.argv[2])), int(sys.argv[3])))
