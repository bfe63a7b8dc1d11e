"""Builds values of a given size from JSON schemas."""

import base64
import functools
import itertools
import json
import os
import re

KEYWORDS = {"string": "maxLength", "array": "maxItems", "object": "maxProperties"}
TAGS = 1000
POLICY = {"tagOwners": {f"tag:t{n}": [] for n in range(TAGS)}, "groups": {"group:g": []}}
NUMBERS = itertools.count(1)

# Values that pass validation, so that a request gets as far as its work.
VALUES = {
    r"(acl|request)?tags?": lambda n: f"tag:t{n % TAGS}",
    r"routes|routableips|prefix|.*networks": lambda n: f"10.{n >> 8 & 255}.{n & 255}.0/24",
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
    r"update": lambda n: f"custom:a{n}",
    r"signatures": str,
    r"missingaums": lambda _: "AAAA",
    r"policy": lambda _: json.dumps(POLICY),
}


def kinds(schema):
    kind = schema.get("type", []) if isinstance(schema, dict) else []
    return kind if isinstance(kind, list) else [kind]


@functools.cache
def maker(name):
    return next((make for pattern, make in VALUES.items() if re.fullmatch(pattern, name.lower())), lambda n: f"n{n}")


def text_for(name):
    return maker(name)(next(NUMBERS))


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
