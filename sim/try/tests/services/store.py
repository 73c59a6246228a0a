"""store.py COMMAND... runs a command beside a tiny database, whose address replaces @STORE and is in STORE.

The database appends each line that it gets to stored.txt, and responds with an empty line.
"""

import contextlib
import os
import socketserver
import subprocess
import sys
import threading


class Session(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(ConnectionError):
            while (line := self.rfile.readline()).endswith(b"\n"):
                stored.write(line.replace(b" ", b"\n"))
                self.wfile.write(b"\n")


with open("stored.txt", "ab", buffering=0) as stored, socketserver.ThreadingTCPServer(("127.0.0.1", 0), Session) as server:
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    address = f"127.0.0.1:{server.server_address[1]}"
    sys.exit(subprocess.call([word.replace("@STORE", address) for word in sys.argv[1:]], env={**os.environ, "STORE": address}))
