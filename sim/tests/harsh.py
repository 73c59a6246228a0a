#!/usr/bin/env python3
"""Draws harsh scenarios, runs them, and lists those in which a promise is broken.

No scenario has a known bug in it, so each line of the list is a bug of the engine or a wrong verdict.
Scenario N is the same file as long as this script and its options are the same.
"""

import argparse
import json
import os
import random
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

# Elections, cleaning and timeouts that take minutes by default must happen several times in a short run.
HASTY = {
    "broker.session.timeout.ms": 600,
    "broker.heartbeat.interval.ms": 200,
    "replica.lag.time.max.ms": 1000,
    "replica.fetch.backoff.ms": 200,
    "replica.high.watermark.checkpoint.interval.ms": 500,
    "log.initial.task.delay.ms": 100,
    "log.retention.check.interval.ms": 300,
    "log.cleaner.backoff.ms": 200,
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 1000,
    "group.initial.rebalance.delay.ms": 100,
    "group.min.session.timeout.ms": 1000,
}
# For --wide: settings that lead into code which the defaults seldom reach. Those of one entry belong together.
RARE = {
    "cluster": [
        {"metadata.log.max.record.bytes.between.snapshots": 600, "metadata.log.segment.ms": 1000, "metadata.max.retention.ms": 1000},
        {"leader.imbalance.check.interval.seconds": 1},
        {"replica.fetch.max.bytes": 200},
        {"replica.fetch.response.max.bytes": 300},
        {"replica.fetch.min.bytes": 2000, "replica.fetch.wait.max.ms": 200},
        {"replica.socket.timeout.ms": 1000, "request.timeout.ms": 1000},
        {"max.incremental.fetch.session.cache.slots": 1},
        {"connections.max.idle.ms": 700},
        {"controller.quorum.election.timeout.ms": 200, "controller.quorum.fetch.timeout.ms": 600},
        {"log.roll.ms": 500},
        {"offsets.load.buffer.size": 300, "transaction.state.log.load.buffer.size": 300},
        {"offsets.commit.timeout.ms": 300},
        {"offsets.topic.replication.factor": 2},
        {"producer.id.expiration.ms": 1500, "producer.id.expiration.check.interval.ms": 300},
        {"transactional.id.expiration.ms": 1500, "transaction.remove.expired.transaction.cleanup.interval.ms": 300},
        {"log.flush.interval.ms": 300, "log.flush.scheduler.interval.ms": 100, "log.flush.offset.checkpoint.interval.ms": 500},
        {"log.cleaner.io.buffer.size": 1000},
        {"unclean.leader.election.enable": True},
        {
            "group.consumer.min.session.timeout.ms": 2000,
            "group.consumer.session.timeout.ms": 2000,
            "group.consumer.min.heartbeat.interval.ms": 300,
            "group.consumer.heartbeat.interval.ms": 300,
        },
    ],
    "topic": [
        {"segment.ms": 200},
        {"index.interval.bytes": 100},
        {"compression.type": "zstd"},
        {"delete.retention.ms": 500},
        {"min.compaction.lag.ms": 1000},
        {"message.timestamp.type": "LogAppendTime"},
    ],
    "producer": [
        {"retries": 2},
        {"batch.size": 300},
        {"buffer.memory": 20000, "max.block.ms": 500},
        {"metadata.max.age.ms": 500},
        {"retry.backoff.ms": 5, "reconnect.backoff.ms": 5},
        {"partitioner.ignore.keys": True},
    ],
    "consumer": [
        {"max.partition.fetch.bytes": 200},
        {"fetch.max.bytes": 300},
        {"fetch.min.bytes": 3000},
        {"max.poll.records": 3},
        {"request.timeout.ms": 1000},
        {"metadata.max.age.ms": 500},
        {"isolation.level": "read_committed"},
    ],
}
LEADER, FOLLOWER, FOLLOWERS = "leader(orders/0)", "any-follower(orders/0)", "followers(orders/0)"


