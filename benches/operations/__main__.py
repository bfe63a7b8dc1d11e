"""Times every declared operation, command and console page at a usual size and at ten times that.

Usage: benches/operations BINARY WORK_DIRECTORY (run it through "tools/bench operations")
"""

import contextlib
import json
import os
import pathlib
import shutil
import sys
import time
from collections.abc import Iterator

import cases
import sink
from browser import Browser
from declared import Declared, skipped
from network import Network
from report import Row, print_table
from server import Cost, Failed, Server
from tailnet import Tailnet

BINARY, WORK = os.path.abspath(sys.argv[1]), pathlib.Path(sys.argv[2])
SCALES = [1, 10]
SEED = int(os.environ.get("SEED", "1"))
RUNS = int(os.environ.get("RUNS", "2"))
CLOCK = os.environ.get("CLOCK")
STEPS = os.environ.get("STEPS", "")
JUDGES_WALL_TIME = not CLOCK
# A scheduled backup starts five seconds after the server, and would count toward some step.
STARTUP_TASKS_SECONDS = 7
problems: list[str] = []


def generated(scale: int) -> pathlib.Path:
    """Returns the directory of a stopped server that has the data."""
    directory = pathlib.Path(os.environ.get("CACHE", WORK), f"{scale}-{SEED}").absolute()
    if not (directory / "values.json").exists():
        print(f"generating {500 * scale} nodes", file=sys.stderr)
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        with contextlib.closing(Server(BINARY, directory)) as server:
            (directory / "values.json").write_text(json.dumps(Tailnet(server, scale, SEED).generate()))
    return directory


class Bench:
    """A server with the data of one size. Each has its own network namespace, so that both can run at once."""

    def __init__(self, scale: int, stack: contextlib.ExitStack) -> None:
        self.nodes, directory = 500 * scale, WORK / f"run-{scale}"
        self.network = stack.enter_context(contextlib.closing(Network()))
        shutil.rmtree(directory, ignore_errors=True)
        shutil.copytree(generated(scale), directory, ignore=shutil.ignore_patterns("socket"))
        self.server = stack.enter_context(contextlib.closing(Server(BINARY, directory)))
        browser = stack.enter_context(contextlib.closing(Browser(directory / "browser")))
        stack.callback(self.network.enter)
        sinks = {"sink": f"http://127.0.0.1:{sink.start(sink.Http)}/", "smtp_port": str(sink.start(sink.Smtp))}
        self.runner = cases.Runner(self.server, browser, json.loads((directory / "values.json").read_text()) | sinks)

    def run(self, step: cases.Step) -> Cost | None:
        self.network.enter()
        self.server.wait_until_idle()
        try:
            return self.runner.run(step)
        except Failed as error:
            problems.append(f"{step.place}: {step!s:.100} failed with {self.nodes} nodes: {str(error).strip()}")
            return None


def measure() -> Iterator[Row]:
    """Runs each step at both sizes in turn, because a virtual machine's speed can change within a minute."""
    with contextlib.ExitStack() as stack:
        benches = [Bench(scale, stack) for scale in SCALES]
        print("measuring", file=sys.stderr)
        declared, steps = Declared(benches[-1].server), list(cases.read())
        steps = declared.simple_reads(steps) + steps
        problems.extend(f"{name} has no case in benches/operations/cases" for name in declared.missing(steps))
        problems.extend(f"{name} is skipped, but does not exist" for name in skipped(steps) if name not in declared.patterns)
        time.sleep(STARTUP_TASKS_SECONDS)
        for step in cases.select(steps, STEPS):
            if step.verb == "skip":
                continue
            usual, large = (bench.run(step) for bench in benches)
            if usual and large and step.mode != "setup" and step.verb != "file":
                yield Row(step, usual, large)


def compare() -> list[Row]:
    """Other work can only add to a measurement, so each size counts with its lowest costs."""
    best: dict[cases.Step, Row] = {}
    for _ in range(RUNS):
        for step, usual, large in measure():
            known = best.get(step, Row(step, usual, large))
            best[step] = Row(step, Cost(*map(min, usual, known.usual)), Cost(*map(min, large, known.large)))
        if problems or CLOCK == "none":
            break
    return list(best.values())


rows = compare()
print_table(rows, JUDGES_WALL_TIME)
print("\n| Not measured | Reason |\n|---|---|")
for name, reason in skipped(list(cases.read())).items():
    print(f"| `{name}` | {reason} |")
print(*(f"\nFAILED: {it}" for it in dict.fromkeys(problems)), sep="")
exceeding = sum(row.excess(JUDGES_WALL_TIME) > 1 for row in rows)
print(f"{len(rows)} steps measured, {exceeding} over the limit, {len(set(problems))} failed")
sys.exit(1 if problems or exceeding and CLOCK != "none" else 0)
