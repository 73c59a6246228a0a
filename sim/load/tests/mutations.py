"""A quota on creating and deleting partitions, which only Apache Kafka enforces."""

import json
import signal

from harness import INTERRUPTED, Bench
from postgres import wait_for

WAITING = "for the cluster's quota (controller_mutation_rate)"
MATRIX = "[matrix]\nlinger = [0, 5, 20]\n"


class Mutations(Bench):
    def limit(self, rate):
        """Returns the options of a client with that quota, which no other test has used up."""
        self.cluster.set_quota(self.prefix, "controller_mutation_rate", rate)
        self.addCleanup(self.cluster.set_quota, self.prefix, "controller_mutation_rate")
        return ["--client", self.write("client.properties", f"client.id={self.prefix}\n")]

    def test_three_variants_are_checked_created_and_deleted(self):
        scenario = self.scenario(MATRIX, duration="1s", partitions=12, producer='"linger.ms" = "${linger}"')
        process = self.start(scenario, "--repeat", "1", *self.limit(0.83))
        process.wait(300)
        self.assertIn(WAITING, self.output())
        self.assertNotIn("checking topics", self.output())
        runs = json.loads((self.folder / "out" / "bench.json").read_text())["bench"]["runs"]
        self.assertEqual([run["stopped"] for run in runs], [None] * 3)
        self.assert_nothing_left()

    def test_an_interrupt_ends_the_wait_and_leaves_nothing(self):
        process = self.start(self.scenario(partitions=50), *self.limit(0.1))
        wait_for("the wait for the quota", lambda: WAITING in self.output())
        process.send_signal(signal.SIGINT)
        self.ends(process, INTERRUPTED, seconds=60)
        self.assert_nothing_left()
