"""Checks the manual's limits against the source, and that the check finds each kind of mistake."""

import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "test-tools"))

from check_limits import PAGE, ROOT, problems, rows

# The limits that have no constant in this repository. Give a new limit a constant instead of adding it here.
UNCHECKED = [
    "pixels of a cover",
    "pixels of a stored cover",
    "header `Autoradio-Waited-Ms`",
    "request",
    "nesting of TOML",
    "zstd window of the archive",
]

SOURCES = {
    "a.rs": """
        /// const COMMENTED_MAX: usize = 1;
        pub(crate) const FILE_BYTES_MAX: usize = 2 << 20;
        const BODY_BYTES_MAX: u64 = Self::FILE_BYTES_MAX as u64 + 512 * 1_024;
        const TIMEOUT: Duration = Duration::from_secs(2 * 60);
        const KEEP_MS: RangeInclusive<u64> = 500..=7 * duration::DAY_MS;
        const PRIORITIES: RangeInclusive<i32> = -100..=100;
        const RETRY: (Duration, Duration) = (Duration::from_millis(200), TIMEOUT);
        const DEFAULT: Self = Self {
            streams: 1_024, // Per connection.
            idle: Duration::from_secs(600),
        };
        static STREAMS: Semaphore = Semaphore::const_new(64);
        const PAYLOAD: u16 = 1_232;
        const DISK_SHARE: u64 = 4;
        const COMPUTED: usize = size_of::<Frame>();
        const TWICE: u8 = 1;
        const TWICE: u8 = 2;
    """,
    "b.rs": "pub const DAY_MS: u64 = 86_400_000;",
    "c.js": "export const TAG_CHARS_MAX = 120;",
}


class Manual(unittest.TestCase):
    maxDiff = None
    page = (ROOT / PAGE).read_text("utf-8")

    def test_rows_match_their_constants(self):
        self.assertEqual(problems(ROOT, self.page), [])

    def test_only_the_known_rows_are_unchecked(self):
        unchecked = [line.split("|")[1].strip() for _, line in rows(self.page) if "<!-- unchecked" in line]
        self.assertCountEqual(unchecked, UNCHECKED)


class Check(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, source in SOURCES.items():
            (self.root / name).write_text(source)

    def problems(self, limit, reference):
        comment = f" <!-- {reference} -->" if reference else ""
        page = f"| what | limit | when exceeded |\n|---|---|---|\n| it | {limit} | rejected |{comment}\n"
        return problems(self.root, page)

    def test_right_rows_pass(self):
        for limit, reference in [
            ("2 MiB", "a.rs: FILE_BYTES_MAX"),
            ("2.5 MiB", "a.rs: BODY_BYTES_MAX"),
            ("120 s", "a.rs: TIMEOUT"),
            ("2 minutes", "a.rs: RETRY.1"),
            ("0.5 s to 7 days", "a.rs b.rs: KEEP_MS"),
            ("−100 to 100", "a.rs: PRIORITIES"),
            ("1,024 streams in 10 minutes", "a.rs: DEFAULT.streams, DEFAULT.idle"),
            ("32", "a.rs: STREAMS / 2"),
            ("1,232 bytes", "a.rs: PAYLOAD in bytes"),
            ("1/4 of the disk", "a.rs: DISK_SHARE"),
            ("120 characters", "c.js: TAG_CHARS_MAX"),
            ("`--max-clients`", "option"),
        ]:
            with self.subTest(reference):
                self.assertEqual(self.problems(limit, reference), [])

    def test_wrong_value_is_reported_with_its_line_and_the_right_value(self):
        self.assertEqual(
            self.problems("3 MiB", "a.rs: FILE_BYTES_MAX"),
            [f"{PAGE}:3: the page has 3 MiB, but FILE_BYTES_MAX is 2 MiB"],
        )

    def test_wrong_rows_fail(self):
        for limit, reference, message in [
            ("2 MiB", None, "has no reference"),
            ("2 MiB", "gone.rs: FILE_BYTES_MAX", "gone.rs does not exist"),
            ("2 MiB", "a.rs: BYTES_MAX", "no constant BYTES_MAX in a.rs"),
            ("1", "a.rs: COMMENTED_MAX", "no constant COMMENTED_MAX"),
            ("0.5 s to 7 days", "a.rs: KEEP_MS", "no constant DAY_MS"),
            ("1", "a.rs: TWICE", "more than once"),
            ("5", "a.rs: 5", "names no constant"),
            ("8", "a.rs: COMPUTED", "cannot evaluate"),
            ("8", "a.rs: DEFAULT.missing", "cannot evaluate"),
            ("8", "a.rs: RETRY.2", "cannot evaluate"),
            ("2 MB", "a.rs: FILE_BYTES_MAX", "is 2 MiB"),
            ("2 hours", "a.rs: TIMEOUT", "is 2 minute"),
            ("120 bytes", "c.js: TAG_CHARS_MAX", "is 120 character"),
            ("2 MiB in 30 s", "a.rs: FILE_BYTES_MAX", "is 2 MiB"),
            ("a few", "a.rs: STREAMS", "is 64"),
            ("2 MiB; 64", "a.rs: FILE_BYTES_MAX, STREAMS", "its own row"),
            ("`--max-clients`, 1,000", "option", "have no number"),
            ("2 MiB | more", "a.rs: FILE_BYTES_MAX", "three cells"),
        ]:
            with self.subTest(limit=limit, reference=reference):
                [problem] = self.problems(limit, reference)
                self.assertIn(message, problem)
