"""Installs the chart and runs its pods through the procedures in docs/guides/kubernetes.md."""

import itertools
import json
import secrets
import subprocess
import sys
import threading
import time
import unittest

from control_plane import WORK, CommandError, Namespace, api, run, wait_for
from kubelet import Kubelet
from network import CLIENT_IP, NODE_IP
from outside import ROOTS, Client, certificate_for_node, start_ca, start_storage

BACKUP_KEY = "/run/secrets/cluster/backup-key"


def setUpModule():
    global kubelet, certificate, key, acme_url
    kubelet = Kubelet()
    kubelet.start()
    certificate, key = certificate_for_node()
    acme_url = start_ca(certificate, key)


class Release:
    """The release that the kubelet currently runs."""

    def __init__(self, namespace):
        self.namespace = kubelet.namespace = Namespace(namespace)
        self.values = {}
        self.clients = []
        self._names = (f"laptop-{n}" for n in itertools.count())

    def helm(self, command, **values):
        self.values |= values
        self.namespace.helm(command, self.values)

    def pod(self, ordinal):
        return kubelet.pod(f"quorumscale-{ordinal}")

    def cli(self, *arguments, ordinal=0):
        return self.pod(ordinal).container.exec("quorumscale", *arguments)

    def json(self, *arguments):
        return json.loads(self.cli(*arguments, "-o", "json"))

    def uids(self):
        return [self.pod(ordinal).pod["metadata"]["uid"] for ordinal in range(3)]

    def wait_until_healthy(self):
        """Waits until the rollout is complete and the voters are exactly the pods. Returns the voters' IDs."""
        replicas = self.values.get("replicas", 3)

        def voters():
            assert not kubelet.problems, "\n".join(kubelet.problems)
            stateful_set = api("GET", f"/apis/apps/v1/namespaces/{self.namespace.name}/statefulsets/quorumscale")
            status = stateful_set["status"]
            counts = {status.get(name) for name in ("replicas", "updatedReplicas", "availableReplicas")}
            if counts != {replicas} or status["observedGeneration"] != stateful_set["metadata"]["generation"]:
                return None
            if not all(self.pod(ordinal).is_ready for ordinal in range(replicas)):
                return None
            cluster = self.json("cluster", "status")
            members = cluster["members"]
            ids = sorted(member["id"] for member in members if member["healthy"] and member["role"] != "learner")
            return len(ids) == len(members) == replicas and ids

        return wait_for(f"{replicas} replicas are healthy", voters, timeout=300)

    def add_clients(self):
        self.cli("users", "create", "alice")
        auth_key = self.cli("preauthkeys", "create", "--user", "1", "--reusable").strip()
        for name in ("laptop", "phone"):
            self.clients.append(Client(f"{self.namespace.name}-{name}", kubelet.network, self.values["serverURL"], auth_key))
        self.check_clients()

    def check_clients(self):
        """Checks that both clients receive a change without logging in again, and can reach each other."""
        laptop, phone = self.clients
        name = next(self._names)
        self.cli("nodes", "rename", "--identifier", "1", name)

        def has_name(client):
            status = client.status()
            return any(node["DNSName"].startswith(f"{name}.") for node in [status["Self"], *status["Peer"].values()])

        wait_for("the clients receive the new name", lambda: has_name(laptop) and has_name(phone))
        wait_for("the clients reach each other", lambda: laptop.ping(phone))

    def lose_volumes(self, *ordinals):
        names = [f"quorumscale-{ordinal}" for ordinal in ordinals]
        old = [kubelet.pod(name) for name in names]
        self.namespace.kubectl("delete", "pvc", "--wait=false", *(f"data-{name}" for name in names))
        # Otherwise, a new pod could copy the data from one that is still shutting down.
        kubelet.held = set(names)
        self.namespace.kubectl("delete", "pod", "--wait=false", *names)
        wait_for("the pods have stopped", lambda: not any(pod.is_alive() for pod in old))
        kubelet.held = set()
        wait_for("the pods are replaced", lambda: all(kubelet.pod(pod.name) is not pod for pod in old))

    def uninstall(self):
        run("helm", "uninstall", "quorumscale", "-n", self.namespace.name)
        wait_for("the pods are gone", lambda: not self.namespace.get("pods")["items"])


class Availability(threading.Thread):
    """Watches the tunnel between the clients and the number of ready pods during a `with` block."""

    def __init__(self, release):
        super().__init__(daemon=True)
        self.release, self.done = release, threading.Event()
        self.longest_outage, self.fewest_ready, self.states = 0, 3, set()

    def run(self):
        (laptop, phone), last_response = self.release.clients, time.monotonic()
        while not self.done.wait(0.5):
            self.fewest_ready = min(self.fewest_ready, sum(pod.is_ready for pod in list(kubelet.pods.values())))
            self.states.add(laptop.status()["BackendState"])
            try:
                laptop.ping(phone)
                last_response = time.monotonic()
            except CommandError:
                self.longest_outage = max(self.longest_outage, time.monotonic() - last_response)

    def __enter__(self):
        self.start()

    def __exit__(self, error, *_):
        was_watching = self.is_alive()
        self.done.set()
        self.join()
        if not error:
            assert was_watching, "a client stopped responding"
            print(f"    longest outage of relayed traffic: {self.longest_outage:.0f} s", file=sys.stderr)
            assert self.fewest_ready >= 2, f"only {self.fewest_ready} pods were ready"
            assert self.states == {"Running"}, self.states
            assert self.longest_outage < 60
            self.release.check_clients()


