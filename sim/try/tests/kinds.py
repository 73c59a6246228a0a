"""Kinds of services, each right and wrong, and applications that cannot be tried. ONLY=PATTERN selects trials by name."""

import os
import random
import re
import shlex
import socket
import sys
from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass, field

from harness import (
    APPLICATIONS,
    BROKEN,
    BUILT,
    ERROR,
    HELD,
    JAVA,
    LIST_PAID,
    NOT_TESTED,
    ORDERS,
    TESTS,
    UNDECIDED,
    Case,
    command_line,
    run,
)

HERE = TESTS / "services"
KEPT, LOST = "kept its promise", r"lost [\d\s]+ of"
PASSWORD = "not-a-secret"


@dataclass
class Trial:
    name: str
    options: Sequence
    command: Sequence
    code: int
    # Regular expressions for the headline and its details, or for the error.
    words: Sequence[str]
    _: KW_ONLY
    in_headline: str = ""
    never: str | None = None
    # A log, and what a command has printed. No other file has that, and only the log's owner can read it.
    private: tuple[str, str] | None = None
    checks: dict[str, str] = field(default_factory=dict)
    # Faults that must have affected the application, by their action.
    actions: Sequence[str] = ()
    within: int = 600
    # A command that runs `tribunal try`.
    around: Sequence = ()


def python(words):
    program, *arguments = words.split()
    return [sys.executable, str(HERE / f"{program}.py"), *arguments]


def billing(mode):
    return python(f"step billing orders payments {mode}")


def together(first, second, delay=0):
    return ["sh", "-c", f"{shlex.join(first)} & (sleep {delay}; exec {shlex.join(second)}) & wait"]


def pipelines():
    def shipping(mode):
        return python(f"step shipping payments shipments {mode}")

    def named(first, second):
        return [*ORDERS, "--service", f"billing={shlex.join(billing(first))}", "--service", f"shipping={shlex.join(shipping(second))}"]

    in_shipping = [LOST, "shipping", "payments", "shipments"]
    yield Trial("late step right", ORDERS, together(billing("right"), shipping("right"), 12), HELD, [KEPT], never="dead letter|not judged")
    yield Trial("late step wrong", ORDERS, together(billing("right"), shipping("commits-first"), 12), BROKEN, in_shipping)
    yield Trial("services right", named("right", "right"), [], HELD, [KEPT])
    yield Trial("services first wrong", named("commits-first", "right"), [], BROKEN, [LOST, "billing", "orders", "payments"], never="shipping")
    yield Trial("services second wrong", named("right", "commits-first"), [], BROKEN, in_shipping, never="billing")


def detours():
    denied, queue = [HERE / "dead-letters-denied.toml", *ORDERS], "orders-dead-letters"
    for how, options in ("named", ["--dead-letters", queue]), ("found", ["--topic", queue]):
        yield Trial(f"dead letters {how} right", denied + options, python("detour dead-letters right"), HELD, [KEPT], in_headline=rf"\d records.* {queue}")
        yield Trial(f"dead letters {how} wrong", denied + options, python("detour dead-letters careless"), BROKEN, [LOST])
    retry, first = [HERE / "denied.toml", *ORDERS, "--topic", "orders-retry"], python("detour retry right")
    yield Trial("retry topic right", retry, together(first, python("detour retrying right")), HELD, [KEPT], never="dead letter")
    yield Trial("retry topic wrong", retry, together(first, python("detour retrying careless")), BROKEN, [LOST, "retrying", "orders-retry"])


def outputs():
    options = [HERE / "outage.toml", *ORDERS]
    named = [*options, "--output", "payments"]
    yield Trial("output right", named, billing("right allow.auto.create.topics=false"), HELD, [KEPT])
    yield Trial("output wrong", named, billing("drops-tea"), BROKEN, [LOST, "payments"])
    yield Trial("output unnamed may filter", options, billing("drops-tea"), HELD, [KEPT])


def databases():
    listed, store = [*ORDERS, "--processed", "cat stored.txt"], python("store")
    proxied = [*listed, "--depends", "store=@STORE"]
    yield Trial("database right", proxied, python("ledger right {store}"), HELD, [KEPT], never="never failed", actions=["cut", "stall", "drop-response"], around=store)
    yield Trial("database wrong", proxied, python("ledger swallows"), BROKEN, [LOST, "store"], around=store)
    yield Trial("database without a proxy", listed, python("ledger swallows"), HELD, [KEPT], in_headline="never failed", around=store)
    yield Trial("database unused", proxied, billing("right"), ERROR, ["store", "connect"], within=60, around=store)


def writes():
    tried = "tried the write 3 times and then committed past"
    yield Trial("attempts right", ORDERS, billing("keeps-trying"), HELD, [KEPT])
    yield Trial("attempts wrong", ORDERS, billing("gives-up acks=all linger.ms=0"), BROKEN, [LOST, tried])
    yield Trial("acks right", ORDERS, billing("right acks=all"), HELD, [KEPT], actions=["isolate-and-crash"])
    yield Trial("acks wrong", ORDERS, billing("right acks=1"), BROKEN, [LOST, "acks=1"])
    yield Trial("acks not caught", [HERE / "outage.toml", *ORDERS], billing("right acks=1"), NOT_TESTED, ["acks=1"])


