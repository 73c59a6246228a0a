"""Latency, the search for a rate, and memory."""

import os
import time

from cluster import NODES
from harness import INCONCLUSIVE, SECOND, Bench
from postgres import wait_for


class Rates(Bench):
    def test_a_stall_shows_in_the_p95(self):
        # The buffer is full after a third of a second, so most of the stall is spent before `send`.
        scenario = self.scenario(duration="30s", producer='"buffer.memory" = 65536')
        process = self.start(scenario, "--warm-up", "1s", "--record-size", "1000B")
        self.await_records(process, 2_000)
        self.cluster.do("pause", *NODES)
        time.sleep(5)
        self.cluster.do("resume", *NODES)

        result = self.measured(process)
        self.assert_held(result)
        [run] = result.runs
        self.note(", ".join(f"p95({name}) {run[name]['p95_ns'] / SECOND:.3f} s" for name in ["produce", "end_to_end", "service"]))
        self.assertGreater(run["produce"]["p95_ns"], 3 * SECOND)
        self.assertGreater(run["end_to_end"]["p95_ns"], 3 * SECOND)
        self.assertLess(run["produce"]["p50_ns"], SECOND)
        self.assertLess(run["generator_delay"]["p95_ns"], SECOND)
        self.assertAlmostEqual(run["produce"]["samples"], 6_000, delta=400)

    def test_the_search_finds_a_quota(self):
        quota, size = 500_000, 1_000
        # A JVM that has just started would be the limit of the first steps.
        self.measured(self.start(self.scenario(), "--rate", "2000/s", out="warm"), "warm")
        self.cluster.set_quota("tribunal-bench", "producer_byte_rate", quota)
        self.addCleanup(self.cluster.set_quota, "tribunal-bench", "producer_byte_rate")
        # Brokers measure a quota over eleven seconds, so a shorter step could exceed it unnoticed.
        step = ["--rate", "300/s", "--duration", "15s", "--record-size", f"{size}B"]
        result = self.measured(self.start(self.scenario(), "--find-rate", "p99(produce) < 500ms", *step), seconds=900)
        [search] = result.bench["searches"]
        self.note(f"found {search['highest_per_second']}/s in {len(search['steps'])} steps")
        self.assertEqual(search["limit"], "quota", self.log.read_text())
        self.assertAlmostEqual(search["highest_per_second"], quota / size, delta=0.2 * quota / size)
        self.assertGreater(search["failed_per_second"], search["highest_per_second"])
        self.assert_nothing_left()

    def test_twenty_million_records_take_under_300_mb(self):
        # The budget ends the load, so the number of records does not depend on the machine. A record counts as 130 bytes there.
        scenario = self.scenario(duration="15m", partitions=6, replication=1, least=1, producer='"linger.ms" = 5, "batch.size" = 262144')
        process = self.start(scenario, "--rate", "unlimited", "--record-size", "50B", "--warm-up", "0", "--max-bytes", 20_100_000 * 130)
        _, status, usage = wait_for("the end of the run", lambda: (ended := os.wait4(process.pid, os.WNOHANG))[0] and ended, 1_200)
        process.returncode = os.waitstatus_to_exitcode(status)

        self.ends(process, INCONCLUSIVE)
        result, peak = self.result(), usage.ru_maxrss * 1024
        self.note(f"{result.figures['acked']} records in {peak / 1e6:.0f} MB")
        self.assertIn("byte budget", result.runs[0]["stopped"])
        self.assert_held(result)
        self.assertGreaterEqual(result.figures["acked"], 20_000_000)
        self.assertLess(peak, 300_000_000)
        self.assert_nothing_left()
