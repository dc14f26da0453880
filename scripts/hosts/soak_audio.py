"""Checks the soak's audio. The recording must be one unbroken tone, and each player must receive a part of it."""

import bisect
import itertools
import re
import struct
import subprocess
import zlib
from collections.abc import Iterator
from pathlib import Path

from soak_evidence import FAULTS, Evidence, Period
from soak_streams import FRAME_S, KBITS, Mp3

# See soak.sh. The bit rate shows who is on air.
TONE_HZ = 435.7
ON_AIR_BY_KBITS = {128: "playout", 112: "anna", 160: "bob"}
# Recorded times are accurate to about 3 s, and a change of source takes up to 2 s.
TIME_ERROR_S = 6
# About 10 s, which is shorter than any track.
ANCHOR_FRAMES = 400


def read_player(file: Path) -> tuple[list[float], bytes]:
    """The times at which a player received its frames, and their checksums of four bytes each."""
    frames = list(struct.iter_unpack("<d4s", file.read_bytes()))
    return [when for when, _ in frames], b"".join(checksum for _, checksum in frames)


class Recording:
    def __init__(self, evidence: Evidence) -> None:
        self.evidence = evidence
        self.file = evidence.folder / "live.mp3"
        frames: list[bytes] = []
        Mp3(frames.append).feed(self.file.read_bytes())
        self.checksums = b"".join(struct.pack("<I", zlib.crc32(frame)) for frame in frames)
        self.anchors = self.find_anchors()
        self.sources: list[Period] = []
        end_s = 0.0
        for kbits, run in itertools.groupby(frames, lambda frame: KBITS[frame[2] >> 4]):
            start_s, end_s = end_s, end_s + FRAME_S * len(list(run))
            source = ON_AIR_BY_KBITS.get(kbits, "nobody")
            self.sources.append(Period("source", source, self.time_of(start_s), self.time_of(end_s)))

    def find_anchors(self) -> list[tuple[float, float]]:
        """Pairs of a position and its time. A partition can add or drop seconds, so a player supplies the clock."""
        anchors = [(0.0, self.evidence.document("live.mp3.json")["spans"][0]["from_ms"] / 1000)]
        files = (self.evidence.folder / "players").glob(f"{self.evidence.run.subject},plain,live.mp3,*")
        times, heard = read_player(max(files, key=lambda file: file.stat().st_size))
        for at in range(0, len(times) - ANCHOR_FRAMES, ANCHOR_FRAMES):
            when = min(times[at + n] - n * FRAME_S for n in range(ANCHOR_FRAMES))
            due = int((anchors[-1][0] + when - anchors[-1][1]) / FRAME_S)
            nearby = 4 * max(0, due - ANCHOR_FRAMES), 4 * (due + 2 * ANCHOR_FRAMES)
            if (found := self.checksums.find(heard[4 * at : 4 * (at + ANCHOR_FRAMES)], *nearby)) > 0:
                anchors.append((found / 4 * FRAME_S, when))
        return anchors

    def time_of(self, position_s: float) -> float:
        anchor_s, when = min(self.anchors, key=lambda anchor: abs(anchor[0] - position_s))
        return when + position_s - anchor_s

    def check_sources(self) -> None:
        """DJs are on air at their times, and nobody else takes over."""
        evidence = self.evidence
        turns = [(turn, "bob") for turn in evidence.during("guest") if turn.subject == "/live.mp3"]
        turns += [(show, "anna") for show in evidence.during("show") if show.subject == "Live"]
        for turn, dj in turns:
            # Bob has the higher priority.
            heard = (source for source in self.sources if source.subject in (dj, "bob"))
            heard_s = sum(max(0, min(source.end, turn.end) - max(source.start, turn.start)) for source in heard)
            if heard_s < turn.length_s / 2:
                evidence.violation(turn.start, f"{dj} was on air for {heard_s:.0f} of {turn.length_s:.0f} s")
        edges = [edge for turn, _ in turns for edge in (turn.start, turn.end)]
        for source in self.sources[1:]:
            in_fault = any(fault.covers(source.start, TIME_ERROR_S, 15) for fault in evidence.during(*FAULTS))
            if not in_fault and all(abs(source.start - edge) > TIME_ERROR_S for edge in edges):
                evidence.violation(source.start, f"{source.subject} took over without a reason")

    def check_tone(self) -> None:
        for when in self.ends_of_silence("silencedetect=n=0.003:d=1.5"):
            self.evidence.violation(when, "the programme was silent for more than 1.5 s")
        # docs/reference/programme.md: playout that has only just returned does not fade out for a show.
        returns = [source.start for source in self.sources if source.subject == "playout"]
        cuts = [show.start for show in self.evidence.during("show") if any(0 < show.start - it < 10 for it in returns)]
        cuts += [source.start for source in self.sources]
        # Without the tone, only phase jumps interrupt the silence.
        for when in self.ends_of_silence(f"bandreject=f={TONE_HZ}:t=h:w=20,silencedetect=n=0.025:d=0.2"):
            is_cut = any(abs(when - cut) < 1.5 for cut in cuts)
            # Each side of a partition plays its own audio, and the recording has parts of both.
            is_fork = any(fault.covers(when, TIME_ERROR_S, 15) for fault in self.evidence.during("partition"))
            if not is_cut and not is_fork:
                self.evidence.violation(when, "the programme lost or repeated audio")

    def ends_of_silence(self, filters: str) -> list[float]:
        command = ["ffmpeg", "-nostdin", "-nostats", "-v", "level+info", "-f", "mp3", "-i", str(self.file)]
        command += ["-af", f"aformat=channel_layouts=mono,{filters}", "-f", "null", "-"]
        log = subprocess.run(command, capture_output=True, text=True, check=True).stderr
        for error in re.findall(r".*\[error\].*", log)[:3]:
            self.evidence.violation(self.evidence.run.end, f"the recording does not decode: {error}")
        times = [self.time_of(float(position)) for position in re.findall(r"silence_end: ([\d.]+)", log)]
        return [when for when in times if self.evidence.run.covers(when)]

    def skips(self) -> Iterator[Period]:
        """The times at which a player's frames stop following the recording, at most one per second."""
        for file in (self.evidence.folder / "players").glob("*,live.mp3,*"):
            times, heard = read_player(file)
            at = 0
            while (at := at + self.frames_in_common(heard[4 * at :])) < len(times):
                yield Period("skip", file.name, times[at], times[at], "the audio departs from the recording")
                at = bisect.bisect(times, times[at] + 1)

    def frames_in_common(self, heard: bytes) -> int:
        """The length of the longest beginning that the recording contains. Tracks repeat, so one frame is no anchor."""
        counts = range(1, len(heard) // 4 + 1)
        return bisect.bisect(counts, False, key=lambda count: heard[: 4 * count] not in self.checksums)
