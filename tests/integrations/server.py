"""Runs one replica, and certifies the services that it calls."""

import contextlib
import os
import ssl
import subprocess
import sys
import tempfile
import time
from pathlib import Path

BINARY = Path(sys.argv[1]).resolve()
CONFIG = """
server_url: http://127.0.0.1:8080
listen_addr: 127.0.0.1:8080
data_dir: data
unix_socket: socket
derp: {urls: [], server: {enabled: true, listen_addr: "127.0.0.1:8443", stun_listen_addr: "127.0.0.1:3478"}}
"""

assert not Path("/proc/net/route").read_text().splitlines()[1:], "run this in a new network namespace"
directory = tempfile.TemporaryDirectory()
os.chdir(directory.name)


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def certify(name):
    """Returns a server context for a name, whose CA is in ca.pem."""
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes 2>/dev/null"
    shell(f"""{new} -subj /CN=ca -keyout ca.key -out ca.pem
        {new} -subj /CN=service -CA ca.pem -CAkey ca.key -keyout key.pem -out cert.pem \
            -addext subjectAltName={name} -addext basicConstraints=CA:FALSE""")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("cert.pem", "key.pem")
    return context


def eventually(condition, seconds=30):
    deadline = time.monotonic() + seconds
    while not condition() and time.monotonic() < deadline:
        time.sleep(0.1)
    return condition()


@contextlib.contextmanager
def replica(environment, config=CONFIG):
    """Yields a function that runs a command and returns its output."""
    shell("ip link set lo up; rm -rf data")
    Path("config.yaml").write_text(config)
    command = [BINARY, "-c", "config.yaml"]
    options = {"env": environment, "stderr": subprocess.STDOUT, "text": True}

    def cli(line):
        return subprocess.run(command + line.split(), stdout=subprocess.PIPE, timeout=90, **options).stdout

    with open("log", "w") as log, subprocess.Popen(command + ["serve"], stdout=log, **options) as process:
        try:
            assert eventually(lambda: "Error" not in cli("users list")), Path("log").read_text()
            yield cli
        finally:
            process.kill()
