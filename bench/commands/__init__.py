"""Times every command on a small input and on one ten times as large, beside a peer. bench/figures.py runs it."""

import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]

# The scripts in served/ import each other by name, and the tests of Connect know how to start PostgreSQL.
sys.path += [str(ROOT / "bench/served"), str(ROOT)]
