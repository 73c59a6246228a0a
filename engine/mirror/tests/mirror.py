"""`tribunal mirror` between real clusters, with kafka-python."""

import itertools
import json
import multiprocessing
import random
import shutil
import signal
import socket
import struct
import subprocess
import time
import unittest
from contextlib import closing

from acls import Acls
from changes import Changes
from defaults import set_defaults
from harness import (
    WEST,
    Flow,
    admin,
    alter,
    commit,
    committed,
    create,
    delete,
    grow,
    load,
    member,
    numbers,
    positions,
    read,
    settings_of,
    topics,
    transaction,
    truncate,
    whole,
    write,
)
from kafka import KafkaProducer, TopicPartition
from kafka.admin import ConfigResource, NewPartitions, NewTopic

__all__ = ["Acls", "Changes"]


class Mirror(Flow):
    def drain(self, cluster, topic):
        """What the group gets in a cluster. Without a synced offset, that is nothing."""
        wanted, got = {TopicPartition(topic, record.partition): record.offset + 1 for record in read(cluster, topic)}, []
        with closing(member(cluster, self.group, topic, reset="latest")) as consumer:
            # kafka-python can stay without an assignment if it joins without metadata, or if a poll ends during the join.
            consumer.partitions_for_topic(topic)
            got.extend(itertools.chain(*consumer.poll(5000).values()))

            def is_done():
                got.extend(itertools.chain(*consumer.poll(200).values()))
                return consumer.assignment() and all(consumer.position(partition) >= end for partition, end in wanted.items())

            self.wait_for("end of the topic", is_done)
            consumer.commit()
        return numbers(got)

    def test_a_group_continues_after_its_cluster_is_killed_under_load(self):
        create(self.east, self.topic, 3)
        self.start()
        writer, processed = multiprocessing.get_context("spawn").Process(target=load, args=(self.east, self.topic)), []
        writer.start()
        self.addCleanup(writer.kill)
        consumer = member(self.east, self.group, self.topic)

        def is_synced():
            for _ in range(10):
                processed.extend(numbers(itertools.chain(*consumer.poll(200, max_records=15).values())))
                consumer.commit()
            return len(processed) > 600 and all((committed(WEST, self.group, self.remote, index) or 0) > 50 for index in range(3))

        self.wait_for("synced offsets", is_synced)
        consumer.close()
        self.await_copies(len(processed) + 300)

        def is_checkpointed():
            [flow] = json.loads(self.status("--json").stdout)["flows"]
            return all(one["committed"] - one["checkpoint"] <= 11 for one in flow["groups"])

        self.wait_for("checkpoints of the last commit", is_checkpointed)
        self.server.kill()
        writer.kill()

        status = self.status()
        self.assertEqual(status.returncode, 1)
        self.assertIn(f"{self.alias} does not respond", status.stdout)
        mirrored, continued = numbers(read(WEST, self.remote)), self.drain(WEST, self.remote)
        self.assertEqual(set(mirrored) - set(processed) - set(continued), set())
        self.assertGreaterEqual(len(continued), 300)
        self.assertLessEqual(len(set(continued) & set(processed)), 3 * 11)
        for index in range(3):
            own = [number for number in mirrored if number % 3 == index]
            self.assertEqual(own, list(range(index, own[-1] + 1, 3)))

    def test_records_and_groups_are_mirrored_both_ways_without_a_loop(self):
        back = f"west.{self.topic}"
        for cluster, first in [(self.east, 0), (WEST, 1000)]:
            create(cluster, self.topic, **{"retention.ms": "86400000", "min.insync.replicas": "2"})
            write(cluster, self.topic, range(first, first + 100))
            commit(cluster, self.group, self.topic, 60)
        mirror = self.start(back=True)
        for source, target, remote, first in [(self.east, WEST, self.remote, 0), (WEST, self.east, back, 1000)]:
            self.wait_for("synced offset", lambda target=target, remote=remote: (committed(target, self.group, remote) or 0) >= 50)
            self.assertEqual(whole(read(target, remote)), whole(read(source, self.topic)))
            continued = self.drain(target, remote)
            self.assertIn(continued[0] - first, range(50, 61))
            self.assertEqual(continued, list(range(continued[0], first + 100)))
        self.stop(mirror)
        self.assertEqual({name for name in topics(WEST) if name.endswith(self.topic)}, {self.topic, self.remote})
        self.assertEqual({name for name in topics(self.east) if name.endswith(self.topic)}, {self.topic, back})

        def text(value):
            return struct.pack(">h", len(value)) + value.encode()

        sync, checkpoint = read(self.east, "mm2-offset-syncs.west.internal")[0], read(WEST, f"{self.alias}.checkpoints.internal")[-1]
        self.assertEqual((sync.key, len(sync.value)), (text(self.topic) + bytes(4), 16))
        self.assertEqual(checkpoint.key, text(self.group) + text(self.remote) + bytes(4))
        self.assertEqual(checkpoint.value[:10], struct.pack(">hq", 0, 60))
        self.assertIn(text(self.alias) + text("west"), {record.key for record in read(WEST, "heartbeats")})

    def test_settings_and_new_partitions_are_copied(self):
        create(self.east, self.topic, **{"retention.ms": "86400000", "min.insync.replicas": "3"})
        self.start()
        write(self.east, self.topic, [0])
        self.await_copies(1)
        with admin(self.east) as client:
            client.create_partitions({self.topic: NewPartitions(2)})
            client.alter_configs([ConfigResource("TOPIC", self.topic, {"retention.ms": "7200000"})])
        write(self.east, self.topic, [1], 2)
        self.await_copies(2)
        self.assertEqual(whole(read(WEST, self.remote)), whole(read(self.east, self.topic)))
        self.wait_for("new retention", lambda: settings_of(WEST, self.remote) == {"retention.ms": "7200000"})
        self.await_log(f"changed {self.remote} in west: set retention.ms=7200000")

    def test_a_group_that_is_active_or_ahead_in_the_target_is_left_alone(self):
        create(self.east, self.topic)
        write(self.east, self.topic, range(100))
        self.start(**{"offset.lag.max": 0})
        self.await_copies(100)
        ahead, idle = f"{self.group}-ahead", f"{self.group}-idle"
        commit(WEST, ahead, self.remote, 100)
        with closing(member(WEST, self.group, self.remote)) as active:
            self.wait_for("assignment", lambda: active.poll(100))
            for offset in [1, 100]:
                for group in [self.group, ahead, idle]:
                    commit(self.east, group, self.topic, 1 if group == ahead else offset)
                self.wait_for("synced offset", lambda offset=offset: active.poll(10) is not None and committed(WEST, idle, self.remote) == offset)
            self.assertIsNone(committed(WEST, self.group, self.remote))
        self.assertEqual(committed(WEST, ahead, self.remote), 100)
        self.wait_for("sync of the empty group", lambda: committed(WEST, self.group, self.remote) == 100)

    def test_status_and_a_restart(self):
        create(self.east, self.topic)
        write(self.east, self.topic, range(100))
        commit(self.east, self.group, self.topic, 1)
        mirror = self.start()
        self.wait_for("synced offset", lambda: committed(WEST, self.group, self.remote) == 1)
        self.await_copies(100)
        self.stop(mirror)
        write(self.east, self.topic, range(100, 130))
        commit(self.east, self.group, self.topic, 81)
        [flow] = json.loads(self.status("--json").stdout)["flows"]
        self.assertEqual([(one["end"], one["mirrored"], one["lag"]) for one in flow["partitions"]], [(130, 100, 30)])
        self.assertEqual([(one["committed"], one["synced"], one["repeats"]) for one in flow["groups"]], [(81, 1, 80)])
        said = " ".join(self.status().stdout.split())
        self.assertIn(f"would lose 30 records. The group {self.group} would repeat 80 records.", said)
        self.start()
        self.await_copies(130)
        self.assertEqual(numbers(read(WEST, self.remote)), list(range(130)))

    def test_it_fails_if_records_were_deleted_before_they_were_mirrored(self):
        create(self.east, self.topic)
        write(self.east, self.topic, range(10))
        mirror = self.start()
        self.await_copies(10)
        self.stop(mirror)
        write(self.east, self.topic, range(10, 30))
        truncate(self.east, self.topic, 25)
        self.fails(self.start(), "(10 to 24) were deleted before they were mirrored")
        self.start(**{"on.source.loss": "continue"})
        self.await_copies(15)
        self.assertEqual(numbers(read(WEST, self.remote)), [*range(10), *range(25, 30)])

    def test_it_fails_if_the_topic_was_recreated(self):
        create(self.east, self.topic)
        write(self.east, self.topic, range(10))
        mirror = self.start()
        self.await_copies(10)
        delete(self.east, self.topic)
        create(self.east, self.topic)
        write(self.east, self.topic, range(100, 120))
        self.fails(mirror, "was deleted and created again")
        self.fails(self.start(), "was deleted and created again")
        self.start(**{"on.source.loss": "continue"})
        self.wait_for("new records", lambda: numbers(read(WEST, self.remote))[-20:] == list(range(100, 120)))


