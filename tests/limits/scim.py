"""Fills a directory with memberships, and then makes the changes that rewrite the most records.

ONLY='scim groups' runs only this part. SCIM_USERS and SCIM_MIB set the number of users and the size of their memberships.
The limit is 32 MiB. The default is half of that, because the longest step would otherwise depend on the machine's speed
to pass.
"""

import concurrent.futures
import os
import time

DOMAIN, CORE = "example.org", "urn:ietf:params:scim:schemas:core:2.0"
USERS = int(os.environ.get("SCIM_USERS", "5000"))
MEMBERSHIP_BYTES = int(os.environ.get("SCIM_MIB", "16")) << 20
# Shorter names allow more groups, which take much longer to create.
NAME_BYTES = 67
GROUPS = min(2000, MEMBERSHIP_BYTES // (USERS * NAME_BYTES))


def run(replica):
    admin = {"Authorization": f"Bearer {replica.cli('apikeys create --role admin')}"}
    token = replica.ok(admin, "POST", "/api/v1/scim", {"domain": DOMAIN})["token"]
    directory, names = {"Authorization": f"Bearer {token}"}, [f"person{n}@{DOMAIN}" for n in range(USERS)]

    def report(label):
        nonlocal started
        print(f"scim groups: {label} in {time.monotonic() - started:.1f} s, longest steps so far: {replica.longest_steps()}")
        started = time.monotonic()

    def add_user(name):
        return replica.ok(directory, "POST", "/scim/v2/Users", {"schemas": [f"{CORE}:User"], "userName": name})["id"]

    def put_group(method, path, name):
        name = name.ljust(NAME_BYTES - len(f"group:@{DOMAIN}"), "a")
        body = {"schemas": [f"{CORE}:Group"], "displayName": name, "members": [{"value": it} for it in users]}
        return replica.ok(directory, method, f"{path}?excludedAttributes=members", body)["id"]

    def delete(path):
        response = replica.send(directory, "DELETE", path)
        assert response.status == 204, response.text

    started = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        users = list(pool.map(add_user, names))
    report(f"created {USERS} users")
    groups = [put_group("POST", "/scim/v2/Groups", f"g{n}") for n in range(GROUPS)]
    group = f"/scim/v2/Groups/{groups[0]}"
    report(f"created {GROUPS} groups with all users")
    put_group("PUT", group, "renamed")
    report("renamed a group")
    leavers = USERS // 10
    for user in users[:leavers]:
        delete(f"/scim/v2/Users/{user}")
    report(f"deleted {leavers} users")
    replica.ok(admin, "POST", "/api/v1/trash/restore", {"targets": [f"user:{it}" for it in names[:leavers]]})
    report("restored them in one request")
    assert len(replica.ok(directory, "GET", group)["members"]) == USERS
    delete(group)
    report("deleted a group")
    replica.ok(admin, "DELETE", f"/api/v1/scim/{DOMAIN}")
    report("disconnected the directory")
