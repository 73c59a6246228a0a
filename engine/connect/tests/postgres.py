"""A PostgreSQL server of a test's own, on loopback. It never runs as root."""

import glob
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

BIN = Path(max(glob.glob("/usr/lib/postgresql/*/bin/initdb"))).parent
PASSWORD = "s3cr3t 'ü\" hunter"
AS_USER = {"user": "postgres", "group": "postgres", "extra_groups": []} if os.geteuid() == 0 else {}


def wait_for(what, condition, seconds=60):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"gave up waiting for {what}"
        time.sleep(0.05)
    return result


class Postgres:
    """Connections over TCP need the password; those of the test itself use the local socket."""

    # A command that needs root, and starts the server.
    wrapper = ()

    def __init__(self, *settings):
        self.folder = Path(tempfile.mkdtemp())
        if AS_USER:
            shutil.chown(self.folder, "postgres")
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.data = self.folder / "data"
        initdb = [BIN / "initdb", "-D", self.data, "-U", "postgres", "-E", "UTF8", "--locale=C", "--no-sync"]
        subprocess.run([*initdb, "--auth-local=trust", "--auth-host=scram-sha-256"], check=True, capture_output=True, cwd="/", **AS_USER)
        self.start(*settings)
        self.sql(f"alter user postgres password $${PASSWORD}$$")

    def start(self, *settings):
        own = [f"port={self.port}", "listen_addresses=127.0.0.1", f"unix_socket_directories={self.folder}", "wal_level=logical"]
        command = [BIN / "postgres", "-D", self.data, *(f"--{setting}" for setting in [*own, *settings])]
        user = {} if self.wrapper else AS_USER
        if self.wrapper:
            command = [*self.wrapper, "setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", *command]
        self.process = None

        def is_ready():
            # It refuses to start while processes of a killed predecessor are still there.
            if self.process is None or self.process.poll() is not None:
                self.process = subprocess.Popen(command, stderr=subprocess.DEVNULL, cwd="/", **user)
            return subprocess.run(self.client("pg_isready", "-q"), check=False).returncode == 0

        wait_for("PostgreSQL", is_ready)

    def client(self, program, *arguments):
        return [BIN / program, "-h", self.folder, "-p", str(self.port), "-U", "postgres", *arguments, *(["postgres"] if program == "pgbench" else [])]

    def sql(self, statements):
        psql = self.client("psql", "-qAtX", "-v", "ON_ERROR_STOP=1")
        return subprocess.run(psql, input=statements, text=True, check=True, stdout=subprocess.PIPE).stdout.strip()

    def kill(self):
        """kill -9 of the server and of all its processes."""
        pid = self.process.pid
        os.kill(pid, signal.SIGSTOP)
        for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
            os.kill(int(child), signal.SIGKILL)
        self.process.kill()
        self.process.wait()

    def stop(self):
        self.process.send_signal(signal.SIGINT)
        self.process.wait(60)

    def remove(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGQUIT)
            self.process.wait(60)
        shutil.rmtree(self.folder)

    def connector(self):
        return {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "database.hostname": "127.0.0.1",
            "database.port": self.port,
            "database.user": "postgres",
            "database.password": PASSWORD,
            "database.dbname": "postgres",
            "plugin.name": "pgoutput",
            "retriable.restart.connector.wait.ms": 200,
        }
