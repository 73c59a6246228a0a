"""Tests `--alerts` with a real promtool: alerts.py TRIBUNAL [sample]. A sample leaves out the slowest test."""

import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
INPUTS = ROOT / "sim/alerts/tests/inputs"
TRIBUNAL = str(Path(sys.argv[1]).resolve())
URP = "kafka_server_replicamanager_underreplicatedpartitions"
SCENARIO = """format = 1
name = "One broker is away"
run = { duration = "70s", seeds = 1 }
topic.orders = { replicas = [[1, 2, 3]] }
producer.shop = { topic = "orders", rate = "5/s" }
fault.away = { at = "5s", action = "ACTION", target = "broker 3", for = "SECONDS" }
"""


def tribunal(*arguments, **options):
    return subprocess.run([TRIBUNAL, *map(str, arguments)], capture_output=True, text=True, check=False, **options)


def result(scenario, rules, *flags):
    ran = tribunal("run", scenario, "--alerts", rules, *flags, "--no-advice", "--no-report", "--json")
    assert ran.returncode == 0, ran.stderr
    return json.loads(ran.stdout)


def write(rules, action="crash", seconds=20):
    Path("away.toml").write_text(SCENARIO.replace("ACTION", action).replace("SECONDS", f"{seconds}s"))
    resource = {"kind": "PrometheusRule", "spec": {"groups": [{"name": "g", "rules": rules}]}}
    Path("rules.yml").write_text(json.dumps(resource))


def trial(rules, scrape="1s", **fault):
    write(rules, **fault)
    return outcome("--scrape-interval", scrape)


def outcome(*flags):
    alerts = result("away.toml", "rules.yml", *flags)["alerts"]
    delays = {one["name"]: one["delay_ns"] / 1e9 for finding in alerts["findings"] for one in finding["alerts"]}
    return {rule["name"]: rule for rule in alerts["rules"]}, delays


def test_the_lesson():
    def kinds(name):
        findings = result("alerts", ROOT / "docs/monitoring" / name)["alerts"]["findings"]
        return {finding["fault"]: finding["kind"] for finding in findings}

    def expected(harmless, harmful):
        return {"restart": harmless, "follower-down": harmless, "leader-crash": harmful}

    assert kinds("lesson-availability.yml") == expected("quiet", "missed-loss")
    assert kinds("lesson-impatient.yml") == expected("alert-without-impact", "detected-loss")
    assert kinds("alerts.yml") == expected("quiet-as-tested", "detected-loss")


def test_the_samples_of_the_manual():
    page = (ROOT / "docs/metrics.md").read_text()
    samples = re.findall(r"```bash\ntribunal (.*)\n```\n\n```text\n((?s:.*?))```", page)
    assert len(samples) == 3
    for command, sample in samples:
        printed = tribunal(*shlex.split(command), "--no-report", cwd=ROOT, env={**os.environ, "COLUMNS": "100"}).stdout
        assert sample in printed, f"{command} prints:\n{printed}"


def test_the_series_of_a_node_stop_while_it_is_down_or_paused():
    rules = [
        {"alert": "Gone", "expr": f"count({URP}) == 2"},
        {"alert": "Down", "expr": 'up{job="kafka"} == 0', "for": "3s"},
        {"alert": "TooFew", "expr": 'count(up{job="kafka-broker"} == 1) < 3'},
        {"alert": "Controller", "expr": 'up{job="kafka-controller"} == 0'},
        {"alert": "Brokers", "expr": "kafka_brokers < 3 and on () min(kafka_topic_partition_in_sync_replica) == 2"},
        {"alert": "Other", "expr": f"count({URP}) < 2"},
    ]
    for action in ("crash", "pause"):
        statuses, delays = trial(rules, action=action)
        assert delays["Gone"] <= 1 and 3 <= delays["Down"] <= 4, delays
        assert delays["TooFew"] <= 1 and 7 <= delays["Brokers"] <= 12, delays
        assert statuses["Other"]["status"] == statuses["Controller"]["status"] == "silent"


