"""Certificates, keys and stores, made with openssl and keytool as their manuals say."""

import shlex
import subprocess
import tempfile
from pathlib import Path

PASSWORD = "hunter-store"
DIRECTORY = tempfile.TemporaryDirectory()
FOLDER = Path(DIRECTORY.name)


def run(command):
    subprocess.run(shlex.split(command), cwd=FOLDER, check=True, capture_output=True)


def authority(name):
    run(f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN={name} -keyout {name}.key -out {name}.crt")


def issue(name, by="ca", names="DNS:localhost,IP:127.0.0.1", days=2, key="ec -pkeyopt ec_paramgen_curve:P-256"):
    """NAME.key, NAME.crt, and both in NAME.pem."""
    (FOLDER / "extensions").write_text(f"subjectAltName={names}" if names else "basicConstraints=CA:FALSE")
    run(f"openssl req -newkey {key} -nodes -subj /CN={name} -keyout {name}.key -out {name}.csr")
    run(f"openssl x509 -req -in {name}.csr -CA {by}.crt -CAkey {by}.key -days {days} -extfile extensions -out {name}.crt")
    (FOLDER / f"{name}.pem").write_text((FOLDER / f"{name}.key").read_text() + (FOLDER / f"{name}.crt").read_text())


authority("ca")
authority("other")
issue("server")
issue("expired", days=0)
issue("elsewhere", names="DNS:kafka.example")
issue("stranger", by="other")
issue("localhost", names=None)
issue("app", key="rsa:2048")
(FOLDER / "old.pem").write_text("".join((Path(__file__).parent / "files/chains" / name).read_text() for name in ["server.key", "v1-by-middle.pem"]))
run(f"openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in app.key -passout pass:{PASSWORD} -out 3des.key")
run(f"openssl pkcs8 -topk8 -in app.key -passout pass:{PASSWORD} -out encrypted.key")
run("openssl pkcs8 -topk8 -nocrypt -in app.key -outform DER -out app.pk8")
run(f"openssl pkcs12 -export -in app.crt -inkey app.key -certfile ca.crt -passout pass:{PASSWORD} -out app.p12")
