"""The programs outside Kubernetes: an ACME CA, S3-compatible storage and stock Tailscale clients."""

import json
import os
import subprocess
from pathlib import Path

from control_plane import WORK, run, wait_for
from network import NODE_IP

# The certificates that the clients trust.
ROOTS = WORK / "roots.pem"


def spawn(name, *command, **env):
    with (WORK / f"{name}.log").open("a") as log:
        command = [str(word) for word in command]
        return subprocess.Popen(command, env=os.environ | env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def certificate_for_node():
    """Returns the paths of a self-signed certificate for the node's address, and of its key."""
    certificate, key = WORK / "node.crt", WORK / "node.key"
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2",
        "-subj", "/CN=node", "-addext", f"subjectAltName=IP:{NODE_IP}", "-addext", "basicConstraints=critical,CA:FALSE",
        "-keyout", key, "-out", certificate)
    return certificate, key


def start_ca(certificate, key):
    """Starts Pebble and returns its directory URL."""
    config = {"listenAddress": f"{NODE_IP}:14000", "managementListenAddress": f"{NODE_IP}:15000",
              "certificate": str(certificate), "privateKey": str(key), "httpPort": 80, "tlsPort": 443}
    (WORK / "pebble.json").write_text(json.dumps({"pebble": config}))
    spawn("pebble", "pebble", "-config", WORK / "pebble.json", PEBBLE_VA_NOSLEEP="1", PEBBLE_WFE_NONCEREJECT="0")
    root = wait_for("the CA runs", lambda: run("curl", "-sSf", "--cacert", certificate, f"https://{NODE_IP}:15000/roots/0"))
    ROOTS.write_text(root + certificate.read_text())
    return f"https://{NODE_IP}:14000/dir"


def start_storage(user, password):
    """Starts MinIO with a bucket named backups, and returns its URL."""
    url = f"http://{NODE_IP}:9000"
    (WORK / "minio/backups").mkdir(parents=True)
    spawn("minio", os.environ["QUORUMSCALE_MINIO"], "server", WORK / "minio", "--address", f"{NODE_IP}:9000",
          HOME=str(WORK), MINIO_ROOT_USER=user, MINIO_ROOT_PASSWORD=password, MINIO_UPDATE="off", MINIO_BROWSER="off")
    wait_for("MinIO runs", lambda: run("curl", "-sSf", f"{url}/minio/health/ready") == "")
    return url


class Client:
    """A tailscaled that sends all of its traffic through the relays."""

    programs = Path(os.environ["QUORUMSCALE_CLIENTS"])

    def __init__(self, name, network, url, auth_key):
        self.name, self.socket = name, WORK / f"{name}.sock"
        self._in_namespace = ["nsenter", f"--net=/run/netns/{network.clients}"]
        self.process = spawn(
            name, *self._in_namespace, self.programs / "tailscaled", "--tun=userspace-networking", "--port=0",
            "--no-logs-no-support", f"--socket={self.socket}", f"--statedir={WORK / name}",
            SSL_CERT_FILE=str(ROOTS), TS_DEBUG_ALWAYS_USE_DERP="true")
        wait_for(f"{name} starts", self.socket.exists)
        self.run("up", f"--login-server={url}", f"--auth-key={auth_key}", f"--hostname={name}", "--timeout=120s")
        self.ip = self.run("ip", "-4").strip()

    def run(self, *arguments):
        return run(*self._in_namespace, self.programs / "tailscale", f"--socket={self.socket}", *arguments)

    def status(self):
        return json.loads(self.run("status", "--json"))

    def ping(self, other):
        """Sends a packet through the tunnel, and fails unless the other client responds."""
        return self.run("ping", "--tsmp", "-c=1", "--timeout=3s", other.ip)

    def stop(self):
        self.process.kill()
        self.process.wait()
