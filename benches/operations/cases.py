"""Reads and runs the files in cases/. Each line is a step, and the steps run in order on one server.

    METHOD PATH [JSON]    A request. The path omits "/api/".
    $ ARGUMENTS           A command, which runs in the server's directory.
    page FRAGMENT         A console page.
    file NAME TEXT        A file for later commands.
    skip NAME, ...: WHY   Operations, commands or pages that cannot run here.

A step can start with "setup", which is not measured, or with "exempt", which has no time limit because it derives a key
or imports in bulk. A request can then continue with "as CALLER". A step can end with "-> NAME=SOURCE ...", which saves a
part of its response for later steps, as $NAME and as the JSON string $NAME_json. A name with a dot is a file instead.
The source is a path in the JSON, a /regular expression/ with one group, or * for everything.
"""

import dataclasses
import json
import pathlib
import re
import shlex
import string
import subprocess
import uuid
from collections.abc import Iterator

from browser import Browser
from server import Cost, Failed, Server

STEP = re.compile(r"(?:(setup|exempt) )?(?:as (\w+) )?(\S+) (.*?)(?: -> (.*))?")


@dataclasses.dataclass(frozen=True)
class Step:
    place: str
    mode: str | None
    caller: str | None
    verb: str
    text: str
    saves: str | None

    def __str__(self) -> str:
        return f"{self.verb} {self.text}" + (f" as {self.caller}" if self.caller else "")


def read() -> Iterator[Step]:
    for path in sorted(pathlib.Path(__file__).with_name("cases").iterdir()):
        for number, line in enumerate(path.read_text().splitlines(), 1):
            if line and not line.startswith("#"):
                if not (found := STEP.fullmatch(line)):
                    raise ValueError(f"{path}:{number}: invalid step")
                yield Step(f"{path.name}:{number}", *found.groups())


def select(steps: list[Step], pattern: str) -> list[Step]:
    """Returns the steps that match a regular expression, and as setup, those that save their values and files."""
    selected: list[Step] = []
    needed: set[str] = set()
    for step in reversed(steps):
        saved = {step.text.split()[0]} if step.verb == "file" else {it.split("=")[0] for it in (step.saves or "").split()}
        matches = re.search(pattern, str(step))
        if matches or saved & needed:
            selected.append(step if matches else dataclasses.replace(step, mode="setup"))
            values = {name.removesuffix("_json") for name in string.Template(step.text).get_identifiers()}
            needed = needed - saved | values | {word for word in step.text.split() if "." in word} | {f"{step.caller}_key"}
    return selected[::-1]


def extract(text: str, source: str) -> str:
    if source == "*":
        return text
    if source.startswith("/"):
        if not (found := re.search(source[1:-1], text)):
            raise Failed(f"{source} is not in {text:.300}")
        return found[1]
    try:
        value = json.loads(text)
        for part in source.split("."):
            value = value[int(part) if isinstance(value, list) else part]
    except (ValueError, LookupError) as error:
        raise Failed(f"{source} is not in {text:.300}") from error
    return value if isinstance(value, str) else json.dumps(value)


class Runner:
    def __init__(self, server: Server, browser: Browser, values: dict[str, str]) -> None:
        self.server, self.browser, self.values, self.response = server, browser, values, ""

    def run(self, step: Step) -> Cost:
        try:
            text = string.Template(step.text).substitute(self.values)
            credential = self.values[f"{step.caller}_key" if step.caller else "key"]
        except KeyError as error:
            raise Failed(f"no earlier step has saved {error}") from error
        match step.verb:
            case "$":
                cost = self.server.measure(lambda: self.command(text))
            case "file":
                name, content = text.split(" ", 1)
                cost = self.server.measure(lambda: (self.server.directory / name).write_text(content))
            case "page":
                self.browser.prepare(credential)
                self.server.wait_until_idle()
                cost = self.server.measure(lambda: self.browser.open(text), self.browser.script_ms)
                self.browser.leave()
            case method:
                cost = self.server.measure(lambda: self.request(credential, method, *text.split(" ", 1)))
        for name, source in (it.split("=", 1) for it in (step.saves or "").split()):
            value = extract(self.response, source)
            if "." in name:
                (self.server.directory / name).write_text(value)
            else:
                self.values |= {name: value, f"{name}_json": json.dumps(value)}
        return cost

    def command(self, text: str) -> int:
        command = [*self.server.command, "--force", *shlex.split(text)]
        done = subprocess.run(command, cwd=self.server.directory, capture_output=True, text=True, stdin=subprocess.DEVNULL)
        if done.returncode:
            raise Failed(f"{done.stderr or done.stdout:.300}")
        self.response = done.stdout
        return len(done.stdout.encode())

    def request(self, credential: str, method: str, path: str, body: str | None = None) -> int:
        # A session's credential is its cookie.
        headers = {"Cookie": credential} if "=" in credential else {"Authorization": f"Bearer {credential}"}
        # The console and the CLI send this with every write, which makes the server store the response.
        headers |= {} if method == "GET" else {"Idempotency-Key": uuid.uuid4().hex}
        headers |= {"Content-Type": "application/x-www-form-urlencoded"} if body and body[0] not in "{[" else {}
        response = self.server.send(headers, method, path if path.startswith("/") else f"/api/{path}", body and body.encode())
        if response.status >= 300:
            raise Failed(f"{response.status} {response.text:.300}")
        self.response = response.text
        if cookies := response.headers.get_all("Set-Cookie"):
            self.response = json.dumps({"cookie": "; ".join(it.split(";")[0] for it in cookies)})
        return int(response.headers.get("Content-Length") or len(response.text))
