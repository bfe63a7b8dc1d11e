#!/usr/bin/env python3
"""Prints a Rust module that constructs, calls and matches every public item of the quorumscale crate.

Usage: freeze.py DIRECTORY, where DIRECTORY has rustdoc's JSON output for the workspace (see CONTRIBUTING.md).
"""

import json
import sys
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]
Definition = tuple[str, ...]

PRELUDE = set(
    "AsRef Box Clone Copy Default Eq Fn FnMut FnOnce From FromIterator Future Into IntoIterator Iterator Option Ord "
    "PartialEq PartialOrd Result Send Sized String Sync TryFrom Unpin Vec".split()
)
# The third-party crates that export the types we use from their roots, and the names that the tests know them by.
FLAT_CRATES = {"serde_core": "serde", **{c: c for c in "axum bytes http ipnet jiff serde_json rustls_pki_types".split()}}
TRAITS = set(
    "AsRef Clone Copy Debug Default Deref Deserialize Display Eq Error From FromStr Hash Ord PartialEq PartialOrd "
    "Send Serialize Sync TryFrom".split()
)


@dataclass
class Item:
    crate: Json
    data: Json

    @property
    def kind(self) -> str:
        return next(iter(self.data["inner"]))

    @property
    def inner(self) -> Any:
        return self.data["inner"][self.kind]

    def related(self, ids: list[int]) -> list["Item"]:
        return [Item(self.crate, self.crate["index"][str(id)]) for id in ids]

    def definition(self, id: int) -> Definition:
        summary = self.crate["paths"].get(str(id))
        return (summary["kind"], *summary["path"]) if summary else ()


def public_items(directory: Path) -> Iterator[tuple[str, Item]]:
    """Yields every public path, shortest first, following re-exports between crates."""
    defined: dict[Definition, Item] = {}
    for file in sorted(directory.glob("quorumscale*.json")):
        crate = json.loads(file.read_text())
        for data in crate["index"].values():
            item = Item(crate, data)
            if data["crate_id"] == 0 and item.definition(data["id"]):
                defined[item.definition(data["id"])] = item
    queue = deque([("", defined["module", "quorumscale"])])
    while queue:
        prefix, module = queue.popleft()
        for child in module.related(module.inner["items"]):
            name, item = child.data["name"], child
            if child.kind == "use":
                target = defined.get(child.definition(child.inner["id"]))
                if target is None:
                    continue
                name, item = child.inner["name"], target
                if child.inner["is_glob"]:
                    queue.appendleft((prefix, item))
                    continue
            if item.kind == "module":
                queue.append((f"{prefix}{name}::", item))
            else:
                yield prefix + name, item


def external_path(path: Definition) -> str | None:
    """Returns the public path of another crate's item. rustdoc only reports the private module that defines it."""
    crate, module, name = path[0], path[1], path[-1]
    if crate in ("std", "core", "alloc"):
        if name in PRELUDE and module not in ("io", "fmt"):
            return name
        return f"std::sync::atomic::{name}" if "atomic" in path else f"std::{module}::{name}"
    if crate in ("tokio", "tokio_util"):
        return "::".join([*path[: 3 if name.endswith(("Sender", "Receiver")) else 2], name])
    if name == "DeserializeOwned":
        return "serde::de::DeserializeOwned"
    if crate in FLAT_CRATES and name not in ("IgnoredAny", "MethodRouter", "Next", "Parts", "RawValue", "State"):
        return f"{FLAT_CRATES[crate]}::{name}"
    return None


