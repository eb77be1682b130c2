#!/usr/bin/env python3
"""Generates the inputs of templates.txt. Run record.py afterwards.

They cover input that fits its template badly, SIMILAR TO patterns, scaled intervals, and decades and centuries.

Usage: generate_templates.py [CASES_PER_KIND [SEED]] > templates.txt
"""

import sys
from random import Random

from generate_formatting import DATE_LAYOUTS, TIME_LAYOUTS, damaged, written

NUMBER_PATTERNS = [*"999999990.D,GLSVB x", "MI", "PL", "SG", "PR", "TH", "FM", '"é"']
# Each pattern has texts that it accepts, or nearly accepts.
DATE_PATTERNS = {
    "YYYY IYYY FMYYYY": ["2031", "31", "-753", "20310"],
    "YYY YY Y IY I CC": ["7", "69", "70", "519", "520", "0031", "-4"],
    "Y,YYY Y,YYYth": ["2,031", "2,3", "-1, 250", "2031"],
    "MM DD HH HH24 MI SS WW IW DDth FMDD TMMM": ["03", "3", "11", "2nd", "00"],
    "D ID W Q": ["0", "1", "2", "7", "8"],
    "DDD IDDD SSSS SSSSS J": ["073", "4500", "2462935"],
    "MS US FF1 FF3 FF6": ["5", "050", "123456", "0000004"],
    "Mon MONTH TMmonth RM MONth": ["mar", "March", "MAY", "viii", "IX"],
    "Dy DAY": ["Sun", "monday"],
    "AM p.m. BC A.D.": ["am", "P.M.", "bc", "a.d."],
    "TZH TZM": ["-03", "+1", "10", "-"],
    "FX TZ": ["", "4"],
}
TEXT_GAPS = ["", "", "", " ", " ", " ", "  ", "   ", "-", "-", "/", " -", "- ", " - ", "--", "T", " T", "T "]
TEMPLATE_GAPS = ["", "", " ", " ", "  ", "-", "/", " - ", "//", "t", "tt", " t", "t-", '"T"', '" "', '"-"', "1", "é"]
# Cases that a small random sample rarely contains.
RARE_CASES = [
    *(f"to_timestamp('{text}', 'Dy Dy')" for text in ["Sun Sun", "Sun Mon"]),
    *(f"to_timestamp('{text}', 'FXHH24Mon')" for text in [" 7Mar", " Mar"]),
    *(f"to_timestamp('{text}', 'FXHH241Mon')" for text in [" 07xMar", " xMar"]),
    *(f"to_timestamp('2031 -10', '{template}')" for template in ["YYYY TZH", "YYYY - TZH"]),
    *(f"to_date('{text}', 'YYYY\"T\"MON')" for text in ["2031 MAR", "2031TMAR", "2031 TMAR"]),
    "to_timestamp('1 2', 'TZHthDD')",
    *(f"to_number('12', '99V' || repeat('9', {shift}))" for shift in [16, 17]),
    "length(to_number(repeat('7', 3000), repeat('9', 3000))::text)",
    *(f"interval '1 day' * float8 '{factor}'" for factor in ["2147483647.5", "-2147483648.5", "0.999999999999"]),
    *(f"interval '1 month {days} days' * float8 '0.55'" for days in [1, -1]),
]


def characters(random: Random, choices: str | list[str], most: int) -> str:
    return "".join(random.choices(choices, k=random.randint(0, most)))


def number(random: Random) -> str:
    text = characters(random, "1234567890123456789012345  ..,,--++<>xé", 8)
    return f"to_number('{text}', '{characters(random, NUMBER_PATTERNS, 8)}')"


def signed_number(random: Random) -> str:
    text = characters(random, "123456 .-+", 7)
    digits = characters(random, "9", 4) + random.choice(["", ".", "D"]) + characters(random, "9", 3)
    at = random.randint(0, len(digits))
    return f"to_number('{text}', '{digits[:at]}{random.choice(['S', 'S', 'MI', 'PL', 'SG', ''])}{digits[at:]}')"


def mixed_fields(random: Random) -> str:
    text, template = "", random.choice(["", "", "", "", "FX"])
    for index in range(random.randint(1, 3)):
        if index > 0 or random.random() < 0.3:
            text += random.choice(TEXT_GAPS)
            template += random.choice(TEMPLATE_GAPS)
        patterns, values = random.choice(list(DATE_PATTERNS.items()))
        text += random.choice(values)
        template += random.choice(patterns.split())
    return f"to_timestamp('{text}', '{template}')"


def spaced_fields(random: Random) -> str:
    gaps = [(random.choice(TEXT_GAPS), random.choice(TEMPLATE_GAPS)) for _ in range(2)] + [(" ", " ")]
    text, template = written(random, random.choice(DATE_LAYOUTS + TIME_LAYOUTS), gaps)
    text = damaged(random, text) if random.random() < 0.2 else text
    return f"{random.choice(['to_date', 'to_timestamp'])}('{text}', '{template}')"


def similar(random: Random) -> str:
    """Opens at most one bracket, because PostgreSQL mistakes a plain `[` in a bracket expression for a nested one."""
    before, after = (characters(random, [*'ab%%_.^^$\\()|*]]]#"é', '#"', "[:digit:]"], most) for most in (3, 7))
    escape = random.choice(["#", "#", "#", "\\", "", "%", '"'])
    return f"similar_to_escape('{before}{random.choice(['', '[', '[', '[^'])}{after}', '{escape}')"


def interval(random: Random) -> str:
    sizes = [0, 1, 2, 13, 40, 1000, 10**6, 2**31 - 1]
    months, days = (random.randint(-size, size) for size in random.choices(sizes, k=2))
    size = random.choice([0, 9, 10**6, 10**11, 10**15, 2**63 - 1])
    return f"interval '{months} months {days} days {random.randint(-size, size)} microseconds'"


def scaled_interval(random: Random) -> str:
    factors = [
        random.randint(-12, 100),
        round(random.uniform(-3, 3), random.randint(1, 8)),
        random.randint(1, 60) / random.randint(1, 60),
        random.random() * 10 ** random.randint(-9, 9),
        random.randint(1, 90) / 30 + random.choice([-1, 1]) * 10 ** random.uniform(-13, -6),
    ]
    factor = random.choice(factors) if random.random() < 0.97 else random.choice(["NaN", "Infinity", "0"])
    return f"{interval(random)} {random.choice('*/')} float8 '{factor}'"


def truncated_year(random: Random) -> str:
    year = max(1, random.randint(0, 4) * random.choice([10, 100, 1000]) + random.randint(-2, 2))
    unit = random.choice(["decade", "century", "millennium"])
    return f"date_trunc('{unit}', timestamp '{year:04}-03-09 {random.choice(['AD', 'BC'])}')"


KINDS = [number, signed_number, mixed_fields, spaced_fields, similar, interval, scaled_interval, truncated_year]


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 80
    random = Random(int(sys.argv[2]) if len(sys.argv) > 2 else 1)

    print("# generate_templates.py writes this file")
    print(*RARE_CASES, sep="\n")
    for kind in KINDS:
        print(f"# {kind.__name__}")
        print(*dict.fromkeys(kind(random) for _ in range(count)), sep="\n")


if __name__ == "__main__":
    main()
