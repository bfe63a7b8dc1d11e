"""Generates requests from the OpenAPI documents and the settings catalog. Each string, list and map is sent at a tenth of
its limit, at the limit and past it, by each kind of caller who may use the operation.

The suite fails if a field has no limit, if a request past a limit is accepted, if ten times the size costs much more than
ten times the CPU time or memory, if one step keeps other work waiting, or if the replica exceeds its memory cap.
"""

import base64
import concurrent.futures
import itertools
import json
import os
import re
import sys
import tempfile
import time
import urllib.parse

from replica import Replica

KEYWORDS = {"string": "maxLength", "array": "maxItems", "object": "maxProperties"}
# Sorting and cache misses add to tenfold growth. Below the floors, background work and the allocator decide the result.
GROWTH, CPU_FLOOR_MS, MEMORY_FLOOR_MIB = 15, 50, 70
LONGEST_STEP = 0.25
TAGS = 1000
POLICY = {"tagOwners": {f"tag:t{n}": [] for n in range(TAGS)}, "groups": {"group:g": []}}
NUMBERS = itertools.count(1)
# These would end a caller's access, or wait for a replica that doesn't exist, so they only get requests past their limits.
ONLY_PAST = re.compile(r"/cluster/(members|leader)|offboard|/account/link")

# Values that pass validation, so that a request gets as far as its work.
VALUES = {
    r"(acl)?tags?": lambda n: f"tag:t{n % TAGS}",
    r"routes|prefix|.*networks": lambda n: f"10.{n >> 8 & 255}.{n & 255}.0/24",
    r"dns|address(es)?|.*nameservers(\.global)?|value|destination": lambda n: f"10.0.{n >> 8 & 255}.{n & 255}",
    r"endpoints": lambda n: f"192.0.2.1:{n % 60000 + 1}",
    r"publickey": lambda _: base64.b64encode(os.urandom(31) + b"\1").decode(),
    r".*domains?|searchpaths|splitdns": lambda n: f"d{n}.example.com",
    r".*urls?|issuer": lambda n: f"https://h{n}.example.com",
    r"email|.*users": lambda n: f"u{n}@example.com",
    r"ports": lambda n: f"tcp:{n % 60000 + 1}",
    r"scopes": lambda _: "dns",
    r"subscriptions": lambda _: "nodeCreated",
    r".*groups?": lambda n: f"group:g{n}",
    r"duration": lambda _: "1h",
    r"passphrase": lambda _: "plinth gazebo walrus",
    r"user": lambda _: "<user>",
    r"node(id)?|source": lambda _: "<node>",
    r"policy": lambda _: json.dumps(POLICY),
}
failures = []


def kinds(schema):
    kind = schema.get("type", []) if isinstance(schema, dict) else []
    return kind if isinstance(kind, list) else [kind]


def text_for(name):
    make = next((make for pattern, make in VALUES.items() if re.fullmatch(pattern, name.lower())), lambda n: f"n{n}")
    return make(next(NUMBERS))