@dataclass
class Writer:
    """Writes the checks of one item. A type that callers cannot name becomes `_`."""

    names: dict[Definition, str]
    path: str
    item: Item
    self_type: str = ""

    def named(self, path: Json) -> str:
        definition = self.item.definition(path["id"])
        name = self.names.get(definition) or (definition and external_path(definition[1:]))
        if not name:
            return "_"
        args = path["args"] or {}
        if call := args.get("parenthesized"):
            return f"{name}({self.types(call['inputs'])}) -> {self.type(call['output'])}"
        angle = args.get("angle_bracketed", {"args": [], "constraints": []})
        parts = [self.type(arg["type"]) for arg in angle["args"] if "type" in arg]
        parts += [f"{c['name']} = {self.type(c['binding']['equality']['type'])}" for c in angle["constraints"]]
        return f"{name}<{', '.join(parts)}>" if parts else name

    def types(self, types: list[Json]) -> str:
        return ", ".join(map(self.type, types))

    def type(self, type: Json | None) -> str:
        match type:
            case None:
                return "()"
            case {"generic": "Self"}:
                return self.self_type
            case {"generic": name} | {"primitive": name} if name != "never":
                return name
            case {"resolved_path": path}:
                return self.named(path)
            case {"borrowed_ref": {"is_mutable": is_mutable, "type": inner}}:
                return ("&mut " if is_mutable else "&") + self.type(inner)
            case {"tuple": types}:
                return f"({self.types(types)})"
            case {"slice": inner}:
                return f"[{self.type(inner)}]"
            case {"array": {"type": inner, "len": length}}:
                return f"[{self.type(inner)}; {length if length.isdigit() else '_'}]"
        return "_"

    def bounds(self, bounds: list[Json]) -> str:
        traits = [b["trait_bound"]["trait"] for b in bounds if "trait_bound" in b]
        return " + ".join([*map(self.named, traits), "'static"]).replace("Item = &", "Item = &'static ")

    def name_parameters(self, type: Any, parameters: dict[str, list[Json]]) -> Any:
        """Replaces each `impl Trait` in an argument's type with a new type parameter."""
        if isinstance(type, list):
            return [self.name_parameters(part, parameters) for part in type]
        if not isinstance(type, dict):
            return type
        type = {key: self.name_parameters(part, parameters) for key, part in type.items()}
        if "impl_trait" not in type:
            return type
        name = f"P{len(parameters)}"
        parameters[name] = type["impl_trait"]
        return {"generic": name}

    def call(self, path: str, function: Json, outer: list[Json]) -> str:
        parameters: dict[str, list[Json]] = {}
        for generics in [*outer, function["generics"]]:
            for parameter in generics["params"]:
                if (kind := parameter["kind"].get("type")) and not kind["is_synthetic"]:
                    parameters[parameter["name"]] = list(kind["bounds"])
            for predicate in generics["where_predicates"]:
                bound = predicate["bound_predicate"]
                parameters.get(bound["type"].get("generic"), []).extend(bound["bounds"])
        inputs = [self.type(self.name_parameters(type, parameters)) for _, type in function["sig"]["inputs"]]
        call = f"{path}({', '.join(f'any::<{type}>()' for type in inputs)})"
        output = function["sig"]["output"]
        result = self.type(output)
        match output:
            case {"impl_trait": [{"trait_bound": {"trait": trait}}, *_]} if "Iterator<" in self.named(trait):
                result, call = "Vec<" + self.named(trait).split(" = ", 1)[1], call + ".collect()"
            case {"impl_trait": [{"trait_bound": {"trait": trait}}, *_]} if "Future<" in self.named(trait):
                result, call = self.named(trait).split(" = ", 1)[1][:-1], call + ".await"
            case {"resolved_path": future} if future["path"].endswith("BoxFuture"):
                result, call = self.type(future["args"]["angle_bracketed"]["args"][-1]["type"]), call + ".await"
        check = f"let _: {result} = {call}{'.await' if function['header']['is_async'] else ''};"
        if not parameters:
            return check
        declared = ", ".join(f"{name}: {self.bounds(bounds)}" for name, bounds in parameters.items())
        if has_placeholder(declared):
            return f"// Not checked, because a bound has no public name: {path}"
        return f"{{ async fn generic<{declared}>() {{ {check} }} }}"

    def fields(self, ids: list[int]) -> str:
        return ", ".join(f"{field_name(f)}: any::<{self.type(f.inner)}>()" for f in self.item.related(ids))

    def shape(self) -> Iterator[str]:
        """Constructs a struct or every variant of an enum, and matches an enum exhaustively."""
        if self.item.kind == "enum":
            variants = self.item.related(self.item.inner["variants"])
            for variant in variants:
                yield f"{self.path}::{variant.data['name']} {{ {self.fields(field_ids(variant)[0])} }};"
            patterns = " | ".join(f"E::{variant.data['name']} {{ .. }}" for variant in variants)
            if "non_exhaustive" not in self.item.data["attrs"]:
                yield f"{{ use {self.path} as E; let ({patterns}) = any::<E>(); }}"
            return
        ids, is_complete = field_ids(self.item)
        if is_complete:
            yield f"{self.path} {{ {self.fields(ids)} }};"
            return
        for field in self.item.related(ids):
            yield f"let _: &{self.type(field.inner)} = &any::<{self.path}>().{field_name(field)};"

    def traits(self) -> list[str]:
        found = set()
        for impl in (impl.inner for impl in self.item.related(self.item.inner["impls"])):
            if not impl["trait"] or impl["blanket_impl"] or impl["is_negative"] or has_type_parameters(impl):
                continue
            name = self.item.definition(impl["trait"]["id"])[-1]
            if name in TRAITS and self.type(impl["for"]) == self.path:
                found.add(self.named(impl["trait"]).replace("&", "&'static ") + "<'static>" * (name == "Deserialize"))
        return sorted(trait for trait in found if not has_placeholder(trait))

    def checks(self) -> Iterator[str]:
        inner = self.item.inner
        if self.item.kind == "function":
            yield self.call(self.path, inner, [])
        elif self.item.kind in ("constant", "static"):
            yield f"let _: &{self.type(inner['type'])} = &{self.path};"
        elif self.item.kind in ("struct", "enum"):
            self.self_type = self.path
            if not has_type_parameters(inner):
                yield from self.shape()
                yield f"implements!({self.path}: {' + '.join(self.traits())});"
            for impl in self.item.related(inner["impls"]):
                self.self_type = self.type(impl.inner["for"])
                for member in [] if impl.inner["trait"] else impl.related(impl.inner["items"]):
                    path = f"<{self.self_type}>::{member.data['name']}"
                    if member.kind == "function":
                        yield self.call(path, member.inner, [impl.inner["generics"]])
                    else:
                        yield f"let _: {self.type(member.inner['type'])} = {path};"
        else:
            yield f"{{ use {self.path}; }}"

    def has_visible_default(self) -> bool:
        is_open = self.item.kind == "enum" or (self.item.kind == "struct" and field_ids(self.item)[1])
        return is_open and {"Default", "std::fmt::Debug"} <= set(self.traits())


