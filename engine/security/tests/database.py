"""Capture from a real PostgreSQL with each `database.sslmode`."""

import os
import shutil
import subprocess

from case import DatabaseCase
from certificates import FOLDER
from certificates import PASSWORD as STORE_PASSWORD
from postgres import AS_USER

ROOTS = str(FOLDER / "ca.crt")


class TlsCase(DatabaseCase):
    def setUp(self):
        super().setUp()
        self.use_plain_json()
        self.database.sql("create table t (id int primary key, text text); create role app login superuser")

    def restart(self, certificate, rules="host all all all scram-sha-256", *more):
        self.database.stop()
        for name, own in {f"{certificate or 'server'}.pem": "server.pem", "ca.crt": "ca.crt"}.items():
            copy = shutil.copy(FOLDER / name, self.database.data / own)
            os.chmod(copy, 0o600)
            if AS_USER:
                shutil.chown(copy, "postgres")
        (self.database.data / "pg_hba.conf").write_text(f"local all all trust\n{rules}\n")
        files = ["ssl_cert_file=server.pem", "ssl_key_file=server.pem", "ssl_ca_file=ca.crt"]
        self.database.start(f"ssl={'on' if certificate else 'off'}", *files, *more)

    def is_encrypted(self, **settings):
        """Captures a large row, and tells whether all of the connector's connections had TLS, or none."""
        worker = self.stream(**settings)
        self.database.sql("insert into t select count(*), repeat(md5('a'), 10000) from t")
        self.await_copy("t")
        found = self.database.sql("select distinct ssl from pg_stat_ssl join pg_stat_activity using (pid) where application_name ~ 'tribunal'")
        self.stop(worker)
        return {"t": True, "f": False}[found]

    def is_refused(self, cause, code=1, **settings):
        self.fails(self.connector | {name.replace("_", "."): value for name, value in settings.items()}, cause, code=code)


class Local(TlsCase):
    def test_each_mode(self):
        self.is_refused("has no TLS, so no login was sent", database_sslmode="require")
        self.assertFalse(self.is_encrypted())
        self.restart("server")
        self.assertTrue(self.is_encrypted())
        for mode, expected in {"disable": False, "allow": False, "require": True}.items():
            self.assertEqual(self.is_encrypted(database_sslmode=mode), expected, mode)
        self.assertTrue(self.is_encrypted(database_sslmode="verify-full", database_sslrootcert=ROOTS))
        self.is_refused("unknown CA", database_sslmode="verify-full")
        self.is_refused("unknown CA", database_sslmode="require", database_sslrootcert=str(FOLDER / "other.crt"))
        self.is_refused("name a file in `database.sslrootcert`", code=2, database_sslmode="verify-ca")
        self.restart("elsewhere", "hostssl all all all scram-sha-256")
        self.assertTrue(self.is_encrypted(database_sslmode="verify-ca", database_sslrootcert=ROOTS))
        self.assertTrue(self.is_encrypted(database_sslmode="allow"))
        self.is_refused("not for the host name 127.0.0.1", database_sslmode="verify-full", database_sslrootcert=ROOTS)
        self.restart("expired", "hostnossl all all all scram-sha-256")
        self.is_refused("has expired", database_sslmode="verify-ca", database_sslrootcert=ROOTS)
        self.assertFalse(self.is_encrypted())

    def test_a_client_certificate(self):
        self.restart("server", "hostssl all all all cert")
        self.connector["database.user"] = "app"
        self.is_refused("requires a valid client certificate")
        self.assertTrue(self.is_encrypted(database_sslcert=str(FOLDER / "app.crt"), database_sslkey=str(FOLDER / "app.pk8")))
        self.assertTrue(self.is_encrypted(database_sslkey=str(FOLDER / "app.p12"), database_sslpassword=STORE_PASSWORD))


class Remote(TlsCase):
    """The server is in a network namespace of its own, and asks for the password in plain text."""

    def test_nothing_is_sent_unencrypted_by_default(self):
        name = f"tribunal{os.getpid()}"
        subprocess.run(["ip", "netns", "add", name], check=True)
        self.addCleanup(subprocess.run, ["ip", "netns", "delete", name], check=True)
        for command in [
            f"link add {name} type veth peer name far netns {name}",
            f"address add 198.18.104.1/30 dev {name}",
            f"link set {name} up",
            f"-n {name} address add 198.18.104.2/30 dev far",
            f"-n {name} link set far up",
        ]:
            subprocess.run(["ip", *command.split()], check=True)
        self.addCleanup(subprocess.run, ["ip", "link", "delete", name], check=True)
        self.database.wrapper = ["ip", "netns", "exec", name]
        self.connector["database.hostname"] = "198.18.104.2"
        server = "host all all all password", "listen_addresses=198.18.104.2", "log_connections=on", "logging_collector=on", "log_filename=log"
        self.restart(None, *server)
        log = self.database.data / "log" / "log"
        self.is_refused("has no TLS, so no login was sent")
        self.is_refused("has no TLS, so no login was sent", database_sslmode="allow")
        self.assertIn("host=198.18.104.1", log.read_text())
        self.assertNotIn("method=password", log.read_text())
        self.assertFalse(self.is_encrypted(database_sslmode="disable"))
        self.assertIn("method=password", log.read_text())
        self.restart("server", *server)
        self.assertTrue(self.is_encrypted())
        self.assertTrue(self.is_encrypted(database_sslmode="allow"))
