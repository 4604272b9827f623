"""Waits for facts, never for a clock alone."""
import time

from api import LOST


class Failure(Exception):
    """Something did not go as the manual says."""


def wait_until(fact, holds, within=180):
    """Repeats `holds` until it returns something true, and returns that."""
    end = time.monotonic() + within
    while True:
        reason = ""
        try:
            if value := holds():
                return value
        except (*LOST, Failure) as error:
            reason = f": {error}"
        if time.monotonic() > end:
            raise Failure(f"not within {within} s: {fact}{reason}")
        time.sleep(0.2)