def field_ids(item: Item) -> tuple[list[int], bool]:
    """Returns the public fields of a struct or variant, and whether it has no others."""
    is_exhaustive = "non_exhaustive" not in item.data["attrs"]
    match item.inner["kind"]:
        case {"plain": body} | {"struct": body}:
            return body["fields"], is_exhaustive and not body["has_stripped_fields"]
        case {"tuple": ids}:
            return [id for id in ids if id is not None], is_exhaustive and None not in ids
    return [], is_exhaustive


def field_name(field: Item) -> str:
    return "r#type" if field.data["name"] == "type" else field.data["name"]


def has_type_parameters(inner: Json) -> bool:
    return any("lifetime" not in parameter["kind"] for parameter in inner["generics"]["params"])


def has_placeholder(text: str) -> bool:
    return any(before + "_" in " " + text for before in " <(&[")


def main(directory: Path) -> None:
    # Aliases go last, so that each item is checked under its own name.
    items = sorted(public_items(directory), key=lambda entry: entry[0].split("::")[-1] != entry[1].data["name"])
    names = {item.definition(item.data["id"]): path for path, item in reversed(items)}
    print("// @generated by freeze.py.\n\nuse crate::any;\nuse quorumscale::{metrics, *};")
    defaults = []
    for path, item in sorted(items, key=lambda entry: entry[0]):
        writer = Writer(names, path, item)
        if names[item.definition(item.data["id"])] != path:
            print(f"\nuse {path} as _;")
            continue
        print(f"\nasync fn {path.replace('::', '__')}() {{", *writer.checks(), sep="\n    ", end="\n}\n")
        if writer.has_visible_default():
            defaults.append(path + ",")
    print("\ndefaults! {", *defaults, sep="\n    ", end="\n}\n")


if __name__ == "__main__":
    main(Path(sys.argv[1])) if len(sys.argv) == 2 else sys.exit(__doc__)
