"""api.py PORT MODE writes the body of each POST to `events`, and responds with 202. With `no-wait`, it does so before Kafka has."""

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import SimpleQueue
from threading import Thread

from clients import ARGUMENTS, Writer

port, mode = ARGUMENTS
producer = Writer().producer


class Orders(BaseHTTPRequestHandler):
    def do_POST(self):
        errors = SimpleQueue()
        producer.produce("events", self.rfile.read(int(self.headers["Content-Length"])), on_delivery=lambda error, _: errors.put(error))
        self.send_response(202 if mode == "no-wait" or errors.get() is None else 503)
        self.send_header("Content-Length", "0")
        self.end_headers()


Thread(target=ThreadingHTTPServer(("127.0.0.1", int(port)), Orders).serve_forever, daemon=True).start()
while True:
    producer.poll(1)
