"""Fills a server with a company's tailnet. Everything grows with the scale, and the seed decides who has what."""

import concurrent.futures
import json
import os
import random
import subprocess
import time
from collections.abc import Callable, Iterable
from typing import Any

from replica import URL
from server import Failed, Server

PROXY = "127.0.0.1:8081"
SYSTEMS = ["linux", "windows", "macOS", "iOS", "android"]
POLICY_VERSIONS = 21
SCIM_USER = "urn:ietf:params:scim:schemas:core:2.0:User"
SCIM_GROUP = "urn:ietf:params:scim:schemas:core:2.0:Group"


def for_all[T](action: Callable[[T], Any], items: Iterable[T]) -> list[Any]:
    """Runs writes concurrently, so that they share disk syncs."""
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        return list(pool.map(action, items))


class Tailnet:
    def __init__(self, server: Server, scale: int, seed: int) -> None:
        self.server, self.call, self.scale, self.random = server, server.call, scale, random.Random(seed)
        self.users = [f"user{n}" for n in range(100 * scale)]
        self.tags = ["tag:web", *(f"tag:role{n}" for n in range(15 * scale - 1))]
        self.groups = {f"group:team{n}": self.random.sample(self.users, self.random.randint(3, 30)) for n in range(10 * scale)}
        self.groups["group:staff"] = self.users[: 60 * scale]
        # The cases use these names, and the other values that `generate` adds.
        self.values: dict[str, str] = {}

    def generate(self) -> dict[str, str]:
        self.values["key"] = self.call("POST", "v1/apikey", {})["apiKey"]
        self.set_policy({"tagOwners": self.tag_owners()})
        created = for_all(lambda name: self.call("POST", "v1/user", {"name": name, "email": f"{name}@example.com"}), self.users)
        self.ids = {it["user"]["name"]: it["user"]["id"] for it in created}
        self.values |= {name: self.ids[name] for name in self.users[:20]}
        self.add_nodes()
        self.add_resources()
        self.add_tenants()
        self.add_directory()
        self.add_trash()
        self.fill_audit_log()
        self.add_policy()
        self.add_applications()
        return self.values

    def set_policy(self, policy: dict[str, Any]) -> None:
        self.call("PUT", "v1/policy", {"policy": json.dumps(policy, indent=2)})

    def tag_owners(self) -> dict[str, list[str]]:
        return {tag: ["user0@"] for tag in [*self.tags, "tag:connector", "tag:vpn"]}

    def add_nodes(self) -> None:
        """Registers laptops, servers, subnet routers and two app connectors through Tailscale's Noise client."""
        owners = [*self.users, *self.random.choices(self.users, k=250 * self.scale)]
        machines = [(f"laptop{n}", user, {"OS": self.random.choice(SYSTEMS)}) for n, user in enumerate(owners)]
        for n in range(150 * self.scale - 2):
            routes = {"RoutableIPs": [f"10.{n >> 8}.{n & 255}.0/24"]} if n % 10 == 1 else {}
            machines.append((f"server{n}", self.tags[n % len(self.tags)], {"OS": "linux"} | routes))
        for n in range(2):
            routes = [f"198.{18 + n}.{route >> 8}.{route & 255}/32" for route in self.random.sample(range(65536), 500 * self.scale)]
            machines.append((f"connector{n}", "tag:connector", {"OS": "linux", "AppConnector": True, "RoutableIPs": routes}))

        def create_key(owner: str) -> str:
            body = {"aclTags": [owner]} if owner.startswith("tag:") else {"user": self.ids[owner]}
            return self.call("POST", "v1/preauthkey", body)["preAuthKey"]["key"]

        keys = for_all(create_key, [owner for _, owner, _ in machines])
        server_key = self.server.ok({}, "GET", "/key?v=142")["publicKey"]
        with subprocess.Popen([os.environ["NOISEPROXY"], PROXY, URL, server_key]) as proxy:
            try:
                for (name, _, host), key in zip(machines, keys):
                    self.register(proxy, key, host | {"Hostname": name, "IPNVersion": f"1.{self.random.randrange(90, 108, 2)}.0"})
            finally:
                proxy.kill()
        self.nodes = {it["givenName"]: it for it in self.call("GET", "v1/node")["nodes"]}
        routers = [it for it in self.nodes.values() if it["availableRoutes"]]
        for_all(lambda it: self.call("POST", f"v1/node/{it['id']}/approve_routes", {"routes": it["availableRoutes"]}), routers)
        named = [f"{kind}{n}" for kind, count in [("laptop", 40), ("server", 20), ("connector", 2)] for n in range(count)]
        self.values |= {name: self.nodes[name]["id"] for name in named}
        self.values |= {"route": self.nodes["connector0"]["availableRoutes"][-1], "address": self.nodes["server0"]["ipAddresses"][0]}

    def register(self, proxy: subprocess.Popen[bytes], auth_key: str, host: dict[str, Any]) -> None:
        key = f"nodekey:{self.random.randbytes(32).hex()}"
        body = {"Version": 142, "NodeKey": key, "Hostinfo": host, "Auth": {"AuthKey": auth_key}}
        while True:
            try:
                response = self.server.ok({"Machine": key}, "POST", "/machine/register", body, PROXY)
                break
            except ConnectionRefusedError:
                if proxy.poll() is not None:
                    raise
                time.sleep(0.1)
        if not response.get("MachineAuthorized"):
            raise Failed(f"cannot register {host['Hostname']}: {response}")

    def repeat(self, count: int, method: str, path: str, body: Callable[[int], Any]) -> list[Any]:
        return for_all(lambda it: self.call(method, path, it), [body(n) for n in range(count * self.scale)])

    def add_resources(self) -> None:
        self.repeat(10, "POST", "v1/services", lambda n: {"name": f"svc:service{n}", "ports": ["tcp:443"], "tags": ["tag:web"]})
        self.repeat(10, "POST", "v1/apikey", lambda n: {"role": "auditor", "owner": self.users[n]})
        self.repeat(5, "POST", "v2/tailnet/-/keys", lambda n: {"keyType": "client", "scopes": ["dns"], "description": f"client{n}"})
        self.repeat(10, "POST", "v1/invites", lambda n: {"name": f"invited{n}"})
        self.repeat(5, "POST", "v1/reservations", lambda n: {"prefix": f"100.100.{n + 110}.0/24"})
        for n in range(20 * self.scale):
            self.call("POST", "v1/dns/records", {"name": f"record{n}.example.internal", "value": f"10.200.0.{n}"})
        for n in range(5 * self.scale):
            self.call("POST", "v1/dns/nameservers", {"address": f"10.200.1.{n + 1}", "domain": f"site{n}.example.com"})

    def add_tenants(self) -> None:
        self.repeat(3, "POST", "v1/tailnets", lambda n: {"name": f"tenant{n}"})
        self.values["tenant_key"] = self.server.cli("--tailnet tenant0 apikeys create")
        self.values["tenant_user"] = str(json.loads(self.server.cli("--tailnet tenant0 users create guest -o json"))["id"])
        shares = self.repeat(10, "POST", "v1/shares", lambda n: {"nodeId": self.nodes[f"server{n + 20}"]["id"]})
        for share in shares[::2]:
            body = {"code": share["code"], "userId": self.values["tenant_user"]}
            self.server.ok({"Authorization": f"Bearer {self.values['tenant_key']}"}, "POST", "/api/v1/shares/accept", body)

    def add_directory(self) -> None:
        self.values["scim_key"] = self.call("POST", "v1/scim", {"domain": "example.org"})["token"]

        def create(kind: str, body: dict[str, Any]) -> str:
            return self.server.ok({"Authorization": f"Bearer {self.values['scim_key']}"}, "POST", f"/scim/v2/{kind}", body)["id"]

        people = [create("Users", {"schemas": [SCIM_USER], "userName": f"person{n}@example.org"}) for n in range(30 * self.scale)]
        for n in range(3 * self.scale):
            members = [{"value": it} for it in (self.random.sample(people, 10) if n else people)]
            self.values.setdefault("scim_group", create("Groups", {"schemas": [SCIM_GROUP], "displayName": f"unit{n}", "members": members}))

    def add_trash(self) -> None:
        def add(n: int) -> None:
            login = {"user": self.users[n], "key": f"hskey-authreq-{n:024x}"}
            self.call("POST", "v1/debug/node", login | {"name": f"retired{n}"})
            node = self.call("POST", f"v1/node/register?user={login['user']}&key={login['key']}")["node"]
            self.call("DELETE", f"v1/node/{node['id']}")

        for_all(add, range(25 * self.scale))

    def fill_audit_log(self) -> None:
        """Sets posture attributes until the log has 5,000 entries for each unit of scale."""
        ids = [it["id"] for it in self.nodes.values()]
        written = int(self.call("GET", "v1/audit?limit=1")["records"][0]["id"])
        # The log keeps only 10,000 entries of one caller.
        callers = [{"Authorization": f"Bearer {self.call('POST', 'v1/apikey', {})['apiKey']}"} for _ in range(8)]
        paths = [f"v1/node/{self.random.choice(ids)}/attributes/custom:check{n % 3}" for n in range(5000 * self.scale - written)]
        for_all(lambda n: self.call("PUT", paths[n], {"value": n}, callers[n % len(callers)]), range(len(paths)))

    def add_policy(self) -> None:
        grants, tests = [], []
        for n in range(100 * self.scale - 5):
            group, tag = self.random.choice(list(self.groups)), self.random.choice(self.tags)
            port, user = self.random.randrange(1000, 9000), self.random.choice(self.groups[group])
            source = [group, f"{user}@", self.random.choice(self.tags)][n % 3]
            grants.append({"src": [source], "dst": [tag], "ip": [f"tcp:{port}"]})
            if n % 10 == 9:
                grants[-1]["srcPosture"] = ["posture:desktop"]
            else:
                tests.append({"src": f"{user}@" if source == group else source, "accept": [f"{tag}:{port}"], "deny": [f"{tag}:23"]})
        grants += [
            {"src": ["autogroup:member"], "dst": ["autogroup:self"], "ip": ["*"]},
            {"src": ["autogroup:member"], "dst": ["tag:web"], "ip": ["tcp:443"]},
            {"src": ["group:staff"], "dst": ["10.0.0.0/16"], "ip": ["tcp:443"]},
            {"src": ["group:staff"], "dst": [f"svc:service{n}" for n in range(10 * self.scale)], "ip": ["tcp:443"]},
            {"src": ["group:staff"], "dst": ["autogroup:internet"], "via": ["tag:connector"], "ip": ["*"]},
        ]
        connectors = [{"name": "saas", "connectors": ["tag:connector"], "domains": ["saas.example.com"]}]
        policy = {
            "groups": {name: [f"{user}@" for user in users] for name, users in self.groups.items()},
            "tagOwners": self.tag_owners(),
            "postures": {"posture:desktop": ["node:os IN ['linux', 'macos', 'windows']", "custom:check0 > 0"]},
            "autoApprovers": {"routes": {"198.18.0.0/15": ["tag:connector"]}},
            "nodeAttrs": [{"target": ["*"], "app": {"tailscale.com/app-connectors": connectors}}],
            "ssh": [{"action": "accept", "src": [it], "dst": [self.random.choice(self.tags)], "users": ["root"]} for it in self.groups],
            "grants": grants,
        }
        for version in range(POLICY_VERSIONS):
            # Only the last version has tests, which would take most of the time.
            included = tests if version == POLICY_VERSIONS - 1 else []
            self.set_policy(policy | {"tests": included, "hosts": {"printer": f"10.200.2.{version + 1}"}})
        for name, source, destination in [("peer", "group:staff", "tag:connector"), ("routes", "autogroup:member", "198.18.0.0/15")]:
            edited = policy | {"tests": tests, "grants": [*grants, {"src": [source], "dst": [destination], "ip": ["tcp:22"]}]}
            self.values[f"policy_with_{name}_json"] = json.dumps(json.dumps(edited, indent=2))

    def add_applications(self) -> None:
        for n in range(2 * self.scale):
            app = {"name": f"app{n}", "domain": f"app{n}.example.com", "targets": [f"server{n}:8000"]}
            self.call("POST", "v1/apps", app | {"allow": [f"group:team{n}", "group:staff"]})
            for user in self.users[:5]:
                self.call("POST", "v1/app-tokens", {"app": app["name"], "user": self.ids[user]})
