"""Creates shows with episodes, for the tests and benchmarks of podcasts."""

import datetime
import xml.etree.ElementTree as ET
from pathlib import Path
from urllib.parse import urlsplit

from cluster import Cluster, run

# 320 kbit/s
BYTES_PER_S = 40_000
# The length of `tone_mp3`.
TONE_S = 12


def tone_mp3(folder: Path, hertz: int) -> bytes:
    """MP3 frames without tags or a bit reservoir, so that any number of them can be joined."""
    file = folder / "tone.mp3"
    encoder = "-ar 48000 -ac 2 -b:a 320k -reservoir 0 -compression_level 9 -write_xing 0 -id3v2_version 0"
    run("ffmpeg", "-y", "-v", "error", "-f", "lavfi", "-i", f"sine={hertz}:d={TONE_S + 1}", *encoder.split(), file)
    return file.read_bytes()[: TONE_S * BYTES_PER_S]


def past_date() -> datetime.date:
    """The date of the broadcast that gets the episode."""
    return datetime.datetime.now(datetime.UTC).date() - datetime.timedelta(days=2)


def create_podcast(cluster: Cluster, mount: str, show: str, audio: Path, *options: str) -> str:
    """Creates a weekly show whose last broadcast has this audio. Returns the path of its feed."""
    date = past_date()
    times = ["--slot", f"{date:%a} 12:00-13:00", "--from", date.isoformat()]
    cluster.radioctl("show", "create", mount, show, *times, "--podcast", *options)
    cluster.radioctl("episode", "replace", mount, show, date, audio)
    return str(cluster.radioctl_json("show", "info", mount, show)["show"]["feed_path"])


def target_of(url: str) -> str:
    """The path and the query, which are valid at every node."""
    return urlsplit(url)._replace(scheme="", netloc="").geturl()


def enclosures(feed: str) -> list[str]:
    """The targets of a feed's audio files."""
    return [target_of(element.attrib["url"]) for element in ET.fromstring(feed).iter("enclosure")]