def repeats():
    once = [*ORDERS, "--promise", "effectively-once"]
    listed, twice = [*once, "--processed", LIST_PAID], ["more than once"]
    yield Trial("once right", listed, python("once by-id"), HELD, [KEPT], checks={"no-input-twice": "held"})
    yield Trial("once wrong", listed, python("once never"), BROKEN, twice)
    yield Trial("once repeat right", [HERE / "repeat.toml", *listed], python("once by-id"), HELD, [KEPT])
    yield Trial("once repeat wrong", [HERE / "repeat.toml", *listed], python("once by-offset"), BROKEN, ["processed 50 of", *twice], never="Use transactions")
    yield Trial("once without a repeat", [HERE / "outage.toml", *once], billing("right"), NOT_TESTED, ["twice"])


def order():
    ordered, broken = [*ORDERS, "--ordered"], {"keeps-order": "broken", "every-input-processed": "held"}
    yield Trial("order right", ordered, billing("right enable.gapless.guarantee=true"), HELD, [KEPT], checks={"keeps-order": "held"})
    yield Trial("order wrong", ordered, billing("reorders"), BROKEN, ["out of order", "same key"], checks=broken)
    yield Trial("order without keys", [HERE / "outage.toml", *ordered], billing("drops-the-key"), BROKEN, ["out of order", "give the outputs the key"], checks=broken)


def free_ports():
    """Below the ephemeral ports, so that no connection takes one while its service is down."""
    for port in random.sample(range(20000, 30000), 1000):
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
        yield port


def producers():
    ports, body = free_ports(), '{"order_id": "o-${n}"}'
    for how, load in ("http", "POST {url} {body}"), ("command", "curl --silent --fail --noproxy '*' --data '{body}' {url}"):
        for name, mode, code, words in ("right", "right", HELD, [KEPT]), ("wrong", "no-wait", BROKEN, [LOST, "confirmed"]):
            port = next(ports)
            options = ["--load", load.format(url=f"http://127.0.0.1:{port}/orders", body=body)]
            yield Trial(f"load {how} {name}", options, python(f"api {port} {mode}"), code, words)
    yield Trial("relay right", [], python("relay right"), HELD, [KEPT])
    yield Trial("relay wrong", [], python("relay right acks=1"), BROKEN, [LOST, "acks=1"])
    yield Trial("relay skips", [], python("relay skips"), UNDECIDED, [r"never wrote \d+ of them", "--load"])


def aggregates():
    once = [*ORDERS, "--promise", "effectively-once"]
    checked = [*once, "--check", shlex.join(python("check_totals"))]
    differ, fails = ("commands.log", "the totals differ"), "echo no such table; false"
    yield Trial("aggregate right", once, python("totals right"), HELD, [KEPT])
    yield Trial("aggregate counts twice", once, python("totals counts-twice"), BROKEN, ["counted.* twice"])
    yield Trial("aggregate forgets", once, python("totals forgets"), BROKEN, ["lost its state"])
    yield Trial("aggregate may hide a loss", ORDERS, python("totals counts-twice"), NOT_TESTED, ["counted.* twice", "hide the loss"])
    yield Trial("check right", checked, python("totals right"), HELD, [KEPT], checks={"check-passes": "held"})
    yield Trial("check wrong", checked, python("totals counts-twice"), BROKEN, ["commands.log"], checks={"check-passes": "broken"}, private=differ)
    yield Trial("check fails when calm", [*once, "--check", fails], python("totals right"), ERROR, ["--check"], private=("commands.log", "no such table"), within=60)


def login(protocol):
    return f"security.protocol={protocol} sasl.mechanism=SCRAM-SHA-512 sasl.username=billing sasl.password={PASSWORD}"


def logins():
    secure, expired = [*ORDERS, "--secure", f"billing:{PASSWORD}"], ["expire-credentials"]
    for protocol in "SASL_SSL", "SASL_PLAINTEXT":
        yield Trial(f"secure {protocol} right", secure, billing(f"right {login(protocol)}"), HELD, [KEPT], actions=expired)
        yield Trial(f"secure {protocol} wrong", secure, billing(f"commits-first {login(protocol)}"), BROKEN, [LOST])
    jaas = f'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="anybody" password="{PASSWORD}";'
    settings = ["security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", jaas]
    yield Trial("secure java right", [*ORDERS, "--secure"], [*JAVA, "none", *settings], HELD, [KEPT], actions=expired)
    yield Trial("secure java wrong", [*ORDERS, "--secure"], [*JAVA, "stops-in-the-middle", *settings], BROKEN, [LOST, "When it got SIGTERM"])


