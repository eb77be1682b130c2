"""Writes items of several crates as the rustdoc JSON of one crate.

cargo-semver-checks reads one crate at a time, and skips hidden items. In the written crate, each original crate is a
module, all references are local, and nothing is hidden.
"""

import itertools
import json

from rustdoc import HIDDEN, body_of, field_ids, kind_of, map_ids


def module_tree(paths, unused_ids):
    """Returns the modules and re-exports that give each item its paths. The first item is the crate root."""
    items, modules = [], {}

    def add(name, inner):
        blank = {"crate_id": 0, "span": None, "docs": None, "links": {}, "attrs": [], "deprecation": None}
        items.append({**blank, "id": next(unused_ids), "name": name, "visibility": "public", "inner": inner})
        return items[-1]

    def contents(path):
        if path not in modules:
            body = {"is_crate": not path, "is_stripped": False, "items": []}
            modules[path] = add(path[-1] if path else "api", {"module": body})
            if path:
                contents(path[:-1]).append(modules[path]["id"])
        return body_of(modules[path])["items"]

    contents(())
    for path, target in paths:
        use = {"source": "::".join(path), "name": path[-1], "id": target, "is_glob": False}
        contents(path[:-1]).append(add(None, {"use": use})["id"])
    return items


def write(file, workspace, paths, extensible=frozenset()):
    """Writes the items at `paths` and all that they reach. The types in `extensible` become `#[non_exhaustive]`."""
    ids = workspace.reachable([target for _, target in paths], follows_hidden=True)
    # A private field shows that programs cannot construct the struct.
    ids |= {field for it in ids for field in field_ids(workspace.get(it))}
    index, referenced = {}, set()
    for item in map(workspace.get, sorted(ids)):
        body = body_of(item)
        if kind_of(item) != "struct_field" and isinstance(body, dict):
            lists = ("impls", "items", "implementations")
            body = {key: [it for it in part if it in ids] if key in lists else part for key, part in body.items()}
        attrs = [it for it in item["attrs"] if it != HIDDEN]
        if item["id"] in extensible and kind_of(item) in ("struct", "enum", "variant"):
            attrs.append("non_exhaustive")
        index[item["id"]] = {**item, "attrs": attrs, "inner": {kind_of(item): body}}
        map_ids(index[item["id"]], referenced.add)
    tree = module_tree(paths, itertools.count(len(workspace.ids)))
    index.update((it["id"], it) for it in tree)

    summaries = {it: workspace.summaries[it] for it in referenced if it in workspace.summaries}
    numbers = {name: at + 1 for at, name in enumerate(sorted({it["path"][0] for it in summaries.values()}))}
    summaries = {
        key: {**it, "crate_id": 0 if key in index else numbers[it["path"][0]]} for key, it in summaries.items()
    }
    summaries[tree[0]["id"]] = {"crate_id": 0, "path": ["api"], "kind": "module"}
    crates = {number: {"name": name, "html_root_url": None, "path": ""} for name, number in numbers.items()}
    parts = {"root": tree[0]["id"], "index": index, "paths": summaries, "external_crates": crates}
    file.write_text(json.dumps({**next(iter(workspace.crates.values())), **parts}))
