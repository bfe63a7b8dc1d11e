#!/usr/bin/env python3
"""Measures the time and peak memory of the operations that read or write a whole state.

Usage: BINARY=PATH benches/storage.py

The tailnet has NODES (default 5000) nodes, a fifth as many users and grants, and ENTRIES (default 50000) audit entries.
Each figure is the median of RUNS (default 3). With DIRECTORY=PATH, the data is kept there and reused by later runs. The
servers use the default ports, so run this through tools/isolated.
"""

import concurrent.futures
import contextlib
import hashlib
import http.client
import ipaddress
import json
import os
import pathlib
import shutil
import socket
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

ROOT = pathlib.Path(__file__).resolve().parent.parent
BINARY = os.path.abspath(os.environ.get("BINARY") or sys.exit(__doc__))
NODES = int(os.environ.get("NODES") or 5000)
USERS = max(NODES // 5, 1)
ENTRIES = int(os.environ.get("ENTRIES") or 50000)
RUNS = int(os.environ.get("RUNS") or 3)
# The audit log keeps 10,000 entries for each API key.
WRITERS = 8
TIMEOUT = 300
CREATED = "2026-01-02 03:04:05+00:00"


class Cost(NamedTuple):
    seconds: float
    cpu_seconds: float
    peak_mib: float


def wait_until(description: str, is_done: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not is_done():
        if time.monotonic() > deadline:
            sys.exit(f"timed out waiting for {description}")
        time.sleep(0.01)


class Replica:
    """A replica without data. Only replica 1 starts a cluster."""

    def __init__(self, directory: pathlib.Path, number: int = 1) -> None:
        self.directory, self.host, self.pid, self.started = directory, f"127.0.0.{number}", 0, 0.0
        self.secret = directory.parent / "secret"
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
        config = {
            "server_url": "http://127.0.0.1:8080",
            "listen_addr": f"{self.host}:8080",
            "metrics_listen_addr": f"{self.host}:9090",
            "data_dir": "data",
            "unix_socket": "socket",
            "derp": {"server": {"listen_addr": f"{self.host}:8443", "stun_listen_addr": f"{self.host}:3478"}},
            "cluster": {
                "id": number,
                "listen_addr": f"{self.host}:7946",
                "advertise_addr": f"{self.host}:7946",
                "secret_path": str(self.secret),
                "peers": [{"id": 1, "address": "127.0.0.1:7946"}],
            },
        }
        (directory / "config.yaml").write_text(json.dumps(config))
        self.command = [BINARY, "-c", str(directory / "config.yaml"), "--force"]

    def cli(self, *arguments: str) -> str:
        return self.run([], arguments)

    def run(self, wrapper: list[str], arguments: tuple[str, ...]) -> str:
        result = subprocess.run([*wrapper, *self.command, *arguments], capture_output=True, text=True, check=False)
        if result.returncode != 0:
            sys.exit(f"{' '.join(arguments)} failed: {result.stderr}")
        return result.stdout.strip()

    def measure_cli(self, *arguments: str) -> Cost:
        # A child of this script would report the script's peak memory as its own.
        with tempfile.NamedTemporaryFile("r") as report:
            self.run(["time", "-f", "%e %U %S %M", "-o", report.name], arguments)
            seconds, user, system, kib = map(float, report.read().split())
        return Cost(seconds, user + system, kib / 1024)

    def is_healthy(self) -> bool:
        with contextlib.closing(http.client.HTTPConnection(self.host, 8080, timeout=TIMEOUT)) as connection:
            try:
                connection.request("GET", "/health")
                return connection.getresponse().status == 200
            except OSError:
                return False

    def accepts_peers(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((self.host, 7946)) == 0

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with (self.directory / "log").open("a") as log:
            process = subprocess.Popen([*self.command, "serve"], stdout=log, stderr=log)
        self.pid, self.started = process.pid, time.monotonic()
        try:
            yield
        finally:
            process.terminate()
            process.wait()

    def wait_until_healthy(self) -> None:
        wait_until(f"the replica in {self.directory}", self.is_healthy)

    def cost(self) -> Cost:
        """Returns the running server's cost since it started."""
        process = pathlib.Path(f"/proc/{self.pid}")
        fields = (process / "stat").read_text().rsplit(")", 1)[1].split()
        peak = next(line for line in (process / "status").read_text().splitlines() if line.startswith("VmHWM"))
        cpu_seconds = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
        return Cost(time.monotonic() - self.started, cpu_seconds, int(peak.split()[1]) / 1024)

    def measure_both(self, name: str, *arguments: str) -> dict[str, Cost]:
        """Returns the cost of a command, and the server's cost while it runs."""
        pathlib.Path(f"/proc/{self.pid}/clear_refs").write_text("5")
        before, command, after = self.cost(), self.measure_cli(*arguments), self.cost()
        server = Cost(command.seconds, after.cpu_seconds - before.cpu_seconds, after.peak_mib - before.peak_mib)
        return {f"{name}: the command": command, f"{name}: added to the server": server}


def node_row(n: int) -> tuple[Any, ...]:
    keys = [f"{kind}:{hashlib.sha256(f'{kind}{n}'.encode()).hexdigest()}" for kind in ("mkey", "nodekey", "discokey")]
    endpoints = [f"192.0.2.{n % 250 + 1}:41641", f"192.168.1.{n % 250 + 1}:41641"]
    host = {"Hostname": f"node-{n}", "OS": "linux", "OSVersion": "6.12.9", "IPNVersion": "1.106.0", "GoArch": "amd64"}
    addresses = [str(ipaddress.ip_address(first) + n) for first in ("100.64.0.0", "fd7a:115c:a1e0::")]
    return (n, *keys, json.dumps(endpoints), json.dumps(host), *addresses, f"node-{n}", f"node-{n}", n % USERS + 1, CREATED)


def write_headscale(directory: pathlib.Path) -> None:
    directory.mkdir()
    (directory / "noise_private.key").write_text("privkey:" + os.urandom(32).hex())
    config = {
        "server_url": "http://127.0.0.1:8080",
        "noise": {"private_key_path": str(directory / "noise_private.key")},
        "prefixes": {"v4": "100.64.0.0/10", "v6": "fd7a:115c:a1e0::/48"},
        "database": {"type": "sqlite", "sqlite": {"path": str(directory / "db.sqlite")}},
        "policy": {"mode": "database"},
        "dns": {"base_domain": "example.com", "override_local_dns": False},
    }
    (directory / "config.yaml").write_text(json.dumps(config))
    users = range(1, USERS + 1)
    grants = [{"src": [f"user{n}@"], "dst": [f"user{n % USERS + 1}@"], "ip": [f"tcp:{n % 65535 + 1}"]} for n in users]
    with contextlib.closing(sqlite3.connect(directory / "db.sqlite")) as db, db:
        db.executescript((ROOT / "tests/fixtures/headscale-schema.sql").read_text())
        db.executemany("INSERT INTO users(id, name, created_at) VALUES (?, ?, ?)", ((n, f"user{n}", CREATED) for n in users))
        db.executemany(
            "INSERT INTO nodes(id, machine_key, node_key, disco_key, endpoints, host_info, ipv4, ipv6, hostname, given_name,"
            " user_id, created_at) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", map(node_row, range(1, NODES + 1)))
        db.execute("INSERT INTO policies(data, created_at) VALUES (?, ?)", (json.dumps({"grants": grants[:1000]}), CREATED))


def write_entries(key: str, writer: int) -> None:
    connection = http.client.HTTPConnection("127.0.0.1", 8080, timeout=TIMEOUT)
    headers = {"Authorization": f"Bearer {key}", "Content-Type": "application/json"}
    for n in range(writer, ENTRIES, WRITERS):
        path = f"/api/v1/node/{n % NODES + 1}/attributes/custom:build"
        connection.request("PUT", path, json.dumps({"value": f"build-{n}"}), headers)
        response = connection.getresponse()
        body = response.read()
        if response.status != 200:
            sys.exit(f"PUT {path} returned {response.status}: {body.decode()}")


def import_arguments(work: pathlib.Path) -> list[str]:
    return ["import", "headscale", "--headscale-config", str(work / "headscale/config.yaml")]


def create_data(work: pathlib.Path) -> None:
    write_headscale(work / "headscale")
    source = Replica(work / "source")
    source.secret.touch(0o600)
    source.secret.write_text(source.cli("generate", "secret"))
    with source.running(), concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        source.wait_until_healthy()
        source.measure_cli(*import_arguments(work))
        list(pool.map(write_entries, [source.cli("apikeys", "create") for _ in range(WRITERS)], range(WRITERS)))


def measure(work: pathlib.Path) -> dict[str, Cost]:
    costs: dict[str, Cost] = {}
    first, restored, second, empty = (
        Replica(work / name, number) for name, number in [("first", 1), ("restored", 1), ("second", 2), ("empty", 1)])
    backup = [str(work / "backup"), "--key-file", str(first.secret)]
    shutil.copytree(work / "source/data", first.directory / "data")
    with first.running():
        first.wait_until_healthy()
        costs["start"] = first.cost()
        costs |= first.measure_both("backup save", "backup", "save", *backup)
    costs["backup restore"] = restored.measure_cli("backup", "restore", *backup)
    # A restored replica has no log, so it sends a snapshot to a new one.
    with restored.running(), second.running():
        restored.wait_until_healthy()
        wait_until("the new replica to listen", second.accepts_peers)
        restored.cli("cluster", "add", "2", "127.0.0.2:7946")
        second.wait_until_healthy()
        costs["a new replica, which installs a snapshot"] = second.cost()
    with empty.running():
        empty.wait_until_healthy()
        costs |= empty.measure_both("import headscale", *import_arguments(work))
    return costs


def main() -> None:
    if not shutil.which("time"):
        sys.exit("GNU time is missing. Install it with: apt-get install time")
    # /tmp may be in memory, where syncs cost nothing.
    with tempfile.TemporaryDirectory(dir=os.environ.get("TMPDIR", "/var/tmp")) as temporary:
        work = pathlib.Path(os.environ.get("DIRECTORY") or temporary).absolute()
        work.mkdir(exist_ok=True)
        if not (work / "source").exists():
            create_data(work)
        runs = [measure(work) for _ in range(RUNS)]
    print(f"{NODES} nodes, {USERS} users, {ENTRIES} audit entries")
    print(f"{'':42}{'seconds':>9}{'CPU s':>9}{'peak MiB':>10}")
    for name in runs[0]:
        seconds, cpu_seconds, peak_mib = map(statistics.median, zip(*(run[name] for run in runs), strict=True))
        print(f"{name:42}{seconds:9.2f}{cpu_seconds:9.2f}{peak_mib:10.0f}")


if __name__ == "__main__":
    main()