class Positions(Flow):
    def store(self, position):
        """Stores an offset as MirrorMaker does."""
        key = json.dumps(["MirrorSourceConnector", {"cluster": self.alias, "partition": 0, "topic": self.topic}], separators=",:")
        with closing(KafkaProducer(bootstrap_servers=WEST)) as producer:
            producer.send(f"mm2-offsets.{self.alias}.internal", json.dumps(position).encode(), key.encode()).get(60)

    def test_aborted_records_are_not_copied_and_a_quiet_transactional_topic_gets_checkpoints(self):
        create(self.east, self.topic)
        transaction(self.east, self.topic, range(500))
        transaction(self.east, self.topic, range(500, 504), commits=False)
        for offset in [300, 500]:
            commit(self.east, f"{self.group}-{offset}", self.topic, offset)
        self.start(**{"offset.lag.max": 100})
        self.wait_for("synced offsets", lambda: [committed(WEST, f"{self.group}-{offset}", self.remote) for offset in [300, 500]] == [203, 500])
        self.assertEqual(numbers(read(WEST, self.remote)), list(range(500)))
        self.assertIn("would lose 0 records", self.verdict()[0])

    def test_the_status_says_what_a_group_that_was_reset_would_skip(self):
        self.mirrored(100)
        commit(self.east, self.group, self.topic, 100)
        self.wait_for("the synced offset", lambda: committed(WEST, self.group, self.remote) == 100)
        commit(self.east, self.group, self.topic, 20)
        self.assertIn(f"The group {self.group} would skip 80 records", self.verdict()[0])

    def test_the_deletion_of_markers_and_aborted_records_is_no_loss(self):
        create(self.east, self.topic)
        mirror = self.start()
        transaction(self.east, self.topic, [0])
        transaction(self.east, self.topic, [1], commits=False)
        self.wait_for("position past the markers", lambda: self.stored()[-1:] == [3])
        self.stop(mirror)
        truncate(self.east, self.topic, 4)
        write(self.east, self.topic, [2])
        mirror = self.start()
        self.await_copies(2)
        self.stop(mirror)
        self.assertEqual(numbers(read(WEST, self.remote)), [0, 2])

    def test_a_loss_is_noticed_in_a_topic_that_was_empty_at_the_last_start(self):
        create(self.east, self.topic)
        mirror = self.start(**{"offset.flush.interval.ms": 600_000})
        self.wait_for("position", lambda: self.stored() == [-1])
        mirror.kill()
        write(self.east, self.topic, range(100))
        truncate(self.east, self.topic, 60)
        self.assertEqual(self.verdict()[1], [100])
        self.fails(self.start(), "(0 to 59) were deleted before they were mirrored")
        mirror = self.start(**{"on.source.loss": "continue"})
        self.await_copies(40)
        self.stop(mirror)
        write(self.east, self.topic, [100])
        self.start()
        self.await_copies(41)
        self.assertEqual(numbers(read(WEST, self.remote)), list(range(60, 101)))

    def test_a_loss_is_noticed_in_a_partition_that_was_added_while_it_was_stopped(self):
        self.stop(self.mirrored(10))
        grow(self.east, self.topic, 2)
        write(self.east, self.topic, range(101, 301, 2), 2)
        truncate(self.east, self.topic, 60, 1)
        self.assertEqual(self.figures("mirrored", "lag", "missed"), [10, 0, 0, 0, 100, 60])
        self.fails(self.start(), f"60 offsets of {self.topic}/1 (0 to 59) were deleted before they were mirrored")
        mirror = self.start(**{"on.source.loss": "continue"})
        self.await_copies(50)
        self.stop(mirror)
        self.assertIn(f"would lose 0 records. The mirror has missed up to 60 offsets of {self.topic}/1 for good.", self.verdict()[0])

    def test_a_deleted_remote_topic_is_copied_again_and_its_checkpoints_are_reset(self):
        mirror = self.mirrored(1000)
        commit(self.east, self.group, self.topic, 1000)
        self.wait_for("synced offset", lambda: committed(WEST, self.group, self.remote) == 1000)
        self.stop(mirror)
        delete(WEST, self.remote)
        truncate(self.east, self.topic, 100)
        write(self.east, self.topic, range(1000, 1010))
        self.assertEqual(self.verdict()[1], [910])
        self.start()
        self.await_copies(910)
        self.assertEqual(numbers(read(WEST, self.remote)), list(range(100, 1010)))
        self.wait_for("offset in the new copy", lambda: 889 <= (committed(WEST, self.group, self.remote) or 0) <= 900)
        self.assertIn("would lose 0 records", self.verdict()[0])

    def test_a_remote_topic_that_is_deleted_while_it_runs_is_copied_again(self):
        self.mirrored(100)
        delete(WEST, self.remote)
        self.await_log("again from its beginning")
        self.await_copies(100)
        self.assertEqual(numbers(read(WEST, self.remote)), list(range(100)))

    def test_an_offset_of_mirrormaker_counts_only_with_its_remote_topic(self):
        self.stop(self.mirrored(10))
        self.store({"offset": 9})
        write(self.east, self.topic, [10])
        self.assertEqual(self.verdict()[1], [1])
        mirror = self.start()
        self.await_copies(11)
        self.stop(mirror)
        self.assertEqual(numbers(read(WEST, self.remote)), list(range(11)))
        self.store({"offset": 10})
        delete(WEST, self.remote)
        self.start()
        self.await_copies(11)

    def test_the_status_is_unknown_if_the_remote_topic_is_another_one(self):
        self.stop(self.mirrored(10))
        delete(WEST, self.remote)
        create(WEST, self.remote)
        write(WEST, self.remote, range(100, 120))
        for position in [None, {"offset": 9}]:
            if position:
                self.store(position)
            said, lags = self.verdict()
            self.assertIn(f"would lose is unknown. For {self.topic}/0, the remote topic was deleted and created again", said)
            self.assertEqual((lags, self.status().returncode), ([None], 1))

    def test_the_status_counts_neither_other_records_nor_deleted_ones_as_mirrored(self):
        self.stop(self.mirrored(10))
        write(self.east, self.topic, range(10, 15))
        write(WEST, self.remote, range(100, 105))
        self.assertEqual(self.verdict()[1], [5])
        truncate(WEST, self.remote, 5)
        self.assertIn(f"would lose is unknown. For {self.topic}/0, the target may have deleted records", self.verdict()[0])

    def test_a_second_mirror_stops_and_a_killed_one_is_replaced(self):
        first = self.mirrored(10, log=self.folder / "first")
        self.fails(self.start(), "another process already runs this flow")
        self.wait_for("position", lambda: self.stored()[-1:] == [9])
        self.assertIsNone(first.poll())
        first.kill()
        write(self.east, self.topic, [10])
        self.start()
        self.await_copies(11)
        self.assertEqual(numbers(read(WEST, self.remote)), list(range(11)))

    def test_a_paused_mirror_stops_when_it_finds_its_successor(self):
        first = self.mirrored(10)
        first.send_signal(signal.SIGSTOP)
        second = self.start(log=self.folder / "second")
        self.wait_for("successor", lambda: "mirroring" in (self.folder / "second").read_text())
        first.send_signal(signal.SIGCONT)
        self.fails(first, "another process has taken this flow over")
        self.stop(second)

    def test_it_stops_if_mirrormaker_runs_the_same_flow(self):
        mirror = self.mirrored(10)
        self.store({"offset": 9})
        self.fails(mirror, "MirrorMaker or an earlier release of Tribunal also runs this flow")