def topic(draw):
    replicas = draw.choice([1, 2, 2, 3, 3, 3])
    config = {"min.insync.replicas": draw.randint(1, min(replicas, 2))}
    config |= draw.choice(
        [
            {},
            {},
            {"segment.ms": 500, "retention.ms": draw.choice([2000, 5000])},
            {"segment.ms": 400, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0.05},
            {"segment.ms": 400, "cleanup.policy": "compact,delete", "retention.bytes": 4000},
        ]
    )
    config |= draw.choice([{}, {}, {"flush.messages": 1}, {"flush.messages": 20}])
    config |= draw.choice([{}, {}, {}, {"unclean.leader.election.enable": True}])
    return {"partitions": draw.choice([1, 1, 2]), "replication": replicas, "config": config}


def producers(draw):
    def one(config, **more):
        config |= {"request.timeout.ms": draw.choice([500, 1000, 30000])}
        config |= draw.choice([{}, {}, {"linger.ms": 50, "compression.type": "lz4"}, {"max.in.flight.requests.per.connection": 1}])
        if config["request.timeout.ms"] <= 1000:
            config |= draw.choice([{}, {"delivery.timeout.ms": 2000}])
        # Nothing is drawn for it, so that a number still means the scenario that it meant.
        if "compression.type" in config and config["request.timeout.ms"] != 1000:
            more["compresses-to"] = "40%"
        return {"topic": "orders", "rate": f"{draw.choice([10, 30])}/s", "keys": draw.choice([5, 40]), "config": config, **more}

    kinds = {
        "all": one({"acks": "all"}),
        "one": one({"acks": "1"}),
        "none": one({"acks": "0"}),
        "plain": one({"acks": "all", "enable.idempotence": False}),
        "atomic": one({"transaction.timeout.ms": 3000}, transaction={"records": "1..5", "abort": "20%"}),
    }
    return dict(draw.sample(list(kinds.items()), draw.randint(1, 3)))


def consumers(draw):
    reset = {"auto.offset.reset": draw.choice(["earliest", "earliest", "latest"])}
    classic = {"session.timeout.ms": 2000, "heartbeat.interval.ms": 300}
    cooperative = classic | {"partition.assignment.strategy": "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"}
    protocol = draw.choice([classic, cooperative, {"group.protocol": "consumer"}])
    protocol |= draw.choice([{}, {}, {"group.instance.id": "till"}, {"max.poll.interval.ms": 3000}])
    group = {"topics": ["orders"], "members": 2, "config": reset | protocol}
    results = {"topic": "invoices", "config": {"transaction.timeout.ms": 3000}}
    return draw.choice(
        [
            {},
            {"audit": {"topics": ["orders"], "config": reset}},
            {"audit": {"topics": ["orders"], "config": reset | {"isolation.level": "read_committed"}}},
            {"billing": group | {"commit": draw.choice(["after-processing", "before-processing", "auto", "auto-async"])}},
            {"billing": group | {"commit": "after-processing", "to": "invoices", "work": "1ms..10ms"}},
            {"billing": group | {"commit": "transaction", "to": results}},
        ]
    )


