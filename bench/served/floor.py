"""What this machine needs to bring bytes from a client into the files of a leader and its followers, with no broker at all:
no protocol, no checksum, no acknowledgement, and nobody reads them back. The bytes move in large pieces, so the time is the kernel's."""

import contextlib
import os
import socket
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

PIECE = 1 << 20


def connected(stack):
    """Both ends of a connection over loopback. The second was accepted."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        # As Tribunal does on loopback.
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, b"reno")
        return stack.enter_context(socket.create_connection(listener.getsockname())), stack.enter_context(listener.accept()[0])


def replica(source, file, followers):
    """Appends what comes from `source` to the file, and sends it on from there. Returns its processor time."""
    began, buffer, end = time.thread_time(), memoryview(bytearray(PIECE)), 0
    try:
        while length := source.recv_into(buffer, PIECE, socket.MSG_WAITALL):
            file.write(buffer[:length])
            file.flush()
            for follower in followers:
                follower.sendfile(file, end, length)
            end += length
    finally:
        # Also after an error: the others would wait for ever.
        for line in [source, *followers]:
            line.close()
    return time.thread_time() - began


def measure(size, records, replicas):
    """The figures of a round, by name."""
    with contextlib.ExitStack() as stack:
        files = [stack.enter_context(tempfile.TemporaryFile()) for _ in range(replicas)]
        # The leader accepts the client and its followers.
        (client, first), *others = (connected(stack) for _ in files)
        sources, followers = [first, *(theirs for theirs, _ in others)], [leaders for _, leaders in others]
        piece, total = memoryview(bytes(PIECE)), size * records
        began = time.monotonic()
        with ThreadPoolExecutor(replicas) as threads, client:
            used = threads.map(replica, sources, files, [followers] + [[]] * len(followers))
            for sent in range(0, total, PIECE):
                client.sendall(piece[: total - sent])
        seconds, used = time.monotonic() - began, sum(used)
        assert all(os.fstat(file.fileno()).st_size == total for file in files)
    return {"written/s": records / seconds, "CPU µs/record": used * 1e6 / records}
