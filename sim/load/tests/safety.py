"""`tribunal bench` on a cluster that others use."""

import json
import signal

from cluster import CLUSTER_ID, NODES
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness import INCONCLUSIVE, INTERRUPTED, USAGE, Bench
from postgres import wait_for

CRASH = '[fault.kill]\nat = "1s"\naction = "crash"\ntarget = "leader(orders/0)"\nfor = "100s"\n'


class Neighbours(Bench):
    def setUp(self):
        """A topic and a group with the prefix of the run, and a topic with the name that the scenario uses."""
        super().setUp()
        self.neighbour = f"{self.prefix}-00000000-1-orders"
        topics = [self.neighbour, "orders"]
        self.cluster.ask("create_topics", [NewTopic(name, 1, 3, config={"retention.ms": "86400000"}) for name in topics])
        self.addCleanup(self.cluster.ask, "delete_topics", topics)
        producer = Producer(self.cluster.settings | {"enable.idempotence": True})
        for topic in topics:
            producer.produce(topic, b"theirs")
        self.assertEqual(producer.flush(60), 0)
        with Consumer(self.cluster.settings | {"group.id": self.neighbour}) as consumer:
            consumer.commit(offsets=[TopicPartition(topic, 0, 1) for topic in topics], asynchronous=False)
        self.names, self.before = self.cluster.names(), self.state(topics)
        self.topics = topics

    def state(self, topics):
        return {
            "topics": {name: (self.cluster.values(name), self.cluster.configuration("topic", name)) for name in topics},
            "offsets": self.cluster.committed(self.neighbour),
            "brokers": [self.cluster.configuration("broker", str(node)) for node in NODES],
        }

    def assert_as_before(self):
        wait_for("the topics and groups of before", lambda: self.cluster.names() == self.names, 15)
        self.assertEqual(self.state(self.topics), self.before)

    def start_long(self, *arguments):
        process = self.start(*arguments, "--duration", "2m", "--warm-up", "0")
        self.await_records(process, 100)
        self.assertEqual(len(self.cluster.names() - self.names), 2)
        return process

    def test_a_run_changes_nothing_else(self):
        self.assert_held(self.measured(self.start(self.scenario(duration="3s"))))
        self.assert_as_before()

    def test_ctrl_c_ends_a_fault_and_cleans_up(self):
        hooks = self.hooks("crash", self.cluster.command("kill", "{broker}"), self.cluster.command("start", "{broker}"))
        process = self.start(self.scenario(CRASH), *hooks, "--duration", "2m", "--warm-up", "0")
        wait_for("the fault", lambda: len(self.cluster.running()) == 2)
        process.send_signal(signal.SIGINT)
        self.ends(process, INTERRUPTED)
        self.assertEqual([hook["exit_code"] for hook in self.result().runs[0]["hooks"]], [0, 0])
        self.assertEqual(len(self.cluster.running()), 3)
        self.assert_as_before()

    def test_clean_ends_the_fault_of_a_killed_run(self):
        end = ["env", "TOKEN=hunter", *self.cluster.command("start", "{broker}")]
        hooks = self.hooks("crash", self.cluster.command("kill", "{broker}"), end)
        process = self.start(self.scenario(CRASH), *hooks, "--duration", "2m", "--warm-up", "0")
        wait_for("the fault", lambda: len(self.cluster.running()) == 2)
        process.kill()
        process.wait()
        self.assertRegex(self.output(), "tribunal bench --clean out .* --hooks hooks.toml")

        self.clean(INCONCLUSIVE)
        self.assertIn("has not ended the fault `crash` of node", self.output())
        self.assert_private("hunter")
        self.ends(self.start(self.scenario()), USAGE)
        self.clean(INCONCLUSIVE, self.hooks("crash", ["true"], ["false"]))
        self.assertEqual(len(self.cluster.running()), 2)

        self.clean(hooks=self.hooks("crash", ["true"], end))
        self.assertEqual(len(self.cluster.running()), 3)
        self.assert_private("hunter", "hooks-clean.log")
        wait_for("three brokers", lambda: len(self.cluster.metadata().brokers) == 3)
        self.assert_as_before()

    def test_clean_after_kill(self):
        process = self.start_long(self.scenario())
        process.kill()
        process.wait()
        self.assertIn("tribunal bench --clean out", self.output())
        left, file = self.cluster.names() - self.names, self.folder / "out" / "created.json"
        text = file.read_text()
        self.assertEqual({*json.loads(text)["topics"], *json.loads(text)["groups"]}, left)

        file.write_text(text.replace(CLUSTER_ID, "another-cluster"))
        self.clean(USAGE)
        self.assertEqual(self.cluster.names() - self.names, left)

        file.write_text(text)
        self.clean()
        self.assertIn("Deleted 1 topic and 1 group", self.output())
        self.assert_as_before()
