"""Sends each string, list and map of the stock client's request types, as a node, a tenant's node and an unknown machine."""

import collections
import functools
import json
import os
import re
import subprocess
import time

from growth import check_growth, fail
from replica import URL
from samples import fields

PROXY = "127.0.0.1:8081"
BODY, VALUES = 1 << 20, 50_000
# From "Request limits" in docs/contributing/protocol.md. The size of the body limits the other fields.
LIMITS = {
    r"Auth\.AuthKey|Followup": 2048,
    r"Endpoints|EndpointTypes": 512,
    r"Hostinfo\.(Hostname|OS|OSVersion|IPNVersion|RequestTags\[\])": 255,
    r"Hostinfo\.RequestTags": 128,
    r"Hostinfo\.RoutableIPs": 16_384,
    r"Hostinfo\.sshHostKeys": 32,
    r"Hostinfo\.sshHostKeys\[\]": 4096,
    r"Hostinfo\.NetInfo.*": 32 << 10,
    r"Hostinfo\..*": 1024,
}
# Fields that let a request get as far as its work.
COMMON = {"Version": 142, "Action": "DISCONNECT_NODE", "Audience": "test", "Feature": "serve", "Type": "TXT"}


class Machine:
    def __init__(self, replica, auth_key):
        self.replica, self.key, self.auth_key = replica, f"nodekey:{os.urandom(32).hex()}", auth_key
        if auth_key:
            response = self.send("POST register", {})
            assert json.loads(response.text)["MachineAuthorized"], response.text

    def send(self, endpoint, body):
        method, path = endpoint.split()
        own = {"NodeKey": self.key, "DiscoKey": self.key.replace("node", "disco"), "Hostinfo": {"Hostname": "limits"}}
        own |= {"Auth": {"AuthKey": self.auth_key}} if self.auth_key else {}
        return self.replica.send({"Machine": self.key}, method, f"/machine/{path}", COMMON | own | body, PROXY)


def is_refused(response):
    return 400 <= response.status < 500 or bool(re.search(r'"Error":"[^"]', response.text))


def check(label, limit, build, send):
    def length(size):
        return len(json.dumps(build(size), separators=(",", ":")))

    unit = (length(2000) - length(1000)) / 1000
    largest = BODY - 1000 if unit == 1 else int(min(BODY / unit / 1.2, VALUES - 100))
    past = send(build(limit + 1 if limit else int(BODY / unit * 1.2)))
    if not is_refused(past) or len(past.text) > 4096:
        fail(f"{label}: past its limit, got status {past.status} and {len(past.text)} bytes: {past.text[:200]}")
    # Limits on the total size can apply before a field's own.
    sizes = [limit * 2 // 3, limit] if limit else [1000, largest]
    return [past, *(it for size in sizes for it in check_growth(label, size, lambda size: send(build(size))))]


def auth_key(admin):
    body = {"user": admin.ids[0], "reusable": True, "ephemeral": True}
    return admin.replica.ok(admin.headers, "POST", "/api/v1/preauthkey", body)["preAuthKey"]["key"]


def schemas(replica, proxy):
    while True:
        try:
            return replica.ok({}, "GET", "/schemas", None, PROXY)
        except ConnectionRefusedError:
            assert proxy.poll() is None
            time.sleep(0.1)


def run(replica, admin, tenant):
    proxy = subprocess.Popen([os.environ["NOISEPROXY"], PROXY, URL, replica.ok({}, "GET", "/key?v=142")["publicKey"]])
    keys, responses = {"node": auth_key(admin), "tenant's node": auth_key(tenant), "unknown machine": None}, collections.defaultdict(list)
    try:
        found = [(name, it) for name, schema in schemas(replica, proxy).items() for it in fields(schema, "", lambda it: it, "")]
        found = [(name, field[1:], functools.cache(build)) for name, (field, _, build) in found if re.search(os.environ.get("ONLY", ""), f"client {name} {field}")]
        for endpoint, field, build in found:
            limit = next((limit for pattern, limit in LIMITS.items() if re.fullmatch(pattern, field)), None)
            for name, key in keys.items():
                machine = Machine(replica, key)
                responses[name] += check(f"client {endpoint} {field} as {name}", limit, build, lambda it: machine.send(endpoint, it))
                machine.send("POST register", {"Expiry": "1970-01-01T00:00:01Z"})
    finally:
        proxy.kill()
    for name, own in responses.items():
        accepted, longest = sum(it.status < 300 and not is_refused(it) for it in own), max(it.cpu_ms for it in own)
        print(f"{name}: {len(found)} fields, {len(own)} requests, {accepted} accepted, at most {longest:.0f} ms")
        assert accepted or os.environ.get("ONLY")
