"""One run of many parts: which of them start, which get a second try, and the last lines."""

import os
import shlex
import threading
from collections.abc import Callable
from dataclasses import dataclass, field, replace

import lanes
from changes import Passes
from lanes import Result, Verdict
from parts import Part


@dataclass
class Run:
    command: Callable[[Part], list[str]]
    passes: Passes | None = None
    is_interrupted: bool = False
    results: list[Result] = field(default_factory=list)
    remembered: list[Part] = field(default_factory=list)
    _printing: threading.Lock = field(default_factory=threading.Lock)

    def work(self, part: Part) -> None:
        command = self.command(part)
        if self.passes and self.passes.has(part.name, command):
            self.remembered.append(part)
            return
        if self.is_interrupted:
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

    @property
    def skips(self) -> list[str]:
        return [skip for result in self.results for skip in result.skips]

    def report(self, seconds: float) -> None:
        print("\n   wall     CPU", *sorted(result.row for result in self.results), sep="\n")
        print(f"{seconds:5.0f} s {sum(result.part.processor for result in self.results):5} s  in all")
        if self.remembered:
            print(f"Parts that had passed on these sources or this package, and did not run: {len(self.remembered)}")
        if self.skips:
            print("\nLeft out:", *self.skips, sep="\n")
        elif not self.is_interrupted:
            print("\nNo test of these parts was left out.")
        for result in self.results:
            if result.first_failure is not None:
                print(f"\n{result.part.name} failed at its first try:\n{result.first_failure}")
            if result.verdict is Verdict.FAILED:
                print(f"\n{result.part.name} failed:\n{result.failure}")

    def require_success(self) -> None:
        if self.is_interrupted:
            raise ValueError("interrupted")
        if failed := [result.part.name for result in self.results if result.verdict is Verdict.FAILED]:
            raise ValueError(f"tests failed. To repeat them: tools/test-lanes {shlex.join(failed)}")
        if self.skips and os.environ.get("CI") == "true":
            raise ValueError("\n".join(["CI leaves nothing out. Provide what these tests need:", *self.skips]))

    def _must_stop(self) -> bool:
        return self.is_interrupted

    def _attempt(self, part: Part) -> Result:
        result = lanes.run(part, self.command(part), part.time_limit, self._must_stop)
        with self._printing:
            print(result.output + result.row, flush=True)
        return result
