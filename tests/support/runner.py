#!/usr/bin/env python3
"""Runs the tests of the programs in Cargo's JSON messages, which are read from standard input.

Slow tests run in their own processes. Most of them wait for elections or clients, so more of them start for as long as
the processors have idle time. Tests without deadlines and batches of quick tests fill the gaps that remain.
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
import threading
import time
import zlib
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

ISOLATED = str(Path(__file__).resolve().parents[2] / "tools/isolated")
CORES = len(os.sched_getaffinity(0))
# Waiting tests can all become busy at once, and must still meet their deadlines.
MAX_LONG_JOBS = min(6 * CORES, 32)
MIN_IDLE_SHARE = 0.15
# These handle thousands of nodes or dozens of stock clients at once, and time out if other tests share the processors.
RUN_ALONE = {
    "certificates::concurrent_certificate_orders",
    "import_large::imports_10k_nodes_atomically",
    "registrations::registrations_survive_leader_kill",
    "registrations::single_use_key_admits_one_of_1000",
    "streams::graceful_stop_drains_1000_streams",
    "streams::stopping_all_replicas_is_fast",
}
# These only compute, so they can wait for idle time however long they take.
NO_DEADLINES = ("state_rules ", "quorumscale_policy ", "quorumscale_simulation runner::", "quorumscale_simulation world::")
# The seconds that each test takes, except for quick ones. They only affect the order, so they needn't be current.
ESTIMATES = Path(__file__).with_name("durations.json")
HEAVY_TESTS = Path(__file__).with_name("heavy-tests")
# Quick tests are over before they could make another test miss a deadline.
QUICK_SECONDS = 0.5
# Creating a process and a network namespace takes longer than most quick tests do.
BATCH_SIZE = 16
POLL_INTERVAL_SECONDS = 0.05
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


def find_tests(filters: list[str], also: list[str], include_ignored: bool) -> tuple[list[Test], int]:
    """Returns the tests to run, and the number of ignored ones. `also` names ignored tests that run anyway."""
    tests, skipped = [], 0
    for message in map(json.loads, sys.stdin):
        if not message.get("executable") or not message["profile"]["test"]:
            continue
        executable, directory = message["executable"], Path(message["manifest_path"]).parent
        ignored = [] if include_ignored else list_tests(executable, "--ignored")
        for name in list_tests(executable):
            test = Test(message["target"]["name"], executable, directory, name)
            if filters and not any(text in str(test) for text in filters):
                continue
            if name in ignored and name.split("::")[-1] not in also:
                skipped += 1
            else:
                tests.append(test)
    return tests, skipped


def split_heavy(tests: list[Test], listing: Path) -> tuple[list[Test], list[Test]]:
    """Returns the tests that the file doesn't list, and those that it does."""
    lines = [line for line in listing.read_text().splitlines() if line and not line.startswith("#")]
    heavy = [test for test in tests if any(line in str(test) for line in lines)]
    return [test for test in tests if test not in heavy], heavy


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
    """A process that runs tests of one program, one after another."""

    any_exited = threading.Event()

    def __init__(self, tests: list[Test], prefix: list[str], fills_gap: bool = False) -> None:
        self.tests, self.fills_gap = tests, fills_gap
        self.started, self.log = time.monotonic(), tempfile.TemporaryFile()
        options = ["--include-ignored", "--nocapture", "--test-threads=1", "--exact"]
        self.process = subprocess.Popen(
            [*prefix, tests[0].executable, *options, *(test.name for test in tests)],
            cwd=tests[0].directory,
            stdin=subprocess.DEVNULL,
            stdout=self.log,
            stderr=self.log,
            start_new_session=True,
        )
        if fills_gap:
            # Its time then counts as idle, so it does not keep longer tests from starting.
            niceness = 10 if all(str(test).startswith(NO_DEADLINES) for test in tests) else 1
            os.setpriority(os.PRIO_PGRP, self.process.pid, min(os.nice(0) + niceness, 19))
        threading.Thread(target=self.watch, daemon=True).start()

    def watch(self) -> None:
        self.process.wait()
        Job.any_exited.set()

    def is_over(self) -> bool:
        return self.process.returncode is not None or self.seconds() > TIMEOUT_SECONDS

    def seconds(self) -> float:
        return time.monotonic() - self.started

    def finish(self) -> dict[str, str]:
        """Kills the remaining processes, and returns the output of the tests that failed."""
        status = self.process.poll()
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        with self.log:
            self.log.seek(0)
            output = self.log.read().decode(errors="replace")
        if status == 0 and f"test result: ok. {len(self.tests)} passed" in output:
            return {}
        if status is None:
            output += f"\ntimed out after {TIMEOUT_SECONDS} s"
        named = output.rpartition("\nfailures:\n")[2].split() if "\ntest result: FAILED." in output else []
        # If the process crashed or hung, there is no summary, and none of its tests counts as passed.
        failed = [test for test in self.tests if test.name in named] or self.tests
        return {str(test): output[max(output.find(f"test {test.name} ... "), 0) :] for test in failed}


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


