"""How our events differ from Debezium's, as docs/connect.md lists it. All other bytes must be equal."""

import json
import re

PAYLOAD = b',"payload":{'
# The last of each in a value is the envelope's or the source's, whatever the columns are called.
OWN = re.compile(rb'"(version|sequence)":"(?:[^"\\]|\\.)*"')
PROCESSED = re.compile(rb',"ts_ms":\d+,"ts_us":\d+,"ts_ns":\d+}}$')
OF_SNAPSHOT = re.compile(rb'"(ts_ms|ts_us|ts_ns|txId|lsn|snapshot)":(?:\d+|null|"\w+")')
NULLABLE_DEFAULT = re.compile(rb'("optional":true,(?:"name":"[^"]*","version":1,)?(?:"parameters":{[^}]*},)?)"default":(?:"(?:[^"\\]|\\.)*"|[^,]*),(?!"field":"snapshot")')


def is_only_of_debezium(record, partitioned):
    """A tombstone without a key, or a second snapshot of partitions under the name of their table, which no change ever follows."""
    return record.key() is None and record.value() is None or record.topic().split(".", 1)[1] in partitioned


def is_repair(record, streaming_since):
    """A deletion or a later snapshot's row, with which a topic follows a table that was truncated or altered."""
    is_read = b'"op":"r"' in (record.value() or b"")
    return "__tribunal.vanished" in dict(record.headers() or []) or is_read and json.loads(record.value())["payload"]["source"]["ts_ms"] > streaming_since * 1000


def comparable(value, is_debezium, is_same_log=True):
    """A value without the writer's version and clock, and without the place of a snapshot in the log and the order of its tables."""
    if value is None:
        return None
    schema, payload = value.split(PAYLOAD, 1)
    if is_debezium:
        # A consumer's JsonConverter would read NULL as the default.
        schema = NULLABLE_DEFAULT.sub(rb"\1", schema)
        payload = payload.replace(b'"snapshot":null', b'"snapshot":"false"')
    rows, source = PROCESSED.sub(b"}}", payload).rsplit(b'"source":{', 1)
    source = OWN.sub(rb'"\1":""', source)
    if b'"op":"r"' in source or not is_same_log:
        source = OF_SNAPSHOT.sub(rb'"\1":0', source)
    return schema + PAYLOAD + rows + b'"source":{' + source
