"""Short runs that do not depend on the speed of the machine."""

import os
import pty
import signal
import xml.etree.ElementTree as ET

from cluster import CLUSTER_ID
from harness import INCONCLUSIVE, INTERRUPTED, LOSS, MET, NOTHING_TESTED, USAGE, Bench
from postgres import wait_for

SHORT = ["--rate", "200/s", "--duration", "2s"]
LONG = ["--rate", "200/s", "--duration", "2m"]


class Confirmation(Bench):
    def assert_nothing_written(self):
        self.assertIn(CLUSTER_ID, self.output())
        self.assertIn(f"{self.prefix}-", self.output())
        self.assertEqual(self.own(self.cluster.names()), set())
        self.assertFalse((self.folder / "out").exists())

    def answer(self, text):
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        process = self.start(*SHORT, "--keep", yes=False, stdin=terminal)
        wait_for("the question", lambda: "[y/N]" in self.output() or process.poll() is not None)
        self.assert_nothing_written()
        os.write(keyboard, text)
        return process

    def test_without_a_terminal(self):
        with (self.folder / self.write("answer", "y\n")).open() as answer:
            self.ends(self.start(*SHORT, "--keep", yes=False, stdin=answer), USAGE)
        self.assertIn("--yes", self.output())
        self.assert_nothing_written()

    def test_dry_run(self):
        self.ends(self.start(*SHORT, "--keep", "--dry-run"), MET)
        self.assert_nothing_written()

    def test_no(self):
        for text in [b"n\n", b"\n"]:
            self.ends(self.answer(text), USAGE)
            self.assert_nothing_written()

    def test_yes(self):
        result = self.measured(self.answer(b"y\n"))
        [topic] = self.own(self.cluster.topics())
        records = self.records_in(topic)
        self.assertEqual([len(records), len(set(records))], [result.figures["acked"]] * 2)
        self.assertEqual(len(self.own(self.cluster.groups())), 1)
        self.clean()
        self.assert_nothing_left()


class Secrets(Bench):
    def test_the_arguments_and_the_output_of_a_hook_are_only_for_its_owner(self):
        fault = '[fault.f]\nat = "0s"\naction = "crash"\ntarget = "broker 2"\nfor = "1s"\n'
        hooks = self.hooks("crash", ["env", "TOKEN=hunter1", "sh", "-c", "echo printed $TOKEN; exit 7"], ["true", "-u", "admin:hunter2"])
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, b"s\nn\n")
        self.ends(self.start(self.scenario(fault), *hooks, yes=False, stdin=terminal), USAGE)
        self.assertRegex(self.output(), r"crash: env with 4 arguments \(hooks.toml:3\).*\[y/N\].* crash.end: true -u admin:hunter2")

        self.ends(self.start(self.scenario(fault), *hooks, "--junit", "out/copy.xml"), NOTHING_TESTED)
        self.assertIn("the hook crash.begin (`env`) exited with 7", self.output())
        calls = [(hook["name"], hook["command"], hook["exit_code"], hook["output"]) for hook in self.result().runs[0]["hooks"]]
        self.assertEqual(calls, [("crash.begin", "env", 7, ""), ("crash.end", "true", 0, "")])
        for secret in ["hunter", "printed hunter1", "admin:hunter2"]:
            self.assert_private(secret, "hooks.log")


class Runs(Bench):
    def test_two_results_are_compared(self):
        for out, rate in [("before", 200), ("after", 400)]:
            result = self.measured(self.start("--rate", f"{rate}/s", "--duration", "2s", out=out), out)
            self.assert_held(result)
            self.assertEqual((result.bench["cluster_id"], result.bench["brokers"]), (CLUSTER_ID, [1, 2, 3]))
            [run] = result.runs
            self.assertEqual(run["requested_per_second"], rate)
            self.assertAlmostEqual(run["produce"]["samples"], 2 * rate, delta=rate / 2)
            self.assertGreaterEqual(run["produce"]["p50_ns"], run["service"]["p50_ns"])
            self.assertIsNone(run["produce"]["p99_9_ns"])
            self.assertIn("HIST", (self.folder / out / "produce-1.hlog").read_text())
            self.assertEqual(ET.parse(self.folder / out / "junit.xml").getroot().get("failures"), "0")
        self.assert_nothing_left()
        for file in ["bench.json", "report.html"]:
            self.ends(self.spawn("compare", f"before/{file}", f"after/{file}"), MET)
            self.assertRegex(self.output(), f"before, on cluster {CLUSTER_ID} .*200.* after, on cluster {CLUSTER_ID} .*400")

    def test_the_byte_budget_stops_a_run(self):
        budget = 1 << 20
        self.ends(self.start(*LONG, "--warm-up", "0", "--max-bytes", "1MiB", "--keep"), INCONCLUSIVE, seconds=100)
        result, [topic] = self.result(), self.own(self.cluster.topics())
        self.assertIn("byte budget", result.runs[0]["stopped"])
        self.assertLessEqual(result.bench["bytes"], budget)
        self.assertTrue(0.8 * budget < 3 * sum(map(len, self.cluster.values(topic))) <= budget)
        self.clean()

    def test_ctrl_c_leaves_nothing(self):
        process = self.start(self.scenario(), *LONG, "--warm-up", "0")
        self.await_records(process, 50)
        self.assertEqual(len(self.own(self.cluster.names())), 2)
        process.send_signal(signal.SIGINT)
        self.ends(process, INTERRUPTED, seconds=60)
        self.assertNotEqual(self.result().outcomes[LOSS], "held")
        self.assert_nothing_left()
