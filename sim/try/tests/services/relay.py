"""Writes numbered events by itself, as an outbox relay does, and keeps its position in a file. `skips` passes over failed writes."""

import itertools
import time
from pathlib import Path

from clients import ARGUMENTS, Writer

writer, position = Writer(), Path("position")
write = writer.attempt if ARGUMENTS == ["skips"] else writer.write
for first in itertools.count(int(position.read_text()) if position.exists() else 0, 5):
    write("events", [(f"event-{number}", "shipped") for number in range(first, first + 5)])
    Path("position.new").write_text(str(first + 5))
    Path("position.new").replace(position)
    time.sleep(0.05)
