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

import cases
import sink
from browser import Browser
from declared import Declared, skipped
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
SINKS = {"sink": f"http://127.0.0.1:{sink.start(sink.Http)}/", "smtp_port": str(sink.start(sink.Smtp))}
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


def measure(scale: int) -> dict[cases.Step, Cost]:
    directory, costs = WORK / f"run-{scale}", {}
    shutil.rmtree(directory, ignore_errors=True)
    shutil.copytree(generated(scale), directory, ignore=shutil.ignore_patterns("socket"))
    print(f"measuring with {500 * scale} nodes", file=sys.stderr)
    with contextlib.closing(Server(BINARY, directory)) as server, contextlib.closing(Browser(directory / "browser")) as browser:
        declared, steps = Declared(server), list(cases.read())
        steps = declared.simple_reads(steps) + steps
        problems.extend(f"{name} has no case in benches/operations/cases" for name in declared.missing(steps))
        problems.extend(f"{name} is skipped, but does not exist" for name in skipped(steps) if name not in declared.patterns)
        runner = cases.Runner(server, browser, json.loads((directory / "values.json").read_text()) | SINKS)
        time.sleep(STARTUP_TASKS_SECONDS)
        server.wait_until_idle()
        for step in cases.select(steps, STEPS):
            if step.verb == "skip":
                continue
            try:
                cost = runner.run(step)
            except Failed as error:
                problems.append(f"{step.place}: {step!s:.100} failed with {500 * scale} nodes: {str(error).strip()}")
                continue
            if step.mode != "setup" and step.verb != "file":
                costs[step] = cost
    return costs


def compare() -> list[Row]:
    """Other work can only add to a measurement, so a step must exceed a limit in every run."""
    best: list[dict[cases.Step, Cost]] = [{} for _ in SCALES]
    for _ in range(RUNS):
        for scale, costs in zip(SCALES, best):
            costs |= {step: Cost(*map(min, cost, costs.get(step, cost))) for step, cost in measure(scale).items()}
        usual, large = best
        rows = [Row(step, usual[step], cost) for step, cost in large.items() if step in usual]
        if problems or CLOCK == "none" or all(row.excess(JUDGES_WALL_TIME) <= 1 for row in rows):
            break
    return rows


rows = compare()
print_table(rows, JUDGES_WALL_TIME)
print("\n| Not measured | Reason |\n|---|---|")
for name, reason in skipped(list(cases.read())).items():
    print(f"| `{name}` | {reason} |")
print(*(f"\nFAILED: {it}" for it in dict.fromkeys(problems)), sep="")
exceeding = sum(row.excess(JUDGES_WALL_TIME) > 1 for row in rows)
print(f"{len(rows)} steps measured, {exceeding} over the limit, {len(set(problems))} failed")
sys.exit(1 if problems or exceeding and CLOCK != "none" else 0)
