"""Inserts a row for each order into SQLite. It recognises one that it has seen `by-id`, `by-offset`, or `never`."""

import json
import sqlite3

from clients import ARGUMENTS, Reader

identity = {
    "by-id": lambda record: json.loads(record.value())["order_id"],
    "by-offset": lambda record: f"{record.partition()}/{record.offset()}",
    "never": lambda _: None,
}[ARGUMENTS[0]]
database = sqlite3.connect("payments.db")
database.execute("pragma journal_mode = wal")
database.execute("create table if not exists paid (id text, identity text unique)")


def pay(records):
    with database:
        database.executemany("insert or ignore into paid values (?, ?)", [(json.loads(record.value())["order_id"], identity(record)) for record in records])


Reader("billing", "orders").each_batch(pay)
