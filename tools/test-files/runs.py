"""One run of many parts: which of them start, which get a second try, and the last lines."""

import math
import os
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

import lanes
from changes import Passes
from lanes import Result, Verdict
from parts import Part


@dataclass
class Run:
    command: Callable[[Part], list[str]]
    passes: Passes | None = None
    # Times of the wall clock.
    last_start: float = math.inf
    end: float = math.inf
    is_interrupted: bool = False
    results: list[Result] = field(default_factory=list)
    remembered: list[Part] = field(default_factory=list)
    _printing: threading.Lock = field(default_factory=threading.Lock)

    def work(self, part: Part) -> None:
        command = self.command(part)
        if self.passes and self.passes.has(part.name, command):
            self.remembered.append(part)
            return
        if self.is_interrupted or time.time() > self.last_start:
            return
        result = self._attempt(part)
        if result.verdict is Verdict.FAILED and part.is_scene and not self._must_stop():
            second = self._attempt(part)
            if second.verdict is not Verdict.STOPPED:
                result = replace(second, first_failure=result.failure)
        if self.passes and result.is_complete:
            self.passes.add(part.name, command)
        if result.verdict is not Verdict.STOPPED:
            self.results.append(result)

    def owed(self, chosen: Sequence[Part]) -> list[str]:
        """Returns the parts without a verdict."""
        done = {result.part.name for result in self.results} | {part.name for part in self.remembered}
        return [part.name for part in chosen if part.name not in done]

    def report(self, seconds: float) -> None:
        print("\n   wall     CPU", *sorted(result.row for result in self.results), sep="\n")
        print(f"{seconds:5.0f} s {sum(result.part.processor for result in self.results):5} s  in all")
        if self.remembered:
            print(f"Parts that had passed on these sources or this package, and did not run: {len(self.remembered)}")
        if skips := [skip for result in self.results for skip in result.skips]:
            print("\nLeft out:", *skips, sep="\n")
        for result in self.results:
            if result.first_failure is not None:
                print(f"\n{result.part.name} failed at its first try:\n{result.first_failure}")
            if result.verdict is Verdict.FAILED:
                print(f"\n{result.part.name} failed:\n{result.failure}")

    def require_success(self) -> None:
        if self.is_interrupted:
            raise ValueError("interrupted")
        if failed := [result.part.name for result in self.results if result.verdict is Verdict.FAILED]:
            raise ValueError(f"tests failed. To repeat them: tools/test-lanes {' '.join(failed)}")
        unexpected = [skip for result in self.results for skip in result.unexpected_skips]
        if unexpected and os.environ.get("CI") == "true":
            advice = "CI must run these tests. Provide what they need, or list them in tools/test-files/allowed-skips:"
            raise ValueError("\n".join([advice, *unexpected]))

    def _must_stop(self) -> bool:
        return self.is_interrupted or time.time() > self.end

    def _attempt(self, part: Part) -> Result:
        result = lanes.run(part, self.command(part), part.time_limit, self._must_stop)
        with self._printing:
            print(result.output + result.row, flush=True)
        return result