class Restores(Flow):
    """One cluster keeps its data in a directory, and its ports."""

    def restart(self, change=lambda: None):
        self.server.terminate()
        self.server.wait(60)
        change()
        serve = ["serve", "--port", str(self.port), "--data", "data", "--log-level", "error", "--properties", "cluster.properties"]
        self.server = self.spawn(serve, stdout=subprocess.PIPE, text=True)
        self.assertTrue(any(line.startswith("ready:") for line in self.server.stdout))

    def setUp(self):
        super().setUp()
        self.port = random.randrange(20000, 26000, 10)
        self.east = f"127.0.0.1:{self.port}"
        (self.folder / "cluster.properties").write_text("offsets.topic.num.partitions=1\nauto.create.topics.enable=false\n")
        self.restart()

    def back_up(self):
        self.restart(lambda: shutil.copytree(self.folder / "data", self.folder / "backup"))

    def restore(self):
        self.restart(lambda: (shutil.rmtree(self.folder / "data"), shutil.copytree(self.folder / "backup", self.folder / "data")))

    def test_a_restored_source_is_noticed_after_it_has_grown(self):
        create(self.east, self.topic)
        write(self.east, self.topic, range(30))
        self.back_up()
        write(self.east, self.topic, range(30, 60))
        mirror = self.start()
        self.await_copies(60)
        self.stop(mirror)
        self.restore()
        write(self.east, self.topic, range(100, 150))
        self.assertIn("has other records than those that were mirrored", self.verdict()[0])
        self.fails(self.start(), "has other records than those that were mirrored")
        self.start(**{"on.source.loss": "continue"})
        self.wait_for("the new records", lambda: set(numbers(read(WEST, self.remote))) >= set(range(100, 150)))

    def test_a_restored_or_wiped_target_is_copied_again_and_no_group_skips(self):
        copy = f"west.{self.topic}"
        create(WEST, self.topic)
        write(WEST, self.topic, range(30))
        self.start(back=True, **{f"{self.alias}->west.enabled": "false"})
        self.wait_for("the copy", lambda: len(read(self.east, copy)) == 30)
        self.back_up()
        write(WEST, self.topic, range(30, 60))
        commit(WEST, self.group, self.topic, 60)
        self.wait_for("the synced offset", lambda: (committed(self.east, self.group, copy) or 0) > 50)

        def is_complete(expected):
            found = numbers(read(self.east, copy))
            return set(found) == expected and set(found[committed(self.east, self.group, copy) or 0 :]) >= set(range(60, 110))

        self.restore()
        write(WEST, self.topic, range(60, 110))
        self.wait_for("a whole copy", lambda: is_complete(set(range(110))))
        truncate(WEST, self.topic, 50)
        self.restart(lambda: shutil.rmtree(self.folder / "data"))
        self.wait_for("a new copy", lambda: is_complete(set(range(50, 110))))
        self.wait_for("a stored position", lambda: positions(self.east, "west", self.topic))


