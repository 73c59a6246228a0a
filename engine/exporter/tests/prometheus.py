"""Scrapes a served cluster with a real Prometheus: prometheus.py TRIBUNAL. Everything runs on loopback."""

import contextlib
import json
import socket
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

MONITORING = Path(__file__).resolve().parents[3] / "docs/monitoring"
# A label with every character that the text format has to escape.
GROUP = 'bill"ing\\\n1'
RECORDS, READ = 100, 60
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def get(url):
    with DIRECT.open(url, timeout=10) as response:
        return response.read().decode()


def status(url, data=None):
    try:
        return DIRECT.open(url, data, timeout=10).status
    except urllib.error.HTTPError as error:
        return error.code


def until(what, probe):
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if found := probe():
                return found
        time.sleep(0.2)
    sys.exit(f"never seen: {what}")


@contextlib.contextmanager
def running(*command, **options):
    with subprocess.Popen(command, text=True, **options) as process:
        try:
            yield process
        finally:
            process.terminate()


def write_and_read(bootstrap):
    producer = Producer({"bootstrap.servers": bootstrap})
    for _ in range(RECORDS):
        producer.produce("orders", b"x" * 1000, partition=0)
    assert producer.flush(30) == 0
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": GROUP, "enable.auto.commit": False})
    consumer.assign([TopicPartition("orders", 0, 0)])
    assert len(consumer.consume(RECORDS, 30)) == RECORDS
    consumer.commit(offsets=[TopicPartition("orders", 0, READ)], asynchronous=False)
    consumer.close()


def check_queries(prometheus):
    def query(text):
        answer = json.loads(get(f"http://{prometheus}/api/v1/query?{urllib.parse.urlencode({'query': text})}"))
        return answer["data"]["result"]

    def value(text):
        return [float(one["value"][1]) for one in query(text)]

    lag = until("the lag of the group", lambda: query("kafka_consumergroup_lag"))
    assert [(one["metric"]["consumergroup"], one["value"][1]) for one in lag] == [(GROUP, str(RECORDS - READ))], lag
    until("all records", lambda: value("sum(kafka_server_brokertopicmetrics_messagesin_total)") == [RECORDS])
    for direction in ["in", "out"]:
        text = f"sum(kafka_server_brokertopicmetrics_bytes{direction}_total)"
        until(text, lambda text=text: [total // 1000 // RECORDS for total in value(text)] == [1])
    assert value("sum(kafka_controller_kafkacontroller_activecontrollercount)") == [1]
    assert value("count(kafka_server_replicamanager_leadercount)") == [3]
    panels = json.loads((MONITORING / "dashboard.json").read_text())["panels"]
    queries = [target["expr"] for panel in panels for target in panel["targets"]]
    for text in queries:
        until(f"data for {text}", lambda text=text: query(text.replace("$__rate_interval", "1m")))
    groups = json.loads(get(f"http://{prometheus}/api/v1/rules"))["data"]["groups"]
    rules = [rule for group in groups for rule in group["rules"]]
    assert rules and all(rule["state"] != "firing" and rule["health"] != "err" for rule in rules), rules
    print(f"{len(queries)} queries return data, and none of {len(rules)} alerts fires")


def main(tribunal):
    for address in ["nonsense", "70000"]:
        refused = subprocess.run([tribunal, "serve", "--port", "0", "--metrics", address], capture_output=True, text=True, check=False, timeout=30)
        assert refused.returncode == 2 and "--metrics" in refused.stderr, refused
    serve = [tribunal, "serve", "--port", "0", "--metrics", "0", "--judge", "--log-level", "error"]
    with running(*serve, stdout=subprocess.PIPE) as cluster, tempfile.TemporaryDirectory() as work:
        bootstrap = cluster.stdout.readline().strip().removeprefix("ready: bootstrap.servers=")
        url = cluster.stdout.readline().strip().removeprefix("metrics: ")
        write_and_read(bootstrap)
        page = until("a complete page", lambda: "kafka_consumergroup_lag{" in (page := get(url)) and page)
        subprocess.run(["promtool", "check", "metrics"], input=page, text=True, check=True)
        subprocess.run(["promtool", "check", "rules", MONITORING / "alerts.yml"], check=True)
        assert (status(url.removesuffix("metrics")), status(url, b"")) == (404, 405)
        with socket.create_server(("127.0.0.1", 0)) as free:
            prometheus = f"127.0.0.1:{free.getsockname()[1]}"
        scraped = [{"job_name": "tribunal", "static_configs": [{"targets": [urllib.parse.urlsplit(url).netloc]}]}]
        every = {"scrape_interval": "1s", "evaluation_interval": "1s"}
        config = Path(work, "prometheus.yml")
        config.write_text(json.dumps({"global": every, "rule_files": [str(MONITORING / "alerts.yml")], "scrape_configs": scraped}))
        flags = [f"--config.file={config}", f"--storage.tsdb.path={work}/data", f"--web.listen-address={prometheus}"]
        with running("prometheus", *flags, "--log.level=error"):
            check_queries(prometheus)


if __name__ == "__main__":
    main(sys.argv[1])