def in_batches(tests: list[Test], size: int) -> list[list[Test]]:
    programs = (list(group) for _, group in groupby(tests, key=lambda test: test.executable))
    return [program[start : start + size] for program in programs for start in range(0, len(program), size)]


def run(tests: list[Test], durations: dict[str, float], max_jobs: int, batch_size: int) -> dict[str, str]:
    """Runs the tests, longest first, and returns the output of those that failed."""

    def expected_seconds(test: Test) -> float:
        return durations.get(str(test), 0)

    def is_quick(test: Test) -> bool:
        return expected_seconds(test) < QUICK_SECONDS and test.name not in RUN_ALONE

    fillers = in_batches([test for test in tests if is_quick(test)], batch_size)
    # The tests of one module tend to be all busy or all waiting, so mix them.
    slow = sorted((test for test in tests if not is_quick(test)), key=lambda test: zlib.crc32(str(test).encode()))
    slow.sort(key=lambda test: (test.name in RUN_ALONE, expected_seconds(test)))
    fillers += [[test] for test in slow if str(test).startswith(NO_DEADLINES)]
    slow = [test for test in slow if not str(test).startswith(NO_DEADLINES)]
    prefix, limit = isolate(), JobLimit(min(max_jobs, MAX_LONG_JOBS))
    jobs: list[Job] = []
    failures, finished = {}, 0
    try:
        while slow or fillers or jobs:
            counted = [job.tests[0].name for job in jobs if not job.fills_gap]
            has_gap = len(jobs) < max_jobs and len(jobs) - len(counted) < CORES
            if (slow or fillers) and len(counted) < limit.current(len(counted)) and RUN_ALONE.isdisjoint(counted):
                jobs.append(Job([slow.pop()] if slow else fillers.pop(), prefix))
                continue
            if fillers and has_gap and has_idle_processor():
                jobs.append(Job(fillers.pop(), prefix, fills_gap=True))
            Job.any_exited.wait(POLL_INTERVAL_SECONDS)
            Job.any_exited.clear()
            for job in [job for job in jobs if job.is_over()]:
                jobs.remove(job)
                # The tests of a slow batch run separately next time, which shows which of them are slow.
                seconds = job.seconds() / len(job.tests)
                failed = job.finish()
                failures |= failed
                if failed:
                    print(max(failed.values(), key=len))
                for test in job.tests:
                    durations[str(test)], finished = seconds, finished + 1
                    progress = f"{finished}/{len(tests)}, {test.program}, {seconds:.1f} s"
                    print(f"test {test.name} ... {'FAILED' if str(test) in failed else 'ok'} ({progress})")
                sys.stdout.flush()
    finally:
        for job in jobs:
            job.finish()
    return failures


def main() -> None:
    parser = argparse.ArgumentParser(prog="tools/test", description=__doc__)
    parser.add_argument("filters", nargs="*", help="run only the tests whose program or name contains one of these")
    parser.add_argument("--jobs", type=int, default=MAX_LONG_JOBS + CORES, help="the maximum number of concurrent tests")
    parser.add_argument("--also", default="", help="the function names of ignored tests to run")
    parser.add_argument("--include-ignored", action="store_true", help="run ignored tests too, each in its own process")
    parser.add_argument("--heavy", choices=["skip", "only"], help="skip the heavy tests, or run only them")
    parser.add_argument("--heavy-list", type=Path, default=HEAVY_TESTS, help="the file that lists the heavy tests")
    parser.add_argument("--durations", type=Path, required=True, help="the file that remembers how long each test took")
    parser.add_argument("--update-estimates", action="store_true", help=f"afterward, rewrite {ESTIMATES.name} from that file")
    options = parser.parse_args()
    if options.jobs < 1:
        parser.error(f"--jobs must be at least 1, not {options.jobs}")
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit("interrupted"))

    started = time.monotonic()
    tests, ignored = find_tests(options.filters, options.also.split(), options.include_ignored)
    light, heavy = split_heavy(tests, options.heavy_list)
    tests = {"skip": light, "only": heavy}.get(options.heavy, tests)
    if not tests:
        sys.exit(f"error: no test matches {' '.join(options.filters)!r}, except for {ignored} ignored ones (see --also)")
    durations = json.loads(ESTIMATES.read_text())
    if options.durations.exists():
        durations |= json.loads(options.durations.read_text())
    # Only a test that has its own process can be timed, and ignored tests are slow but have no estimates.
    batch_size = 1 if options.update_estimates or options.include_ignored else BATCH_SIZE
    failures = run(tests, durations, options.jobs, batch_size)
    options.durations.write_text(json.dumps(durations))
    if options.update_estimates:
        names = sorted(durations if options.filters or options.heavy else map(str, tests))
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
    if options.heavy == "skip":
        print(f"\n{len(heavy)} heavy tests did not run. To include them: make test ALL=1")
    print(f"\ntest result: {'FAILED' if failures else 'ok'}. {counts}; finished in {time.monotonic() - started:.0f}s")
    if failures:
        sys.exit("error: some tests failed. To run one again, use: tools/test NAME")


if __name__ == "__main__":
    main()
