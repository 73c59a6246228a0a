"""The pytest fixture `kafka`."""

from collections.abc import Iterator

import pytest

from . import Cluster


@pytest.fixture(scope="session")
def kafka_cluster() -> Iterator[Cluster]:
    """One cluster for all tests. Override it to give the cluster options."""
    cluster = Cluster()
    yield cluster
    cluster.close()


@pytest.fixture
def kafka(kafka_cluster: Cluster) -> Iterator[Cluster]:
    """A cluster without topics, groups or faults."""
    yield kafka_cluster
    kafka_cluster.reset()