def fault(draw, brokers, replicas, clients):
    """One fault: what it does, then when."""
    coordinators = ["coordinator(billing)"] * ("any(consumer billing)" in clients)
    coordinators += ["transaction-coordinator(atomic)"] * ("producer atomic" in clients)
    broker = draw.choice([LEADER, LEADER, "any(all-brokers)"] + [FOLLOWER] * (replicas > 1) + coordinators)
    many = draw.choice([broker, broker, "all-brokers", "isr(orders/0)", "controller"])
    others = draw.choice(["rest", "all-controllers"] + [FOLLOWER, [FOLLOWERS, "controller"]] * (replicas > 1))
    lasts = {"for": draw.choice(["50ms..300ms", "300ms..1500ms", "1s..3s"])}
    disk = lasts | {"target": f"disk({broker})"}
    what = draw.choice(
        [
            lasts | {"action": "crash", "target": many},
            lasts | {"action": "power-loss", "target": many},
            lasts | {"action": "power-loss", "target": broker},
            lasts | {"action": draw.choice(["restart", "pause"]), "target": broker},
            lasts | {"action": draw.choice(["crash", "pause", "restart"]), "target": draw.choice(clients)},
            lasts | {"action": "partition", "side-a": LEADER, "side-b": others},
            lasts | {"action": "partition", "side-a": LEADER, "side-b": others, "cut": "one-way"},
            lasts | {"action": "stall-connections", "target": f"link({broker}, {draw.choice(clients)})"},
            lasts | {"action": draw.choice(["delete-files", "cut-file", "replace-disk"]), "target": broker},
            disk | {"action": draw.choice(["disk-full", "disk-stall", "disk-read-error", "fsync-error"])},
            disk | {"action": "disk-slow", "latency": "200ms"},
            lasts | {"action": "slow-link", "target": f"link({broker}, {draw.choice([*clients, 'controller'])})", "latency": "400ms"},
            {"action": "move-leader", "partition": "orders/0"},
            {"action": "reassign", "partition": "orders/0", "replicas": draw.sample(range(1, brokers + 1), replicas)},
        ]
    )
    once = [{"at": "1s..9s"}, {"when": "truncated(orders/0) >= 1"}, {"when": "time >= 2s and isr(orders/0) == 1"}]
    again = [] if what["action"] == "reassign" else [{"every": "1s..3s"}, {"every": "2s..5s"}] * 2
    return draw.choice(once + again) | what | {"optional": True}


def rare_fault(draw, readers, clients):
    """One fault of those that `fault` leaves out, often timed by the first one."""
    lasts = {"for": draw.choice(["50ms..300ms", "300ms..1500ms", "1s..3s"])}
    broker = draw.choice([LEADER, "any(all-brokers)", "any(isr(orders/0))"])
    client = draw.choice(clients + [f"consumer {name}" for name in readers])
    stops = draw.choice(["crash", "power-loss", "restart", "pause"])
    cut = draw.choice([{}, {"cut": "one-way"}])
    kinds = [
        lasts | {"action": stops, "target": draw.choice(["all-brokers", "all-controllers"]), "stagger": "100ms..1s"},
        lasts | {"action": stops, "target": draw.choice(["all-controllers", "any(all-controllers)"])},
        lasts | {"action": "power-loss", "target": draw.choice(clients)},
        lasts | cut | {"action": "partition", "side-a": draw.choice(["controller", "any(all-brokers)"]), "side-b": "rest"},
        lasts | cut | {"action": "partition", "side-a": client, "side-b": broker},
        lasts | cut | {"action": "partition", "side-a": broker, "side-b": client},
        lasts | {"action": "stall-connections", "target": f"link({broker}, {draw.choice(['controller', 'all-brokers'])})"},
        lasts | {"action": "disk-stall", "target": f"disk({broker})", "partition": "orders/0"},
        lasts | {"action": draw.choice(["disk-read-error", "fsync-error"]), "target": f"disk({broker})", "share": "20%"},
        lasts | {"action": "disk-full", "target": f"disk({broker})", "free": "1000B"},
        lasts | {"action": "fsync-lies", "target": f"disk({broker})"},
        {"action": "disk-corrupt", "target": f"disk({broker})"},
    ]
    if "billing" in readers:
        kinds += [
            {"action": "add", "target": "consumer billing"},
            {"action": "remove", "target": "any(consumer billing)"},
            lasts | {"action": "slow-work", "target": "any(consumer billing)", "factor": 100},
        ]
    return draw.choice([{"at": "1s..9s"}, {"every": "2s..5s"}, {"after": "f0 + 100ms"}, {"after": "f0.end + 20ms"}]) | draw.choice(kinds)


