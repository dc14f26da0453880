"""Like `python3 -m unittest`, but also prints each test's time for the summary of scripts/test."""

import sys
import time
import unittest


class TimedResult(unittest.TextTestResult):
    """Counts from the end of the previous test, so that a test's time includes the start of its class's cluster."""

    def startTestRun(self) -> None:
        super().startTestRun()
        self.start_s = time.monotonic()

    def stopTest(self, test: unittest.TestCase) -> None:
        super().stopTest(test)
        print(f"DURATION: {time.monotonic() - self.start_s:.1f} s: {test.id()}", file=sys.stderr)
        self.start_s = time.monotonic()


class TimedRunner(unittest.TextTestRunner):
    def _makeResult(self) -> TimedResult:
        return TimedResult(self.stream, self.descriptions, self.verbosity)


if __name__ == "__main__":
    unittest.main(module=None, testRunner=TimedRunner)
