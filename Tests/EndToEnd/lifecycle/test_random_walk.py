"""An application runs on one to four machines, while an operator types random commands and things go wrong.

After each step, the operator types what muster advises, and this must hold:

  - No line that the application acknowledged is lost, unless a command said so first or a disk was destroyed.
  - Its volume never has two writers.
  - An orderly command interrupts it only if the command said so first.
  - With a replica elsewhere, `muster stop` fails no request, and a power cut only those of the next 15 s.
  - After a flush or a reload of the firewalls, requests fail for at most 60 s.
  - If it does not work, `muster health` fails within 30 s and names the cause.
  - The advice leads to a healthy cluster, and after --wait-available a node can be lost.
  - Once a machine has been away for two minutes, `muster health` fails, an alarm has come, and `status --at` will not
    call that time well. If no write has succeeded for as long, the pings have stopped. An all-clear follows the repair.
"""

import time
from collections.abc import Iterator
from pathlib import Path

import machines
import pytest
from applications import add_traefik
from cluster import stock_desk
from machines import LAB, LabError
from support.walk.all_steps import STEPS
from support.walk.console import Console
from support.walk.deck import Deck
from support.walk.laws import Violation
from support.walk.world import World


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    metafunc.parametrize("seed", metafunc.config.getoption("seeds"), ids="seed-{}".format)


@pytest.fixture(scope="module")
def console(lab_session: None) -> Iterator[Console]:
    """The operator's terminal. All walks of a run share its transcript."""
    with open(LAB / "walk.log", "w") as transcript:
        console = Console(show=lambda text: print(time.strftime("%T"), text, file=transcript, flush=True))
        yield console
    if missed := {command for step in STEPS.values() for command in step.commands} - set(console.typed):
        print(f"Never typed: {', '.join(sorted(missed))}.")
    print(f"All commands and their output are in {transcript.name}.")


@pytest.mark.usefixtures("lab")
def test_random_walk(seed: int, package: Path, console: Console, pytestconfig: pytest.Config) -> None:
    options = pytestconfig.option
    release = stock_desk()
    add_traefik()
    machines.share(package)
    machines.desk()
    world = World(seed, options.machines, console, options.proxy_mode, options.servers)
    deck = Deck(seed, options.first)
    taken: list[str] = []
    try:
        world.found(release)
        world.settle()
        for number in range(len(options.play) if options.play else options.steps):
            step = STEPS[options.play[number]] if options.play else deck.draw(world)
            taken.append(step.name)
            members = " ".join(f"{each.name}:{world.roles[each]}" for each in world.members())
            title = f"seed {seed}, step {number + 1}: {step.name} ({members})"
            print(time.strftime("%T"), title)
            console.show(title)
            if not step.is_possible(world):
                raise LabError("this step is not possible with these members")
            world.begin_step()
            step.play(world)
            world.settle()
            world.judge()
    except (LabError, Violation):
        steps = f"--play {' '.join(taken or options.play)}" if options.play else f"--steps {len(taken)}"
        if options.first:
            steps += f" --first {' '.join(options.first)}"
        cluster = f"--machines {options.machines} --servers {options.servers} --proxy-mode {options.proxy_mode}"
        print(f"seed {seed} failed after {' '.join(taken) or 'its start'}. To repeat it:")
        print(f"pytest {__file__} -s --seeds {seed} {cluster} {steps}")
        world.describe()
        raise
    finally:
        world.customer.stop()
        world.owner.stop()
        tests = ", ".join(f"{what}: {count}" for what, count in sorted(world.owner.tests.items()))
        print(f"seed {seed}: {len(world.owner.phone.messages)} messages. Tests of the owner's law: {tests or 'none'}")
