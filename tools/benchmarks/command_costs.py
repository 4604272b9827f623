"""What one command or request costs, and whether that grows faster than its job."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum

# The large cluster has so many times the events, departed nodes and objects of the small one.
SCALE = 10
# A busy machine changes the processor time of the same work by up to this factor.
TOLERANCE = 2
# Smaller differences cannot be told from the agents' own work, and from the allocator's.
NOISE_SECONDS = 0.02
NOISE_MEBIBYTES = 8


class Job(Enum):
    """What a cost may grow with."""

    ANSWER = "the bytes that it prints"
    DATA = "the log or the objects, all of which it has to read"


@dataclass(frozen=True)
class Cost:
    wall_seconds: float
    command_seconds: float
    agent_seconds: float
    command_mebibytes: float
    agent_mebibytes: float
    answer_bytes: int

    @property
    def seconds(self) -> float:
        return self.command_seconds + self.agent_seconds

    @property
    def mebibytes(self) -> float:
        return self.command_mebibytes + self.agent_mebibytes


def summary(rounds: Sequence[Cost]) -> Cost:
    """Returns the fastest round, since other work only adds time, with the most memory of any round."""
    fastest = min(rounds, key=lambda cost: cost.seconds)
    return Cost(
        wall_seconds=fastest.wall_seconds,
        command_seconds=fastest.command_seconds,
        agent_seconds=fastest.agent_seconds,
        command_mebibytes=max(cost.command_mebibytes for cost in rounds),
        # An agent keeps freed memory, so only the first round may show what it needs.
        agent_mebibytes=max(cost.agent_mebibytes for cost in rounds),
        answer_bytes=fastest.answer_bytes,
    )


def job_growth(job: Job, small: Cost, large: Cost) -> float:
    if job is Job.DATA:
        return SCALE
    return max(1, large.answer_bytes / max(1, small.answer_bytes))


def excesses(job: Job, small: Cost, large: Cost) -> list[str]:
    """Returns which of time and memory grow faster than the job."""
    allowed = TOLERANCE * job_growth(job, small, large)
    found = []
    if large.seconds > allowed * small.seconds + NOISE_SECONDS:
        found.append("time")
    if large.mebibytes > allowed * small.mebibytes + NOISE_MEBIBYTES:
        found.append("memory")
    return found
