#!/usr/bin/env python3
"""Generates the inputs of scalars.txt. Run record.py afterwards.

They cover justified intervals, rounded seconds, LIKE escapes, buckets, exact variances, jsonb_set_lax and array bounds.
The inputs in differences.list are omitted.

Usage: generate_scalars.py [CASES_PER_KIND [SEED]] > scalars.txt
"""

import sys
from pathlib import Path
from random import Random

RARE_CASES = [
    "justify_interval('2147483647 mons 30 days -1 microseconds'::interval)",
    "justify_interval('2147483647 mons 30 days -24 hours'::interval)",
    "justify_interval('-7 mons 2147483647 days 48 hours'::interval)",
    "width_bucket('1'::float8, '0'::float8, '49'::float8, '49'::int4)",
    "width_bucket('5'::float8, '0'::float8, '4'::float8, '2147483647'::int4)",
    "var_pop(x) FROM (VALUES ('2.50'::numeric), ('2.50'::numeric)) AS t(x)",
    "'[1][1][1][1][1][1][1]={7}'::int4[]",
]


def literal(value: object, type_name: str) -> str:
    return f"NULL::{type_name}" if value is None else f"'{value}'::{type_name}"


def part(random: Random, unit: int, bits: int) -> int:
    """Returns a part of an interval that is near a multiple of `unit`, or near a limit of its type."""
    size = random.choice([0, 1, 2, 45]) * unit + random.choice([0, 0, 1, -1, random.randrange(unit)])
    if random.random() < 0.25:
        size = 2 ** (bits - 1) - 1 - random.choice([0, 0, 1, 2])
    return size * random.choice([1, -1])


def justified(random: Random) -> str:
    text = f"{part(random, 1, 32)} mons {part(random, 30, 32)} days {part(random, 86_400_000_000, 64)} microseconds"
    return f"justify_{random.choice(['hours', 'days', 'interval', 'interval'])}({literal(text, 'interval')})"


def rounded(random: Random) -> str:
    fraction = "".join(random.choices("04599", k=random.randint(1, 6)))
    type_name, prefix = random.choice(
        [("time", ""), ("interval", ""), ("interval", "-"), ("timestamp", "1987-12-31 "), ("timestamp", "2031-12-31 ")]
    )
    return literal(f"{prefix}23:59:59.{fraction}", f"{type_name}({random.randint(0, 6)})")


def like_escape(random: Random) -> str:
    pattern = "".join(random.choices("a%_##\\\\é", k=random.randint(0, 7)))
    escape = random.choice(["#", "#", "#", "\\", "", "é", "%", "#é"])
    return f"like_escape({literal(pattern, 'text')}, {literal(escape, 'text')})"


def bucket(random: Random) -> str:
    def number() -> object:
        if random.random() < 0.1:
            return random.choice(["NaN", "Infinity", "-Infinity", 1e308, -1e308, 5e-324, -1e100])
        return random.randint(-12, 12) / random.choice([1, 1, 10])

    count = random.choice([0, -3, 1, 7, 10, 12, 60, 1000, 2**31 - 1])
    return f"width_bucket({', '.join(literal(number(), 'float8') for _ in range(3))}, {literal(count, 'int4')})"


def variance(random: Random) -> str:
    type_name, bits = random.choice([("int2", 15), ("int4", 31), ("int8", 63), ("numeric", 90), ("numeric", 12)])

    def number() -> object:
        whole = random.getrandbits(random.choice([2, bits])) * random.choice([1, -1])
        if type_name != "numeric":
            return whole
        if random.random() < 0.1:
            return random.choice(["NaN", "Infinity", "-Infinity", None])
        return f"{whole}e{random.choice([0, -1, -2, -9, -25, 6])}"

    rows = ", ".join(f"({literal(number(), type_name)})" for _ in range(random.randint(1, 5)))
    return f"{random.choice(['var', 'stddev'])}_{random.choice(['pop', 'samp'])}(x) FROM (VALUES {rows}) AS t(x)"


def set_lax(random: Random) -> str:
    treatments = ["raise_exception", "use_json_null", "delete_key", "return_target", "Delete_key", None]
    arguments = [
        literal(random.choice(['{"leg": [4, 6]}'] * 5 + ["[4, 6]", "{}", "8", None]), "jsonb"),
        literal(random.choice(["{leg}", "{leg,1}", "{leg,5}", "{via}", "{0}", "{}", "{{leg}}", None]), "text[]"),
        literal(random.choice([None, None, None, "9", "null"]), "jsonb"),
        literal(random.choice(["true", "false"] * 4 + [None]), "bool"),
        literal(random.choice(treatments), "text"),
    ]
    return f"jsonb_set_lax({', '.join(arguments[: random.choice([3, 4, 5, 5, 5, 5, 5])])})"


def array_bounds(random: Random) -> str:
    lengths, contents = random.choice([([1], "{7}"), ([2], "{7,8}"), ([2, 1], "{{7},{8}}")])
    prefix = ""
    for length in lengths:
        lower = random.choice([1, 1, 0, -4, 12, -(2**31), 2**31 - 2])
        prefix += random.choice([f"[{lower}:{lower + length - 1}]"] * 3 + [f"[{length}]", f" [{lower:+}:{length}] "])
    prefix += "="
    if random.random() < 0.5:
        at = random.randrange(len(prefix))
        prefix = prefix[:at] + random.choice(["", *" []:=x"]) + prefix[at + random.randint(0, 1) :]
    return literal(prefix + contents, "int4[]")


KINDS = [justified, rounded, like_escape, bucket, variance, set_lax, array_bounds]


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 21
    random = Random(int(sys.argv[2]) if len(sys.argv) > 2 else 1)
    differences = {it.split("\t")[0] for it in Path(__file__).with_name("differences.list").read_text().splitlines()}

    print("# generate_scalars.py writes this file")
    print(*RARE_CASES, sep="\n")
    for kind in KINDS:
        print(f"# {kind.__name__}")
        cases = dict.fromkeys(kind(random) for _ in range(count))
        print(*(it for it in cases if it not in differences), sep="\n")


if __name__ == "__main__":
    main()
