"""Hooks that give `schemathesis` information that the OpenAPI document cannot express."""

import hashlib
import ipaddress
import os
import re
import subprocess
from urllib.parse import urlencode

import schemathesis
from hypothesis import strategies


@schemathesis.auth()
class Key:
    """Provides an API key, and replaces it whenever the run deletes or revokes it."""

    def get(self, case, context):
        command = [os.environ["QUORUMSCALE"], "-c", os.environ["QUORUMSCALE_CONFIG"], "apikeys", "create"]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()

    def set(self, case, key, context):
        case.headers["Authorization"] = f"Bearer {key}"


@schemathesis.hook
def filter_case(context: schemathesis.HookContext, case: schemathesis.Case) -> bool:
    """Skips very long queries, which the HTTP server refuses with 431 before they reach an operation."""
    return not isinstance(case.query, dict) or len(urlencode(case.query, doseq=True, errors="replace")) < 6000


# Replacements for the IDs of resources that must last for the whole run. A dictionary in settled.toml is not enough,
# because links and generated values bypass it. Node 9 is tagged, so it outlasts any user.
SPARES: dict[tuple[str, str], dict[str, str]] = {
    ("POST", "/user/{id}/offboard"): {"1": "3", "2": "3"},
    ("POST", "/node/{nodeId}/user"): {"9": "13"},
    ("POST", "/node/{nodeId}/reject"): {"9": "13"},
    ("DELETE", "/node/{nodeId}"): {"9": "13"},
}


@schemathesis.hook
def before_call(context: schemathesis.HookContext, case: schemathesis.Case, kwargs: dict) -> None:
    """Replaces empty path parameters with an unknown ID, because the path would otherwise name another operation.

    Links copy them from responses, where an empty ID means "none", as in the inbox item of a pending login. Also
    redirects the operations in `SPARES`, and gives supplied keys their checksum.
    """
    spares = SPARES.get((case.method.upper(), case.operation.path.removeprefix("/api/v1")), {})
    for name, value in (case.path_parameters or {}).items():
        if value == "":
            case.path_parameters[name] = "0"
        elif str(value) in spares:
            case.path_parameters[name] = spares[str(value)]
    if isinstance(case.body, dict) and isinstance(case.body.get("secret"), str):
        case.body["secret"] = with_checksum(case.body["secret"])


def with_checksum(key: str) -> str:
    """Turns a key that matches the pattern into one that `quorumscale generate` could create. Other text is unchanged."""
    match = re.fullmatch(r"(hskey-(?:api|auth)-)[0-9a-f]{12}-[0-9a-f]{64}", key)
    if not match:
        return key
    secret = hashlib.sha256(key.encode()).hexdigest()
    return f"{match[1]}{hashlib.blake2s(secret.encode()).hexdigest()[:12]}-{secret}"


def prefix(address, length):
    return str(ipaddress.ip_network((address, min(length, address.max_prefixlen)), strict=False))


schemathesis.openapi.format("cidr", strategies.builds(prefix, strategies.ip_addresses(), strategies.integers(0, 128)))


def port_range(protocol, one, other):
    return f"{protocol}:{min(one, other)}-{max(one, other)}"


ports = strategies.integers(1, 65535)
schemathesis.openapi.format("port-range", strategies.builds(port_range, strategies.sampled_from(["tcp", "udp"]), ports, ports))
