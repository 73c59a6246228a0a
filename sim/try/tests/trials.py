"""`tribunal try` on real applications. A trial mostly waits, so several run at once. Their files stay in target/ci/try."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE, BUILT, TRIBUNAL = Path(__file__).resolve().parent / "applications", Path(os.environ["BUILT"]), os.environ["TRIBUNAL"]
AT_ONCE = int(os.environ.get("AT_ONCE", "4"))
COMMANDS = {
    "python": [sys.executable, HERE / "billing.py"],
    "java": ["java", "-XX:TieredStopAtLevel=1", "Billing"],
    "go": [BUILT / "billing"],
    "node": ["node", BUILT / "billing.mjs"],
}
LIST_PAID = f"{sys.executable} -c \"import sqlite3; print(*sqlite3.connect('payments.db').execute('select id from paid'), sep=chr(10))\""
EARLY = "commits before its outputs are written"
# The application, the options of the trial, and a part of the verdict.
WRONG = [
    ("python commit-first", [], EARLY),
    ("python worker-pool", [], EARLY),
    ("python off-by-one", [], "commits one offset too few"),
    ("python poison", [HERE / "poison.toml"], "is in a crash loop"),
    ("python database-first", ["--processed", LIST_PAID], "writes to two places"),
    ("java stops-in-the-middle", [], "When it got SIGTERM, it committed"),
    ("java slow-poll", [], "max.poll.interval.ms"),
    ("go errors-ignored", [], "while its writes were refused"),
    ("go latest", [HERE / "more-partitions.toml"], "auto.offset.reset=latest"),
    ("node no-flush", [], "When it got SIGTERM, it committed"),
    ("node never-commits", [], "never commits"),
    ("node gives-up", ["--topic", "payments"], "did not come back after the fault"),
]
RIGHT = [("python none", []), ("java none", []), ("java transactions", ["--promise", "effectively-once"]), ("go none", []), ("node none", [])]


def arguments(application, options):
    language, *words = application.split()
    topic = ["--topic", "payments"] if language == "go" else []
    return [TRIBUNAL, "try", *options, "--input", f"orders={HERE / 'orders.jsonl'}", *topic, "--port", "0", "--out", ".", "--json", "--", *COMMANDS[language], *words]


def trial(application, options, *_, run=0):
    """Its exit code, its result, and what it says."""
    folder = BUILT / "trials" / f"{application} {run}".replace(" ", "-")
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    began = time.monotonic()
    done = subprocess.run(arguments(application, options), cwd=folder, capture_output=True, text=True, timeout=600, check=False)
    result = json.loads(done.stdout or "{}")
    says = " ".join([result.get("headline", done.stderr), *result.get("details", [])])
    print(f"{application}: exit {done.returncode} after {time.monotonic() - began:.0f} s: {says}", flush=True)
    return done.returncode, result, says


def processes(folder):
    """The state of each process that works in a folder."""
    found = {}
    for process in Path("/proc").glob("[0-9]*"):
        try:
            if (process / "cwd").readlink() == folder:
                found[int(process.name)] = (process / "stat").read_text().rpartition(") ")[2][0]
        except OSError:
            pass
    return found


class Case(unittest.TestCase):
    def setUp(self):
        self.pool = self.enterContext(ThreadPoolExecutor(AT_ONCE))

    def assert_broken(self, tried, symptom):
        code, _, says = tried.result()
        self.assertEqual(code, 1, says)
        self.assertIn(symptom, says)

    def assert_held(self, tried):
        code, result, says = tried.result()
        self.assertEqual(code, 0, says)
        self.assertEqual([fault["name"] for fault in result["faults"] if not fault["affected"]], [])


class Sample(Case):
    def test_one_right_and_two_wrong_applications(self):
        right, wrong = self.pool.submit(trial, *RIGHT[0]), [(self.pool.submit(trial, *case), case[2]) for case in (WRONG[0], WRONG[3])]
        self.assert_held(right)
        for tried, symptom in wrong:
            self.assert_broken(tried, symptom)

    def test_nothing_is_left_after_a_kill(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        (folder / "pause.toml").write_text('format = 1\nfault.x = { at = "0s", action = "pause", target = "consumer app-0", for = "60s" }')
        command, environment = arguments("python none", ["pause.toml", "--instances", "2"]), {**os.environ, "TMPDIR": str(folder)}
        # Each instance is a shell with a child.
        command[command.index("--") + 1 : command.index("--") + 1] = ["sh", "-c", '"$@"; true', "sh"]
        with subprocess.Popen(command, cwd=folder, env=environment, stderr=subprocess.DEVNULL) as process:
            self.addCleanup(process.kill)
            deadline = time.monotonic() + 90
            while list(processes(folder).values()).count("T") < 2:
                self.assertLess(time.monotonic(), deadline)
                time.sleep(0.1)
            process.send_signal(signal.SIGKILL)
        time.sleep(2)
        self.assertEqual(processes(folder), {})
        self.assertEqual(len(list(folder.glob("tribunal-stage-*"))), 1)
        again = subprocess.run([*command[: command.index("--") + 1], "false"], cwd=folder, env=environment, capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(again.returncode, 2)
        self.assertIn("exited by itself (exit status: 1) before it read its input", again.stderr)
        self.assertEqual((list(folder.glob("tribunal-stage-*")), (folder / "app-0.log").exists()), ([], True))


class Wrong(Case):
    def test_each_gets_its_symptom(self):
        for tried, (application, _, symptom) in [(self.pool.submit(trial, *case), case) for case in WRONG]:
            with self.subTest(application):
                self.assert_broken(tried, symptom)


class Right(Case):
    def test_they_are_never_broken_and_hold_four_times_of_five(self):
        for runs, (application, _) in [([self.pool.submit(trial, *case, run=run) for run in range(5)], case) for case in RIGHT]:
            with self.subTest(application):
                results = [tried.result() for tried in runs]
                self.assertNotIn(1, [code for code, *_ in results])
                held = [code == 0 and all(fault["affected"] for fault in result["faults"]) for code, result, _ in results]
                self.assertGreaterEqual(sum(held), 4)


class Others(Case):
    def test_other_faults_and_promises(self):
        rough = self.pool.submit(trial, "python none group.protocol=consumer", [HERE / "rough.toml"])
        twice = self.pool.submit(trial, "node never-commits", ["--promise", "at-most-once"], run="twice")
        self.assert_broken(self.pool.submit(trial, "python buffered", ["--processed", LIST_PAID]), "The application lost")
        self.assert_held(rough)
        self.assert_broken(twice, "more than once")


if __name__ == "__main__":
    unittest.main()
