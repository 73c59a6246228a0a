"""`tribunal try` on applications that read one topic and write another, in four languages. kinds.py has other kinds of services."""

import os
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import harness
from harness import APPLICATIONS, BUILT, JAVA, LIST_PAID, ORDERS, Case, command_line
from kinds import TRIALS, Judged

COMMANDS = {
    "python": [sys.executable, APPLICATIONS / "billing.py"],
    "java": JAVA,
    "go": [BUILT / "billing"],
    "node": ["node", BUILT / "billing.mjs"],
}
LOG_BYTES = 8 << 20
EARLY = "commits before its outputs are written"
# The application, the options of the trial, and a part of the verdict.
WRONG = [
    ("python commit-first", [], EARLY),
    ("python worker-pool", [], EARLY),
    ("python off-by-one", [], "commits one offset too few"),
    ("python poison", [APPLICATIONS / "poison.toml"], "is in a crash loop"),
    ("python database-first", ["--processed", LIST_PAID], "writes to two places"),
    ("java stops-in-the-middle", [], "When it got SIGTERM, it committed"),
    ("java slow-poll", [], "max.poll.interval.ms"),
    ("go errors-ignored", [], "while its writes were refused"),
    ("go latest", [APPLICATIONS / "more-partitions.toml"], "auto.offset.reset=latest"),
    ("node no-flush", [], "When it got SIGTERM, it committed"),
    ("node never-commits", [], "never commits"),
    ("node gives-up", ["--topic", "payments"], "did not come back after the fault"),
]
RIGHT = [("python none", []), ("java none", []), ("java transactions", ["--promise", "effectively-once"]), ("go none", []), ("node none", [])]


def arguments(application, options):
    language, *words = application.split()
    topic = ["--topic", "payments"] if language == "go" else []
    return command_line([*options, *ORDERS, *topic], [*COMMANDS[language], *words])


def trial(application, options, *_, run=0):
    return harness.run(f"{application} {run}", arguments(application, options))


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


class Sample(Judged):
    at_once = 6

    def test_right_and_wrong_applications(self):
        right, wrong = self.pool.submit(trial, *RIGHT[0]), [(self.pool.submit(trial, *case), case[2]) for case in (WRONG[0], WRONG[3])]
        self.judge(self.start(["database wrong", "load http wrong", "secure SASL_SSL right", *(name for name in TRIALS if name.startswith("early"))]))
        self.assert_held(right)
        for tried, symptom in wrong:
            self.assert_broken(tried, symptom)

    def test_a_log_is_capped(self):
        chatter = f"echo the beginning; yes chatter | head -c {3 * LOG_BYTES}; echo the end; exit 1"
        tried = harness.run("capped log", command_line(ORDERS, ["sh", "-c", chatter]))
        self.assertEqual(tried.code, 2, tried.says)
        self.assertIn("app-0.log", tried.says)
        first, latest = (tried.folder / "app-0.first.log").read_bytes(), (tried.folder / "app-0.log").read_bytes()
        self.assertLessEqual(max(len(first), len(latest)), LOG_BYTES)
        self.assertEqual((first[:14], latest[-8:]), (b"the beginning\n", b"the end\n"))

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
                held = [code == 0 and all(fault["affected"] for fault in result["faults"]) for code, result, *_ in results]
                self.assertGreaterEqual(sum(held), 4)


class Others(Case):
    def test_other_faults_and_promises(self):
        rough = self.pool.submit(trial, "python none group.protocol=consumer", [APPLICATIONS / "rough.toml"])
        twice = self.pool.submit(trial, "node never-commits", ["--promise", "at-most-once"], run="twice")
        self.assert_broken(self.pool.submit(trial, "python buffered", ["--processed", LIST_PAID]), "The application lost")
        self.assert_held(rough)
        self.assert_broken(twice, "more than once")
