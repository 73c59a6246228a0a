"""Writes `payments`, and what fails to another topic.

`dead-letters` and `retry` name that topic. `retrying` reads the retry topic, two seconds late. With `careless`, the last write may fail.
"""

import time

from clients import ARGUMENTS, Reader, Writer, pairs

role, mode = ARGUMENTS
writer = Writer()
last_write = writer.attempt if mode == "careless" else writer.write


def bill(records):
    last_write(f"orders-{role}", writer.attempt("payments", pairs(records)))


def retry(records):
    time.sleep(max(0, records[-1].timestamp()[1] / 1000 + 2 - time.time()))
    last_write("payments", pairs(records))


if role == "retrying":
    Reader("retrying", "orders-retry").each_batch(retry)
else:
    Reader("billing", "orders").each_batch(bill)