def sample(schema, name, size=None):
    """Returns a small value, or one of the given size."""
    if "object" in kinds(schema) and "properties" in schema:
        wanted = [*schema.get("required", []), "name", "user", "endpoints", "publicKey", "source", "destination"]
        return {key: sample(it, key) for key, it in schema["properties"].items() if key in wanted}
    if "object" in kinds(schema):
        return {text_for(name): sample(schema.get("additionalProperties"), "dns") for _ in range(size or 1)}
    if "array" in kinds(schema):
        return [sample(schema.get("items"), name) for _ in range(size or 1)]
    if "string" in kinds(schema) and size and name == "policy":
        grants = [{"src": [text_for("dns")], "dst": [text_for("tag")], "ip": ["80"]} for _ in range(size // 80)]
        return json.dumps(POLICY | {"grants": grants}).ljust(size)
    if "string" in kinds(schema):
        return text_for(name).ljust(size, "a")[:size] if size else schema.get("enum", [text_for(name)])[-1]
    return True if "boolean" in kinds(schema) else 1


def fields(schema, name, place, label):
    """Yields the label and limit of each part of a schema, and a function that builds the request for a size."""
    for kind in set(kinds(schema)) & set(KEYWORDS):
        if "properties" in schema:
            for key, inner in schema["properties"].items():
                yield from fields(inner, key, lambda it, key=key: place(sample(schema, name) | {key: it}), f"{label}.{key}")
            continue
        yield label, schema.get(KEYWORDS[kind]), lambda size: place(sample(schema, name, size))
        yield from fields(schema.get("items"), name, lambda it: place([it]), f"{label}[]")
        yield from fields(schema.get("additionalProperties"), "dns", lambda it: place({text_for(name): it}), f"{label}{{}}")


class Caller:
    def __init__(self, replica, name, headers, ids):
        self.replica, self.name, self.headers, self.ids = replica, name, headers, ids

    def send(self, method, path, body):
        def fill(text):
            return text.replace("<user>", self.ids[0]).replace("<node>", self.ids[1])

        data = None if body is None else fill(json.dumps(body, separators=(",", ":"))).encode()
        while (response := self.replica.send(self.headers, method, fill(path), data)).status == 429:
            if int(response.headers["Retry-After"]) > 40:
                break
            time.sleep(int(response.headers["Retry-After"]))
        return response


def callers(replica):
    def bearer(key):
        return {"Authorization": f"Bearer {key}"}

    def populate(headers):
        replica.ok(headers, "PUT", "/api/v1/policy", {"policy": json.dumps(POLICY)})
        user = replica.ok(headers, "POST", "/api/v1/user", {"name": "ann"})["user"]["id"]
        login = {"user": "ann", "key": "hskey-authreq-" + os.urandom(12).hex()}
        replica.ok(headers, "POST", "/api/v1/debug/node", login | {"name": "web"})
        return user, replica.ok(headers, "POST", f"/api/v1/node/register?{urllib.parse.urlencode(login)}")["node"]["id"]

    replica.cli("tailnets create lab --writes-per-second 100000 --policy-seconds-per-minute 600")
    own = {role: bearer(replica.cli(f"apikeys create --role {role}")) for role in ["admin", "network-admin", "auditor"]}
    ids, tenant = populate(own["admin"]), bearer(replica.cli("--tailnet lab apikeys create"))
    client = replica.ok(own["admin"], "POST", "/api/v2/tailnet/-/keys", {"keyType": "client", "scopes": ["all"]})
    form = f"grant_type=client_credentials&client_secret={client['key']}".encode()
    token = replica.ok({"Content-Type": "application/x-www-form-urlencoded"}, "POST", "/api/v2/oauth/token", form)
    invitation = re.search(r"invite=(\S+)", replica.cli("users invite ben"))[1]
    # Rating this password took seconds in 0.4.0.
    account = {"key": invitation, "password": ("4@8({[<3691!|70$5+%2" * 2 + "plinth gazebo walrus ") * 4}
    accepted = replica.send({}, "POST", "/api/v1/console/account/accept", account)
    assert accepted.status == 200, accepted.text
    print(f"setting a password of symbols took {accepted.cpu_ms:.0f} ms")
    member = {"Cookie": "; ".join(it.split(";")[0] for it in accepted.headers.get_all("Set-Cookie"))}
    own |= {"token": bearer(token["access_token"]), "member": member, "anonymous": {}}
    return [*(Caller(replica, name, it, ids) for name, it in own.items()), Caller(replica, "tenant", tenant, populate(tenant))]


def fail(text):
    failures.append(text)
    print("FAILED:", text[:400])


def exceeds(large, small):
    return large.cpu_ms > GROWTH * small.cpu_ms + CPU_FLOOR_MS or large.mib > GROWTH * small.mib + MEMORY_FLOOR_MIB


def check(label, limit, send, only_past):
    """Returns the responses, which are empty if the caller may not use the operation."""
    past = send(limit + 1)
    if past.status in (401, 403):
        return []
    if not 400 <= past.status < 500 or len(past.text) > 20_000:
        fail(f"{label}: {limit + 1} gave status {past.status} and {len(past.text)} bytes: {past.text[:200]}")
    if only_past:
        return [past]
    # Other work can only add to a measurement, so a request must be too expensive three times.
    for _ in range(3):
        small, large = send(max(1, limit // 10)), send(limit)
        if 500 in (small.status, large.status):
            fail(f"{label}: {small.text[:150]} {large.text[:150]}")
        if not exceeds(large, small):
            break
    else:
        fail(f"{label}: from {small.cpu_ms:.0f} to {large.cpu_ms:.0f} ms, and from {small.mib:.0f} to {large.mib:.0f} MiB")
    return [past, small, large]


def operations(replica):
    """Yields each field's label, limit, method, and a function from a size to a path and body."""
    for version in ["v1", "v2"]:
        document = replica.ok({}, "GET", f"/api/{version}/openapi.json")
        for template, methods in document["paths"].items():
            path = re.sub(r"(?<=/user/)\{\w+\}|\{userId\}", "<user>", template).replace("{tailnet}", "-")
            path = re.sub(r"\{\w+\}", "<node>", re.sub(r"\{service\w*\}", "svc:web", path.replace("{attributeKey}", "custom:a")))
            for method, operation in methods.items():
                label = f"{method.upper()} {template} "
                reference = re.search(r"schemas/(\w+)", json.dumps(operation.get("requestBody")))
                schema = reference and document["components"]["schemas"][reference[1]]
                found = list(fields(schema, "domain", lambda it, path=path: (path, it), label))
                for parameter in (it for it in operation["parameters"] if it["in"] == "query"):
                    def place(value, path=path, name=parameter["name"], schema=schema):
                        return f"{path}?{urllib.parse.urlencode({name: value}, doseq=True)}", schema and sample(schema, "")

                    found += fields(parameter["schema"], parameter["name"], place, f"{label}?{parameter['name']}")
                yield from ((label, limit, method.upper(), build) for label, limit, build in found)


def settings(admin):
    for setting in admin.replica.ok(admin.headers, "GET", "/api/v1/settings")["settings"]:
        key = setting["key"]
        shapes = [("string", 256 << 10 if key == "derp.map" else 16 << 10), ("array", 16_384), ("object", 16_384)]
        for kind, limit in shapes:
            schema = {"type": kind, "items": {"type": "string"}, "additionalProperties": {"type": "string"}}

            def build(size, key=key, schema=schema):
                return "/api/v1/settings", {"values": {key: sample(schema, key, size)}}

            yield f"setting {key} as {kind}", limit, "PATCH", build


def run(replica):
    everyone, responses, count = callers(replica), [], 0
    for label, limit, method, build in [*operations(replica), *settings(everyone[0])]:
        if limit is None:
            fail(f"{label} has no limit")
        elif os.environ.get("ONLY", "") in label:
            count += 1
            is_setting = label.startswith("setting")
            for caller in [everyone[0], everyone[-1]] if is_setting else everyone:
                own = check(f"{label} as {caller.name}", limit, lambda size: caller.send(method, *build(size)), ONLY_PAST.search(label))
                responses += [(caller.name, it.status, it.cpu_ms, label) for it in own]
                if is_setting and any(it.status == 200 for it in own):
                    caller.send(method, "/api/v1/settings", {"values": {label.split()[1]: None}})
                if method != "GET" and re.search(r"/(policy|acl) ", label):
                    caller.send("PUT", "/api/v1/policy", {"policy": json.dumps(POLICY)})
    backup = ("POST", "/api/v1/cluster/snapshot", {"passphrase": text_for("passphrase")})
    statuses = set(concurrent.futures.ThreadPoolExecutor(10).map(lambda _: everyone[0].send(*backup).status, range(10)))
    assert statuses == {200}, statuses
    for caller in everyone:
        own = [status for name, status, *_ in responses if name == caller.name]
        print(f"{caller.name}: {len(own)} permitted requests, {sum(status < 300 for status in own)} accepted")
        assert bool(own) != (caller.name == "anonymous") or os.environ.get("ONLY")
    for name, _, cpu_ms, label in sorted(responses, key=lambda it: -it[2])[:5]:
        print(f"{cpu_ms:.0f} ms: {label} as {name}")
    print(f"{count} fields, at most {replica.peak:.0f} MiB, longest steps in seconds: {replica.longest_steps()}")
    if max(replica.longest_steps().values()) > LONGEST_STEP:
        fail("a step took too long")
        print(*(line for line in replica.log.read_text().splitlines() if "one step delayed" in line), sep="\n")


sys.stdout.reconfigure(line_buffering=True)
with tempfile.TemporaryDirectory() as work:
    server = Replica(sys.argv[1], work)
    try:
        run(server)
    finally:
        server.process.kill()
sys.exit(f"{len(failures)} checks failed" if failures else 0)
