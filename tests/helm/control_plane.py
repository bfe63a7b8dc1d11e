"""Access to the Kubernetes control plane that tests/helm/run starts."""

import json
import os
import ssl
import subprocess
import time
import urllib.request
from pathlib import Path

CHART = os.environ["CHART"]
WORK = Path(os.environ["WORK"])


def run(*command, stdin=None):
    """Runs a command and returns its output, or raises an error that includes its messages."""
    result = subprocess.run([str(word) for word in command], input=stdin, capture_output=True, text=True)
    if result.returncode != 0:
        raise CommandError(f"{' '.join(map(str, command))}: {result.stdout}{result.stderr}")
    return result.stdout


class CommandError(AssertionError):
    pass


def wait_for(description, condition, timeout=180):
    """Returns the first true result of `condition`. A failed command counts as false."""
    deadline, last = time.monotonic() + timeout, None
    while time.monotonic() < deadline:
        try:
            if last := condition():
                return last
        except CommandError as error:
            last = error
        time.sleep(0.5)
    raise AssertionError(f"timed out waiting until {description}: {last}")


_config = json.loads(run("kubectl", "config", "view", "--raw", "-o", "json"))
_cluster = _config["clusters"][0]["cluster"]
_tls = ssl.create_default_context(cafile=WORK / "kubernetes/certs/apiserver.crt")


def api(method, path, body=None):
    """Sends a request to the API server, which is much faster than starting kubectl."""
    headers = {
        "Authorization": f"Bearer {_config['users'][0]['user']['token']}",
        "Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json",
    }
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(_cluster["server"] + path, data, headers, method=method)
    with urllib.request.urlopen(request, context=_tls, timeout=60) as response:
        return json.load(response)


class Namespace:
    """A new namespace that enforces the restricted Pod Security level, and holds one release of the chart."""

    def __init__(self, name):
        self.name = name
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
        api("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})

    def get(self, path):
        return api("GET", f"/api/v1/namespaces/{self.name}/{path}")

    def kubectl(self, *arguments, stdin=None):
        return run("kubectl", "-n", self.name, "--warnings-as-errors", *arguments, stdin=stdin)

    def helm(self, command, values, *flags, release="quorumscale"):
        return run("helm", command, release, CHART, "-n", self.name, "-f", "-", *flags, stdin=json.dumps(values))

    def create(self, kind, name, data):
        """Creates a Secret or a ConfigMap."""
        field = {"secrets": "stringData", "configmaps": "data"}[kind]
        api("POST", f"/api/v1/namespaces/{self.name}/{kind}", {"metadata": {"name": name}, field: data})
