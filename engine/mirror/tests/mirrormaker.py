"""mirrormaker.py FIRST..LAST: MirrorMaker and `tribunal mirror` copy the same random source, and their targets are compared.

Each program has two targets: `west` gets committed records only, and `north` all. In the end the programs change places, and each
continues from the offsets that the other has stored. A difference must be one of DIFFERENCES, and each of those must occur.
"""

import os
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from contextlib import ExitStack, closing
from pathlib import Path

import confluent_kafka
from defaults import set_defaults
from kafka import KafkaAdminClient
from kafka.admin import ConfigResource, NewTopic
from workload import HOUR, Seed, Writers

# docs/mirror.md has the reason for each, under the same words.
DIFFERENCES = ["Aborted records", "Retention", "`max.message.bytes`", "Names that end in `-internal`", "Translated offsets"]
INTERNAL = "pay-internal"
LAG_MAX = 10
# Nothing is deleted or compacted while the two programs read and write.
FROZEN = {"log.cleaner.backoff.ms": HOUR, "log.retention.check.interval.ms": HOUR, "log.initial.task.delay.ms": HOUR}
CLEANING = {"log.cleaner.backoff.ms": 200, "log.retention.check.interval.ms": 200, "log.initial.task.delay.ms": 0}
STATIC = {"log.retention.ms": -1, "log.index.interval.bytes": 2048, "log.segment.bytes": 4_000_000}
COMMON = {
    **{f"{topic}replication.factor": 1 for topic in ["", "offset-syncs.topic.", "checkpoints.topic.", "heartbeats.topic."]},
    **{f"{topic}.storage.replication.factor": 1 for topic in ["offset", "status", "config"]},
    **{f"{task}.interval.seconds": 2 for task in ["refresh.topics", "refresh.groups", "sync.topic.configs", "emit.checkpoints", "sync.group.offsets"]},
    **{f"{target}.offset.flush.interval.ms": 1000 for target in ["west", "north"]},
    "clusters": "east, west, north",
    "east->west.enabled": "true",
    "east->north.enabled": "true",
    "emit.heartbeats.enabled": "false",
    "sync.topic.acls.enabled": "false",
    "sync.group.offsets.enabled": "true",
    "offset-syncs.topic.location": "target",
    "offset.lag.max": LAG_MAX,
    "offset.storage.partitions": 3,
    "status.storage.partitions": 1,
}


def spawn(name, command, **streams):
    log = stack.enter_context((folder / f"{name}.log").open("a"))
    process = stack.enter_context(subprocess.Popen(command, cwd=folder, **({"stdout": log, "stderr": log} | streams)))
    stack.callback(process.kill)
    return process


def stop(process):
    process.terminate()
    process.wait(120)


class Cluster:
    def __init__(self, name, settings):
        settings = settings | {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "auto.create.topics.enable": "false"}
        options = [f"--config={name}={value}" for name, value in (settings | {"group.initial.rebalance.delay.ms": 0}).items()]
        command = [os.environ["TRIBUNAL"], "serve", "--brokers", "1", "--port", "0", "--data", name, "--log-level", "error", *options]
        self.process = spawn(name, command, stdout=subprocess.PIPE, text=True)
        self.servers = re.search(r"servers=([^\s,]+)", next(line for line in self.process.stdout if line.startswith("ready:")))[1]
        self.admin = stack.enter_context(closing(KafkaAdminClient(bootstrap_servers=self.servers)))

    def names(self):
        """Its topics with data, by their names at the source."""
        return {name.removeprefix("east."): name for name in self.admin.list_topics() if re.fullmatch(rf"(east\.)?(s\d+-\w+|{INTERNAL})", name)}

    def records(self, isolation="read_uncommitted"):
        """The records of each partition, by their offsets."""
        settings = {"bootstrap.servers": self.servers, "group.id": "reader", "enable.auto.commit": False, "fetch.wait.max.ms": 10}
        with closing(confluent_kafka.Consumer(settings | {"enable.partition.eof": True, "isolation.level": isolation})) as consumer:
            topics = consumer.list_topics(timeout=60).topics
            found = {(name, index): {} for name in self.names().values() if name in topics for index in topics[name].partitions}
            consumer.assign([confluent_kafka.TopicPartition(*partition, confluent_kafka.OFFSET_BEGINNING) for partition in found])
            unread = set(found)
            while unread:
                for record in consumer.consume(1000, 0.1):
                    partition = record.topic(), record.partition()
                    if record.error():
                        assert record.error().code() == confluent_kafka.KafkaError._PARTITION_EOF, record.error()
                        unread.discard(partition)
                    else:
                        found[partition][record.offset()] = record.key(), record.value(), record.headers(), record.timestamp()[1]
        return {(name.removeprefix("east."), index): own for (name, index), own in found.items()}

    def settings(self, origins=("DYNAMIC_TOPIC_CONFIG",)):
        """The settings of each topic that have one of these origins."""
        described = self.admin.describe_configs([ConfigResource("TOPIC", name) for name in self.names().values()], config_filter="all")["topic"]
        return {
            topic.removeprefix("east."): {name: entry["value"] for name, entry in entries.items() if entry["config_source"] in origins}
            for topic, entries in described.items()
        }

    def offsets(self, groups):
        listed = self.admin.list_group_offsets(dict.fromkeys(groups))
        return {(group, name.removeprefix("east."), index): found[:2] for group in groups for (name, index), found in listed[group].items()}


