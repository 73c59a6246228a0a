"""Counts the orders of each item in SQLite, and writes the counts to `totals`.

`right` stores the offsets with the counts. `counts-twice` does not, and `forgets` keeps both in memory.
"""

import json
import sqlite3

from clients import ARGUMENTS, Reader, Writer

[mode], writer = ARGUMENTS, Writer()
database = sqlite3.connect(":memory:" if mode == "forgets" else "totals.db")
database.execute("pragma journal_mode = wal")
database.execute("create table if not exists counted (item text, place text unique)")


def count(records):
    with database:
        for record in records:
            place = None if mode == "counts-twice" else f"{record.partition()}/{record.offset()}"
            database.execute("insert or ignore into counted values (?, ?)", (json.loads(record.value())["item"], place))
    totals = database.execute("select item, count(*) from counted group by item")
    writer.write("totals", [(item, json.dumps({"orders": orders})) for item, orders in totals])


Reader("totals", "orders").each_batch(count)
