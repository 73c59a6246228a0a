"""Workload and driver files in the format of the OpenMessaging Benchmark."""

from harness import Bench

WORKLOAD = {
    "name": "A small workload",
    "topics": 1,
    "partitionsPerTopic": 2,
    "messageSize": 200,
    "payloadFile": '"payload/absent.data"',
    "subscriptionsPerTopic": 1,
    "consumerPerSubscription": 1,
    "producersPerTopic": 1,
    "producerRate": 1_000_000,
    "consumerBacklogSizeGB": 0,
    "testDurationMinutes": 15,
}
DRIVER = """\
name: Small
driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver
replicationFactor: 2
topicConfig: |
  min.insync.replicas=2
commonConfig: |
  bootstrap.servers={address}
producerConfig: |
  acks=all
  linger.ms=1
  compression.type=lz4
consumerConfig: |
  auto.offset.reset=earliest
  enable.auto.commit=false
"""


class OpenMessaging(Bench):
    def files(self, **changes):
        workload = self.write("workload.yaml", "".join(f"{key}: {value}\n" for key, value in (WORKLOAD | changes).items()))
        return [workload, "--driver", self.write("driver.yaml", DRIVER.format(address="never-used"))]

    def test_the_files_decide_the_shape_of_the_load(self):
        files = self.files(topics=2, partitionsPerTopic=16, producersPerTopic=2, subscriptionsPerTopic=2, consumerPerSubscription=2, keyDistributor="KEY_ROUND_ROBIN")
        result = self.measured(self.start(*files, "--rate", "400/s", "--duration", "5s", "--keep"))
        self.assert_held(result)
        [run], topics = result.runs, self.cluster.topics()
        self.assertEqual(run["requested_per_second"], 400)
        self.assertAlmostEqual(run["produce"]["samples"], 2_000, delta=8)
        self.assertEqual(run["end_to_end"]["samples"], 2 * run["produce"]["samples"])
        self.assertEqual((len(self.own(topics)), len(self.own(self.cluster.groups()))), (2, 4))
        for name in self.own(topics):
            self.assertEqual([len(one.replicas) for one in topics[name].partitions.values()], [2] * 16)
            self.assertEqual(self.cluster.configuration("topic", name)["min.insync.replicas"], "2")
            self.assertAlmostEqual([len(value) for value in self.cluster.values(name)].count(200), result.figures["acked"] / 2, delta=4)
        self.clean()
        self.assert_nothing_left()

    def test_a_backlog_is_built_and_drained(self):
        result = self.measured(self.start(*self.files(consumerBacklogSizeGB=100), "--rate", "500/s", "--duration", "10s"))
        self.assert_held(result)
        [run] = result.runs
        self.assertIsNotNone(run["drain_ns"])
        self.assertGreater(run["end_to_end"]["max_ns"], 3e9)
        self.assert_nothing_left()

    def test_a_rate_of_zero_starts_a_search(self):
        process = self.start(*self.files(producerRate=0), "--duration", "3s", "--max-bytes", "30MiB")
        process.wait(300)
        [search] = self.result().bench["searches"]
        self.assertEqual(search["steps"][0]["requested_per_second"], 10_000)
        self.assertGreater(len(search["steps"]), 1)
        self.assertLessEqual(self.result().bench["bytes"], 30 << 20)
        self.assertNotIn("broken", self.result().outcomes.values())
        self.assert_nothing_left()

    def test_sizes_follow_a_distribution_and_an_unknown_key_is_ignored(self):
        files = self.files(sampleRateMillis=1000, messageSizeDistribution='{"0-100": 3, "100-2KB": 1}')
        self.assert_held(self.measured(self.start(*files, "--rate", "400/s", "--duration", "5s", "--keep")))
        self.assertIn("warning workload.yaml:12: the unknown key `sampleRateMillis` is ignored.", self.output())
        [topic] = self.own(self.cluster.topics())
        sizes = [len(value) for value in self.cluster.values(topic) if not value.startswith(b"tribunal bench")]
        self.assertEqual(set(sizes), {100, 2048})
        self.assertAlmostEqual(sizes.count(100) / len(sizes), 0.75, delta=0.05)
        self.clean()
