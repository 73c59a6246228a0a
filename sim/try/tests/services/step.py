"""step.py GROUP SOURCE SINK MODE copies records from one topic to another. MODE is `right`, or a function below."""

import json
import time

from clients import ARGUMENTS, Reader, Writer, pairs

group, source, sink, mode = ARGUMENTS
reader, writer = Reader(group, source), Writer()


def right(records):
    writer.write(sink, pairs(records))


def keeps_trying(records):
    failed = pairs(records)
    while failed := writer.attempt(sink, failed):
        time.sleep(0.2)


def gives_up(records):
    """After an error, librdkafka fails records by itself. Single records and new producers let the brokers see all three attempts."""
    global writer
    for record in pairs(records):
        for _ in range(3):
            if not writer.attempt(sink, [record]):
                break
            writer = Writer()


def drops_tea(records):
    right([record for record in records if b"tea" not in record.value()])


def drops_the_key(records):
    writer.write(sink, [(None, record.value()) for record in records])


def is_json(record):
    try:
        json.loads(record.value())
    except ValueError:
        return False
    return True


def skips_poison(records):
    right(list(filter(is_json, records)))


def retries_poison(records):
    for record in records:
        while not is_json(record):
            time.sleep(0.5)
        right([record])


def reorders():
    """It loses nothing, but writes what has failed after newer records."""
    failed = []
    while True:
        if records := pairs(reader.poll()) + failed:
            if failed := writer.attempt(sink, records):
                time.sleep(0.2)
            else:
                reader.commit()


if mode == "reorders":
    reorders()
handlers = {
    "right": right,
    "commits-first": right,
    "keeps-trying": keeps_trying,
    "gives-up": gives_up,
    "drops-tea": drops_tea,
    "drops-the-key": drops_the_key,
    "skips-poison": skips_poison,
    "retries-poison": retries_poison,
}
reader.each_batch(handlers[mode], commits_first=mode == "commits-first")
