"""A Kafka cluster that tests can inject faults into. docs/control-port.md describes faults and expressions."""

import base64
import json
import os
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

COMMAND = str(Path(__file__).parent / "bin" / "tribunal")
# The control port is on loopback, so no proxy may see its requests.
_HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class TribunalError(AssertionError):
    """A request was refused, a condition did not come true, or a trial did not hold."""


type Content = str | bytes | dict[str, Any] | list[Any] | None


@dataclass(frozen=True)
class Record:
    """A committed record. What is valid UTF-8 is a `str`, unless it was read with `raw`."""

    partition: int
    offset: int
    timestamp: int
    key: str | bytes | None
    value: str | bytes | None
    headers: list[tuple[str, str | bytes | None]]

    def json(self) -> Any:
        """The value, read as JSON. A tombstone is `None`."""
        return None if self.value is None else json.loads(self.value)


def _encoded(content: Content) -> Any:
    if isinstance(content, bytes):
        return {"base64": base64.b64encode(content).decode()}
    return json.dumps(content) if isinstance(content, dict | list) else content


def _decoded(content: str | dict[str, str] | None, raw: bool) -> str | bytes | None:
    if isinstance(content, dict):
        return base64.b64decode(content["base64"])
    return content.encode() if raw and content is not None else content


class Cluster:
    """A served cluster on free ports. It ends with this process. `options` are those of `tribunal serve`."""

    def __init__(self, *options: str) -> None:
        arguments = [COMMAND, "serve", "--control=0", "--port=0", "--while-stdin", "--judge", "--log-level=error"]
        arguments += ["--config=group.initial.rebalance.delay.ms=0", *options]
        self._process = subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        ready, control = (self._process.stdout.readline() if self._process.stdout else "" for _ in range(2))
        if not control:
            self.close()
            raise TribunalError("the cluster did not start; its message is on stderr")
        self.bootstrap_servers: str = ready.partition("=")[2].strip()
        self.control: str = control.partition(" ")[2].strip()
        # Each of these options adds a line.
        count = sum(option.partition("=")[0] in ("--secure", "--metrics", "--registry", "--depends") for option in options)
        lines = [self._process.stdout.readline().rstrip("\n").split(": ", 1) for _ in range(count) if self._process.stdout]
        told = dict(lines)
        self.secure_directory: Path | None = Path(told["secure"]) if "secure" in told else None
        self._headers: dict[str, str] = {}
        if self.secure_directory is not None:
            name, _, value = (self.secure_directory / "control.header").read_text(encoding="utf-8").partition(": ")
            self._headers[name] = value.strip()
        self.registry: str | None = told.get("registry")
        self.dependencies: dict[str, str] = dict(text.split("=", 1) for name, text in lines if name == "depends")

    def client_settings(self, user: str = "app") -> dict[str, str]:
        """What confluent-kafka needs to connect. With `--secure`, it logs in as `app` or `admin`."""
        if self.secure_directory is None:
            return {"bootstrap.servers": self.bootstrap_servers}
        lines = (self.secure_directory / f"{user}.conf").read_text(encoding="utf-8").splitlines()
        return dict(line.split("=", 1) for line in lines)

    def close(self) -> None:
        """Stops the cluster, and removes its data."""
        self._process.communicate()

    def _call(self, method: str, path: str, body: dict[str, Any] | None = None) -> Any:
        request = urllib.request.Request(f"{self.control}/v1/{path}", json.dumps(body).encode() if body else None, self._headers, method=method)
        try:
            with _HTTP.open(request) as response:
                return json.load(response)
        except urllib.error.HTTPError as error:
            raise TribunalError(json.load(error)["error"]) from None

    def state(self) -> Any:
        """Brokers, partitions and groups."""
        return self._call("GET", "state")

    def create_topic(self, name: str, partitions: int | None = None, config: Mapping[str, str | int | bool] | None = None) -> None:
        """Creates a topic, and waits until its partitions have leaders."""
        self._call("POST", "topics", {"name": name, "config": dict(config or {}), **({} if partitions is None else {"partitions": partitions})})

    def produce(
        self, topic: str, value: Content, *, key: Content = None, headers: Mapping[str, Content] | None = None, partition: int | None = None
    ) -> tuple[int, int]:
        """Writes a record, and returns its partition and offset. A `dict` or `list` is written as JSON. It creates the topic if need be."""
        pairs = [(name, _encoded(content)) for name, content in (headers or {}).items()]
        record = {"key": _encoded(key), "value": _encoded(value), "headers": pairs, "partition": partition}
        [place] = self._call("POST", f"topics/{urllib.parse.quote(topic, safe='')}/records", {"records": [record]})["records"]
        return place["partition"], place["offset"]

    def records(self, topic: str, *, raw: bool = False) -> list[Record]:
        """All committed records of a topic, by partition and offset. With `raw`, keys and values are always `bytes`."""
        records: list[Record] = []
        place = "0-0"
        while place:
            page = self._call("GET", f"topics/{urllib.parse.quote(topic, safe='')}/records?from={place}")
            for one in page["records"]:
                key, value = _decoded(one["key"], raw), _decoded(one["value"], raw)
                headers = [(name, _decoded(content, raw)) for name, content in one["headers"]]
                records.append(Record(one["partition"], one["offset"], one["timestamp"], key, value, headers))
            place = page["next"]
        return records

    def inject(self, action: str, **keys: Any) -> Any:
        """Begins a fault. Write `side-a` as `side_a`, and `for` as `for_`."""
        return self._call("POST", "faults", {"action": action, **{key.rstrip("_").replace("_", "-"): value for key, value in keys.items()}})

    @contextmanager
    def fault(self, action: str, **keys: Any) -> Iterator[Any]:
        """A fault that lasts for a `with` block. After the block, `affected` says what it has hit."""
        fault = self.inject(action, **keys)
        try:
            yield fault
        finally:
            fault.update(self._call("DELETE", f"faults/{fault['id']}"))

    def wait(self, when: str, within: str = "30s") -> None:
        """Waits until an expression is true, such as `lag(billing) == 0`."""
        self._call("POST", "wait", {"when": when, "within": within})

    def commits(self, group: str) -> Any:
        """The commits of a group, also those that were refused."""
        return self._call("GET", f"groups/{urllib.parse.quote(group, safe='')}/commits")["commits"]

    def events(self, since: int = 0) -> Any:
        """The events after the one with this number."""
        return self._call("GET", f"events?since={since}")["events"]

    def reset(self) -> None:
        """Removes all topics, groups and faults. The ports stay."""
        self._call("POST", "reset")


def try_application(command: Sequence[str], *options: str) -> Any:
    """Runs `tribunal try` with these options, and returns its result if the application keeps its promise."""
    done = subprocess.run([COMMAND, "try", "--json", *options, "--", *command], capture_output=True, text=True, check=False)
    result = json.loads(done.stdout) if done.stdout else None
    if done.returncode != 0:
        raise TribunalError(" ".join([f"{result['verdict']}:", result["headline"], *result["details"]]) if result else done.stderr)
    return result


def main() -> None:
    """The `tribunal` command."""
    os.execv(COMMAND, ["tribunal", *sys.argv[1:]])
