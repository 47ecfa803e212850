"""Turns rustdoc's JSON into facts about a public API: triples (subject, relation, value) that programs may rely on.

A fact never names a private module, a parameter or a module of a foreign crate, so that it survives refactoring. Types that
have no public path but occur in public signatures are named `CRATE::_::NAME`.

An internal crate is a part of another crate, its owner. The facts of both are those that the owner would have if the internal
crate were one of its private modules.

The crate `public-api` is not used: each of its versions reads the JSON of few compilers, and it follows neither such types
nor re-exports across crates. Not here: running rustdoc, and the comparison (`api`).
"""

import json
from collections import defaultdict

# Programs cannot name these on a stable compiler.
UNSTABLE_TRAITS = {"Freeze", "UnsafeUnpin", "StructuralPartialEq", "TrivialClone"}


def tagged(value):
    """Returns the variant and the content of an enum."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


def listed(parts, before="", after=""):
    parts = list(parts)
    return before + ", ".join(parts) + after if parts else ""


def named_type(type):
    """Returns the path of a struct, enum or trait object, also behind references; None for other types."""
    kind, inner = tagged(type)
    if kind == "borrowed_ref":
        return named_type(inner["type"])
    if kind == "dyn_trait":
        return inner["traits"][0]["trait"]
    return inner if kind == "resolved_path" else None


def type_arguments(path):
    arguments = (path["args"] or {}).get("angle_bracketed", {"args": []})["args"]
    return [inner for kind, inner in map(tagged, arguments) if kind == "type"]


def subjects_of(impl):
    """Returns the ids of the items under which rustdoc lists the impl of a trait, if all are in one crate."""
    types = [impl["for"], *type_arguments(impl["trait"])]
    outer = impl["for"].get("resolved_path")
    if outer and outer["path"].split("::")[-1] in ("Box", "Pin"):
        types += type_arguments(outer)
    return {path["id"] for path in [impl["trait"], *map(named_type, types)] if path}


class Api:
    """The facts of several crates. An item with several paths is named by the one in `known_names`, or the shortest.

    `owners` maps the name of each internal crate to that of its owner.
    """

    def __init__(self, files, known_names=frozenset(), owners=None):
        self.owners = owners or {}
        crates = [Crate(self, json.loads(file.read_text())) for file in files]
        self.known_names = known_names
        self.definitions = {
            (tuple(entry["path"]), entry["kind"]): (crate, int(id))
            for crate in crates
            for id, entry in crate.paths.items()
            if entry["crate_id"] == 0 and id in crate.index
        }
        self.facts = set()
        self.public_paths = defaultdict(set)
        self.split_impls = defaultdict(list)
        for crate in crates:
            crate.collect_split_impls()
            if crate.name not in self.owners:
                crate.export(crate.root, crate.name, ())
        self.pending = list(self.public_paths)
        described = set()
        while self.pending:
            crate, id = self.pending.pop()
            if (crate, id) not in described:
                described.add((crate, id))
                crate.describe(id)

    def name(self, crate, id):
        self.pending.append((crate, id))
        paths = sorted(self.public_paths[crate, id], key=lambda path: (not path.startswith(crate.owner), path.count("::"), path))
        paths.append(f"{crate.owner}::_::{crate.item(id)['name']}")
        return next((path for path in paths if path in self.known_names), paths[0])


class Crate:
    def __init__(self, api, document):
        self.api, self.index, self.paths, self.root = api, document["index"], document["paths"], document["root"]
        self.name = self.item(self.root)["name"]
        self.owner = api.owners.get(self.name, self.name)

    def item(self, id):
        return self.index[str(id)]

    def fact(self, *fact):
        self.api.facts.add(fact)

    def definition(self, id):
        """Returns the crate and the id under which an item is defined; None for items of foreign crates."""
        if str(id) in self.index and self.item(id)["crate_id"] == 0:
            return self, id
        entry = self.paths.get(str(id))
        return entry and self.api.definitions.get((tuple(entry["path"]), entry["kind"]))

    def is_in_other_part(self, id):
        """Whether an item is defined in another crate with the same owner."""
        entry = self.paths.get(str(id))
        return bool(entry) and entry["crate_id"] != 0 and self.api.owners.get(entry["path"][0]) == self.owner

    def is_hidden_in_other_part(self, id):
        return self.is_in_other_part(id) and not self.definition(id)

    def collect_split_impls(self):
        """The JSON of an internal crate lacks the impls that its owner has for its items."""
        for item in self.index.values():
            impl = item["inner"].get("impl")
            if impl and impl["trait"] and item["crate_id"] == 0:
                for id in filter(self.is_in_other_part, subjects_of(impl)):
                    self.api.split_impls[self.definition(id)].append((self, impl))

    def impls(self, id, own_ids):
        """Returns the impls of an item, each with the crate whose JSON has it."""
        return [(self, self.item(own)["inner"]["impl"]) for own in own_ids] + self.api.split_impls[self, id]

    def name_of(self, id, written):
        if definition := self.definition(id):
            return self.api.name(*definition)
        # rustdoc gives no path for a hidden item of the same crate.
        has_path = str(id) in self.paths and not self.is_in_other_part(id)
        path = self.paths[str(id)]["path"] if has_path else ["std", written.split("::")[-1]]
        return path[-1] if path[0] in ("core", "alloc", "std") and path[-1] not in ("Error", "Result") else self.foreign(path)

    def foreign(self, path):
        origin = path[1] if path[0] in ("core", "alloc", "std") else self.api.owners.get(path[0], path[0])
        return f"{origin}::{path[-1]}"

    def export(self, id, path, parents):
        """Records `path` as a public path of an item, and the paths below it."""
        kind, module = tagged(self.item(id)["inner"])
        if kind != "module":
            self.api.public_paths[self, id].add(path)
            return
        self.fact(path, "is", "mod")
        if (self, id) in parents:
            return
        parents += ((self, id),)
        for child in map(self.item, module["items"]):
            use = child["inner"].get("use")
            if not use:
                self.export(child["id"], f"{path}::{child['name']}", parents)
            elif target := self.definition(use["id"]):
                target[0].export(target[1], path if use["is_glob"] else f"{path}::{use['name']}", parents)
            else:
                self.fact(f"{path}::{use['name']}", "names", self.name_of(use["id"], use["source"]))

    def describe(self, id):
        item, name = self.item(id), self.api.name(self, id)
        paths = self.api.public_paths[self, id]
        for path in paths - {name}:
            self.fact(path, "names", name)
        kind, inner = tagged(item["inner"])
        if kind not in ("struct", "enum", "trait"):
            self.member(name, item)
            return
        self.fact(name, "is", "unsafe " * inner.get("is_unsafe", False) + kind + self.generics(inner["generics"]))
        if kind == "trait":
            self.trait(name, id, inner)
            return
        # A program can neither build nor match a type that it cannot name.
        if kind == "struct":
            self.fields(name, item, bool(paths))
        else:
            variants = [self.item(id) for id in inner["variants"]]
            if paths and "non_exhaustive" not in item["attrs"]:
                hidden = ["a hidden variant"] * inner["has_stripped_variants"]
                self.fact(name, "has exactly", listed([variant["name"] for variant in variants] + hidden) or "nothing")
            for variant in variants:
                self.fields(f"{name}::{variant['name']}", variant, bool(paths))
        for crate, impl in self.impls(id, inner["impls"]):
            crate.impl(name, impl)

    def fields(self, name, item, can_be_named):
        kind, inner = tagged(item["inner"])
        shape, content = tagged(inner["kind"])
        ids = content["fields"] + [None] * content["has_stripped_fields"] if isinstance(content, dict) else content or []
        fields = [self.item(id) for id in ids if id is not None]
        for field in fields:
            self.fact(f"{name}.{field['name']}", "is", self.type(field["inner"]["struct_field"]))
        if can_be_named and None not in ids and "non_exhaustive" not in item["attrs"]:
            empty = "nothing" if content is None else f"an empty {shape}"
            self.fact(name, "has exactly", listed(sorted(field["name"] for field in fields)) or empty)
        elif kind == "variant":
            self.fact(name, "is", "variant")
        if inner.get("discriminant"):
            self.fact(name, "equals", inner["discriminant"]["value"])

    def trait(self, name, id, trait):
        self.fact(name, "extends", self.bounds(trait["bounds"]) or "nothing")
        if trait["is_dyn_compatible"]:
            self.fact(name, "is", "dyn compatible")
        for item in map(self.item, trait["items"]):
            self.member(f"{name}::{item['name']}", item)
            kind, inner = tagged(item["inner"])
            if not inner[{"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]]:
                self.fact(name, "requires", item["name"])
        for crate, impl in self.impls(id, trait["implementations"]):
            is_of_this_trait = crate.definition(impl["trait"]["id"]) == (self, id)
            if is_of_this_trait and not crate.definition(impl["for"].get("resolved_path", {}).get("id")):
                crate.impl(name, impl)

    def impl(self, name, impl):
        if impl["blanket_impl"] or impl["is_negative"]:
            return
        # rustdoc leaves out such an impl only if the hidden item is in the same crate.
        if impl["trait"] and any(map(self.is_hidden_in_other_part, subjects_of(impl))):
            return
        generics, target = self.generics(impl["generics"]), self.type(impl["for"])
        scope = "" if target == name and not generics else f" for {target.replace(name, 'Self')} {generics}".rstrip()
        items = [self.item(id) for id in impl["items"] if str(id) in self.index]
        if not impl["trait"]:
            for item in items:
                self.member(f"{name}::{item['name']}", item, scope)
        elif (trait := self.path(impl["trait"])) not in UNSTABLE_TRAITS:
            types = [(item["name"], item["inner"].get("assoc_type")) for item in items]
            types = listed(sorted(f"{name} = {self.type(type['type'])}" for name, type in types if type), " { ", " }")
            self.fact(name, "implements", trait + types + scope)

    def member(self, name, item, scope=""):
        kind, inner = tagged(item["inner"])
        if kind == "function":
            text = self.function(inner, self.generics(inner["generics"]))
            if inner["header"]["is_const"]:
                self.fact(name, "is", "const")
        elif kind in ("constant", "assoc_const", "static"):
            text = f"{kind} {self.type(inner['type'])}"
        elif kind == "type_alias":
            text = f"type{self.generics(inner['generics'])} = {self.type(inner['type'])}"
        elif kind == "assoc_type":
            text = f"type{self.generics(inner['generics'])}: {self.bounds(inner['bounds'])}".rstrip()
        elif kind in ("macro", "proc_macro", "variant"):
            text = kind
        else:
            raise ValueError(f"{name}: unknown kind of item `{kind}`")
        self.fact(name, "is", text + scope)

    def function(self, function, generics=""):
        header, signature = function["header"], function["sig"]
        inputs = ("self: " * (name == "self") + self.type(type) for name, type in signature["inputs"])
        qualifiers = "async " * header["is_async"] + "unsafe " * header["is_unsafe"] + "extern " * (header["abi"] != "Rust")
        return f"{qualifiers}fn{generics}({listed(inputs)}){self.output(signature)}"

    def output(self, signature):
        return f" -> {self.type(signature['output'])}" if signature["output"] else ""

    def generics(self, generics):
        """Parameters, then their bounds, whether they are written inline or after `where`."""
        parameters, bounds = [], defaultdict(list)
        for parameter in generics["params"]:
            name, (kind, inner) = parameter["name"], tagged(parameter["kind"])
            if kind == "lifetime":
                parameters.append(name)
                bounds[name] += [{"outlives": other} for other in inner["outlives"]]
            elif kind == "const":
                parameters.append(f"const {name}: {self.type(inner['type'])}")
            elif not inner["is_synthetic"]:
                parameters.append(name + (f" = {self.type(inner['default'])}" if inner["default"] else ""))
                bounds[name] += inner["bounds"]
        for kind, inner in map(tagged, generics["where_predicates"]):
            if kind == "lifetime_predicate":
                bounds[inner["lifetime"]] += [{"outlives": other} for other in inner["outlives"]]
            else:
                bounds[self.type(inner["type"])] += inner["bounds"]
        clauses = listed(sorted(f"{name}: {self.bounds(all)}" for name, all in bounds.items() if all), " where ")
        return f"<{listed(parameters)}{clauses}>" if parameters or clauses else ""

    def bounds(self, bounds):
        def text(kind, inner):
            if kind == "trait_bound":
                return "?" * (inner["modifier"] == "maybe") + self.path(inner["trait"])
            return inner if kind == "outlives" else f"use<{listed(tagged(captured)[1] for captured in inner)}>"

        return " + ".join(sorted(text(*tagged(bound)) for bound in bounds))

    def path(self, path):
        name = self.name_of(path["id"], path["path"])
        if not path["args"]:
            return name
        kind, inner = tagged(path["args"])
        if kind == "parenthesized":
            return f"{name}({listed(map(self.type, inner['inputs']))}){self.output(inner)}"
        constraints = [f"{one['name']} = {self.argument(one['binding'])}" for one in inner["constraints"]]
        return name + listed([*map(self.argument, inner["args"]), *constraints], "<", ">")

    def argument(self, argument):
        kind, inner = tagged(argument)
        if kind in ("const", "constant"):
            return inner["expr"]
        return {"lifetime": str, "type": self.type, "equality": self.argument, "constraint": self.bounds}[kind](inner)

    def type(self, type):
        kind, inner = tagged(type)
        match kind:
            case "resolved_path":
                return self.path(inner)
            case "generic" | "primitive":
                return inner
            case "borrowed_ref" | "raw_pointer":
                lifetime = f"{inner['lifetime']} " if inner.get("lifetime") else ""
                return ("&" if kind == "borrowed_ref" else "*") + lifetime + "mut " * inner["is_mutable"] + self.type(inner["type"])
            case "tuple":
                return f"({listed(map(self.type, inner))})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                traits = sorted(self.path(one["trait"]) for one in inner["traits"])
                return "dyn " + " + ".join(filter(None, [*traits, inner["lifetime"]]))
            case "function_pointer":
                return self.function(inner)
            case "qualified_path":
                return f"{self.type(inner['self_type'])}::{inner['name']}"
        raise ValueError(f"unknown kind of type `{kind}`")
