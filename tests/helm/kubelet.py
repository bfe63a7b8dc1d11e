"""A stand-in for the scheduler and the kubelet of a single node. The real controllers create and delete its pods."""

import datetime
import os
import shutil
import signal
import subprocess
import threading
import time
import traceback
import urllib.error
import urllib.request

from container import IMAGE, Container
from control_plane import CommandError, api, run
from network import NODE_IP, Network

NODE = "node"
# The delay between updates of mounted ConfigMaps and Secrets, and between heartbeats.
SYNC_SECONDS = 10


def now():
    return datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


class Kubelet(threading.Thread):
    """Runs the pods of `namespace`, except for those named in `held`."""

    def __init__(self):
        super().__init__(daemon=True)
        self.namespace = None
        self.held = set()
        self.network = Network()
        self.pods = {}
        # Failed liveness probes, ignored signals and errors in this program.
        self.problems = []
        IMAGE.mkdir()
        shutil.copy(os.environ["QUORUMSCALE_BINARY"], IMAGE / "quorumscale")
        api("POST", "/api/v1/nodes", {"metadata": {"name": NODE}})

    def pod(self, name):
        """Returns the latest pod with this name."""
        return next(pod for pod in reversed(list(self.pods.values())) if pod.name == name)

    def run(self):
        next_heartbeat = 0
        while True:
            try:
                if time.monotonic() > next_heartbeat:
                    next_heartbeat = time.monotonic() + SYNC_SECONDS
                    ready = {"type": "Ready", "status": "True", "lastHeartbeatTime": now()}
                    api("PATCH", f"/api/v1/nodes/{NODE}/status", {"status": {"conditions": [ready]}})
                if namespace := self.namespace:
                    self._sync_pods(namespace)
                    self.network.sync(namespace)
            except Exception:
                self.problems.append(traceback.format_exc())
            time.sleep(0.5)

    def _sync_pods(self, namespace):
        for pod in namespace.get("pods")["items"]:
            metadata = pod["metadata"]
            if known := self.pods.get(metadata["uid"]):
                if "deletionTimestamp" in metadata:
                    known.deleted.set()
            elif metadata["name"] not in self.held and has_claims(namespace, pod):
                binding = {"metadata": {"name": metadata["name"]}, "target": {"kind": "Node", "name": NODE}}
                if request_unless_gone("POST", f"{pod_path(pod)}/binding", binding):
                    self.pods[metadata["uid"]] = Pod(pod, Container(namespace, pod, self.network), self.problems)
                    self.pods[metadata["uid"]].start()


def has_claims(namespace, pod):
    claims = [claim["metadata"] for claim in namespace.get("persistentvolumeclaims")["items"]]
    usable = {claim["name"] for claim in claims if "deletionTimestamp" not in claim}
    volumes = pod["spec"]["volumes"]
    return all(v["persistentVolumeClaim"]["claimName"] in usable for v in volumes if "persistentVolumeClaim" in v)


def pod_path(pod):
    return f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}"


def request_unless_gone(method, path, body):
    """Sends a request, and returns None if the pod was deleted or replaced in the meantime."""
    try:
        return api(method, path, body)
    except urllib.error.HTTPError as error:
        if error.code not in (404, 409):
            raise


class Pod(threading.Thread):
    """Starts, probes, restarts and stops one pod, and reports its status."""

    def __init__(self, pod, container, problems):
        super().__init__(daemon=True)
        self.pod, self.container, self.problems = pod, container, problems
        self.name = pod["metadata"]["name"]
        self.deleted = threading.Event()
        self.restarts = 0
        self.is_ready = False

    def run(self):
        try:
            phase = self._run_until_done()
            self._report(phase, False)
            run("ip", "link", "delete", self.container.netns)
            self.deleted.wait()
            options = {"gracePeriodSeconds": 0, "preconditions": {"uid": self.pod["metadata"]["uid"]}}
            request_unless_gone("DELETE", pod_path(self.pod), options)
        except Exception:
            self.problems.append(traceback.format_exc())

    def _run_until_done(self):
        while True:
            self.container.start()
            self._report("Running", False)
            self._watch()
            if self.deleted.is_set():
                self._terminate()
            if self.deleted.is_set() or self.pod["spec"]["restartPolicy"] == "Never":
                return "Succeeded" if self.container.process.returncode == 0 else "Failed"
            self.restarts += 1
            self._report("Running", False)
            time.sleep(2)

    def _watch(self):
        """Probes the container until it exits or the pod is deleted."""
        probes = {name: Probe(self.container, name) for name in ("startup", "liveness", "readiness")}
        next_sync = time.monotonic() + SYNC_SECONDS
        while self.container.process.poll() is None and not self.deleted.wait(0.2):
            deadly = "liveness" if probes["startup"].has_passed else "startup"
            if probes[deadly].poll() is False:
                self.problems.append(f"{self.name} failed its {deadly} probe")
            if deadly == "liveness" and probes["readiness"].poll() not in (None, self.is_ready):
                self._report("Running", not self.is_ready)
            if time.monotonic() > next_sync:
                next_sync = time.monotonic() + SYNC_SECONDS
                try:
                    self.container.update_volumes()
                except urllib.error.HTTPError as error:
                    # The pod keeps the files of a deleted ConfigMap.
                    if error.code != 404:
                        raise

    def _terminate(self):
        self._report("Running", False)
        try:
            if hook := self.container.spec.get("lifecycle", {}).get("preStop"):
                self.container.exec(*hook["exec"]["command"])
            self.container.signal(signal.SIGTERM)
            self.container.process.wait(self.pod["spec"]["terminationGracePeriodSeconds"])
        except CommandError:
            # The hook fails if the container exits first.
            self.container.process.wait(5)
        except subprocess.TimeoutExpired:
            self.problems.append(f"{self.name} ignored SIGTERM")
            self.container.signal(signal.SIGKILL)
            self.container.process.wait()

    def _report(self, phase, is_ready):
        self.is_ready = is_ready
        ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": now()}
        ip = self.container.ip
        status = {"phase": phase, "conditions": [ready], "hostIP": NODE_IP, "podIP": ip, "podIPs": [{"ip": ip}]}
        patch = {"metadata": {"uid": self.pod["metadata"]["uid"]}, "status": status}
        request_unless_gone("PATCH", f"{pod_path(self.pod)}/status", patch)


class Probe:
    def __init__(self, container, name):
        self.container, self.spec = container, container.spec.get(f"{name}Probe")
        self.due = self.failures = 0
        self.has_passed = False

    def poll(self):
        """Returns True if the probe passed, False if it reached its failure threshold, and otherwise None."""
        if not self.spec or time.monotonic() < self.due:
            return None
        self.due = time.monotonic() + self.spec["periodSeconds"]
        target = self.spec["httpGet"]
        [port] = [port["containerPort"] for port in self.container.spec["ports"] if port["name"] == target["port"]]
        try:
            url = f"http://{self.container.ip}:{port}{target['path']}"
            urllib.request.urlopen(url, timeout=self.spec["timeoutSeconds"]).close()
        except OSError:
            self.failures += 1
            return False if self.failures == self.spec["failureThreshold"] else None
        self.failures, self.has_passed = 0, True
        return True
