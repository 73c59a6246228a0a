"""The scenarios that the rows run. Both builds must read them, so they have only keys of the release."""

import math
from pathlib import Path
from string import Template

INPUTS = Path(__file__).parent / "inputs"


def least(due: int) -> int:
    """A number of records that a run surely reaches, although they are sent at random times."""
    return max(1, int(0.9 * due - 4 * math.sqrt(due)))


def write(folder: Path, name: str, seconds: int, rate: int, more: str = "", **values: object) -> Path:
    """Fills in a file of inputs/."""
    text = Template((INPUTS / f"{name}.toml").read_text()).substitute(seconds=seconds, rate=rate, least=least(seconds * rate), **values)
    file = folder / f"{name}.toml"
    file.write_text(text + more)
    return file


def topics(count: int) -> str:
    """More topics, each with a producer and a consumer group."""
    return "".join(
        f"[topic.region-{n}]\npartitions = 4\nreplication = 3\n"
        f'[producer.branch-{n}]\ntopic = "region-{n}"\nrate = "2/s"\n'
        f'[consumer.office-{n}]\ntopics = ["region-{n}"]\nmembers = 1\nconfig = {{ "auto.offset.reset" = "earliest" }}\n'
        for n in range(count)
    )


def variants(count: int) -> str:
    lingers = range(1, count + 1)
    changes = "".join(f'v{ms}.producer.meters.config = {{ "linger.ms" = {ms} }}\n' for ms in lingers)
    return f"[matrix]\nlinger = {[f'v{ms}' for ms in lingers]}\n[matrix.set.linger]\n{changes}"
