"""Generates requests from the OpenAPI documents and the settings catalog. Each string, list and map is sent at a tenth of
its limit, at the limit and past it, by each kind of caller who may use the operation. clients.py covers
the requests of clients.

The suite fails if a field has no limit, if a request past a limit is accepted, if ten times the size costs much more than
ten times the CPU time or memory, if one step keeps other work waiting, or if the replica exceeds its memory cap.
"""

import concurrent.futures
import json
import os
import re
import sys
import tempfile
import time
import urllib.parse

import clients
import scim
from growth import check_growth, fail, failures
from replica import Replica
from samples import POLICY, fields, sample, text_for

LONGEST_STEP = 0.25
# A replica keeps a replaced policy for up to this many seconds, which must not count against the next operation.
POLICY_RETENTION = 40
# These would end a caller's access, or wait for a replica that doesn't exist, so they only get requests past their limits.
ONLY_PAST = re.compile(r"/cluster/(members|leader)|offboard|/account/link")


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


def check(label, limit, send, only_past):
    """Returns the responses, which are empty if the caller may not use the operation."""
    past = send(limit + 1)
    if past.status in (401, 403):
        return []
    if not 400 <= past.status < 500 or len(past.text) > 20_000:
        fail(f"{label}: {limit + 1} gave status {past.status} and {len(past.text)} bytes: {past.text[:200]}")
    if only_past:
        return [past]
    return [past, *check_growth(label, limit, send)]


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


def read_large_policy(admin, request):
    """Sends the small requests whose cost depends on the stored policy, so that `check_steps` covers them."""
    assert (response := admin.send("PUT", *request)).status == 200, response.text
    time.sleep(POLICY_RETENTION)
    acl = "/api/v2/tailnet/-/acl"
    for path in ["/api/v1/policy", "/api/v1/policy?sections=groups", "/api/v1/policy/history", acl, f"{acl}?details=true"]:
        assert (response := admin.send("GET", path, None)).status == 200, response.text
    assert admin.replica.send(admin.headers | {"If-Match": '"other"'}, "POST", acl, POLICY).status == 412
    admin.send("PUT", "/api/v1/policy", {"policy": json.dumps(POLICY)})


def run(replica):
    everyone, responses, count = callers(replica), [], 0
    for label, limit, method, build in [*operations(replica), *settings(everyone[0])]:
        if limit is None:
            fail(f"{label} has no limit")
        elif re.search(os.environ.get("ONLY", ""), label):
            count += 1
            is_setting = label.startswith("setting")
            for caller in [everyone[0], everyone[-1]] if is_setting else everyone:
                own = check(f"{label} as {caller.name}", limit, lambda size: caller.send(method, *build(size)), ONLY_PAST.search(label))
                responses += [(caller.name, it.status, it.cpu_ms, label) for it in own]
                if is_setting and any(it.status == 200 for it in own):
                    caller.send(method, "/api/v1/settings", {"values": {label.split()[1]: None}})
                if method != "GET" and re.search(r"/(policy|acl) ", label):
                    caller.send("PUT", "/api/v1/policy", {"policy": json.dumps(POLICY)})
            if label.startswith("PUT /api/v1/policy .policy"):
                read_large_policy(everyone[0], build(limit))
                time.sleep(POLICY_RETENTION)
    # These requests have filled the audit log with large entries, so `check_steps` covers the cost of summarizing them.
    assert (response := everyone[0].send("GET", "/api/v1/audit?limit=1000&summary=true", None)).status == 200, response.text
    backup = ("POST", "/api/v1/cluster/snapshot", {"passphrase": text_for("passphrase")})
    statuses = set(concurrent.futures.ThreadPoolExecutor(10).map(lambda _: everyone[0].send(*backup).status, range(10)))
    assert statuses == {200}, statuses
    for caller in everyone:
        own = [status for name, status, *_ in responses if name == caller.name]
        print(f"{caller.name}: {len(own)} permitted requests, {sum(status < 300 for status in own)} accepted")
        assert any(status < 300 for status in own) != (caller.name == "anonymous") or os.environ.get("ONLY")
    for name, _, cpu_ms, label in sorted(responses, key=lambda it: -it[2])[:5]:
        print(f"{cpu_ms:.0f} ms: {label} as {name}")
    print(f"{count} fields")


def run_clients(replica):
    admin, *_, tenant = callers(replica)
    clients.run(replica, admin, tenant)


def check_steps(replica):
    print(f"at most {replica.peak:.0f} MiB, longest steps in seconds: {replica.longest_steps()}")
    if max(replica.longest_steps().values()) > LONGEST_STEP:
        fail("a step took too long")
        print(*(line for line in replica.log.read_text().splitlines() if "one step delayed" in line), sep="\n")


sys.stdout.reconfigure(line_buffering=True)
for part in [scim.run] if os.environ.get("ONLY") == "scim groups" else [run, run_clients, scim.run]:
    with tempfile.TemporaryDirectory() as work:
        server = Replica(sys.argv[1], work)
        try:
            part(server)
            check_steps(server)
        finally:
            server.stop()
sys.exit(f"{len(failures)} checks failed" if failures else 0)