def schemas():
    avro, protobuf = [*ORDERS, "--schema", HERE / "order.avsc"], [*ORDERS, "--schema", f"orders={HERE / 'order.proto'}"]
    node = ["node", BUILT / "protobuf-billing.mjs"]
    yield Trial("avro right", avro, python("avro_billing right"), HELD, [KEPT])
    yield Trial("avro wrong", avro, python("avro_billing commits-first"), BROKEN, [LOST])
    yield Trial("protobuf right", protobuf, [*node, "right"], HELD, [KEPT])
    yield Trial("protobuf wrong", protobuf, [*node, "no-wait"], BROKEN, [LOST])


def containers():
    runtime = str(HERE / "container.sh")
    remote, host, inside = [*ORDERS, "--advertise", "192.0.2.1"], [runtime, "host"], [runtime, "run", "app-{instance}"]
    hooks = []
    for option, signal in ("--kill", "KILL"), ("--stop", "TERM"), ("--pause", "STOP"), ("--resume", "CONT"):
        hooks += [option, f"{shlex.quote(runtime)} signal app-{{instance}} {signal}"]
    yield Trial("container right", remote + hooks, inside + billing("right"), HELD, [KEPT], never="never killed", around=host)
    yield Trial("container wrong", remote + hooks, inside + billing("commits-first"), BROKEN, [LOST], around=host)
    yield Trial("container paused", [HERE / "pause.toml", *remote, *hooks], inside + billing("right"), HELD, [KEPT], actions=["pause"], around=host)
    yield Trial("container out of reach", remote, inside + billing("right"), UNDECIDED, ["--kill"], around=host)


def mild_trials():
    poison = [APPLICATIONS / "poison.toml", *ORDERS, "--patience", "10s"]
    yield Trial("poison right", poison, billing("skips-poison"), HELD, [KEPT])
    yield Trial("poison wrong", poison, billing("retries-poison"), BROKEN, ["stuck at the record that the fault poison sent"])
    yield Trial("only bursts", [HERE / "bursts.toml", *ORDERS], billing("commits-first"), NOT_TESTED, ["[Nn]o fault"])


def early_failures():
    yield Trial("early tls", ORDERS, billing(f"right {login('SASL_SSL')}"), ERROR, ["TLS handshake", "--secure"], within=30)
    yield Trial("early sasl", ORDERS, billing(f"right {login('SASL_PLAINTEXT')}"), ERROR, ["wants SASL", "--secure"], within=30)
    strict = [sys.executable, APPLICATIONS / "billing.py", "poison"]
    not_json = ["--input", f"orders={HERE / 'not-json.txt'}"]
    yield Trial("early first record", not_json, strict, ERROR, ["app-0.log"], private=("app-0.log", "JSONDecodeError"), within=30)
    yield Trial("early timeout", [*ORDERS, "--start-timeout", "2s"], ["sleep", "600"], ERROR, ["--start-timeout", "connect"], within=30)
    yield Trial("early indented", ["--input", f"orders={HERE / 'order.avsc'}"], billing("right"), ERROR, ["one record on each line"], within=10)


KINDS = [pipelines, detours, outputs, databases, writes, repeats, order, producers, aggregates, logins, schemas, containers, mild_trials, early_failures]
TRIALS = {trial.name: trial for kind in KINDS for trial in kind()}


class Judged(Case):
    def start(self, names):
        trials = [TRIALS[name] for name in names]
        return [(trial, self.pool.submit(run, trial.name, [*trial.around, *command_line(trial.options, trial.command)])) for trial in trials]

    def judge(self, started):
        for trial, tried in started:
            with self.subTest(trial.name):
                self.assert_verdict(trial, tried.result())

    def assert_verdict(self, trial, tried):
        self.assertEqual(tried.code, trial.code, tried.says)
        for words in trial.words:
            self.assertRegex(tried.says, words)
        self.assertIsNotNone(re.search(trial.in_headline, tried.result.get("headline", "")), tried.says)
        if trial.never:
            self.assertNotRegex(tried.says, trial.never)
        checks = {check["id"]: check["verdict"] for check in tried.result.get("checks", [])}
        self.assertEqual({name: checks.get(name) for name in trial.checks}, trial.checks)
        self.assertLessEqual(set(trial.actions), {fault["action"] for fault in tried.result.get("faults", []) if fault["affected"]})
        self.assertLess(tried.seconds, trial.within)
        if trial.private:
            log, printed = trial.private
            files = [file for file in tried.folder.iterdir() if file.is_file() and printed.encode() in file.read_bytes()]
            self.assertEqual({file.name: file.stat().st_mode & 0o777 for file in files}, {log: 0o600})
        self.assertEqual([file.name for file in tried.folder.iterdir() if file.is_file() and PASSWORD.encode() in file.read_bytes()], [])


class Kinds(Judged):
    def test_each_gets_its_verdict(self):
        names = [name for name in TRIALS if re.search(os.environ.get("ONLY", ""), name)]
        self.assertNotEqual(names, [])
        self.judge(self.start(names))
