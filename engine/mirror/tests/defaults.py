"""Changes the dynamic settings of all brokers, which neither Python client can do."""

import socket
import struct

INCREMENTAL_ALTER_CONFIGS, BROKER = 44, 4


def text(value):
    return struct.pack(">h", -1) if value is None else struct.pack(">h", len(value)) + value.encode()


def set_defaults(server, settings):
    """The value None removes a setting."""
    changes = b"".join(text(name) + bytes([value is None]) + text(value) for name, value in settings.items())
    request = struct.pack(">hhihib", INCREMENTAL_ALTER_CONFIGS, 0, 1, 0, 1, BROKER) + text("") + struct.pack(">i", len(settings)) + changes + b"\0"
    host, port = server.split(":")
    with socket.create_connection((host, int(port)), 60) as connection, connection.makefile("rb") as response:
        connection.sendall(struct.pack(">i", len(request)) + request)
        assert struct.unpack(">iiiih", response.read(18))[-1] == 0, settings
