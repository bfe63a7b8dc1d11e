#!/usr/bin/env python3
"""Prepares the fleet for the working day, plays the administrators' tools during it, and prints the results.

Usage: benches/workday.py prepare|run|report BINARY CLUSTER_DIRECTORY SERVER_URLS NODES SECONDS
(run it through "tools/bench workday")
"""

import collections
import concurrent.futures
import http.client
import itertools
import json
import math
import os
import pathlib
import random
import ssl
import statistics
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from typing import Any

BINARY, DIRECTORY, SERVERS = sys.argv[2], pathlib.Path(sys.argv[3]), sys.argv[4].split(",")
NODES, DURATION = int(sys.argv[5]), int(sys.argv[6])
REPLICAS = range(1, len(SERVERS) + 1)
# The layout of src/testing/swarm/fleet.rs. If they differ, the nodes do not get the peers that they expect.
SITE_NODES, SITE_USERS = 1000, 50
TEAMS = [range(0, 2), range(2, 18), range(18, 34), range(34, SITE_USERS)]
SITES = range(math.ceil(NODES / SITE_NODES))
# How often each task runs during the day.
POLLS, POLICY_CHANGES, BACKUPS = (math.ceil(count * DURATION / int(os.environ.get("DAY", DURATION))) for count in (120, 12, 4))
SAMPLES = 120
POLLED = ["devices", "acl", "keys", "users", "dns/configuration", "settings", "webhooks"]
TIMEOUT = 60
# The growth from the third quarter of the day to the fourth that still counts as level: a factor and a margin for
# noise. Disk usage rises and falls with compactions, so its peaks are compared.
RESOURCES: dict[str, tuple[str, Callable[[list[float]], float], float, float]] = {
    "memory_mib": ("anonymous memory, MiB", statistics.median, 1.05, 1),
    "cpu_percent": ("CPU, % of a core", statistics.mean, 1.2, 1),
    "disk_mib": ("disk, MiB", max, 1.05, 1),
}
# The heap is judged by its trend over the last third instead, because medians hide slow, steady growth.
HEAP_SHARE, HEAP_MARGIN_MIB = 0.02, 1


def cli(*arguments: str, replica: int = 1) -> str:
    command = [BINARY, "-c", str(DIRECTORY / f"node{replica}.yaml"), *arguments]
    return subprocess.run(command, check=True, capture_output=True, text=True, timeout=TIMEOUT).stdout.strip()


def request(path: str, body: Any = None) -> bytes:
    """Sends an API request to a random replica."""
    headers = {"Authorization": f"Bearer {(DIRECTORY / 'api-key').read_text()}", "Content-Type": "application/json"}
    data = None if body is None else json.dumps(body).encode()
    call = urllib.request.Request(f"{random.choice(SERVERS)}/api/{path}", data, headers)
    with OPENER.open(call, timeout=TIMEOUT) as response:
        return response.read()


def owner(node: int) -> str:
    site, slot = divmod(node, SITE_NODES)
    return f"site{site}-user{(slot // 4 * 3 + slot % 4 - 1) % SITE_USERS}" if slot % 4 else f"tag:site{site}"


def policy(ports: list[int]) -> dict[str, Any]:
    """Returns the fleet's policy with a port for each site, plus services, SSH and node attributes."""
    groups, everyone = {}, ["autogroup:member", "autogroup:tagged"]
    grants = [
        {"src": ["autogroup:member"], "dst": ["autogroup:self"], "ip": ["22"]},
        {"src": everyone, "dst": [f"svc:service-{number}" for number in range(1, 11)], "ip": ["80"]},
    ]
    for site in SITES:
        for team, users in enumerate(TEAMS):
            group = f"group:site{site}-team{team}"
            groups[group] = [f"site{site}-user{user}@" for user in users]
            members = [group] if team else [group, f"tag:site{site}"]
            grants.append({"src": members, "dst": members, "ip": [str(ports[site])]})
    return {
        "groups": groups,
        "tagOwners": {"tag:host": []} | {f"tag:site{site}": [] for site in SITES},
        "grants": grants,
        "ssh": [{"action": "accept", "src": ["autogroup:member"], "dst": ["autogroup:self"], "users": ["root"]}],
        "nodeAttrs": [{"target": ["autogroup:member"], "attr": ["drive:share", "drive:access"]}],
    }


