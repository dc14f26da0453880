#!/usr/bin/env python3
"""Copies an MP3 download from standard input, with the first frame that releases up to 1.0.0 wrote.

They gave a file of a constant bit rate the name Xing and a seek table. The audio is the same.
"""

import sys

MPEG1_KBITS = [0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320]
MPEG2_KBITS = [0, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160]
SAMPLE_RATES = [44_100, 48_000, 32_000]
INDEX_STEP_FRAMES = 16


def frame_bytes(header: bytes) -> int:
    version = header[1] >> 3 & 3
    kbits = (MPEG1_KBITS if version == 3 else MPEG2_KBITS)[header[2] >> 4]
    rate = SAMPLE_RATES[header[2] >> 2 & 3] // {3: 1, 2: 2, 0: 4}[version]
    return (144_000 if version == 3 else 72_000) * kbits // rate + (header[2] >> 1 & 1)


def as_xing(data: bytes) -> bytes:
    at = data.find(b"Info\0\0\0\3", 0, 48)
    if at < 0:
        return data
    body, starts = data[frame_bytes(data) :], [0]
    while (end := starts[-1] + frame_bytes(body[starts[-1] :])) < len(body):
        starts.append(end)
    index = starts[::INDEX_STEP_FRAMES]
    table = bytes(index[percent * len(index) // 100] * 256 // len(data) for percent in range(100))
    return data[:at] + b"Xing\0\0\0\7" + data[at + 8 : at + 16] + table + data[at + 116 :]


sys.stdout.buffer.write(as_xing(sys.stdin.buffer.read()))
