#!/usr/bin/env python3
"""Measures the cost of creating tailnets, the effect of a busy one on another, and the memory of many.

Usage: benches/tailnets.py BINARY CLUSTER_DIRECTORY SERVER_URLS TAILNETS NODES (run it through tools/bench-tailnets)
"""

import http.client
import json
import os
import pathlib
import statistics
import subprocess
import sys
import threading
import time
from typing import Any

BINARY, DIRECTORY, SERVERS = sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3].split(",")
TAILNETS, NODES = int(sys.argv[4]), int(sys.argv[5])
ROUNDS = 200
RUNS = 5
# A policy whose check is expensive, because it has to be compiled for its test.
POLICY = json.dumps(
    {
        "grants": [{"src": [f"10.{n >> 8}.{n & 255}.1"], "dst": ["*"], "ip": [str(n + 1)]} for n in range(3000)],
        "tests": [{"src": "11.0.0.1", "deny": ["11.0.0.2:1"]}],
    }
)


def cli(*arguments: str) -> str:
    command = [BINARY, "-c", str(DIRECTORY / "node1.yaml"), *arguments]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


class Api:
    def __init__(self, server: str, key: str) -> None:
        self.connection = http.client.HTTPConnection(server.removeprefix("http://"))
        self.key = key
        self.retry_after = 0.0

    def send(self, path: str, body: Any, tailnet: str = "") -> tuple[int, Any]:
        headers = {"Authorization": f"Bearer {self.key}"} | ({"Quorumscale-Tailnet": tailnet} if tailnet else {})
        self.connection.request("POST", f"/api/v1{path}", json.dumps(body).encode(), headers)
        response = self.connection.getresponse()
        self.retry_after = float(response.headers.get("Retry-After", 0))
        return response.status, json.load(response)

    def post(self, path: str, body: Any, tailnet: str = "") -> Any:
        status, result = self.send(path, body, tailnet)
        if status != 200:
            sys.exit(f"{path}: {result}")
        return result

    def auth_key(self, tailnet: str) -> str:
        user = self.post("/user", {"name": "bench"}, tailnet)["user"]["id"]
        return self.post("/preauthkey", {"user": user, "reusable": True, "ephemeral": True}, tailnet)["preAuthKey"]["key"]


def swarm(*arguments: str) -> Any:
    report = json.loads(cli("debug", "swarm", "--servers", ",".join(SERVERS), "--wait", "60s", "-o", "json", *arguments))
    if report["complaints"]:
        sys.exit(f"the swarm failed: {report['complaints']}")
    return report


def replica_usage() -> tuple[float, list[int]]:
    """Returns the replicas' total CPU time in seconds, and each one's resident memory in MiB."""
    processes = [pathlib.Path("/proc") / path.read_text().strip() for path in sorted(DIRECTORY.glob("node*/pid"))]
    seconds = sum(int(task.read_text().split()[0]) for it in processes for task in it.glob("task/*/schedstat")) / 1e9
    return seconds, [int((it / "statm").read_text().split()[1]) * 4096 >> 20 for it in processes]


def make_noise(server: str, key: str, path: str, stop: threading.Event, done: list[str]) -> None:
    """Sends requests as fast as the tailnet's quotas allow."""
    api = Api(server, key)
    while not stop.is_set():
        status, _ = api.send(path, {"policy": POLICY} if "policy" in path else {"name": f"user{time.time_ns()}"})
        if status == 200:
            done.append(path)
        else:
            stop.wait(max(api.retry_after, 0.1))


def measure_neighbor(api: Api) -> None:
    api.post("/tailnets", {"name": "quiet", "quotas": {"writesPerSecond": 100_000}})
    api.post("/tailnets", {"name": "busy"})
    auth_key, busy_key = api.auth_key("quiet"), api.post("/apikey", {}, "busy")["apiKey"]
    options = ["--tailnet", "quiet", "--auth-key", auth_key, "--nodes", str(NODES), "--rounds", str(ROUNDS)]

    def latency() -> float:
        return swarm(*options, "--until", "fanout", "--flaps", "0", "--settle", "0s")["fanout"]["p99_ms"]

    paths, alone, beside = ["/user", "/policy/check"], [], []
    for _ in range(RUNS):
        alone.append(latency())
        stop, done = threading.Event(), []
        noise = [threading.Thread(target=make_noise, args=(s, busy_key, p, stop, done)) for s in SERVERS for p in paths]
        for thread in noise:
            thread.start()
        # Let the busy tailnet use up its burst.
        time.sleep(10)
        done.clear()
        started = time.monotonic()
        beside.append(latency())
        rates = ", ".join(f"{done.count(path) / (time.monotonic() - started):.1f}/s of {path}" for path in paths)
        stop.set()
        for thread in noise:
            thread.join()
        print(f"p99 of a change: {alone[-1]:.1f} ms alone, {beside[-1]:.1f} ms beside {rates}")
    print(f"ratio of the medians: {statistics.median(beside) / statistics.median(alone):.2f}")


def measure_creation(api: Api) -> None:
    results = []
    for path, prefix in [("/user", "user"), ("/tailnets", "t")]:
        cpu, times = replica_usage()[0], []
        for number in range(TAILNETS):
            started = time.monotonic()
            api.post(path, {"name": f"{prefix}{number}"})
            times.append(time.monotonic() - started)
        results.append((statistics.median(times) * 1000, (replica_usage()[0] - cpu) / TAILNETS * 1000))
    for name, user, tailnet in zip(["median latency", "CPU time"], *results):
        print(f"{name}: {user:.2f} ms to create a user, {tailnet:.2f} ms for a tailnet ({tailnet / user:.1f} times)")


def measure_memory(api: Api) -> None:
    keys = [api.auth_key(f"t{number}") for number in range(TAILNETS)]
    (DIRECTORY / "keys").write_text("".join(f"{key}\n" * NODES for key in keys))
    peak, online, stop = [0], [0], threading.Event()

    def watch() -> None:
        while not stop.wait(5):
            peak[0] = max(peak[0], *replica_usage()[1])
            online[0] = max(online[0], sum(it["nodesOnline"] for it in json.loads(cli("tailnets", "list", "-o", "json"))))

    threading.Thread(target=watch, daemon=True).start()
    # The swarm expects one tailnet, so it stays connected until its timeout, waiting for more peers.
    options = ["--nodes", str(TAILNETS * NODES), "--until", "connect", "--idle", "10s", "--keep"]
    report = swarm("--auth-key", f"@{DIRECTORY / 'keys'}", *options)
    stop.set()
    print(f"{online[0]} connected nodes in {TAILNETS} tailnets: at most {peak[0]} MiB resident on a replica")
    print(json.dumps({phase: report.get(phase) for phase in ["join", "connect", "connected_idle"]}))


def main() -> None:
    sys.stdout.reconfigure(line_buffering=True)
    key = cli("apikeys", "create")
    parts = [measure_neighbor] if os.environ.get("ONLY") else [measure_neighbor, measure_creation, measure_memory]
    for measure in parts:
        measure(Api(SERVERS[0], key))


main()