def prepare() -> None:
    """Creates the users and the policy, and writes each node's auth key to a file."""
    (DIRECTORY / "api-key").write_text(cli("apikeys", "create"))
    (DIRECTORY / "policy.json").write_text(json.dumps(policy([443] * len(SITES))))
    cli("policy", "set", "-f", str(DIRECTORY / "policy.json"))
    expiration = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + DURATION + 86400))

    def create_key(name: str) -> str:
        body: dict[str, Any] = {"reusable": True, "expiration": expiration}
        if name.startswith("tag:"):
            body["aclTags"] = [name]
        else:
            body["user"] = json.loads(request("v1/user", {"name": name}))["user"]["id"]
        return json.loads(request("v1/preauthkey", body))["preAuthKey"]["key"]

    keys = {name: create_key(name) for name in sorted({owner(node) for node in range(NODES)})}
    (DIRECTORY / "keys").write_text("".join(f"{keys[owner(node)]}\n" for node in range(NODES)))


class Day:
    def __init__(self) -> None:
        self.started = time.monotonic()
        self.latencies: dict[str, list[float]] = collections.defaultdict(list)
        self.failures: dict[str, list[str]] = collections.defaultdict(list)
        self.samples: list[dict[str, float]] = []
        self.ports = [443] * len(SITES)
        self.previous: dict[int, tuple[str, float, float]] = {}

    def elapsed(self) -> float:
        return time.monotonic() - self.started

    def repeat(self, task: Callable[[int], None], count: int, offset: float) -> None:
        """Runs a task at even intervals, but at most once a second. Skips the runs that a slow one overlaps."""
        count = min(count, DURATION)
        for number in range(count):
            delay = (number + offset) * DURATION / count - self.elapsed()
            if delay > -DURATION / count:
                time.sleep(max(delay, 0))
                task(number)

    def measure(self, name: str, attempt: Callable[[], object]) -> None:
        """Records the latency of an operation, including retries while a replica restarts."""
        started = time.monotonic()
        while True:
            try:
                attempt()
                self.latencies[name].append((time.monotonic() - started) * 1000)
                return
            except (OSError, http.client.HTTPException, subprocess.SubprocessError) as error:
                is_rejected = isinstance(error, urllib.error.HTTPError) and error.code < 500 and error.code != 429
                if is_rejected or time.monotonic() - started > TIMEOUT:
                    self.failures[name].append(describe(error))
                    print(f"{name} failed: {self.failures[name][-1]}", file=sys.stderr)
                    return
                time.sleep(0.15)

    def poll(self, _: int) -> None:
        for path in POLLED:
            name = "API: list all devices" if path == "devices" else "API: other reads"
            self.measure(name, lambda path=path: request(f"v2/tailnet/-/{path}"))

    def change_policy(self, number: int) -> None:
        """Changes the rules of one site, and every fourth time of all sites."""
        for site in SITES if number % 4 == 3 else [random.choice(SITES)]:
            self.ports[site] = 8000 + number
        self.measure("API: change the policy", lambda: request("v2/tailnet/-/acl", policy(self.ports)))

    def back_up(self, _: int) -> None:
        files = [str(DIRECTORY / "backup"), "--key-file", str(DIRECTORY / "backup.key")]
        self.measure("manual backup", lambda: cli("cluster", "snapshot", "save", *files, replica=random.choice(REPLICAS)))

    def sample(self, _: int) -> None:
        for replica in REPLICAS:
            directory = DIRECTORY / f"node{replica}"
            try:
                pid = (directory / "pid").read_text().strip()
                status = pathlib.Path(f"/proc/{pid}/status").read_text()
                memory = int(status.split("RssAnon:")[1].split()[0]) / 1024
                ticks = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[11:13]
            except (OSError, IndexError):
                # The replica is restarting.
                continue
            now, cpu = self.elapsed(), sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")
            previous = self.previous.get(replica)
            self.previous[replica] = (pid, now, cpu)
            if previous:
                percent = 100 * (cpu - (previous[2] if previous[0] == pid else 0)) / (now - previous[1])
                usage = {"memory_mib": memory, "cpu_percent": percent, "disk_mib": disk_mib(directory)}
                self.samples.append({"seconds": now, "replica": replica} | usage)

    def show_progress(self, _: int) -> None:
        latest = {sample["replica"]: sample for sample in self.samples}.values()
        values = {row[0]: " ".join(f"{sample[key]:.0f}" for sample in latest) for key, row in RESOURCES.items()}
        usage = "; ".join(f"{label}: {text}" for label, text in values.items())
        print(f"{self.elapsed():.0f} of {DURATION} s; {usage}", file=sys.stderr)


