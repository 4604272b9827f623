"""All steps of the walk. Importing a module registers its steps."""

import application_steps
import change_steps
import fault_steps
import history_steps
import membership_steps
import recovery_steps
import volume_steps
from deck import STEPS

__all__ = [
    "STEPS",
    "application_steps",
    "change_steps",
    "fault_steps",
    "history_steps",
    "membership_steps",
    "recovery_steps",
    "volume_steps",
]
