#!/usr/bin/env python3
"""Generates the inputs in mathematics.txt: inexact numerics, degrees, statistics and hashes. Run record.py afterwards.

Usage: generate_mathematics.py [ROUNDS]   (a round has 27 inputs)

The inputs in differences.list are omitted.
"""

import sys
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from random import Random

DIRECTORY = Path(__file__).parent
SEED = 1
ROUNDS = 24
HEADER = "# generate_mathematics.py writes this file\n"
NOT_FINITE = ["NaN", "Infinity", "-Infinity"]
VARIANCES = ["var_pop", "var_samp", "stddev_pop", "stddev_samp"]
REGRESSIONS = ["corr", "covar_pop", "covar_samp"] + [
    f"regr_{name}" for name in ["sxx", "syy", "sxy", "avgx", "avgy", "r2", "slope", "intercept"]
]

# Calls at the boundaries of the rules for scale, rounding and overflow, which random operands seldom reach.
BOUNDARIES = [
    "exp 6000",
    "exp 1e-330",
    "exp -6.9077552789821371",
    "ln 22026.9",
    "ln 22027",
    "ln 1.10518",
    "log NaN -1",
    "log 0 NaN",
    "log 1 Infinity",
    "log 1.00000000000000000000000000000000000000001 2",
    "power 100 0.5",
    "power 10 1.000000001",
    "power 10 2605.7668914196",
    "power 10.0 -20",
    "power 0.5 17",
    "power 2 -17",
    "power 1.00000000000000000000000001 0.5",
    "power 0.1 -131072",
    "power 0.00000000000000000000 0.5",
    "power -1.000000000000000000000 3000000001",
]


def call(name: str, *arguments: tuple[str, str]) -> str:
    """Formats a call. Each argument is a text and its type."""
    listed = ", ".join(f"'{text}'::{kind}" for text, kind in arguments)
    return f"{name}({listed})"


def aggregate(name: str, kind: str, rows: list[list[str]]) -> str:
    columns = ", ".join("yx"[-len(rows[0]) :])
    values = ", ".join("(" + ", ".join(f"'{text}'::{kind}" for text in row) + ")" for row in rows)
    return f"{name}({columns}) FROM (VALUES {values}) AS t({columns})"


def decimal(random: Random, magnitude: int) -> str:
    """Returns a positive number whose first digit is at most `magnitude` places from the units."""
    digits = random.choice([1, 1, 2, 3, 5, 9, 18, 27])
    exponent = random.randint(-magnitude, magnitude) - digits + 1
    return f"{random.randrange(10 ** (digits - 1), 10**digits)}e{exponent}"


def operand(random: Random) -> str:
    """Returns a numeric, often one at which the scale of a result changes."""
    sign = random.choice([1, -1])
    choices = {
        decimal(random, 2): 6,
        decimal(random, 12): 4,
        decimal(random, 45): 1,
        f"1e{random.randint(-13, 13)}": 2,
        str(1 + sign * Decimal(random.randint(1, 120)).scaleb(-random.randint(3, 22))): 3,
        f"{Decimal(sign * 10).exp() * Decimal(1 + random.uniform(-4e-5, 4e-5)):.9g}": 1,
        random.choice(["0", "0.000", "1", "1.00", "0.9", "1.1", "9999", "-" + decimal(random, 5), *NOT_FINITE]): 2,
    }
    return random.choices(list(choices), list(choices.values()))[0]


def exponent(random: Random) -> str:
    sign = random.choice(["", "-"])
    choices = [str(random.randint(0, 12)), f"{random.randint(0, 9)}.5", f"{random.randint(0, 4)}.00", decimal(random, 1)]
    return sign + random.choice(choices)


def numeric(name: str, *texts: str) -> str:
    return call(name, *((text, "numeric") for text in texts))


def numeric_lines(random: Random) -> Iterator[str]:
    for name in ["sqrt", "ln", "log"]:
        yield numeric(name, operand(random))
    for name in ["log", "numeric_div"]:
        yield numeric(name, operand(random), operand(random))
    yield numeric("exp", exponent(random))
    yield numeric("exp", f"{Decimal(10).ln() * random.randint(-30, 30):.{random.randint(6, 17)}f}")
    for _ in range(2):
        yield numeric("power", operand(random), exponent(random))

    # A huge exponent has a result of ordinary size only if the base is near 1.
    places = random.randint(7, 13)
    base = random.choice([1, -1]) * (1 + Decimal(random.randint(-9, 9)).scaleb(-places))
    yield numeric("power", str(base), str(random.randint(-(10**places), 10**places)))


def degree_lines(random: Random) -> Iterator[str]:
    def angle() -> str:
        exact = random.randint(-50, 50) * 15
        near = exact * (1 + random.randint(-3, 3) * 2**-52)
        return str(random.choice([exact, near, random.uniform(-400, 400), decimal(random, 300)]))

    def fraction() -> str:
        edge = random.choice(["0", "-0", "0.5", "-0.5", "1", "-1", "1.5", *NOT_FINITE])
        return random.choice([str(random.uniform(-1, 1)), str(random.uniform(-1, 1) ** 9), edge])

    for name in ["sind", "cosd", "tand", "cotd"]:
        yield call(name, (angle(), "float8"))
    for name in ["asind", "acosd"]:
        yield call(name, (fraction(), "float8"))
    yield call("atand", (random.choice([angle, fraction])(), "float8"))
    yield call("atan2d", (fraction(), "float8"), (fraction(), "float8"))


def statistic_lines(random: Random) -> Iterator[str]:
    def column(count: int) -> list[str]:
        offset = random.choice([0, 0, 1e9])
        ordinary = [f"{offset + random.uniform(-50, 50):.2f}" for _ in range(count)]
        extreme = [random.choice(["3", "-0", "1e-170", "2e120", "-3e200", "1e308", *NOT_FINITE]) for _ in range(count)]
        return random.choice([ordinary, ordinary, ordinary, ordinary[:1] * count, extreme])

    for name in random.sample(VARIANCES, 2):
        kind = random.choice(["float8", "float8", "float4"])
        yield aggregate(name, kind, [[x] for x in column(random.randint(1, 6))])
    for name in random.sample(REGRESSIONS, 5):
        count = random.randint(1, 5)
        yield aggregate(name, "float8", [[y, x] for y, x in zip(column(count), column(count), strict=True)])


def hash_lines(random: Random, length: int) -> Iterator[str]:
    def text(alphabet: str) -> tuple[str, str]:
        return "".join(random.choices(alphabet, k=length)), "text"

    seed = random.choice([0, -1, 1 << 32, random.getrandbits(31), random.getrandbits(64) - (1 << 63)])
    yield call("hashtext", text("ABCDLOS0189 -"))
    yield call("hashtextextended", text("legøå✈"), (str(seed), "int8"))


def mathematics_lines(random: Random, rounds: int) -> Iterator[str]:
    yield from (numeric(*line.split()) for line in BOUNDARIES)
    for number in range(rounds):
        yield from numeric_lines(random)
        yield from degree_lines(random)
        yield from statistic_lines(random)
        yield from hash_lines(random, number % 64)


def main() -> None:
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else ROUNDS
    omitted = {line.split("\t")[0] for line in (DIRECTORY / "differences.list").read_text().splitlines()}
    lines = dict.fromkeys(line for line in mathematics_lines(Random(SEED), rounds) if line not in omitted)
    (DIRECTORY / "mathematics.txt").write_text(HEADER + "".join(f"{line}\n" for line in lines))


if __name__ == "__main__":
    main()