def describe(error: Exception) -> str:
    if isinstance(error, urllib.error.HTTPError):
        return f"{error.url}: {error}: {error.read().decode().strip()}"
    return f"{error} {getattr(error, 'stderr', None) or ''}".strip()


def disk_mib(directory: pathlib.Path) -> float:
    """Returns the size of a replica's files without its log output. Preallocated space would hide their growth."""
    size = 0
    for parent, _, names in os.walk(directory):
        for path in (pathlib.Path(parent, name) for name in names):
            try:
                size += 0 if path == directory / "log" else path.stat().st_size
            except FileNotFoundError:
                continue
    return size / 2**20


def run() -> None:
    day = Day()
    tasks = [
        (day.poll, POLLS, 0),
        (day.change_policy, POLICY_CHANGES, 0.5),
        (day.back_up, BACKUPS, 0.5),
        (day.sample, SAMPLES, 0.5),
        (day.show_progress, max(5, DURATION // 60), 0.99),
    ]
    with concurrent.futures.ThreadPoolExecutor(len(tasks)) as pool:
        for task in [pool.submit(day.repeat, *task) for task in tasks]:
            task.result()
    names = sorted({*day.latencies, *day.failures})
    operations = {name: summarize(day.latencies[name], len(day.failures[name])) for name in names}
    (DIRECTORY / "tools.json").write_text(json.dumps({"tools": operations, "samples": day.samples}))


def summarize(latencies: list[float], failed: int) -> dict[str, float]:
    ordered = sorted(latencies)
    quantiles = {f"p{p}_ms": ordered[len(ordered) * p // 100] for p in (50, 99) if ordered}
    return {"count": len(ordered), "failed": failed} | quantiles | ({"max_ms": ordered[-1]} if ordered else {})


def print_table(header: list[str], rows: list[list[Any]]) -> None:
    print(f"\n| {' | '.join(header)} |\n|---|{'--:|' * (len(header) - 1)}")
    for row in rows:
        cells = ["-" if cell is None else f"{cell:,.1f}" if isinstance(cell, float) else str(cell) for cell in row]
        print(f"| {' | '.join(cells)} |")


def print_resources(samples: list[dict[str, float]]) -> bool:
    """Prints each replica's usage over time. Returns true if CPU and disk usage have leveled off."""
    rows = []
    for key, (label, combine, factor, margin) in RESOURCES.items():
        for replica in REPLICAS:
            series = [(it["seconds"] / DURATION, it[key]) for it in samples if it["replica"] == replica]

            def between(start: float, end: float) -> float | None:
                values = [value for at, value in series if start <= at < end]
                return float(combine(values)) if values else None

            before, after = between(0.5, 0.75), between(0.75, 1)
            if before is None or after is None:
                growth, verdict = None, "no data"
            else:
                growth, verdict = after - before, "level" if after <= before * factor + margin else "growing"
            if key == "memory_mib":
                verdict = "see the trend"
            eighths = [between(n / 8, (n + 1) / 8) for n in range(8)]
            rows.append([f"{label}, replica {replica}", *eighths, growth, verdict])
    times = [f"{DURATION * n / 8 / 60:.3g} min" for n in range(1, 9)]
    print_table(["period until", *times, "fourth quarter minus third", "verdict"], rows)
    return all(row[-1] in ("level", "see the trend") for row in rows)


def print_heap_trend(samples: list[dict[str, float]]) -> bool:
    """Prints each heap's seasonal Theil-Sen slope, which peaks don't distort. Returns true if all are level.

    The last third has two backup intervals of a single day, or two of six days. Only samples at the same point of both are
    compared, because memory that rises within each of them and is freed at its end would otherwise count as growth.
    """
    rows = []
    season, tolerance = DURATION / 6, DURATION / min(SAMPLES, DURATION) / 2
    for replica in REPLICAS:
        last = [it for it in samples if it["replica"] == replica and it["seconds"] >= DURATION * 2 / 3]
        pairs = [(a, b) for a, b in itertools.combinations(last, 2) if abs(b["seconds"] - a["seconds"] - season) <= tolerance]
        if not pairs:
            rows.append([f"replica {replica}", None, None, None, "no data"])
            continue
        slope = statistics.median((b["memory_mib"] - a["memory_mib"]) / (b["seconds"] - a["seconds"]) for a, b in pairs)
        heap = statistics.median(it["memory_mib"] for it in last)
        growth = slope * DURATION / 3
        verdict = "level" if growth <= heap * HEAP_SHARE + HEAP_MARGIN_MIB else "growing"
        rows.append([f"replica {replica}", heap, f"{slope * 60:+.2f}", f"{100 * growth / heap:+.1f}", verdict])
    print_table(["heap in the last third", "median, MiB", "trend, MiB per minute", "growth, %", "verdict"], rows)
    return all(row[-1] == "level" for row in rows)


def report() -> None:
    swarm, tools = (json.loads((DIRECTORY / name).read_text()) for name in ["swarm.json", "tools.json"])
    day, connected = swarm["workday"], swarm["connect"]["nodes_with_all_peers"]
    print(f"\n{NODES} nodes for {DURATION} s, of which {connected} had all their peers at the start")
    operations = {
        "registration of a CI node": day["registration"],
        "wake or roam until the first map": day["reconnect"],
        "broken stream until the next map": day["recovery"],
        "endpoint update": day["update"],
        "a change reaches a peer": day["change"],
        "logout": day["logout"],
    } | tools["tools"]
    columns = ["count", "failed", "p50_ms", "p99_ms", "max_ms"]
    rows = [[name, *map(result.get, columns)] for name, result in operations.items()]
    print_table(["operation", "count", "failed", "p50, ms", "p99, ms", "max, ms"], rows)
    rows = []
    for group in ["always_connected", "sleeping"]:
        hourly = [day[group].get(f"{quantile}_kib_per_hour", 0.0) for quantile in ["p50", "p99"]]
        rows.append([group.replace("_", " "), day[group]["nodes"], *hourly, *(kib * DURATION / 3600 for kib in hourly)])
    print_table(["KiB received per node", "nodes", "per hour, p50", "p99", "whole run, p50", "p99"], rows)
    is_level = print_resources(tools["samples"])
    is_level &= print_heap_trend(tools["samples"])
    print(f"\nScheduled backups and archived changes use {disk_mib(DIRECTORY / 'backups'):.1f} MiB.")
    for complaint in swarm["complaints"]:
        print(f"warning: {complaint}")
    print("Memory, CPU and disk level off." if is_level else "Not everything levels off within this duration.")
    has_failures = connected < NODES or any(result["failed"] for result in operations.values())
    sys.exit(1 if has_failures else 0)


# A shared opener loads the trusted certificates only once.
OPENER = urllib.request.build_opener(urllib.request.HTTPSHandler(context=ssl.create_default_context()))
{"prepare": prepare, "run": run, "report": report}[sys.argv[1]]()
