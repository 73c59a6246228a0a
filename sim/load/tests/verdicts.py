"""Verdicts while brokers die and records disappear."""

import signal
import time

from confluent_kafka import TopicPartition
from confluent_kafka.admin import NewTopic
from harness import INCONCLUSIVE, LOSS, NOTHING_TESTED, SECOND, Bench
from postgres import wait_for

CRASH = '[fault.kill-leader]\nat = "2s"\naction = "crash"\ntarget = "leader(orders/0)"\nfor = "{}s"\n'


class Hooks(Bench):
    def test_safe_settings_hold_when_the_leader_is_killed(self):
        hooks = self.hooks("crash", self.cluster.command("kill", "{broker}"), self.cluster.command("start", "{broker}"))
        process = self.start(self.scenario(CRASH.format(10), duration="18s", partitions=3), *hooks, "--repeat", 3)
        result = self.measured(process, seconds=600)
        self.assert_held(result)
        self.assertEqual((len(result.runs), result.variant["seeds"]), (3, 3))
        for run in result.runs:
            begin, end = run["hooks"]
            self.assertEqual((begin["exit_code"], end["exit_code"]), (0, 0))
            change = next(one for one in run["leader_changes"] if one["partition"] == "orders/0" and one["at_ns"] > begin["start_ns"])
            self.assertIn(f" kill {change['from']}\n", (self.folder / "out" / "hooks.log").read_text())
            self.assertNotEqual(change["from"], change["to"])
            self.assertGreater(change["outage_ns"], 2 * SECOND)
            self.assertEqual(change["lost"], 0)
            self.note(f"outage {change['outage_ns'] / SECOND:.1f} s")
        self.note(f"{result.figures['acked']} acknowledged")
        self.assert_nothing_left()

    def test_a_hook_that_does_nothing_is_not_held(self):
        self.ends(self.start(self.scenario(CRASH.format(3), duration="8s"), *self.hooks("crash", ["true"], ["true"])), NOTHING_TESTED, INCONCLUSIVE)
        result = self.result()
        self.assertEqual([hook["exit_code"] for hook in result.runs[0]["hooks"]], [0, 0])
        self.assertEqual(set(result.outcomes.values()), {"not-tested"})
        self.assertIn("kill-leader", self.output())


