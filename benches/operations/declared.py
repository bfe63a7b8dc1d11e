"""Lists what the product declares, so that nothing can be added without a case."""

import pathlib
import re
import subprocess

from cases import Step
from server import Server

ROUTES = pathlib.Path(__file__).parents[2] / "src/edge/console/assets/shell/routes.js"


def operations(server: Server) -> dict[str, str]:
    found = {}
    for version in ["v1", "v2"]:
        for path, methods in server.ok({}, "GET", f"/api/{version}/openapi.json")["paths"].items():
            found |= {f"{method.upper()} {path.removeprefix('/api/')}": None for method in methods}
    # SCIM has no OpenAPI document, but lists its resources.
    token = server.call("POST", "v1/scim", {"domain": "declared.example"})["token"]
    for resource in server.ok({"Authorization": f"Bearer {token}"}, "GET", "/scim/v2/ResourceTypes")["Resources"]:
        path = f"/scim/v2{resource['endpoint']}"
        found |= dict.fromkeys([f"GET {path}", f"POST {path}", *(f"{it} {path}/{{id}}" for it in ["GET", "PUT", "PATCH", "DELETE"])])
    server.call("DELETE", "v1/scim/declared.example")
    return {name: re.sub(r"\{\w+\}", "[^/? ]+", name) + "([? ].*)?" for name in found}


def commands(server: Server) -> dict[str, str]:
    directory = server.directory / "declared"
    subprocess.run([*server.command, "generate", "reference", directory], check=True, capture_output=True)
    names = re.findall(r"^#+ quorumscale((?: [a-z][a-z0-9-]*)+)", (directory / "commands.md").read_text(), re.M)
    return {f"${name}": rf"\$( --tailnet \S+)?{name}( .*)?" for name in names if not any(it.startswith(f"{name} ") for it in names)}


def pages() -> dict[str, str]:
    return {f"page #/{path}": f"page #/{path}([/?].*)?" for path in re.findall(r'^    path: "(.*)",', ROUTES.read_text(), re.M)}


class Declared:
    def __init__(self, server: Server) -> None:
        self.patterns = {name: re.compile(it) for name, it in (operations(server) | commands(server) | pages()).items()}

    def name_of(self, step: Step) -> str | None:
        """Returns the name of what a step runs. As in the router, a literal path takes precedence."""
        names = [name for name, pattern in self.patterns.items() if pattern.fullmatch(f"{step.verb} {step.text}")]
        return min(names, key=lambda name: name.count("{"), default=None)

    def simple_reads(self, steps: list[Step]) -> list[Step]:
        """Returns a step for each read without parameters that no step covers or skips."""
        paths = (name.removeprefix("GET ").replace("{tailnet}", "-") for name in self.missing(steps) if name.startswith("GET "))
        return [Step(path, None, None, "GET", path, None) for path in paths if "{" not in path]

    def missing(self, steps: list[Step]) -> list[str]:
        covered = {self.name_of(step) for step in steps if step.mode != "setup"} | skipped(steps).keys()
        return [name for name in self.patterns if name not in covered]


def skipped(steps: list[Step]) -> dict[str, str]:
    """Returns the reason for each skipped name."""
    lists = (step.text.split(": ", 1) for step in steps if step.verb == "skip")
    return {name: reason for names, reason in lists for name in names.split(", ")}
