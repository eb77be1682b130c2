"""Reads the rustdoc JSON of several crates as one graph of items."""

import json
import sys

FORMAT_VERSION = 57
# The keys under which rustdoc stores an item id or a list of them.
ID_KEYS = {"id", "items", "impls", "fields", "variants", "implementations", "tuple"}
HIDDEN = {"other": "#[doc(hidden)]"}
# The module whose items may change in any release.
UNSTABLE = ["rotabase_database", "unstable"]


def kind_of(item):
    return next(iter(item["inner"]))


def body_of(item):
    return item["inner"][kind_of(item)]


def map_ids(value, convert, key=None):
    """Returns a copy of a JSON value in which `convert` has replaced each item id."""
    if isinstance(value, dict):
        return {name: map_ids(part, convert, name) for name, part in value.items()}
    if isinstance(value, list):
        return [map_ids(part, convert, key) for part in value]
    return convert(value) if key in ID_KEYS and isinstance(value, int) else value


def field_ids(item):
    """Returns the ids of all fields of a struct or a variant."""
    ids = []
    if kind_of(item) in ("struct", "variant"):
        map_ids(body_of(item)["kind"], ids.append)
    return ids


class Workspace:
    """The items of all JSON files in a directory, with ids that are unique across the crates."""

    def __init__(self, directory):
        self.crates = {file.stem: json.loads(file.read_bytes()) for file in sorted(directory.glob("*.json"))}
        self.ids, self.sources, self.summaries, self.items = {}, {}, {}, {}
        for name, crate in self.crates.items():
            if crate["format_version"] != FORMAT_VERSION:
                sys.exit(f"rustdoc wrote format {crate['format_version']}, but {__file__} reads {FORMAT_VERSION}")
            for item in crate["index"].values():
                # Implementations such as `impl<T> From<T> for T` are most of rustdoc's output, and never change.
                if item["crate_id"] == 0 and not item["inner"].get("impl", {}).get("blanket_impl"):
                    self.sources[self.link(name, item["id"])] = (name, item)

        # Without the module, no walk finds the items that only it exposes.
        self.sources.pop(self.ids.get(("module", *UNSTABLE)), None)

    def link(self, crate, local):
        """Converts an id of one crate. An item has the same defining path in every crate that refers to it."""
        summary = self.crates[crate]["paths"].get(str(local))
        linked = self.ids.setdefault((summary["kind"], *summary["path"]) if summary else (crate, local), len(self.ids))
        if summary:
            self.summaries[linked] = summary
        return linked

    def get(self, linked):
        """Returns an item, or None if it belongs to a third-party crate."""
        if linked not in self.items and linked in self.sources:
            crate, item = self.sources[linked]
            self.items[linked] = map_ids({**item, "docs": None, "links": {}}, lambda it: self.link(crate, it))
        return self.items.get(linked)

    def root(self, crate):
        return self.ids["module", crate]

    def resolve(self, linked):
        """Returns the id of the workspace's type for an alias that only renames it, and any other id unchanged."""
        item = self.get(linked)
        if item and kind_of(item) == "type_alias" and not body_of(item)["generics"]["params"]:
            target = body_of(item)["type"].get("resolved_path")
            if target and not target["args"] and self.get(target["id"]):
                return self.resolve(target["id"])
        return linked

    def exports(self, module, path, parents=()):
        """Yields each path by which a program can import an item from a module, with the item's id."""
        for item in filter(None, map(self.get, body_of(self.get(module)).get("items", []))):
            if item["visibility"] != "public":
                continue
            use = item["inner"].get("use")
            target = self.get(use["id"]) if use else item
            if target is None or target["id"] in (module, *parents):
                continue
            inner = path if use and use["is_glob"] else (*path, (use or item)["name"])
            if kind_of(target) == "module":
                yield from self.exports(target["id"], inner, (module, *parents))
            elif inner != path:
                yield inner, self.resolve(target["id"])

    def reachable(self, start, follows_hidden):
        """Returns the ids of the items that a program reaches from `start` through exports, members and signatures."""
        found, pending = set(), list(start)
        while pending:
            item = self.get(pending.pop())
            if item is None or item["id"] in found or item["visibility"] not in ("public", "default"):
                continue
            if HIDDEN in item["attrs"] and not follows_hidden:
                continue
            found.add(item["id"])
            body = body_of(item)
            if kind_of(item) == "trait":
                body = {**body, "implementations": []}
            elif kind_of(item) == "impl" and body["trait"]:
                # `impl From<A> for B` does not give a program an `A`, but an associated type does.
                types = [it for it in body["items"] if self.get(it) and kind_of(self.get(it)) == "assoc_type"]
                body = {"id": body["trait"]["id"], "items": types}
            map_ids(body, pending.append)
        return found

    def members(self, item):
        """Returns the public fields, variants, methods and constants of a type or a trait, by name."""
        body = body_of(item) if kind_of(item) in ("struct", "enum", "trait") else {}
        ids = field_ids(item) + body.get("variants", []) + body.get("items", [])
        for block in filter(None, map(self.get, body.get("impls", []))):
            ids += [] if body_of(block)["trait"] else body_of(block)["items"]
        members = filter(None, map(self.get, ids))
        return {(it["name"], kind_of(it)): it for it in members if it["visibility"] in ("public", "default")}
