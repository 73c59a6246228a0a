"""Gives confluent-kafka the CA of `tribunal try --secure`, unless the application names one.

The OpenSSL in its wheel reads only the system's file of roots, whatever the environment says. This runs in the application's Python,
which may be old.
"""

import importlib
import os
import sys
from contextlib import suppress
from importlib.machinery import ExtensionFileLoader, PathFinder
from types import ModuleType
from typing import Any

FOLDER = os.path.dirname(__file__)


def trusting(client: Any) -> type:
    def initialize(self: Any, *arguments: Any, **keys: Any) -> None:
        given = {**arguments[0], **keys} if arguments and isinstance(arguments[0], dict) else keys
        has_ca = given.get("ssl.ca.pem") or given.get("ssl.ca.location") not in (None, "", "probe")
        if "ssl" in str(given.get("security.protocol")).lower() and not has_ca:
            keys["ssl.ca.location"] = os.path.join(FOLDER, "bundle.crt")
        client.__init__(self, *arguments, **keys)

    return type(client.__name__, (client,), {"__init__": initialize, "__module__": client.__module__, "__slots__": ()})


class Loader(ExtensionFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        for name in ("Producer", "Consumer", "ShareConsumer", "_AdminClientImpl"):
            # One may be missing, or allow no subclass.
            with suppress(AttributeError, TypeError):
                setattr(module, name, trusting(getattr(module, name)))


class Finder:
    def find_spec(self, name: str, path: Any, target: Any = None) -> Any:
        spec = PathFinder.find_spec(name, path, target) if name == "confluent_kafka.cimpl" else None
        if spec and isinstance(spec.loader, ExtensionFileLoader):
            spec.loader = Loader(name, spec.loader.path)
        return spec


sys.meta_path.insert(0, Finder())
# The module of this name that this one has hidden runs too.
sys.path[:] = [folder for folder in sys.path if folder != FOLDER]
if PathFinder.find_spec(__name__):
    this = sys.modules.pop(__name__)
    importlib.import_module(__name__)
