#!/usr/bin/env python3
"""Runs each test of the programs in Cargo's JSON messages, which are read from standard input, in its own process.

Most tests wait for elections or clients, so more of them start for as long as the processors have idle time.
Quick tests fill the gaps that remain.
"""

import argparse
import contextlib
import json
import math
import os
import signal
import subprocess
import sys
import tempfile
import time
import zlib
from dataclasses import dataclass
from pathlib import Path

ISOLATED = str(Path(__file__).resolve().parents[2] / "tools/isolated")
CORES = len(os.sched_getaffinity(0))
# Waiting tests can all become busy at once, and must still meet their deadlines.
MAX_LONG_JOBS = min(6 * CORES, 32)
MIN_IDLE_SHARE = 0.15
# These handle thousands of nodes at once, and time out if other tests share the processors.
RUN_ALONE = {
    "import_large::imports_10k_nodes_atomically",
    "registrations::registrations_survive_leader_kill",
    "registrations::single_use_key_admits_one_of_1000",
    "streams::graceful_stop_drains_1000_streams",
    "streams::stopping_all_replicas_is_fast",
}
# The seconds that each test takes, except for quick ones. They only affect the order, so they needn't be current.
ESTIMATES = Path(__file__).with_name("durations.json")
# Quick tests are over before they could make another test miss a deadline.
QUICK_SECONDS = 0.5
ADJUST_INTERVAL_SECONDS = 0.25
TIMEOUT_SECONDS = 900


@dataclass
class Test:
    program: str
    executable: str
    directory: Path
    name: str

    def __str__(self) -> str:
        return f"{self.program} {self.name}"


def list_tests(executable: str, *options: str) -> list[str]:
    lines = subprocess.check_output([executable, "--list", *options], text=True).splitlines()
    return [line.removesuffix(": test") for line in lines if line.endswith(": test")]


def find_tests(filters: list[str], also: list[str]) -> tuple[list[Test], int]:
    """Returns the tests to run, and the number of ignored ones. `also` names ignored tests that run anyway."""
    tests, skipped = [], 0
    for message in map(json.loads, sys.stdin):
        if not message.get("executable") or not message["profile"]["test"]:
            continue
        executable, directory = message["executable"], Path(message["manifest_path"]).parent
        ignored = list_tests(executable, "--ignored")
        for name in list_tests(executable):
            test = Test(message["target"]["name"], executable, directory, name)
            if filters and not any(text in str(test) for text in filters):
                continue
            if name in ignored and name.split("::")[-1] not in also:
                skipped += 1
            else:
                tests.append(test)
    return tests, skipped


def isolate() -> list[str]:
    """Returns the command that gives a test its own network, with no route out."""
    # Running tools/isolated for each test would take longer than most tests do, so only its environment is used.
    probe = subprocess.run([ISOLATED, "env", "-0"], capture_output=True, check=False)
    if probe.returncode != 0:
        print("warning: this user cannot create network namespaces, so the tests share this machine's network")
        return []
    os.environb.clear()
    os.environb.update(variable.split(b"=", 1) for variable in probe.stdout.split(b"\0") if variable)
    start_loopback = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    if os.getuid() == 0:
        return ["unshare", "--net", *start_loopback]
    # The user is root in the new namespace, but PostgreSQL and the tests of file permissions must not be.
    drop_root = ["unshare", f"--map-user={os.getuid()}", f"--map-group={os.getgid()}"]
    return ["unshare", "--net", "--map-root-user", *start_loopback, *drop_root]


class Job:
    def __init__(self, test: Test, prefix: list[str], fills_gap: bool = False) -> None:
        self.test, self.fills_gap = test, fills_gap
        self.started, self.log = time.monotonic(), tempfile.TemporaryFile()
        self.process = subprocess.Popen(
            [*prefix, test.executable, "--include-ignored", "--exact", test.name, "--nocapture"],
            cwd=test.directory,
            stdin=subprocess.DEVNULL,
            stdout=self.log,
            stderr=self.log,
            start_new_session=True,
        )
        if fills_gap:
            # Its time then counts as idle, so it does not keep longer tests from starting.
            os.setpriority(os.PRIO_PGRP, self.process.pid, min(os.nice(0) + 1, 19))

    def seconds(self) -> float:
        return time.monotonic() - self.started

    def is_over(self) -> bool:
        return self.process.poll() is not None or self.seconds() > TIMEOUT_SECONDS

    def finish(self) -> str | None:
        """Kills the test's remaining processes, and returns its output if it failed."""
        status = self.process.poll()
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        with self.log:
            self.log.seek(0)
            output = self.log.read().decode(errors="replace")
        if status is None:
            return f"{output}\ntimed out after {TIMEOUT_SECONDS} s"
        return None if status == 0 and "test result: ok. 1 passed" in output else output