class Pods(unittest.TestCase):
    def steps(self, release, *steps):
        self.release = release
        try:
            for step in steps:
                print(f"\n  {step.__name__.replace('_', ' ')}", file=sys.stderr)
                step()
                self.assertEqual(kubelet.problems, [])
        except BaseException:
            logs = {pod.name: pod.container.log for pod in list(kubelet.pods.values())}
            for name, log in (logs | {log.stem: log for log in WORK.glob("*.log")}).items():
                print(f"--- {name}", *log.read_text().splitlines()[-25:], sep="\n", file=sys.stderr)
            print(*kubelet.problems, sep="\n", file=sys.stderr)
            raise
        for client in release.clients:
            client.stop()
        release.uninstall()

    def assert_no_configuration_warnings(self):
        self.assertNotRegex(self.release.pod(0).container.log.read_text(), "Warning: |chmod")

    def test_three_replicas(self):
        self.steps(
            Release("three"), self.first_start, self.certificate, self.relays, self.backups, self.lost_volume,
            self.rolling_upgrade, self.scaling, self.lost_quorum, self.secret_rotation, self.restore, self.reinstall,
        )

    def test_one_replica_on_node_ports(self):
        self.steps(Release("one"), self.own_certificate_and_node_ports)

    def first_start(self):
        release, password = self.release, secrets.token_hex(16)
        release.namespace.create("configmaps", "ca", {"ca.crt": certificate.read_text()})
        release.namespace.create("secrets", "s3", {"access-key-id": "backups", "secret-access-key": password})
        s3 = {"url": "s3://backups/vpn", "endpoint": start_storage("backups", password), "existingSecret": "s3"}
        release.helm(
            "install", serverURL="https://vpn.example.com", backup={"interval": "1m", "s3": s3},
            config={"acme_url": acme_url}, extraEnv=[{"name": "SSL_CERT_FILE", "value": "/run/ca/ca.crt"}],
            extraVolumes=[{"name": "ca", "configMap": {"name": "ca"}}],
            extraVolumeMounts=[{"name": "ca", "mountPath": "/run/ca"}],
        )

        # The DNS record is missing, so the pods have to become ready without a certificate.
        release.namespace.kubectl("rollout", "status", "statefulset/quorumscale", "--timeout=300s")
        wait_for("the first order fails", lambda: "there is no certificate" in str(release.json("cluster", "status")))
        self.assert_no_configuration_warnings()
        status = release.pod(0).container.exec("cat", "/proc/1/status")
        self.assertRegex(status, r"(?s)Name:\squorumscale.*Uid:\s65532.*CapEff:\s0{16}")

    def certificate(self):
        network = kubelet.network
        network.add_record("vpn.example.com", network.load_balancer("quorumscale"))
        for ordinal in range(5):
            network.add_record(f"relay-{ordinal}.vpn.example.com", network.load_balancer(f"quorumscale-relay-{ordinal}"))
        # The CA caches the hosts file for five seconds.
        time.sleep(6)
        self.release.pod(0).container.exec("sh", "-c", "kill -HUP 1")
        fetch = ["curl", "-sSf", "--cacert", ROOTS, "https://vpn.example.com/health"]
        wait_for("the Service serves the certificate", lambda: all(run(*fetch) for _ in range(10)))
        self.assertEqual(self.release.wait_until_healthy(), [1, 2, 3])
        self.assertIn("https://vpn.example.com/console", self.release.cli("console"))
        self.release.add_clients()

    def relays(self):
        laptop = self.release.clients[0]

        def stun_responses():
            report = json.loads(laptop.run("netcheck", "--format=json"))
            regions = len(report["RegionV4Latency"] or {})
            return report["UDP"] and report["GlobalV4"].startswith(f"{CLIENT_IP}:") and regions

        wait_for("every relay responds to STUN", lambda: stun_responses() == self.release.values.get("replicas", 3))

    def backups(self):
        release = self.release
        container = release.pod(0).container
        release.cli("cluster", "snapshot", "save", "/tmp/backup", "--key-file", BACKUP_KEY)
        (WORK / "backup").write_bytes(subprocess.check_output(container.exec_command("cat", "/tmp/backup")))
        (WORK / "backup.key").write_text(container.exec("cat", BACKUP_KEY))
        run(WORK / "image/quorumscale", "cluster", "snapshot", "inspect", WORK / "backup", "--key-file", WORK / "backup.key")
        wait_for("a scheduled backup is in the bucket", lambda: "s3://backups/vpn/" in release.cli("cluster", "status"))
        wait_for("a scheduled backup is on a volume", lambda: list(WORK.glob("claims/*/backups/*.snapshot")))

    def lost_volume(self):
        # Pod 0 is the one that creates new clusters.
        with Availability(self.release):
            self.release.lose_volumes(0)
            self.assertEqual(self.release.wait_until_healthy(), [2, 3, 11])

    def rolling_upgrade(self):
        release = self.release
        uids, secret = release.uids(), release.namespace.get("secrets/quorumscale")["data"]
        with Availability(release):
            release.helm("upgrade", image={"tag": "next"})
            self.assertEqual(release.wait_until_healthy(), [2, 3, 11])
        self.assertFalse(set(uids) & set(release.uids()), "every pod should have been replaced")
        self.assertEqual(release.namespace.get("secrets/quorumscale")["data"], secret)
        budget = f"/apis/policy/v1/namespaces/{release.namespace.name}/poddisruptionbudgets/quorumscale"
        wait_for("the budget allows one eviction", lambda: api("GET", budget)["status"]["disruptionsAllowed"] == 1)

    def scaling(self):
        release = self.release
        uids = release.uids()
        # The second round reuses the volumes of the removed replicas.
        for replicas in (5, 3, 5, 3):
            with Availability(release):
                release.helm("upgrade", replicas=replicas)
                release.wait_until_healthy()
        self.assertEqual(release.uids(), uids, "scaling should not restart the other pods")
        self.assertEqual(sum(pod.name.startswith("quorumscale-resize-") for pod in kubelet.pods.values()), 4)
        self.relays()

    def lost_quorum(self):
        release = self.release
        laptop, phone = release.clients
        # Without a quorum, clients can't announce a new home relay, so they have to fall back within their region.
        survivor = release.pod(1)
        for client in release.clients:
            client.run("debug", "force-prefer-derp", "901")
            client.run("debug", "restun")

        def peer_relays():
            return {peer["Relay"] for client in release.clients for peer in client.status()["Peer"].values()}

        wait_for("both clients use a relay that will fail", lambda: peer_relays() == {"replica-1"})
        kubelet.held = {"quorumscale-0", "quorumscale-2"}
        # kubectl can miss a deletion and wait for the replacement, which has the same name.
        release.namespace.kubectl("delete", "pod", "--wait=false", *kubelet.held)
        wait_for("the survivor is not ready", lambda: not survivor.is_ready)
        run("curl", "-sSf", f"http://{survivor.container.ip}:9090/livez")
        health = ["curl", "-sS", "--max-time", "10", "--cacert", ROOTS, "https://vpn.example.com/health"]
        wait_for("the Service has no endpoints", lambda: subprocess.run(health, capture_output=True).returncode)
        run("curl", "-sSfk", "--max-time", "10", "https://relay-1.vpn.example.com:8443/derp/probe")
        wait_for("the relay still carries traffic", lambda: laptop.ping(phone))
        kubelet.held = set()
        release.wait_until_healthy()
        release.check_clients()
        self.assertEqual(survivor.restarts, 0)

    def secret_rotation(self):
        release = self.release
        backup_key = release.pod(0).container.exec("cat", BACKUP_KEY)
        release.namespace.create("secrets", "new", {"cluster-secret": secrets.token_hex(32), "backup-key": backup_key})
        with Availability(release):
            release.helm("upgrade", existingSecret="new", previousSecret="quorumscale")
            release.wait_until_healthy()
            release.cli("cluster", "rotate-secret")
            release.helm("upgrade", previousSecret="")
            release.wait_until_healthy()

    def restore(self):
        release = self.release
        # Stands in for the end of the first 30 minutes.
        release.helm("upgrade", bootstrapUntil="never")
        release.lose_volumes(0, 1, 2)
        log = release.pod(0).container.log
        wait_for("the pods wait for a backup", lambda: "backup restore" in log.read_text())
        self.assertFalse(any(release.pod(ordinal).is_ready for ordinal in range(3)))
        release.cli("backup", "restore", "s3://backups/vpn", "--key-file", BACKUP_KEY, "--production", "--force")
        release.wait_until_healthy()
        release.check_clients()

    def reinstall(self):
        release = self.release
        voters = release.wait_until_healthy()
        release.uninstall()
        release.helm("install")
        self.assertEqual(release.wait_until_healthy(), voters)
        release.check_clients()

    def own_certificate_and_node_ports(self):
        release = self.release
        release.namespace.create("secrets", "tls", {"tls.crt": certificate.read_text(), "tls.key": key.read_text()})
        release.helm(
            "install", serverURL=f"https://{NODE_IP}:30080", replicas=1, tls={"mode": "secret", "secretName": "tls"},
            service={"type": "NodePort"}, relay={"service": {"type": "NodePort"}},
        )
        release.wait_until_healthy()
        self.assert_no_configuration_warnings()
        release.add_clients()
        self.relays()
        # The generated Secret outlives the release, like the volume.
        self.reinstall()


if __name__ == "__main__":
    # The CA and MinIO run until the test's PID namespace is destroyed.
    unittest.main(warnings="ignore")