class Topics(Flow):
    def test_a_copy_keeps_records_as_long_as_its_source(self):
        self.serve("--config", "log.cleanup.policy=compact", "--config", "log.segment.bytes=5000000")
        set_defaults(self.east, {"log.retention.ms": "-1"})
        create(self.east, self.topic)
        create(self.east, f"old-{self.topic}")
        create(WEST, f"{self.alias}.old-{self.topic}", **{"retention.ms": "-1", "segment.bytes": "7000000", "flush.ms": "5"})
        self.start()
        self.await_log(f"mirroring {self.topic}")
        kept = {"retention.ms": "-1", "cleanup.policy": "compact"}
        self.wait_for("settings", lambda: settings_of(WEST, self.remote) == kept)
        self.wait_for("settings", lambda: settings_of(WEST, f"{self.alias}.old-{self.topic}") == kept | {"segment.bytes": "7000000"})
        self.await_log("removed flush.ms")

    def test_a_name_that_ends_in_internal_is_mirrored_and_an_excluded_one_is_logged(self):
        create(self.east, "pay-internal")
        write(self.east, "pay-internal", [0])
        self.remote = f"{self.alias}.pay-internal"
        self.start(topics="pay-internal, pay.replica", **{"source.cluster.alias": self.alias, "tasks.max": 4})
        self.await_copies(1)
        self.await_log("`topics` names pay.replica, which is not mirrored: it matches topics.exclude")
        self.assertEqual(self.log.read_text().count("have no effect here: source.cluster.alias, tasks.max"), 1)

    def test_each_advice_for_a_large_record_works(self):
        create(self.east, self.topic)
        with closing(KafkaProducer(bootstrap_servers=self.east, compression_type="gzip", max_request_size=2_000_000)) as producer:
            producer.send(self.topic, bytes(1_500_000)).get(60)
        self.fails(self.start(), "producer.override.max.request.size=2097152")
        self.assertNotIn("errors.tolerance", self.log.read_text())
        larger = {"producer.override.max.request.size": 2097152}
        self.fails(self.start(**larger), "max.message.bytes=2097152 on the topic, or compress the record with producer.override.compression.type")
        alter(WEST, self.remote, {"max.message.bytes": "2097152"})
        mirror = self.start(**larger)
        self.await_copies(1)
        self.stop(mirror)
        delete(WEST, self.remote)
        self.start(**{"target.producer.max.request.size": 2097152, "producer.override.compression.type": "gzip"})
        self.await_log("again from its beginning")
        self.await_copies(1)

    def test_the_log_names_the_address_of_a_cluster_that_is_down(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            address = f"127.0.0.1:{closed.getsockname()[1]}"
            self.start(**{"west.bootstrap.servers": address})
            self.await_log(f"the cluster west does not respond at {address}")
        self.assertNotIn("localhost:9092", self.log.read_text())

    def test_topics_are_created_in_batches(self):
        # One at a time, with a pause of 100 ms after each, would take 30 s.
        names = [f"t{number}-{self.topic}" for number in range(300)]
        with admin(self.east) as client:
            client.create_topics([NewTopic(name, 1, 1, topic_configs={"retention.ms": "86400000"}) for name in names])
        began = time.monotonic()
        self.start(**{"replication.factor": 1})
        self.wait_for("topics", lambda: self.log.read_text().count(": mirroring t") == len(names))
        self.assertLess(time.monotonic() - began, 20)
        self.assertEqual(settings_of(WEST, f"{self.alias}.{names[-1]}"), {"retention.ms": "86400000"})


if __name__ == "__main__":
    unittest.main(warnings="ignore")
