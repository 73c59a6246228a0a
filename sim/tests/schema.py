#!/usr/bin/env python3
"""schema.py TRIBUNAL: compares `tribunal schema`, as a JSON schema validator reads it, with `tribunal check`.

The schema must accept every file that `check` accepts, and the parts that scenarios include. Both must reject the mistakes below.
Needs the package jsonschema; `.ci/full schema` installs it.
"""

import json
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

from jsonschema import Draft7Validator

ROOT = Path(__file__).resolve().parents[2]

BASE = """
format = 1
name = "Schema"
[run]
duration = "20s"
[cluster]
[topic.orders]
[topic.invoices]
[producer.shop]
topic = "orders"
rate = "50/s"
[consumer.billing]
topics = ["orders"]
members = 2
[fault.kill]
at = "5s"
action = "crash"
target = "broker 1"
"""


def add(table, line):
    return BASE.replace(f"[{table}]\n", f"[{table}]\n{line}\n")


def config(table, setting):
    return add(table, f"config = {{ {setting} }}")


def rate(value):
    return BASE.replace('"50/s"', value)


WITHOUT_RATE = BASE.replace('rate = "50/s"', "")

VALID = [
    BASE,
    config("producer.shop", '"client.id" = "shop"'),
    config("producer.shop", '"message.timeout.ms" = 120000'),
    config("producer.shop", "linger.ms = 5, batch.size = '1024', enable.idempotence = 'FALSE'"),
    config("producer.shop", "acks = 1"),
    config("producer.shop", 'acks = "all", "ssl.anything" = 1, sasl.other.thing = 2'),
    config("producer.shop", 'acks = "${acks}"') + '[matrix]\nacks = [1, "all"]',
    config("cluster", '"log.retention.hours" = 1, "num.io.threads" = 8'),
    config("cluster", "log.retention.ms = -5, min.'insync.replicas' = 1"),
    config("cluster", "max.connections.per.ip = 5"),
    config("consumer.billing", '"auto.offset.reset" = "by_duration:PT1H"'),
    add("cluster", 'latency = { p50 = "1ms", p99 = "5ms" }'),
    add("cluster", 'brokers = "${size}"') + "[matrix]\nsize = [3, 99]",
    add("producer.shop", 'keys = { distinct = 5, skew = "zipf 1.1" }'),
    add("producer.shop", 'transaction = { records = 3, wait = { p50 = "1ms", p99 = "5ms" } }'),
    add("producer.shop", 'keys = 5\ntombstones = "10%"\nheaders = { source = "shop", version = 2 }'),
    add("run", 'network = "direct"'),
    add("topic.orders", "replicas = [[1, 2], [2, 3]]"),
    add("cluster", 'racks = ["a", "b"]\nlatency-between-racks = "2ms"') + 'for = "1s"',
    BASE.replace('"crash"', '"refuse"\napi = "Produce"\nclient = "producer shop"\nrequests = 3'),
    BASE.replace('"crash"', '"delay"\napi = ["Produce", "Fetch"]\nby = { p50 = "1ms", p99 = "5ms" }'),
    BASE.replace('"crash"', '"clock-jump"\nby = "-5m"'),
    BASE.replace('"crash"', '"alter-config"\nconfig = { "log.retention.ms" = 1000 }'),
    rate('"5MB/s"'),
    rate('"unlimited"'),
    rate('[{ from = "0s", rate = "0/s" }, { from = "5s", rate = "1kB/s", ramp = "5s" }]'),
    add("consumer.billing", 'work = { p50 = "1ms", p99 = "5ms" }'),
    add("consumer.billing", 'to = { topic = "invoices", config = { acks = 1 } }'),
    'include = ["rate.toml"]' + WITHOUT_RATE,
    WITHOUT_RATE + '[matrix]\nload = ["low"]\n[matrix.set.load]\nlow.producer.shop.rate = "1/s"',
]

INVALID = [
    BASE.replace('"crash"', '"crsh"'),
    BASE.replace("format = 1", "format = 2"),
    BASE.replace('name = "Schema"', ""),
    BASE.replace('duration = "20s"', ""),
    BASE.replace('at = "5s"', ""),
    BASE.replace('["orders"]', '"orders"'),
    WITHOUT_RATE,
    config("producer.shop", "acks = 7"),
    config("producer.shop", 'acks = "most"'),
    config("producer.shop", '"lingr.ms" = 5'),
    config("producer.shop", "linger.sm = 5"),
    config("producer.shop", "linger.ms = -1"),
    config("producer.shop", '"enable.idempotence" = "yes"'),
    config("producer.shop", '"max.poll.records" = 5'),
    add("cluster", "brokers = 100"),
    add("cluster", 'brokers = "3"'),
    add("cluster", 'profile = "wan"'),
    add("cluster", 'latency = { p50 = "1ms", p95 = "5ms" }'),
    add("topic.orders", "partitions = 10001"),
    add("producer.shop", "keys = { distinct = 5, skwe = 'even' }"),
    add("producer.shop", 'headers = ["source"]'),
    add("producer.shop", "headers = { trace.id = 1 }"),
    rate("[]"),
    rate('[{ rate = "5/s" }]'),
    rate('[{ from = "0s", rate = "5/s", rump = "5s" }]'),
    add("producer.shop", "transaction = { recrods = 3 }"),
    add("consumer.billing", 'to = { topik = "invoices" }'),
    add("consumer.billing", 'to = { topic = "invoices", config = { acks = 7 } }'),
]


def main():
    tribunal = sys.argv[1]
    schema = json.loads(subprocess.check_output([tribunal, "schema"]))
    Draft7Validator.check_schema(schema)
    validator = Draft7Validator(schema)

    def complaint(file):
        error = next(validator.iter_errors(tomllib.loads(file.read_text(encoding="utf-8-sig"))), None)
        return error and f"{error.json_path}: {error.message}"

    def is_accepted(*files):
        return subprocess.run([tribunal, "check", "--quiet", *files], capture_output=True, check=False).returncode == 0

    library = sorted([*(ROOT / "scenarios").rglob("*.toml"), *(ROOT / "sim/tests/regressions").glob("*.toml")])
    problems = [] if is_accepted(*(file for file in library if file.parent.name != "lib")) else ["check rejects the library"]
    with_warnings = [file for file in sorted((ROOT / "sim/tests/it/diagnostics").glob("*.toml")) if is_accepted(file)]
    problems += [f"{file}: {why}" for file in library + with_warnings if (why := complaint(file))]
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "rate.toml").write_text('producer.shop.rate = "1/s"')
        file = Path(directory, "case.toml")
        for texts, is_valid in [(VALID, True), (INVALID, False)]:
            for text in texts:
                file.write_text(text)
                accepted, why = is_accepted(file), complaint(file)
                if accepted != is_valid or (why is None) != is_valid:
                    problems.append(f"valid: {is_valid}, check accepts: {accepted}, the schema says: {why}\n{text}")
    print(*problems, sep="\n")
    print(f"{len(library + with_warnings + VALID + INVALID)} files, {len(problems)} differences")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
