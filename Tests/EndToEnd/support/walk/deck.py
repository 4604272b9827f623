"""The kinds of steps, and the order in which a walk draws them."""

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from support.walk.world import World

Play = Callable[[World], None]
# The share of steps in which a machine joins, while there is room. Many steps need three voters, and some destroy them.
GROWTH = 0.5


@dataclass(frozen=True)
class Step:
    name: str
    play: Play
    # The commands that it types, itself or on muster's advice.
    commands: tuple[str, ...]
    # How often the deck has it.
    copies: int
    is_possible: Callable[[World], object]


STEPS: dict[str, Step] = {}


def step(*commands: str, copies: int = 1, needs: Callable[[World], object] = lambda _: True) -> Callable[[Play], Play]:
    """Makes a function a step. It begins in a healthy cluster, and leaves the rest to muster's advice."""

    def register(play: Play) -> Play:
        name = play.__name__.replace("_", "-")
        STEPS[name] = Step(name, play, commands, copies, needs)
        return play

    return register


class Deck:
    """Steps in a shuffled order, so that a long walk misses none."""

    def __init__(self, seed: int, first: Sequence[str] = ()) -> None:
        """The steps in `first` lie on top."""
        self.random = random.Random(seed)
        self.cards = [STEPS[name] for name in self.random.sample(first, len(first))]

    def draw(self, world: World) -> Step:
        """Returns the first step that is possible. The others wait, also when the deck is refilled."""
        if world.outsiders and self.random.random() < GROWTH:
            return STEPS["join"]
        while not (possible := [card for card in self.cards if card.is_possible(world)]):
            fresh = [card for card in STEPS.values() if card not in self.cards for _ in range(card.copies)]
            self.random.shuffle(fresh)
            self.cards += fresh
        self.cards.remove(possible[0])
        return possible[0]
