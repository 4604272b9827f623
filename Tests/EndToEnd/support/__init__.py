"""What several end-to-end tests, or tests and benchmarks, share. It needs tools/lab on the import path."""
