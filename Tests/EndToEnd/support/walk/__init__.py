"""The steps and the invariants of lifecycle/test_random_walk.py."""