class Unannounced(Bench):
    def await_more(self, process, topic, count):
        self.await_records(process, wait_for("an end offset", lambda: self.cluster.end(topic)) + count)

    def await_isr(self, topic, size):
        wait_for(f"an ISR of {size}", lambda: len(self.cluster.partition(topic).isrs) == size, 120)

    def test_watch_lists_a_restart(self):
        process = self.start("--watch", "--rate", "300/s")
        topic = self.await_records(process, 150)
        victim = self.cluster.partition(topic).leader
        led = {f"load/{index}" for index, one in self.cluster.topics()[topic].partitions.items() if one.leader == victim}
        self.cluster.do("kill", victim)
        wait_for("a new leader", lambda: self.cluster.partition(topic).leader not in (victim, -1))
        successor = self.cluster.partition(topic).leader
        self.cluster.do("start", victim)
        self.await_isr(topic, 3)
        self.await_more(process, topic, 100)
        process.send_signal(signal.SIGINT)

        result = self.measured(process)
        self.assert_held(result)
        self.assertTrue(result.bench["watched"])
        changes = {one["partition"]: one for one in result.runs[0]["leader_changes"] if one["from"] == victim != one["to"]}
        self.assertEqual(set(changes), led)
        self.assertEqual(changes["load/0"]["to"], successor)
        for partition, change in changes.items():
            self.assertGreater(change["outage_ns"], 2 * SECOND)
            self.assertEqual(change["lost"], 0)
            self.assertIn(partition, self.output())
            self.note(f"{partition}: outage {change['outage_ns'] / SECOND:.1f} s")
        self.assert_nothing_left()

    def test_an_unclean_election_is_counted_exactly_and_allowed(self):
        # This producer retries until it has an answer, so every record in the log was acknowledged.
        retrying = '"enable.idempotence" = false, "delivery.timeout.ms" = 600000'
        scenario = self.scenario(duration="10m", replication=2, least=1, unclean="true", producer=retrying)
        process = self.start(scenario, "--watch", "--keep")
        topic = self.await_records(process, 300)
        leader = self.cluster.partition(topic).leader
        [follower] = set(self.cluster.partition(topic).replicas) - {leader}
        self.cluster.do("kill", follower)
        self.await_isr(topic, 1)
        self.await_more(process, topic, 400)
        self.cluster.do("kill", leader)
        self.cluster.do("start", follower)
        wait_for("the unclean election", lambda: self.cluster.partition(topic).leader == follower, 120)
        self.cluster.do("start", leader)
        self.await_isr(topic, 2)
        self.await_more(process, topic, 400)
        process.send_signal(signal.SIGINT)

        result = self.measured(process)
        self.assertEqual(result.figures["unknown"], 0)
        missing, verdict = result.figures["acked"] - len(set(self.records_in(topic))), result.verdicts[LOSS]
        self.note(f"{result.figures['acked']} acknowledged, {missing} missing, {result.figures['lost']} counted")
        self.assertGreaterEqual(missing, 400)
        self.assertEqual((verdict["outcome"], verdict["occurrences"], result.figures["lost"]), ("allowed", missing, missing))
        self.assertIn("unclean.leader.election.enable", verdict["allowed_by"])
        self.assertNotIn("broken", result.outcomes.values())
        losses = [(one["from"], one["to"], one["lost"]) for one in result.runs[0]["leader_changes"] if one["lost"]]
        self.assertEqual(losses, [(leader, follower, missing)])
        self.clean()

    def test_a_move_that_outlasts_the_load_is_not_held(self):
        scenario = 'format = 1\nname = "A move"\nrun.duration = "8s"\ntopic.t.replicas = [[1, 2]]\nproducer.p = { topic = "t", rate = "100/s" }\n'
        move = 'fault.m = { at = "4s", action = "reassign", partition = "t/0", replicas = [3, 2] }\n'
        process = self.start(self.write("move.toml", scenario + move))
        self.await_records(process, 10)
        self.cluster.do("pause", 3)
        time.sleep(12)
        self.cluster.do("resume", 3)
        self.ends(process, INCONCLUSIVE)
        self.assertIn("UNDECIDED: Reassignment m did not finish", self.output())
        self.assert_nothing_left()

    def test_a_deleted_topic_is_undecided_at_once(self):
        for is_created_again in [False, True]:
            process = self.start(self.scenario(duration="10m"))
            topic = self.await_records(process, 200)
            self.cluster.ask("delete_topics", [topic])
            if is_created_again:
                self.cluster.ask("create_topics", [NewTopic(topic, 1, 3)])
                self.addCleanup(self.cluster.ask, "delete_topics", [topic])
            self.ends(process, INCONCLUSIVE, seconds=40)
            self.assertIn(f"UNDECIDED: The records could not be verified, because topic {topic} was deleted", self.output())
            self.assertEqual(set(self.result().outcomes.values()), {"not-tested"})
            wait_for("only the other's topic", lambda left={topic} if is_created_again else set(): self.own(self.cluster.names()) == left, 15)

    def test_deleted_records_are_not_held(self):
        process = self.start(self.scenario(duration="10m"), "--watch")
        topic = self.await_records(process, 400)
        [deleted] = self.cluster.ask("delete_records", [TopicPartition(topic, 0, 250)])
        self.assertEqual(deleted.low_watermark, 250)
        self.await_more(process, topic, 100)
        process.send_signal(signal.SIGINT)

        self.ends(process, INCONCLUSIVE)
        verdict = self.result().verdicts[LOSS]
        self.assertEqual((verdict["outcome"], verdict["undecided"]), ("not-tested", 1))
        self.assertRegex(verdict["explanation"], "deleted.* 250 records")
        self.assert_nothing_left()
