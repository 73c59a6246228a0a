"""What the tests of `tribunal bench` share. They use one cluster, and each has a prefix and a folder of its own."""

import itertools
import json
import os
import shutil
import signal
import subprocess
import sys
import unittest
from pathlib import Path

from cluster import CLUSTER_ID, TRIBUNAL, shared
from postgres import wait_for

# In a background job of a script, SIGINT is ignored. The commands would inherit that, and the tests could not interrupt them.
signal.signal(signal.SIGINT, signal.default_int_handler)

MET, USAGE, INCONCLUSIVE, NOTHING_TESTED, INTERRUPTED = 0, 2, 3, 4, 130
SECOND = 10**9
LOSS = "no-acked-record-lost"
GUARANTEES = {LOSS, "order-per-partition", "no-duplicates", "offset-means-one-record", "no-skipped-records", "at-least-once-processing", "recovers"}
NUMBERS = itertools.count()
SCENARIO = """\
format = 1
name = "Orders"

[run]
duration = "{duration}"
settle = "60s"

[cluster]
brokers = 3

[topic.orders]
partitions = {partitions}
replication = {replication}
config = {{ "min.insync.replicas" = {least}, "unclean.leader.election.enable" = {unclean} }}

[producer.checkout]
topic = "orders"
rate = "200/s"
keys = 1000
value-size = "100B"
config = {{ acks = "all", {producer} }}

[consumer.billing]
topics = ["orders"]
members = 1
commit = "after-processing"
config = {{ "auto.offset.reset" = "earliest", "session.timeout.ms" = 10000 }}
"""


class Result:
    """A bench.json of one variant."""

    def __init__(self, file):
        self.whole = json.loads(file.read_text())
        self.bench, [self.variant] = self.whole["bench"], self.whole["variants"]
        self.runs, self.figures = self.bench["runs"], self.variant["figures"]
        self.verdicts = {one["guarantee"]: one for one in self.variant["verdicts"]}
        self.outcomes = {name: one["outcome"] for name, one in self.verdicts.items()}


class Bench(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.cluster = self.connect()
        self.prefix = f"test{next(NUMBERS)}"
        self.folder = Path(os.environ["OUT"]).resolve() / self.id()
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)
        self.log = self.folder / "log"

    def connect(self):
        self.addCleanup(shared().heal)
        return shared()

    def access(self):
        return ["--bootstrap", self.cluster.bootstrap]

    def write(self, name, text):
        (self.folder / name).write_text(text)
        return name

    def scenario(self, more="", **changes):
        """Safe settings, unless they are changed."""
        safe = {"duration": "10s", "partitions": 1, "replication": 3, "least": 2, "unclean": "false", "producer": '"linger.ms" = 5'}
        return self.write("orders.toml", SCENARIO.format(**safe | changes) + more)

    def hooks(self, action, begin, end):
        text = f'cluster-id = "{CLUSTER_ID}"\n[hook.{action}]\nbegin = {json.dumps(begin)}\nend = {json.dumps(end)}\ntimeout = "3m"\n'
        return ["--hooks", self.write("hooks.toml", text)]

    def spawn(self, *arguments, stdin=subprocess.DEVNULL):
        with self.log.open("w") as log:
            process = subprocess.Popen([TRIBUNAL, *map(str, arguments)], cwd=self.folder, stdin=stdin, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def start(self, *arguments, yes=True, out="out", simulates=False, **streams):
        confirmation = (["--yes"] if yes else []) + ([] if simulates else ["--no-simulation"])
        return self.spawn("bench", *arguments, *self.access(), "--prefix", self.prefix, "--out", out, *confirmation, **streams)

    def output(self):
        """Of the last command, in one line."""
        return " ".join(self.log.read_text().split())

    def ends(self, process, *codes, seconds=300):
        self.assertIn(process.wait(seconds), codes, self.log.read_text())

    def result(self, out="out"):
        file = self.folder / out / "bench.json"
        self.assertTrue(file.exists(), self.log.read_text())
        return Result(file)

    def measured(self, process, out="out", seconds=300):
        """The result of a run that must succeed. On a busy machine it may instead say that the generator was the limit."""
        process.wait(seconds)
        result = self.result(out)
        limits = [run["generator_limit"] for run in result.runs if run["generator_limit"]]
        self.ends(process, MET, *([INCONCLUSIVE] if limits else []))
        self.assertEqual([run["stopped"] for run in result.runs], [None] * len(result.runs))
        if limits:
            self.note(f"exit code {process.returncode}, the generator was the limit: {limits}")
        return result

    def note(self, text):
        print(f"[{text}]", end=" ", file=sys.stderr, flush=True)

    def clean(self, code=MET, hooks=()):
        self.ends(self.spawn("bench", "--clean", "out", *self.access(), *hooks), code)

    def assert_private(self, secret, *names):
        """Of the terminal's output and all files of the run, only these have the secret, and only their owner can read them."""
        files = [file for file in [self.log, *(self.folder / "out").iterdir()] if secret.encode() in file.read_bytes()]
        self.assertEqual({file.name: file.stat().st_mode & 0o777 for file in files}, dict.fromkeys(names, 0o600))

    def own(self, names):
        return {name for name in names if name.startswith(f"{self.prefix}-")}

    def await_records(self, process, count):
        """Returns the topic of a run, once its partition 0 has so many records."""

        def topic():
            self.assertIsNone(process.poll(), self.log.read_text())
            return next((name for name in self.own(self.cluster.topics()) if self.cluster.end(name) >= count), None)

        return wait_for(f"{count} records", topic, 120)

    def assert_held(self, result):
        self.assertEqual(result.outcomes, dict.fromkeys(GUARANTEES, "held"), self.log.read_text())
        self.assertGreater(result.figures["acked"], 0)
        self.assertEqual(result.verdicts[LOSS]["checked"], result.figures["acked"])
        self.assertEqual(result.figures["lost"], 0)

    def assert_nothing_left(self):
        # The broker that is asked can learn of a deletion a moment later.
        wait_for("the topics and groups of the run to be gone", lambda: not self.own(self.cluster.names()), 15)

    def records_in(self, topic):
        """The producer and the sequence number of each record of the load that librdkafka finds."""
        return [value[4:16] for value in self.cluster.values(topic) if not value.startswith(b"tribunal bench")]
