#!/usr/bin/env python3
"""Measures the cost of creating tailnets, the effect of a busy one on another, and the memory of many.

Usage: benches/tailnets.py BINARY CLUSTER_DIRECTORY SERVER_URLS TAILNETS NODES (run it through "tools/bench tailnets")
"""

import base64
import concurrent.futures
import http.client
import itertools
import json
import multiprocessing
import os
import pathlib
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

BINARY, DIRECTORY, SERVERS = sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3].split(",")
TAILNETS, NODES = int(sys.argv[4]), int(sys.argv[5])
ROUNDS = 200
RUNS = int(os.environ.get("RUNS", "3"))
SECONDS = 10
# Long enough for the busy tailnet to use up the burst of its write quota.
WARM_UP = 10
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

    def send(self, path: str, body: Any, tailnet: str = "") -> tuple[int, Any]:
        headers = {"Authorization": f"Bearer {self.key}"} | ({"Quorumscale-Tailnet": tailnet} if tailnet else {})
        method, _, path = path.rpartition(" ")
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        self.connection.request(method or "POST", path if path.startswith("/scim/") else f"/api/v1{path}", data, headers)
        response = self.connection.getresponse()
        return response.status, json.load(response)

    def post(self, path: str, body: Any, tailnet: str = "") -> Any:
        status, result = self.send(path, body, tailnet)
        if status > 201:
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


# The key and the requests of a load. Each list is sent in a loop, to each replica.
Load = tuple[str, list[list[tuple[str, Any]]]]


def peer(number: int, key: bytes = b"", **fields: Any) -> Any:
    public_key = base64.b64encode(key or os.urandom(31) + b"\1").decode()
    return {"name": f"peer{number}", "publicKey": public_key, "endpoints": ["192.0.2.1:51820"], **fields}


def add_peers(api: Api, tailnet: str, peers: list[Any]) -> None:
    for start in range(0, len(peers), 250):
        api.post("/wireguard", {"peers": peers[start : start + 250]}, tailnet)


def many_writes(_api: Api, _tailnet: str, key: str) -> Load:
    return key, [[("/preauthkey", {"user": "USER"})], [("/policy/check", {"policy": POLICY})]]


def large_policy(api: Api, tailnet: str, key: str) -> Load:
    tags = [f"tag:t{n}" for n in range(990)]
    owners = {"tagOwners": {tag: [] for tag in tags}}
    api.post("PUT /policy", {"policy": json.dumps(owners)}, tailnet)
    add_peers(api, tailnet, [peer(n, tags=[tag]) for n, tag in enumerate(tags)])
    grants = [{"src": [f"10.{n >> 8}.{n & 255}.1"], "dst": [tags[n % 990]], "ip": [str(n + 1)]} for n in range(24_000)]
    versions = [("PUT /policy", {"policy": json.dumps(owners | {"grants": grants[n:]})}) for n in range(2)]
    return key, [versions, [("GET /user/search?q=a", None)]]


def many_routers(api: Api, tailnet: str, key: str) -> Load:
    routes = ([f"10.{n >> 8}.{n & 255}.{4 * route}/30" for route in range(45)] for n in range(990))
    user = api.post("/user", {"name": "routers"}, tailnet)["user"]["id"]
    add_peers(api, tailnet, [peer(n, user="routers", routes=own) for n, own in enumerate(routes)])
    return key, [[(f"/user/{user}/disable", {}), (f"/user/{user}/enable", {})]]


def scim_patches(api: Api, tailnet: str, _key: str) -> Load:
    token = api.post("/scim", {"domain": "example.com"}, tailnet)["token"]
    user = Api(SERVERS[0], token).post("/scim/v2/Users", {"userName": "ann"})["id"]
    items = {"op": "add", "path": "emails", "value": [{"type": "a"}] * 5000}
    copy = {"op": "replace", "path": 'emails[type eq "a"].value', "value": "x" * 10_000}
    return token, [[(f"PATCH /scim/v2/Users/{user}", {"Operations": [items, copy]})]]


def key_rotations(_api: Api, _tailnet: str, key: str) -> Load:
    return key, [[("/id-tokens/rotate-key", {})]]


LOADS: dict[str, Callable[[Api, str, str], Load]] = {
    "relay": lambda _api, _tailnet, key: (key, []),
    "writes": many_writes,
    "policy": large_policy,
    "routers": many_routers,
    "scim": scim_patches,
    "keys": key_rotations,
}


def make_noise(server: str, key: str, requests: list[tuple[str, Any]], user: str) -> None:
    """Sends requests as fast as they are accepted, and ignores Retry-After."""
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    api = Api(server, key)
    encoded = [(path, body if body is None else json.dumps(body).replace("USER", user).encode()) for path, body in requests]
    for path, body in itertools.cycle(encoded):
        try:
            status, result = api.send(path, body)
        except ConnectionError:
            # The server closes a connection if it responds without reading the body.
            api.connection.close()
            continue
        if status not in (200, 413, 429, 503):
            sys.exit(f"{path}: {result}")
        time.sleep(0 if status == 200 else 0.1)


