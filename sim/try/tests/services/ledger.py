"""ledger.py MODE [ADDRESS] stores the key of each order in store.py. It tries again after an error, unless MODE is `swallows`."""

import os
import socket
import time

from clients import ARGUMENTS, Reader

mode, address, *_ = *ARGUMENTS, os.environ["STORE"]
host, port = address.split(":")


def store(records):
    while True:
        try:
            with socket.create_connection((host, int(port)), timeout=2) as connection:
                connection.sendall(b" ".join(record.key() for record in records) + b"\n")
                if not connection.recv(1):
                    raise ConnectionError("no response")
        except OSError as error:
            print("could not store", len(records), "orders:", error, flush=True)
            if mode != "swallows":
                time.sleep(0.2)
                continue
        return


Reader("ledger", "orders").each_batch(store)
