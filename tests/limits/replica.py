"""Runs one replica under a memory cap, and measures the CPU time and memory of its requests."""

import collections
import http.client
import json
import os
import pathlib
import re
import subprocess
import threading
import time
import urllib.request

MEMORY_CAP_MIB = 600
URL = "http://127.0.0.1:8080"
CONFIG = f"""
server_url: {URL}
listen_addr: 127.0.0.1:8080
metrics_listen_addr: 127.0.0.1:9090
data_dir: data
unix_socket: socket
limits: {{failed_keys_per_minute: 60000, lookups_per_minute: 60000, pending_logins_per_address: 1000}}
dns: {{base_domain: example.internal}}
derp: {{urls: [], server: {{enabled: true, listen_addr: "127.0.0.1:8443", stun_listen_addr: "127.0.0.1:3478"}}}}
"""

Response = collections.namedtuple("Response", "status text headers cpu_ms mib")


def release_memory():
    urllib.request.urlopen("http://127.0.0.1:9090/debug/gc").read()


class Replica:
    def __init__(self, binary, directory, cap_mib=MEMORY_CAP_MIB):
        config, self.log = pathlib.Path(directory, "config.yaml"), pathlib.Path(directory, "log")
        config.write_text(CONFIG)
        self.command, self.cap_mib, self.peak, self.request = [binary, "-c", config], cap_mib, 0, "startup"
        # The debug page that releases memory is not part of what is measured, so it should need no API key.
        env = os.environ | {"TS_ALLOW_DEBUG_IP": "127.0.0.1"}
        self.process = subprocess.Popen([*self.command, "serve"], stdout=self.log.open("w"), stderr=subprocess.STDOUT, env=env)
        self.proc = pathlib.Path(f"/proc/{self.process.pid}")
        self.watcher = threading.Thread(target=self.enforce_cap, daemon=True)
        self.watcher.start()
        while subprocess.run([*self.command, "users", "list"], capture_output=True).returncode:
            assert self.process.poll() is None, self.log.read_text()
            time.sleep(0.2)

    def stop(self):
        self.process.kill()
        self.watcher.join()

    def enforce_cap(self):
        while self.process.poll() is None:
            self.peak = max(self.peak, self.mib("VmHWM"))
            if self.peak > self.cap_mib:
                print(f"FAILED: the replica used {self.peak:.0f} MiB during {self.request}")
                self.process.kill()
            time.sleep(0.05)

    def mib(self, field):
        found = re.search(rf"{field}:\s*(\d+)", (self.proc / "status").read_text())
        return int(found[1]) / 1024 if found else 0

    def cpu_ms(self):
        # This is the ID that clock_getcpuclockid returns.
        return time.clock_gettime(~self.process.pid << 3 | 2) * 1000

    def cli(self, arguments):
        return subprocess.run([*self.command, *arguments.split()], check=True, capture_output=True, text=True).stdout.strip()

    def send(self, headers, method, path, body=None, address=URL.removeprefix("http://")):
        self.request = f"{method} {path:.80}"
        data = body if body is None or isinstance(body, bytes) else json.dumps(body, separators=(",", ":")).encode()
        (self.proc / "clear_refs").write_text("5")
        cpu, memory = self.cpu_ms(), self.mib("VmRSS")
        connection = http.client.HTTPConnection(address, timeout=120)
        try:
            connection.request(method, path, data, {"Content-Type": "application/json", "Origin": URL} | headers)
        except (BrokenPipeError, ConnectionResetError):
            pass  # The server has refused the request without reading it.
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
        if os.environ.get("VERBOSE"):
            print(f"{time.strftime('%X')} {self.request}: {len(data or '')} bytes, {response.status}, {self.cpu_ms() - cpu:.0f} ms, {memory:.0f} to {self.mib('VmHWM'):.0f} MiB")
        return Response(response.status, text, response.headers, self.cpu_ms() - cpu, max(0, self.mib("VmHWM") - memory))

    def ok(self, *request):
        response = self.send(*request)
        assert response.status < 300, f"{request[1:3]}: {response.text}"
        return json.loads(response.text)

    def longest_steps(self):
        metrics = urllib.request.urlopen("http://127.0.0.1:9090/metrics").read().decode()
        return {kind: float(it) for kind, it in re.findall(r'^quorumscale_longest_step_seconds{kind="(\w+)"} (.+)', metrics, re.M)}
