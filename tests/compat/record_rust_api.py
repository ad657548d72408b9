"""Usage: record_rust_api.py VERSION

Writes tests/data/released/api-VERSION.rs, which uses every public Rust item of that release, one per line.
The items and their signatures come from rustdoc's JSON output.
"""

import json
import re
import sys
from collections import deque
from collections.abc import Iterator
from typing import Any

from releases import BUILD, RELEASES, Release
from replicas import ROOT

# These traits are unstable, or depend on private fields.
IGNORED_TRAITS = {"Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone", "UnwindSafe", "RefUnwindSafe"}


def variant(tagged: Any) -> tuple[str, Any]:
    """The tag and the content of an enum in rustdoc's JSON."""
    return (tagged, None) if isinstance(tagged, str) else next(iter(tagged.items()))


def rejected(release: Release, lines: list[str]) -> dict[str, str]:
    """The lines that do not compile with the release, and their errors."""
    (release.source / "tests/api.rs").write_text(
        "\n".join(["#![allow(warnings)] fn any<T>() -> T { loop {} }", *lines])
    )
    messages = [it["message"] for it in release.cargo("test", "--no-run", "--test=api") if "message" in it]
    spans = [(it, span) for it in messages if it["level"] == "error" for span in it["spans"] if span["is_primary"]]
    errors = {lines[span["line_start"] - 2]: it["message"] for it, span in spans}
    return errors and errors | rejected(release, [line for line in lines if line not in errors])


