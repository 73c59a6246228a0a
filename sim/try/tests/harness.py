"""Runs `tribunal try`. A trial mostly waits, so several run at once. Their files stay in target/ci/try/trials."""

import json
import os
import shutil
import subprocess
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

TESTS, BUILT, TRIBUNAL = Path(__file__).resolve().parent, Path(os.environ["BUILT"]), os.environ["TRIBUNAL"]
APPLICATIONS = TESTS / "applications"
HELD, BROKEN, ERROR, UNDECIDED, NOT_TESTED = range(5)
ORDERS = ["--input", f"orders={APPLICATIONS / 'orders.jsonl'}"]
JAVA = ["java", "-XX:TieredStopAtLevel=1", "Billing"]
LIST_PAID = f"{sys.executable} -c \"import sqlite3; print(*sqlite3.connect('payments.db').execute('select id from paid'), sep=chr(10))\""


class Tried(NamedTuple):
    code: int
    result: dict
    # The headline and its details, or else the error.
    says: str
    seconds: float
    folder: Path


def command_line(options, command):
    return [TRIBUNAL, "try", *options, "--port", "0", "--out", ".", "--json", *(["--", *command] if command else [])]


def run(name, arguments):
    folder = BUILT / "trials" / name.replace(" ", "-")
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    began = time.monotonic()
    done = subprocess.run(arguments, cwd=folder, capture_output=True, text=True, timeout=600, check=False)
    seconds, result = time.monotonic() - began, json.loads(done.stdout or "{}")
    (folder / "stderr.txt").write_text(done.stderr)
    says = " ".join([result.get("headline", done.stderr), *result.get("details", [])])
    print(f"{name}: exit {done.returncode} after {seconds:.0f} s: {says}", flush=True)
    return Tried(done.returncode, result, says, seconds, folder)


class Case(unittest.TestCase):
    at_once = 4

    def setUp(self):
        self.pool = self.enterContext(ThreadPoolExecutor(int(os.environ.get("AT_ONCE", self.at_once))))

    def assert_broken(self, tried, symptom):
        tried = tried.result()
        self.assertEqual(tried.code, BROKEN, tried.says)
        self.assertIn(symptom, tried.says)

    def assert_held(self, tried):
        tried = tried.result()
        self.assertEqual(tried.code, HELD, tried.says)
        self.assertEqual([fault["name"] for fault in tried.result["faults"] if not fault["affected"]], [])