def widen(draw, cluster, tables, clients):
    """Adds rare settings, more clients and rare faults to a scenario."""
    orders, writers, readers = tables["topic"]["orders"], tables["producer"], tables["consumer"]
    for kind, owners in {"cluster": [cluster], "topic": [orders], "producer": writers.values(), "consumer": readers.values()}.items():
        for owner in owners:
            for settings in draw.sample(RARE[kind], draw.randint(0, len(RARE[kind]) // 3)):
                owner["config"] |= settings
    cluster["profile"] = draw.choice(["lan", "lan", "cloud-3az", "laptop"])
    orders["partitions"] = draw.choice([orders["partitions"], 4])
    for writer in writers.values():
        writer |= draw.choice([{}, {}, {"count": 2}, {"value-size": "20B..900B"}, {"quota": "3kB/s"}])
    if "atomic" in writers:
        writers["atomic"]["transaction"] |= draw.choice([{}, {"wait": "5ms..400ms"}, {"same-id": True}])
    if "billing" in readers:
        readers["billing"] |= {"members": draw.choice([1, 2, 3]), "work": draw.choice(["0s", "1ms..10ms"])}
    for index in range(draw.randint(1, 3)):
        tables["fault"][f"r{index}"] = rare_fault(draw, readers, clients) | {"optional": True}


def calm_down(draw, cluster, tables):
    """Ends the faults early, perhaps with rot, and lets the preferred leaders come back long after: what stands still may move again."""
    for one in tables["fault"].values():
        if "every" in one:
            one["until"] = "10s"
    rot = {"at": "1s..9s", "action": "disk-corrupt", "target": f"disk({draw.choice([LEADER, 'all-brokers'])})", "files": "log"}
    tables["fault"] |= draw.choice([{}, {"rot": rot | {"optional": True}}])
    cluster["config"]["leader.imbalance.check.interval.seconds"] = 80
    for writer in tables["producer"].values():
        writer["rate"] = f"{int(writer['rate'].removesuffix('/s')) // 5}/s"


def interrupt(draw, tables, clients, when):
    """Adds faults at the end of the calm. They may end a standstill, and remove what shows why there was one."""
    brokers = [LEADER, "all-brokers", "all-controllers"] + ["coordinator(billing)"] * ("billing" in tables["consumer"])
    for index in range(draw.randint(0, 2)):
        stops = {"action": draw.choice(["crash", "power-loss", "restart"]), "target": draw.choice(brokers + clients)}
        loses = {"action": draw.choice(["replace-disk", "delete-files"]), "target": draw.choice([LEADER, "all-brokers"])}
        tables["fault"][f"late{index}"] = {"at": when, "for": "2s", "optional": True} | draw.choice([stops, stops, loses])


def thin_out(draw, tables):
    """Leaves a few records a minute and fewer faults: a single record, marker or abort is then all that a group has ahead."""
    for writer in tables["producer"].values():
        writer["rate"] = f"{draw.choice([2, 6, 20])}/m"
        if "transaction" in writer:
            writer["transaction"] |= {"abort": draw.choice(["20%", "80%"]), "records": draw.choice([1, "1..3"])}
            writer["config"]["transaction.timeout.ms"] = draw.choice([3000, 60000])
    # Others may be timed by the first.
    tables["fault"] = {name: one for name, one in tables["fault"].items() if name == "f0" or draw.random() >= 0.4}
    if "billing" in tables["consumer"] and draw.random() < 0.5:
        tables["consumer"]["billing"]["config"]["isolation.level"] = "read_committed"


def lose_records(draw, tables):
    """Adds single faults that take committed records, and readers to notice. Faults that repeat have an excuse ready at any time."""
    orders, faults = tables["topic"]["orders"], tables["fault"]
    orders["config"] |= draw.choice([{}, {"unclean.leader.election.enable": True, "min.insync.replicas": 1}])
    for one in faults.values():
        if draw.random() < 0.6 and one.pop("every", None):
            one.pop("until", None)
            one["at"] = "1s..9s"
    for index in range(draw.randint(1, 2)):
        first = {"at": "1s..7s", "for": "1s..3s", "optional": True}
        loses = {"action": draw.choice(["power-loss", "power-loss", "replace-disk", "cut-file"])}
        if orders["replication"] == 1 or draw.random() < 0.3:
            faults[f"loss{index}"] = first | loses | {"target": "all-brokers"}
            continue
        faults[f"alone{index}"] = first | {"action": "crash", "target": FOLLOWERS}
        cut_off = {"action": "partition", "side-a": LEADER, "side-b": "all-controllers"}
        then = draw.choice([loses | {"target": LEADER}, {"action": "crash", "target": LEADER}, cut_off])
        faults[f"loss{index}"] = {"after": f"alone{index} + 1s", "for": "1s..5s", "optional": True} | then
    for name in ["late", "early"]:
        level = draw.choice(["read_committed", "read_uncommitted"])
        tables["consumer"][name] = {"topics": ["orders"], "config": {"auto.offset.reset": "earliest", "isolation.level": level}}
    faults["wait"] = {"at": "0s..5s", "for": "1s..5s", "action": "partition", "side-a": "consumer late", "side-b": "all-brokers"}


def spoil_disks(draw, cluster, tables):
    """Puts one fault of a disk and one or two stops, which show what it did, in the place of all faults. Among many, one excuses another."""
    cluster["protocol"] = draw.choice([cluster["protocol"], "longest-log-leads"])
    targets = [LEADER, LEADER, "all-brokers", "all-brokers", "any(all-brokers)"]
    targets += ["coordinator(billing)"] * ("billing" in tables["consumer"])
    targets += ["transaction-coordinator(atomic)"] * ("atomic" in tables["producer"])
    lasts = {"for": draw.choice(["300ms..1500ms", "1s..3s"])}
    files = draw.choice([{}, {}, {}, {"files": draw.choice(["log", "index", "epoch-checkpoint", "producer-snapshot"])}])
    spoils = [{"action": "disk-corrupt"} | files] * 2 + [lasts | {"action": "fsync-lies"} | files] * 2
    spoils += [lasts | {"action": draw.choice(["fsync-error", "disk-full", "disk-read-error"])}]
    faults = {"disk": {"at": "2s..5s", "target": f"disk({draw.choice(targets)})"} | draw.choice(spoils)}
    for index in range(draw.randint(1, 2)):
        stops = draw.choice(["power-loss"] * 4 + ["crash", "restart", "cut-file", "delete-files"])
        when = {"after": f"disk + {draw.randint(100, 3000)}ms", "for": "300ms..2s"}
        faults[f"stop{index}"] = when | {"action": stops, "target": draw.choice(targets)}
    tables["fault"] = {name: one | {"optional": True} for name, one in faults.items()}


def scenario(number, load, times, wide, calm, sparse, far, lossy, disks):
    draw = random.Random(number)
    brokers, orders, writers, readers = draw.choice([3, 4]), topic(draw), producers(draw), consumers(draw)
    clients = [f"producer {name}" for name in writers] + ["any(consumer billing)"] * ("billing" in readers)
    cluster = {
        "brokers": brokers,
        "mode": draw.choice(["dedicated", "dedicated", "combined"]),
        "protocol": draw.choice(["safe"] * 3 + ["longest-log-leads", "no-eligible-leader-replicas", "transactions-without-epochs"]),
        "disk": {
            "fsync": draw.choice(["1ms", "20ms"]),
            "on-power-loss": draw.choice(["unsynced-suffix", "torn-last-batch", "random-subset"]),
        },
        "config": HASTY | {"min.insync.replicas": draw.choice([1, 2])},
    }
    faults = {f"f{index}": fault(draw, brokers, orders["replication"], clients) for index in range(draw.randint(2, 5))}
    for writer in writers.values():
        writer |= {"rate": f"{int(writer['rate'].removesuffix('/s')) * load}/s", "keys": writer["keys"] * load}
    if "retention.bytes" in orders["config"]:
        orders["config"]["retention.bytes"] *= load
    topics = {"orders": orders}
    if "to" in readers.get("billing", {}):
        topics["invoices"] = {"partitions": 1, "replication": 3}
    tables = {"topic": topics, "producer": writers, "consumer": readers, "fault": faults}
    if wide:
        widen(draw, cluster, tables, clients)
    if calm:
        calm_down(draw, cluster, tables)
        interrupt(draw, tables, clients, "120s..200s" if sparse else "70s..78s")
    if sparse:
        thin_out(draw, tables)
    if far:
        cluster["latency"] = draw.choice(["10ms", "5ms..30ms", "40ms", "20ms..80ms", "100ms"])
    if lossy:
        lose_records(draw, tables)
    if disks:
        spoil_disks(draw, cluster, tables)
    text = f'format = 1\nname = "Harsh {number}"\n' + table("run", times) + table("cluster", cluster)
    return text + "".join(table(f"{kind}.{name}", one) for kind, named in tables.items() for name, one in named.items())


def table(name, keys):
    return f"\n[{name}]\n" + "".join(f"{key} = {toml(value)}\n" for key, value in keys.items())


def toml(value):
    if isinstance(value, dict):
        return "{ " + ", ".join(f'"{key}" = {toml(inner)}' for key, inner in value.items()) + " }"
    return json.dumps(value)


def without_build(results):
    """Results without the two fields that say which build wrote them."""
    del results["run"]["id"], results["run"]["engine_version"]
    return results


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tribunal", help="the program")
    parser.add_argument("first", type=int, help="number of the first scenario")
    parser.add_argument("last", type=int, help="number of the last one")
    parser.add_argument("--seeds", default="1..4", help="seeds of each scenario (default: %(default)s)")
    parser.add_argument("--load", type=int, default=1, help="so many times as many records and keys (default: %(default)s)")
    parser.add_argument("--duration", help="time under load (default: 10s, with --calm 90s, with --sparse 5m)")
    parser.add_argument("--settle", help="time to settle; with 100ms a run ends before its cluster has recovered")
    parser.add_argument("--wide", action="store_true", help="add rare settings, more clients and rare faults")
    parser.add_argument("--calm", action="store_true", help="end the faults after 10s, go on under a light load, and perhaps add some after 70s")
    parser.add_argument("--sparse", action="store_true", help="like --calm, but with a few records a minute")
    parser.add_argument("--far", action="store_true", help="let each message take 5 to 100 ms")
    parser.add_argument("--lossy", action="store_true", help="add single faults that take committed records, and two readers")
    parser.add_argument("--disks", action="store_true", help="have only one fault of a disk, and one or two stops after it")
    parser.add_argument("--out", type=Path, default=Path("target/harsh"), help="for scenarios and reports (default: %(default)s)")
    parser.add_argument("--same-as", metavar="PROGRAM", help="also list those for which this other build writes other results")
    asked = parser.parse_args()
    for program in filter(None, [asked.tribunal, asked.same_as]):
        if not shutil.which(program):
            parser.error(f"there is no program {program}")
    duration = asked.duration or ("5m" if asked.sparse else "90s" if asked.calm else "10s")
    times = {"duration": duration} | ({"settle": asked.settle} if asked.settle else {})
    asked.out.mkdir(parents=True, exist_ok=True)

    def run(program, file, out):
        """How it ended, and its results if it wrote any."""
        results = out / "run.json"
        results.unlink(missing_ok=True)
        options = ["--seeds", asked.seeds, "--jobs", "1", "--no-advice", "--out", out]
        ended = subprocess.run([program, "run", file, *options], capture_output=True, text=True)
        return ended, without_build(json.loads(results.read_bytes())) if results.exists() else None

    def problem(number):
        file, own, other = (asked.out / f"{number}{end}" for end in [".toml", "", "-other"])
        calm = asked.calm or asked.sparse
        file.write_text(scenario(number, asked.load, times, asked.wide, calm, asked.sparse, asked.far, asked.lossy, asked.disks))
        ended, results = run(asked.tribunal, file, own)
        if asked.same_as and run(asked.same_as, file, other)[1] != results:
            return f"{file}: {own}/run.json and {other}/run.json differ"
        # 3 is a run that was too short to decide, 4 one that tested nothing: with a few records, or on a slow network, all may fail.
        if ended.returncode not in (0, 3, 4 if asked.sparse or asked.far else 0):
            headline = ended.stdout.split("\n\n")[1:2] or [ended.stderr]
            return f"{file}: exit code {ended.returncode}\n{headline[0]}"
        return None

    failed = 0
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for found in filter(None, pool.map(problem, range(asked.first, asked.last + 1))):
            failed += 1
            print(found, flush=True)
    print(f"{failed} of {asked.last + 1 - asked.first} scenarios failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