class Api:
    def __init__(self, release: Release) -> None:
        # Only rustdoc gets the variable: it would make cargo rebuild all dependencies.
        rustdoc = release.source / "target/rustdoc"
        rustdoc.write_text('#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec rustdoc "$@"\n')
        rustdoc.chmod(0o755)
        output = BUILD / "doc/quorumgate.json"
        output.unlink(missing_ok=True)
        release.cargo("rustdoc", "--lib", "--", "-Zunstable-options", "--output-format=json", RUSTDOC=str(rustdoc))
        crate = json.loads(output.read_text())
        self.index = {int(id): item for id, item in crate["index"].items()}
        self.exports = list(self.walk(crate["root"]))
        # rustdoc gives the defining path of a foreign type, which may be private: use its shortest public one.
        used = set(re.findall(r'"id": (\d+), "args"', json.dumps(crate["index"])))
        foreign = {int(id): it["path"] for id, it in crate["paths"].items() if it["crate_id"] and id in used}
        guesses = [
            (id, re.sub("^(core|alloc)::", "std::", "::".join([*path[:length], path[-1]])))
            for id, path in foreign.items()
            for length in range(len(path) - 1, 0, -1)
        ]
        wrong = rejected(release, [f"use {path} as _;" for _, path in guesses])
        self.paths = {id: path for id, path in guesses if f"use {path} as _;" not in wrong}
        self.paths |= dict(reversed(self.exports))

    def walk(self, root: int) -> Iterator[tuple[int, str]]:
        """Every public path with the id of its item, shortest first."""
        modules = deque([(root, "quorumgate")])
        while modules:
            module, prefix = modules.popleft()
            for id in self.index[module]["inner"]["module"]["items"]:
                item = self.index[id]["inner"].get("use", self.index[id])
                path = prefix if item.get("is_glob") else f"{prefix}::{item['name']}"
                yield item["id"], path
                if "module" in self.index.get(item["id"], {}).get("inner", {}):
                    modules.append((item["id"], path))

    def path(self, path: Any) -> str:
        name = self.paths.get(path["id"], "_")
        if name == "_" or not path["args"]:
            return name
        kind, it = variant(path["args"])
        if kind == "parenthesized":
            return f"{name}({', '.join(map(self.type, it['inputs']))}) -> {self.type(it['output'])}".replace("'a", "'_")
        args = [self.type(arg["type"]) if "type" in arg else "'a" for arg in it["args"]]
        args += [f"{c['name']} = {self.type(c['binding']['equality']['type'])}" for c in it["constraints"]]
        return f"{name}<{', '.join(args)}>" if args else name

    def bounds(self, bounds: list[Any]) -> str:
        traits = [self.path(it["trait_bound"]["trait"]) for it in bounds if "trait_bound" in it]
        return " + ".join(traits + ["'static"] * ({"outlives": "'static"} in bounds))

    def type(self, type: Any) -> str:
        """Rust's syntax for a type. Every lifetime becomes 'a, and a type without a public name becomes `_`."""
        match variant(type or {"tuple": []}):
            case "resolved_path", it:
                return self.path(it)
            case "primitive" | "generic", it:
                return str(it)
            case "borrowed_ref", it:
                lifetime = "'static" if it["lifetime"] == "'static" else "'a"
                return f"&{lifetime} {'mut ' * it['is_mutable']}{self.type(it['type'])}"
            case "tuple", it:
                return f"({''.join(self.type(part) + ',' for part in it)})"
            case "slice", it:
                return f"[{self.type(it)}]"
            case "array", it:
                return f"[{self.type(it['type'])}; {it['len']}]"
            case "impl_trait", it:
                return f"(impl {self.bounds(it)})"
            case "dyn_trait", it:
                return f"(dyn {' + '.join(self.path(part['trait']) for part in it['traits'])})"
            case "qualified_path", it:
                return f"<{self.type(it['self_type'])} as {self.path(it['trait'])}>::{it['name']}"
        return "_"

    def call(self, path: str, function: Any) -> str:
        """A function with the same signature that calls the one at `path`."""
        kinds = {it["name"]: it["kind"].get("type") for it in function["generics"]["params"]}
        generics = "".join(
            f", {name}: {self.bounds(it['bounds'])}" for name, it in kinds.items() if it and not it["is_synthetic"]
        )
        inputs = [self.type(it) for _, it in function["sig"]["inputs"]]
        named = {f"p{n}": it for n, it in enumerate(inputs) if not re.search(r"(?<!')\b_\b", it)}
        arguments = ", ".join(f"p{n}" if f"p{n}" in named else "any()" for n in range(len(inputs)))
        call = f"{path}({arguments}){'.await' * function['header']['is_async']}"
        output = self.type(function["sig"]["output"])
        body = f"-> {output} {{ {call} }}" if "impl " in output else f"{{ let _: {output} = {call}; }}"
        return f"async fn f<'a{generics}>({', '.join(f'{name}: {it}' for name, it in named.items())}) {body}"

    def fields(self, item: Any) -> tuple[dict[str, str], bool]:
        """The types of the public fields of a struct or variant, and whether users can construct it."""
        kind, it = variant(variant(item["inner"])[1]["kind"])
        ids = it if kind == "tuple" else (it["fields"] + [None] * it["has_stripped_fields"] if it else [])
        fields = {
            self.index[id]["name"]: self.type(self.index[id]["inner"]["struct_field"]) for id in ids if id is not None
        }
        return fields, None not in ids and "non_exhaustive" not in item["attrs"]

    def statements(self, path: str, item: Any) -> Iterator[str]:
        """What a user can do with the item."""
        kind, it = variant(item["inner"])
        if kind == "function":
            yield self.call(path, it)
        elif kind in ("constant", "assoc_const"):
            yield f"let _: {self.type(it['type'])} = {path};"
        elif kind == "type_alias":
            yield f"let _: {path} = any::<{self.type(it['type'])}>();"
        elif kind in ("struct", "variant"):
            fields, is_open = self.fields(item)
            if fields:
                names = "".join(f"{name}: p{n}, " for n, name in enumerate(fields))
                types = "".join(f"let _: {type} = p{n}; " for n, type in enumerate(fields.values()))
                yield f"if let {path} {{ {names}.. }} = any() {{ {types}}}"
            if is_open:
                yield f"{path} {{ {''.join(f'{name}: any(), ' for name in fields)}}};"
        elif kind == "enum":
            variants = {f"{path}::{self.index[id]['name']}": self.index[id] for id in it["variants"]}
            for name, member in variants.items():
                yield from self.statements(name, member)
            if not it["has_stripped_variants"] and "non_exhaustive" not in item["attrs"]:
                yield f"match any() {{ {' | '.join(name + ' { .. }' for name in variants)} => () }}"
        if kind in ("struct", "enum"):
            yield from self.implementations(path, [self.index[id]["inner"]["impl"] for id in it["impls"]])

    def implementations(self, path: str, impls: list[Any]) -> Iterator[str]:
        traits: dict[str, list[str]] = {}
        for it in impls:
            type = self.type(it["for"])
            if not it["trait"]:
                for member in (self.index[id] for id in it["items"]):
                    yield from (
                        re.sub(r"\bSelf\b", type, use) for use in self.statements(f"{path}::{member['name']}", member)
                    )
            elif not (it["blanket_impl"] or it["is_negative"] or it["trait"]["path"] in IGNORED_TRAITS):
                traits.setdefault(type, []).append(self.path(it["trait"]))
        for type, names in traits.items():
            yield f"fn is<'a, T: {' + '.join(name for name in names if name != '_')}>() {{}} is::<{type}>();"

    def lines(self) -> Iterator[str]:
        for id, path in sorted(self.exports, key=lambda export: export[1]):
            yield f"use {path} as _;"
            # tonic generates these from the peer protocol, which `make jepsen-versions` tests.
            if id in self.index and self.paths[id] == path and not re.search("::v1::.*_(client|server)::", path):
                for statement in self.statements(path, self.index[id]):
                    function = statement if statement.startswith("async") else f"fn f<'a>() {{ {statement} }}"
                    yield re.sub(r"\btype\b", "r#type", f"const _: () = {{ {function} }};")


def main() -> None:
    (release,) = (it for it in RELEASES if [it.version] == sys.argv[1:])
    lines = list(dict.fromkeys(Api(release).lines()))
    if errors := rejected(release, lines):
        sys.exit("\n".join(f"{line}\n    {error}" for line, error in errors.items()))
    paths = {it: ROOT / f"tests/data/released/api-{it.version}.rs" for it in RELEASES}
    earlier = {line for it in RELEASES[: RELEASES.index(release)] for line in paths[it].read_text().splitlines()}
    header = "// Written by tests/compat/record_rust_api.py, without the lines of earlier releases."
    paths[release].write_text("\n".join([header, *(line for line in lines if line not in earlier), ""]))


if __name__ == "__main__":
    main()