def create_tailnet(api: Api, name: str, **quotas: int) -> tuple[str, str]:
    """Creates a tailnet with two clients of the relay. Returns an API key and their user."""
    api.post("/tailnets", {"name": name, "quotas": quotas})
    user = api.post("/user", {"name": "relay"}, name)["user"]["id"]
    keys = subprocess.check_output([os.environ["RELAYLOAD"], "-list", "-pairs=1", f"-seed={name}"], text=True).split()
    add_peers(api, name, [peer(1000 + n, bytes.fromhex(key[-64:]), user="relay") for n, key in enumerate(keys)])
    return api.post("/apikey", {}, name)["apiKey"], user


def relay_traffic(tailnet: str, mib_per_second: float, seconds: int, burst: int = 1, launcher: tuple[str, ...] = ()) -> subprocess.Popen[bytes]:
    options = {"address": "127.0.77.1:8443", "pid": (DIRECTORY / "node1/pid").read_text().strip(), "pairs": 1, "idle": 0}
    options |= {"seed": tailnet, "rate": mib_per_second, "duration": f"{seconds}s", "burst": burst}
    return subprocess.Popen([*launcher, os.environ["RELAYLOAD"], *(f"-{name}={it}" for name, it in options.items())], stdout=subprocess.PIPE)


def p99(key: str, path: str, per_second: int) -> float:
    """Sends requests at a fixed rate. One that an earlier request has delayed counts from the time at which it was due."""
    api, started, times = Api(SERVERS[0], key), time.monotonic(), []
    for step in range(SECONDS * per_second):
        late = time.monotonic() - started - step / per_second
        time.sleep(max(0, -late))
        sent = time.monotonic()
        api.post(path.format(step), None)
        times.append((time.monotonic() - sent + max(0, late)) * 1000)
    return statistics.quantiles(times, n=100)[-1]


def latencies(key: str, user: str, auth_key: str) -> dict[str, float]:
    """Returns the quiet tailnet's p99 in milliseconds, while it writes at the default quota."""
    relay, pool = relay_traffic("quiet", 0.2, SECONDS), concurrent.futures.ThreadPoolExecutor()
    reads, writes = pool.submit(p99, key, "GET /user", 37), pool.submit(p99, key, f"/user/{user}/rename/relay{{}}", 20)
    results = {"read": reads.result(), "write": writes.result()}
    results["packet"] = json.loads(relay.communicate()[0])["p99_ms"]
    options = ["--tailnet", "quiet", "--auth-key", auth_key, "--nodes", str(NODES), "--rounds", str(ROUNDS)]
    return results | {"map": swarm(*options, "--until", "fanout", "--flaps", "0", "--settle", "0s")["fanout"]["p99_ms"]}


def compare(name: str, alone: list[dict[str, float]], beside: list[dict[str, float]]) -> None:
    medians = {kind: [statistics.median(run[kind] for run in runs) for runs in (alone, beside)] for kind in alone[0]}
    print(f"{name}:", ", ".join(f"{kind} {a:.1f} to {b:.1f} ms ({b / a:.1f})" for kind, (a, b) in medians.items()))
    print("  worst run:", ", ".join(f"{kind} {max(run[kind] for run in beside):.1f} ms" for kind in medians))


def measure_neighbor(api: Api) -> None:
    quiet = (*create_tailnet(api, "quiet", writesPerSecond=100_000), api.auth_key("quiet"))
    alone = [latencies(*quiet) for _ in range(RUNS)]
    # Shows how much this machine slows down when its cores are busy with something else, at the lowest priority.
    unrelated = [subprocess.Popen(["chrt", "--idle", "0", "sha256sum", "/dev/zero"]) for _ in range(os.cpu_count() or 1)]
    try:
        compare("no neighbor, busy cores", alone, [latencies(*quiet) for _ in range(RUNS)])
    finally:
        for process in unrelated:
            process.kill()
    for name in os.environ.get("LOADS", "").split() or LOADS:
        # A virtual machine's own p99 can double within minutes.
        alone = [latencies(*quiet) for _ in range(RUNS)]
        api.connection.close()
        key, user = create_tailnet(api, name)
        key, lists = LOADS[name](api, name, key)
        noise = [multiprocessing.Process(target=make_noise, args=(s, key, it, user), daemon=True) for s in SERVERS for it in lists]
        traffic = relay_traffic(name, 2, 600, burst=8, launcher=("chrt", "--idle", "0"))
        try:
            for process in noise:
                process.start()
            time.sleep(WARM_UP)
            beside = [latencies(*quiet) for _ in range(RUNS)]
            if traffic.poll() is not None or not all(process.is_alive() for process in noise):
                sys.exit(f"the load {name} stopped early")
        finally:
            for running in [*noise, traffic]:
                running.kill()
        compare(name, alone, beside)
        api.connection.close()
        api.post(f"DELETE /tailnets/{name}", None)
        wait_until_idle()


def wait_until_idle() -> None:
    for _ in range(120):
        before = replica_usage()[0]
        time.sleep(1)
        if replica_usage()[0] - before < 0.1:
            return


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
    multiprocessing.set_start_method("fork")
    key = cli("apikeys", "create")
    parts = [measure_neighbor] if os.environ.get("ONLY") else [measure_neighbor, measure_creation, measure_memory]
    for measure in parts:
        measure(Api(SERVERS[0], key))


main()
