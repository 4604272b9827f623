"""All steps of the walk. Importing a module registers its steps."""

from support.walk import (
    application_steps,
    change_steps,
    fault_steps,
    firewall_steps,
    history_steps,
    membership_steps,
    recovery_steps,
    volume_steps,
)
from support.walk.deck import STEPS

__all__ = [
    "STEPS",
    "application_steps",
    "change_steps",
    "fault_steps",
    "firewall_steps",
    "history_steps",
    "membership_steps",
    "recovery_steps",
    "volume_steps",
]