def test_the_suggested_duration_tests_the_rule():
    rules = [{"record": "all", "expr": f"sum({URP})"}, {"alert": "Slow", "expr": "all > 0", "for": "40s"}]
    for scrape in ("1s", "5s"):
        slow = trial(rules, scrape)[0]["Slow"]
        assert slow["status"] == "not-tested", slow
        assert trial(rules, scrape, seconds=slow["needs_fault_ns"] // 10**9)[0]["Slow"]["status"] == "fired"


def test_a_rule_that_cannot_be_evaluated_leaves_the_others():
    statuses, delays = trial(
        [
            {"alert": "Heap", "expr": "jvm_memory_used_bytes > 1"},
            {"alert": "Join", "expr": f"{URP} + on () {URP}"},
            {"alert": "Topic", "expr": 'absent(kafka_topic_partition_current_offset{topic="payments"})'},
            {"alert": "Good", "expr": f'{URP}{{namespace="prod"}} > 0'},
        ]
    )
    assert list(delays) == ["Good"], delays
    for name, why in {"Heap": "jvm_memory_used_bytes", "Join": "many-to-many", "Topic": "payments"}.items():
        assert statuses[name]["status"] == "not-tested" and why in statuses[name]["reason"], statuses[name]


def test_each_fault_of_a_trial_gets_its_own_alerts():
    write([{"record": "lag", "expr": "sum(kafka_consumergroup_lag)"}])
    os.rename("rules.yml", "recorded.yml")
    write([{"alert": "Replicas", "expr": f"{URP} > 0", "for": "8s"}, {"alert": "Lag", "expr": "lag > 800"}])
    flags = ["--alerts", "recorded.yml", "--alerts", "rules.yml", "--scrape-interval", "1s"]
    ran = tribunal("trial", "--seed", 1, *flags, "--no-advice", "--json")
    found = {one["fault"]: (one["kind"], [it["name"] for it in one["alerts"]]) for one in json.loads(ran.stdout)["alerts"]["findings"]}
    assert "Replicas" not in found["leader-crash"][1] and found["rolling-restart"] == ("alert-without-impact", ["Replicas"]), found
    assert found["consumer-crash"] == ("detected-outage", ["Lag"]) and "" not in found, found


def test_the_series_are_those_of_a_real_cluster():
    bytes_in = "kafka_server_brokertopicmetrics_bytesin_total"
    statuses, _ = trial(
        [
            {"alert": "OurLabel", "expr": f'{URP}{{broker=~"1|2|3"}} > 0'},
            {"alert": "Follower", "expr": "kafka_cluster_partition_insyncreplicascount < 1"},
            {"alert": "AllTopics", "expr": f'sum({bytes_in}{{topic=""}}) == sum({bytes_in}{{topic!=""}}) > 0'},
        ]
    )
    assert [rule["status"] for rule in statuses.values()] == ["not-tested", "fired", "fired"], statuses


def test_a_group_is_evaluated_at_its_interval():
    write([], seconds=40)
    down = 'up{job="kafka"} == 0'
    groups = [
        {"name": "fast", "rules": [{"alert": "Fast", "expr": down, "for": "25s"}]},
        {"name": "slow", "interval": "1m", "rules": [{"alert": "Slow", "expr": f"{down} # comment", "for": "25s"}]},
        {"name": "mid", "interval": "20s", "rules": [{"alert": "Mid", "expr": down}, {"record": "two", "expr": "2"}]},
    ]
    Path("rules.yml").write_text(json.dumps({"groups": groups}))
    statuses, delays = outcome("--scrape-interval", "5s")
    assert statuses["Slow"]["status"] == "silent" and 25 <= delays["Fast"] <= 31 and 10 <= delays["Mid"] <= 21, (statuses, delays)


def test_a_range_that_is_too_short_for_the_scrapes_detects_nothing():
    expr = "increase(kafka_controller_controllerstats_uncleanleaderelections_total[10s]) > 0"
    Path("rules.yml").write_text(json.dumps({"groups": [{"name": "g", "interval": "1m", "rules": [{"alert": "A", "expr": expr}]}]}))
    alerts = result("alerts", "rules.yml", "--seed", 1)["alerts"]
    assert not alerts["findings"] and "too short" in alerts["rules"][0]["reason"], alerts
    findings = result("alerts", "rules.yml", "--seed", 1, "--scrape-interval", "5s")["alerts"]["findings"]
    assert findings[-1]["kind"] == "missed-loss", findings


def test_rules_that_were_not_evaluated_miss_nothing_and_are_in_the_headline():
    ran = tribunal("trial", "--seed", 1, "--alerts", INPUTS / "unknown-metrics.yml", "--no-advice", "--no-report")
    headline, everything = (" ".join(text.split()) for text in (ran.stdout.split("\n\n")[0], ran.stdout))
    assert "No alert rule was tested" in headline and f"the nearest is {URP}" in headline, headline
    assert "the nearest is kafka_consumergroup_lag." in everything and "missed" not in everything, everything
    assert "no alert rule was tested" in everything.rpartition(" verdict ")[2], everything


def test_too_many_series_do_not_fail_the_command():
    flags = ["--no-advice", "--no-report", "--json", "--junit", "j.xml"]
    ran = tribunal("run", INPUTS / "many-partitions.toml", "--alerts", INPUTS / "six-rules.yml", *flags)
    assert ran.returncode == 0 and Path("j.xml").exists(), ran.stderr
    for rule in json.loads(ran.stdout)["alerts"]["rules"]:
        assert rule["status"] != "not-tested" or "too many samples" in rule["reason"], rule


def with_promtool(script):
    """The arguments and the environment of a run whose promtool accepts the rules, and then runs this script."""
    write([{"alert": "Any", "expr": f"{URP} > 0"}])
    Path("promtool").write_text(f'#!/bin/sh\n[ "$1" = check ] && exit\n{script}\n')
    Path("promtool").chmod(0o755)
    arguments = ["run", "away.toml", "--alerts", "rules.yml", "--no-advice", "--no-report", "--json"]
    return arguments, {**os.environ, "PATH": f"{Path.cwd()}:{os.environ['PATH']}", "TMPDIR": str(Path.cwd())}


def test_a_failure_of_promtool_leaves_the_rules_untested():
    arguments, env = with_promtool("echo out of memory; exit 2")
    ran = tribunal(*arguments, env=env)
    alerts = json.loads(ran.stdout)["alerts"]
    assert (ran.returncode, alerts["findings"], alerts["rules"][0]["status"]) == (0, [], "not-tested"), alerts
    assert "out of memory" in alerts["rules"][0]["reason"], alerts


def test_promtool_ends_with_its_parent():
    os.mkfifo("alive")
    arguments, env = with_promtool(f"exec sleep 30 >{Path.cwd()}/alive")
    with subprocess.Popen([TRIBUNAL, *arguments], env=env) as parent, open("alive", "rb") as alive:
        # The parent needs a moment to tell its watcher whom it has started.
        time.sleep(0.5)
        parent.kill()
        began = time.monotonic()
        assert alive.read() == b"" and time.monotonic() - began < 20


def test_alerts_change_nothing_else_and_repeat():
    write([{"alert": "Any", "expr": f"{URP} > 0"}])
    scraped = result("away.toml", "rules.yml")
    assert scraped == result("away.toml", "rules.yml")
    del scraped["alerts"]
    assert scraped == json.loads(tribunal("run", "away.toml", "--no-advice", "--no-report", "--json").stdout)


def test_a_bad_expression_is_refused_before_the_run():
    Path("bad.yml").write_text("groups:\n- name: g\n  rules:\n  - { alert: A, expr: up }\n  - { alert: B, expr: up >> 0 }")
    ran = tribunal("run", "alerts", "--alerts", "bad.yml")
    assert (ran.returncode, ran.stdout) == (2, "")
    assert ran.stderr.startswith('tribunal: bad.yml:5: rule "B": could not parse expression'), ran.stderr


def test_without_promtool_there_is_one_message():
    ran = tribunal("trial", "--alerts", ROOT / "docs/monitoring/alerts.yml", env={"PATH": "."})
    assert (ran.returncode, ran.stdout) == (2, "")
    assert ran.stderr.count("needs Prometheus's promtool") == 1, ran.stderr


if __name__ == "__main__":
    for name, test in list(globals().items()):
        is_left_out = sys.argv[2:] == ["sample"] and test is test_too_many_series_do_not_fail_the_command
        if name.startswith("test_") and not is_left_out:
            with tempfile.TemporaryDirectory() as directory:
                os.chdir(directory)
                test()
                os.chdir(ROOT)
            print("ok", name)