def start(theirs, ours):
    """Each program has its default isolation level in one flow, and that of the other program in the second."""
    java = ["java", "-Xmx1g", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{os.environ['JARS']}/*"]
    programs = [
        ("mirrormaker", [*java, "org.apache.kafka.connect.mirror.MirrorMaker"], theirs, {"east->west.consumer.isolation.level": "read_committed"}),
        ("tribunal", [os.environ["TRIBUNAL"], "mirror"], ours, {"east->north.consumer.isolation.level": "read_uncommitted"}),
    ]
    for name, command, targets, isolation in programs:
        servers = {f"{alias}.bootstrap.servers": cluster.servers for alias, cluster in (targets | {"east": east}).items()}
        (folder / f"{name}.properties").write_text("".join(f"{key} = {value}\n" for key, value in (COMMON | servers | isolation).items()))
        yield spawn(name, [*command, f"{name}.properties"])


def compare_records(alias, source, theirs, ours):
    theirs, ours = theirs.records(), ours.records()
    for partition, originals in source.items():
        expected = dict(enumerate(originals.values()))
        if partition[0] == INTERNAL and partition not in theirs and ours.get(partition) == expected:
            yield "Names that end in `-internal`"
        elif not theirs.get(partition) == ours.get(partition) == expected:
            yield f"{alias}: {partition} has {expected}\n  MirrorMaker: {theirs.get(partition)}\n  Tribunal: {ours.get(partition)}"
    if extra := (theirs.keys() | ours.keys()) - source.keys():
        yield f"{alias}: the source does not have {extra}"


def compare_settings(alias, theirs, ours):
    theirs, ours = theirs.settings(), ours.settings()
    dynamic, static = east.settings(("DYNAMIC_TOPIC_CONFIG", "DYNAMIC_DEFAULT_BROKER_CONFIG")), east.settings(("STATIC_BROKER_CONFIG",))
    for topic in dynamic.keys() - {INTERNAL}:
        for name in dynamic[topic].keys() | theirs.get(topic, {}).keys() | ours.get(topic, {}).keys():
            their, our, source = theirs.get(topic, {}).get(name), ours.get(topic, {}).get(name), dynamic[topic].get(name)
            is_excluded = name in ["message.timestamp.type", "min.insync.replicas", "unclean.leader.election.enable"]
            if name == "retention.ms" and their is None and our == static[topic].get(name) == "-1":
                yield "Retention"
            elif name == "max.message.bytes" and their == source and int(our or 0) > int(source or 1_048_588):
                yield "`max.message.bytes`"
            elif their != our or (source not in [None, our] and not is_excluded):
                yield f"{alias}: {name} of {topic} is {source}, with MirrorMaker {their}, and with Tribunal {our}"


def compare_offsets(alias, source, commits, theirs, ours):
    """Neither may skip a record. After the last record of a partition, ours is exact, and so is nearly every one of MirrorMaker's."""
    theirs, ours, ends = theirs.offsets(list(commits)), ours.offsets(list(commits)), []
    for group, own in commits.items():
        for partition, offset in own.items():
            exact = sum(earlier < offset for earlier in source[partition])
            their, our = theirs.get((group, *partition)), ours.get((group, *partition))
            is_at_end = exact == len(source[partition])
            ends += [their == our] * is_at_end
            if our is None or our[1] != group or not exact - (0 if is_at_end else LAG_MAX) <= our[0] <= exact or (their and their[0] > exact):
                yield f"{alias}: offset {offset} of {group} in {partition} is {exact}, with MirrorMaker {their}, and with Tribunal {our}"
            else:
                yield "equal offsets" if their == our else "Translated offsets"
    if sum(ends) < 0.9 * len(ends):
        yield f"{alias}: only {sum(ends)} of {len(ends)} offsets at the end of a partition are equal"


def agree(what, compare):
    """Waits until only the listed differences are left, and counts them."""
    deadline = time.monotonic() + 240
    while True:
        found = Counter(compare())
        others = [text for text in found if text not in [*DIFFERENCES, "equal offsets"]]
        if not others:
            print(f"{what}: {dict(found)}", flush=True)
            return found
        if time.monotonic() > deadline or any(process.poll() is not None for process in running):
            logs = [(folder / f"{name}.log").read_text()[-3000:] for name in ["mirrormaker", "tribunal"]]
            sys.exit("\n".join([*logs, f"{what}: {len(others)} differences", *(text[:3000] for text in others[:10])]))
        time.sleep(2)


def sources():
    return {"west": east.records("read_committed"), "north": east.records()}


def same_records(theirs, ours):
    source = sources()
    return agree(f"{sum(map(len, source['north'].values()))} records", lambda: (text for alias in source for text in compare_records(alias, source[alias], theirs[alias], ours[alias])))


def same_settings(theirs, ours):
    return agree("settings", lambda: (text for alias in theirs for text in compare_settings(alias, theirs[alias], ours[alias])))


def history():
    """Writes the source's first records, and lets retention and compaction work on them."""
    east = Cluster("east", STATIC | FROZEN)
    set_defaults(east.servers, {"log.cleaner.delete.retention.ms": str(48 * HOUR), "log.flush.interval.messages": "300000"})
    east.admin.create_topics([NewTopic(INTERNAL, 1, 1), *(topic for seed in seeds for topic in seed.topics())])
    writers = Writers(east.servers)
    writers.plain[0].produce(INTERNAL, b"paid")
    writers.plain[0].flush(60)
    for seed in seeds:
        seed.write(writers, [hours * HOUR for hours in [9, 8, 7, 4, 3, 2, 1]])
    written = east.records()
    del writers
    stop(east.process)
    east, deadline = Cluster("east", STATIC | CLEANING), time.monotonic() + 60

    def removed(kind):
        return sum(len(written[partition]) - len(own) for partition, own in east.records().items() if partition[0].endswith(kind))

    while min(removed("compacted"), removed("expiring")) < len(seeds):
        assert time.monotonic() < deadline, "the source has neither compacted nor deleted enough"
        time.sleep(1)
    time.sleep(2)
    print(f"compaction has removed {removed('compacted')} records, and retention {removed('expiring')}", flush=True)
    stop(east.process)


first, last = map(int, sys.argv[1].split(".."))
seeds = [Seed(seed) for seed in range(first, last + 1)]
with ExitStack() as stack:
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    history()
    east = Cluster("east", STATIC | FROZEN)
    theirs, ours = ({alias: Cluster(f"{alias}-{number}", FROZEN) for alias in ["west", "north"]} for number in [1, 2])
    if existing := [topic for seed in seeds for topic in seed.remote_topics()]:
        for cluster in [*theirs.values(), *ours.values()]:
            cluster.admin.create_topics(existing)
    running = list(start(theirs, ours))
    seen = same_records(theirs, ours) + same_settings(theirs, ours)

    set_defaults(east.servers, {"log.cleaner.delete.retention.ms": str(72 * HOUR), "log.flush.interval.messages": None})
    for seed in seeds:
        seed.change(east.admin)
        seed.grow(east.admin)
    writers = Writers(east.servers)
    for seed in seeds:
        seed.write(writers, [0] * 8)
    seen += same_records(theirs, ours) + same_settings(theirs, ours)
    source = sources()
    seen["Aborted records"] = sum(len(source["north"][partition]) - len(own) for partition, own in source["west"].items())
    commits = {group: own for seed in seeds for group, own in seed.commit(east.admin, source["west"]).items()}
    seen += agree("group offsets", lambda: (text for alias in source for text in compare_offsets(alias, source[alias], commits, theirs[alias], ours[alias])))

    for process in running:
        stop(process)
    for seed in seeds:
        seed.write(writers, [0] * 3)
    del writers
    east.admin.delete_topics([INTERNAL])
    for cluster in ours.values():
        cluster.admin.delete_topics([f"east.{INTERNAL}"])
    running = list(start(ours, theirs))
    same_records(ours, theirs)

manual = (Path(__file__).parents[3] / "docs/mirror.md").read_text().split("## Differences from MirrorMaker")[1]
if stale := [name for name in DIFFERENCES if not seen[name] or f"| {name} |" not in manual]:
    sys.exit(f"these differences did not occur, or docs/mirror.md lacks them: {stale}")
print(f"{len(seeds)} seeds: no other difference")