class JobLimit:
    """The number of concurrent tests, which follows the processors' idle time."""

    def __init__(self, maximum: int) -> None:
        self.maximum, self.value = maximum, min(CORES, maximum)
        self.adjusted, self.idle = time.monotonic(), idle_seconds()

    def current(self, running: int) -> int:
        elapsed = time.monotonic() - self.adjusted
        if elapsed >= ADJUST_INTERVAL_SECONDS:
            idle = idle_seconds()
            has_room = (idle - self.idle) / (elapsed * CORES) > MIN_IDLE_SHARE
            self.value = min(self.maximum, max(CORES, running + 1 if has_room else self.value - 1))
            self.adjusted, self.idle = time.monotonic(), idle
        return self.value


def idle_seconds() -> float:
    """Returns the time that our processors have spent idle, or on low-priority work such as CI's linters."""
    ours = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    rows = (line.split() for line in Path("/proc/stat").read_text().splitlines())
    return sum(int(row[2]) + int(row[4]) for row in rows if row[0] in ours) / os.sysconf("SC_CLK_TCK")


def has_idle_processor() -> bool:
    runnable = int(Path("/proc/loadavg").read_text().split()[3].split("/")[0])
    # One of them is this program, which is about to sleep.
    return runnable - 1 < CORES


def run(tests: list[Test], durations: dict[str, float], max_jobs: int) -> dict[str, str]:
    """Runs the tests, longest first, and returns the output of those that failed."""

    def expected_seconds(test: Test) -> float:
        return durations.get(str(test), 0)

    # The tests of one module tend to be all busy or all waiting, so mix them.
    queue = sorted(tests, key=lambda test: zlib.crc32(str(test).encode()))
    queue.sort(key=expected_seconds)
    queue.sort(key=lambda test: test.name in RUN_ALONE)
    prefix, limit = isolate(), JobLimit(min(max_jobs, MAX_LONG_JOBS))
    jobs: list[Job] = []
    failures = {}
    try:
        while queue or jobs:
            counted = [job.test.name for job in jobs if not job.fills_gap]
            has_gap = len(jobs) < max_jobs and len(jobs) - len(counted) < CORES
            if queue and len(counted) < limit.current(len(counted)) and RUN_ALONE.isdisjoint(counted):
                jobs.append(Job(queue.pop(), prefix))
                continue
            if queue and has_gap and expected_seconds(queue[0]) < QUICK_SECONDS and has_idle_processor():
                jobs.append(Job(queue.pop(0), prefix, fills_gap=True))
            time.sleep(0.005)
            for job in [job for job in jobs if job.is_over()]:
                jobs.remove(job)
                durations[str(job.test)] = job.seconds()
                if (output := job.finish()) is not None:
                    failures[str(job.test)] = output
                    print(output)
                progress = f"{len(tests) - len(queue) - len(jobs)}/{len(tests)}, {job.test.program}, {job.seconds():.1f} s"
                print(f"test {job.test.name} ... {'ok' if output is None else 'FAILED'} ({progress})", flush=True)
    finally:
        for job in jobs:
            job.finish()
    return failures


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/test", description=__doc__)
    parser.add_argument("filters", nargs="*", help="run only the tests whose program or name contains one of these")
    parser.add_argument("--jobs", type=int, default=MAX_LONG_JOBS + CORES, help="the maximum number of concurrent tests")
    parser.add_argument("--also", default="", help="the function names of ignored tests to run")
    parser.add_argument("--durations", type=Path, required=True, help="the file that remembers how long each test took")
    parser.add_argument("--update-estimates", action="store_true", help=f"afterward, rewrite {ESTIMATES.name} from that file")
    options = parser.parse_args()
    if options.jobs < 1:
        parser.error(f"--jobs must be at least 1, not {options.jobs}")
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit("interrupted"))

    started = time.monotonic()
    tests, ignored = find_tests(options.filters, options.also.split())
    if not tests:
        sys.exit(f"error: no test matches {' '.join(options.filters)!r}, except for {ignored} ignored ones (see --also)")
    durations = json.loads(ESTIMATES.read_text())
    if options.durations.exists():
        durations |= json.loads(options.durations.read_text())
    failures = run(tests, durations, options.jobs)
    options.durations.write_text(json.dumps(durations))
    if options.update_estimates:
        names = sorted(durations if options.filters else map(str, tests))
        slow = {name: math.ceil(durations[name]) for name in names if durations[name] >= QUICK_SECONDS}
        ESTIMATES.write_text(json.dumps(slow, indent=0) + "\n")
    # Thousands of lines can follow a failure, so its message is repeated here.
    for name, output in failures.items():
        start = output.find(" panicked at ")
        print(f"\nFAILED: {name}\n{output[start : start + 1500] if start >= 0 else output[-1500:]}")
    # Logs are often cut from the top, so the last lines name every failure.
    if failures:
        print("\nfailures:")
    for name in failures:
        print(f"test {name.partition(' ')[2]} ... FAILED")
    counts = f"{len(tests) - len(failures)} passed; {len(failures)} failed; {ignored} ignored"
    print(f"\ntest result: {'FAILED' if failures else 'ok'}. {counts}; finished in {time.monotonic() - started:.0f}s")
    if failures:
        sys.exit("error: some tests failed. To run one again, use: tools/test NAME")


if __name__ == "__main__":
    main()
