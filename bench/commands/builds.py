"""The binaries that are measured. Each is built when a row first needs it, unless it was given."""

import functools
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from . import ROOT

RELEASE = "72f783e5"
COMMAND = ["--package", "tribunal", "--bin", "tribunal"]


def cargo(sources: Path, *targets: str) -> Path:
    """Builds in the release profile, and gives the directory of the binaries."""
    subprocess.run(["cargo", "build", "--release", "--locked", *targets, "--target-dir", "target"], cwd=sources, check=True)
    return sources / "target/release"


@dataclass
class Builds:
    given_tribunal: Path | None = None
    given_released: Path | None = None
    given_examples: Path | None = None

    @functools.cached_property
    def tribunal(self) -> Path:
        return self.given_tribunal or cargo(ROOT, *COMMAND) / "tribunal"

    @functools.cached_property
    def released(self) -> Path:
        if self.given_released:
            return self.given_released
        sources = ROOT / "target/released" / RELEASE
        if not sources.exists():
            sources.parent.mkdir(parents=True, exist_ok=True)
            archive = subprocess.check_output(["git", "archive", RELEASE], cwd=ROOT)
            aside = Path(tempfile.mkdtemp(dir=sources.parent))
            subprocess.run(["tar", "--extract", "--directory", aside], input=archive, check=True)
            aside.rename(sources)
        return cargo(sources, *COMMAND) / "tribunal"

    @functools.cached_property
    def examples(self) -> Path:
        return self.given_examples or cargo(ROOT, "--package", "tribunal-bench", "--examples") / "examples"


def jars(pom: str) -> str:
    """The class path of a POM in the repository."""
    return subprocess.check_output([ROOT / "engine/tests/kafka/jars.sh", ROOT / pom], text=True).strip() + "/*"


def install_postgres_and_client() -> Path:
    """Gives a Python that has confluent-kafka."""
    script = '. engine/connect/tests/install.sh >&2 && echo "$python"'
    return ROOT / subprocess.check_output(["bash", "-ec", script], cwd=ROOT, text=True).strip()
