"""Topics and partitions that appear, are replaced or grow after the first start of a mirror."""

import signal

from harness import WEST, Flow, create, delete, grow, numbers, read, truncate, write

DELETED = "(0 to 59) were deleted before they were mirrored"
SLOW = {"refresh.topics.interval.seconds": 600, "offset.flush.interval.ms": 600_000}


class Changes(Flow):
    def behead(self, topic, partition=0):
        """Writes 100 records to a partition, and deletes the first 60."""
        write(self.east, topic, range(partition, 100 * (partition + 1), partition + 1), partition + 1)
        truncate(self.east, topic, 60, partition)

    def test_a_partition_that_is_added_while_it_runs(self):
        mirror = self.mirrored(10, **SLOW)
        mirror.send_signal(signal.SIGSTOP)
        grow(self.east, self.topic, 2)
        self.behead(self.topic, 1)
        mirror.send_signal(signal.SIGCONT)
        self.fails(mirror, f"{self.topic}/1 {DELETED}")

    def test_an_added_partition_is_copied_whole_even_with_latest(self):
        create(self.east, self.topic)
        write(self.east, self.topic, range(10))
        latest = {"consumer.auto.offset.reset": "latest"}
        mirror = self.start(**latest)
        self.wait_for("position", lambda: self.stored() == [9])
        self.stop(mirror)
        grow(self.east, self.topic, 2)
        write(self.east, self.topic, [11, 13], 2)
        self.start(**latest)
        self.await_copies(2)
        self.assertEqual(numbers(read(WEST, self.remote)), [11, 13])
        self.assertEqual(self.figures("missed"), [10, 0])

    def test_a_topic_that_appears_after_a_kill(self):
        mirror = self.start(**SLOW)
        self.wait_for("inventory", lambda: any(b"MirrorInventory" in record.key for record in read(WEST, f"mm2-offsets.{self.alias}.internal")))
        mirror.kill()
        create(self.east, self.topic)
        self.behead(self.topic)
        for _ in range(2):
            self.assertEqual(self.figures("mirrored", "lag", "missed"), [0, 100, 60])
            self.fails(self.start(), f"{self.topic}/0 {DELETED}")
        mirror = self.start(**SLOW, **{"on.source.loss": "continue"})
        self.wait_for("position", self.stored)
        mirror.kill()
        self.start()
        self.wait_for("the rest", lambda: self.figures("lag", "missed") == [0, 60])
        self.assertEqual(set(numbers(read(WEST, self.remote))), set(range(60, 100)))

    def test_a_topic_that_appears_while_it_runs(self):
        mirror = self.mirrored(10)
        mirror.send_signal(signal.SIGSTOP)
        create(self.east, f"new-{self.topic}")
        self.behead(f"new-{self.topic}")
        mirror.send_signal(signal.SIGCONT)
        self.fails(mirror, f"new-{self.topic}/0 {DELETED}")

    def test_the_status_is_unknown_after_a_topic_is_deleted(self):
        self.stop(self.mirrored(10))
        write(self.east, self.topic, range(10, 15))
        delete(self.east, self.topic)
        self.assertIn(f"would lose is unknown. For {self.topic}/0, the topic was deleted, perhaps", self.verdict()[0])
        self.assertEqual(self.status().returncode, 1)
        delete(WEST, self.remote)
        self.assertEqual(self.status().returncode, 0)

    def test_a_topic_that_is_replaced(self):
        self.stop(self.mirrored(10))
        delete(self.east, self.topic)
        create(self.east, self.topic)
        self.behead(self.topic)
        self.fails(self.start(), "was deleted and created again")
        self.start(**{"on.source.loss": "continue"})
        self.await_log(DELETED)
        self.await_copies(50)
        self.wait_for("the count of what was missed", lambda: self.figures("lag", "missed") == [0, 60])

    def test_an_old_topic_without_its_head_is_no_loss_at_the_first_start_or_when_it_is_chosen_later(self):
        for topic in [self.topic, f"other-{self.topic}"]:
            create(self.east, topic)
            self.behead(topic)
        mirror = self.start(topics=self.topic)
        self.await_copies(40)
        self.stop(mirror)
        mirror, self.remote = self.start(), f"{self.alias}.other-{self.topic}"
        self.await_copies(40)
        self.stop(mirror)
        self.assertEqual(self.figures("lag", "missed"), [0, 0, 0, 0])

    def test_a_new_copy_does_not_hide_what_the_source_has_deleted(self):
        self.stop(self.mirrored(10))
        write(self.east, self.topic, range(10, 30))
        truncate(self.east, self.topic, 25)
        delete(WEST, self.remote)
        for _ in range(2):
            self.assertEqual(self.figures("mirrored", "lag", "missed"), [10, 20, 15])
            self.fails(self.start(), "(10 to 24) were deleted before they were mirrored")

    def test_a_remote_topic_that_is_given_more_partitions(self):
        mirror = self.mirrored(10, **SLOW)
        grow(WEST, self.remote, 3)
        said = f"{self.remote} was given 3 partitions, but {self.topic} has 1"
        self.fails(mirror, said)
        self.fails(self.start(), said)
        self.assertIn("the remote topic was given more partitions than its source", self.verdict()[0])
        self.assertEqual(self.status().returncode, 1)
        for number, settings in [(10, {"on.source.loss": "continue"}), (11, {})]:
            write(self.east, self.topic, [number])
            mirror = self.start(**settings)
            self.await_copies(number + 1)
            self.stop(mirror)
        self.assertEqual((numbers(read(WEST, self.remote)), self.status().returncode), (list(range(12)), 0))
        grow(WEST, self.remote, 4)
        self.fails(self.start(), f"Delete {self.remote}, and it is copied again")
        delete(WEST, self.remote)
        self.start()
        self.await_copies(12)
