"""A scene is a test that gets a new cluster of the shape that it names."""

from collections.abc import Callable
from dataclasses import dataclass

from cluster import Cluster, Shape

Play = Callable[[Cluster], None]


@dataclass(frozen=True)
class Scene:
    name: str
    title: str
    shape: Shape
    play: Play


SCENES: dict[str, Scene] = {}


def scene(shape: Shape) -> Callable[[Play], Play]:
    """Makes a function a scene. It begins in a healthy cluster that runs web.yaml, and fails by raising an error."""

    def register(play: Play) -> Play:
        name = play.__name__.replace("_", "-")
        SCENES[name] = Scene(name, play.__doc__ or name, shape, play)
        return play

    return register
