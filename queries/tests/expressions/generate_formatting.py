"""Generates calls of to_number, to_date and to_timestamp from the template patterns in PostgreSQL's manual."""

import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from itertools import product
from random import Random

ROMAN_MONTHS = ["I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"]
# Spaces separate the patterns of a layout.
DATE_LAYOUTS = [
    *["YYYY MM DD", "DD MON YY", "Month DD YYYY", "DD mon YYY", "Y MM DD", "Y,YYY MM DD", "DDth RM YYYY"],
    *["Dy DD MM YYYY", "DAY DD MONTH YYYY", "YYYY DDD", "YYYY WW", "YYYY WW D", "YYYY MM W", "YYYY Q", "rm YYYY"],
    *["IYYY IW ID", "IYY IW ID", "IY IW", "I IW ID", "IYYY IDDD", "J", "CC", "CC YY MM", "CC BC", "CC YY BC"],
    *["DD MM YYYY BC", "YYYY a.d. MM", "YYYY", "Day", "MM DD"],
]
TIME_LAYOUTS = [
    *["HH24 MI", "HH24 MI SS", "HH12 MI AM", "HH MI p.m.", "pm HH12", "HH12 A.M.", "SSSS", "SSSSS", "MI SS MS"],
    *["SS US", "SS MS US", *(f"SS FF{digits}" for digits in range(1, 7)), "HH24 TZH", "HH24 MI TZH TZM", "HH24 TZM"],
]
# Each layout has a field, and values at or beyond the ends of its range.
LIMITS = {
    ("2031-{}-09", "YYYY-MM-DD"): ["00", "12", "13", "-3", "ab", ""],
    ("{}", "DD.MM.YYYY"): ["00.04.2031", "31.04.2031", "29.02.2031", "29.02.2032", "29.02.2100", "32.01.2031"],
    ("{}/03/09", "FMYYYY/MM/DD"): ["0", "-753", "-4714", "294276", "294277", "5874897", "5874898", "98765432109"],
    ("{}", "YY"): ["69", "70", "00", "2031"],
    ("{}", "YYY"): ["519", "520", "099"],
    ("{}", "Y,YYY"): ["2,031", "2031", "2,03", "12,031"],
    ("{}", "DDD YYYY"): ["000 2031", "365 2031", "366 2031", "366 2032", "367 2032"],
    ("{}", "IYYY IDDD"): ["2031 364", "2032 371", "2031 372"],
    ("{}", "DDD"): ["073"],
    ("{}", "HH24:MI:SS"): ["23:59:59", "24:00:00", "07:60:00", "07:45:60", "7:4:5", "07:45"],
    ("{}", "HH12 AM"): ["00 AM", "12 AM", "12 PM", "13 PM", "07 XM"],
    ("{}", "SSSS"): ["86399", "86400"],
    ("07 {}", "HH24 TZH:TZM"): ["+15:59", "-15:59", "+16:00", "-03:60", "03:30", "-00:30"],
    ("{} 2031", "Mon YYYY"): ["sEp", "Sept", "Okt", "9"],
    ("{}", "Dy RM"): ["Fri XII", "Fre XII", "Fri XIII", "Fri Z"],
    ("{}", "YYYYMMDD"): ["2031039", "203103", "20310", "2031o309", "20313-09", "203103091", "  20310309", ""],
    ("{}", "DD DD"): ["09 09", "09 10"],
    ("{}", "MM Mon"): ["03 Mar", "03 Apr"],
    ("2031 11 {}", "IYYY IW DD"): ["09"],
    ("2031 11 {}", "YYYY MM ID"): ["4"],
    ("{}", "YYYY BC"): ["-753 BC", "753 BC", "753 AC"],
    ("07 {}", "HH24 TZ"): ["CET"],
    ("07 {}", "HH24 OF"): ["+01"],
    ("{}", ""): ["2031"],
}
# The text and the pattern around the digits of a number.
AFFIXES = [
    *[("{}", "{}"), ("-{}", "{}"), ("+{}", "{}"), ("{}-", "{}"), ("  {}", "{}"), ("{}", "FM{}"), ("- {}", "{}")],
    *((f"{sign}{{}}", f"{pattern}{{}}") for sign, pattern in product("-+ ", ["S", "MI", "PL", "SG"])),
    *((f"{{}}{sign}", f"{{}}{pattern}") for sign, pattern in product("-+", ["S", "MI", "PL", "SG"])),
    *[("{}-", "FM{}S"), ("{}-", "FM{}MI"), ("<{}>", "{}PR"), (" {} ", "{}PR"), ("{}th", "{}TH"), ("{}", "{}V99")],
    *[("${}", "L{}"), ("£{}", "L{}"), ("{}", "L{}"), ("{} kr", "{} L"), ("pax {}", '"pax "{}'), ("{}kg", '{}"t"')],
]


def damaged(random: Random, text: str) -> str:
    """Drops, doubles or replaces one character of a text, or inserts one."""
    at = random.randrange(len(text))
    other = random.choice(" -+.,x7")
    return text[:at] + random.choice(["", text[at] * 2, other, other + text[at]]) + text[at + 1 :]


def digits(random: Random) -> tuple[str, str]:
    """Returns an unsigned number and a template, which can differ in their digits and separators."""
    whole = random.randrange(10 ** random.randint(1, 8))
    fraction = random.choice(["", f".{random.randrange(1000):03}", f".{random.randrange(10)}"])
    text = random.choice([f"{whole}", f"{whole:,}"]) + fraction
    if fraction and random.random() < 0.2:
        text = fraction

    shape = random.choice([text, text, text, f"{whole:,}{fraction}", f"00{text}", f"{text}0", text[:-1] or text])
    group, point = random.choice([",.", "GD"])
    template = re.sub(r"\d", random.choice("9990"), shape).replace(",", group).replace(".", point)
    return (" ".join(text), " ".join(template)) if random.random() < 0.1 else (text, template)


def numbers(random: Random) -> Iterator[tuple[str, str]]:
    for (around_text, around_template), attempt in product(AFFIXES, range(5)):
        text, template = digits(random)
        text = around_text.format(text)
        yield damaged(random, text) if attempt == 0 else text, around_template.format(template)
    yield from product(["", "-", ".", "LIS", "62.5", "-.-5"], ["", "S", "9", "S99D9", "99G", "9D9D9", "9EEEE", "RN"])


def field(random: Random, pattern: str, time: datetime) -> str:
    """Returns a text for one pattern."""
    iso_year, iso_week, iso_day = time.isocalendar()
    name = pattern.upper()
    if name in ("YYYY", "YYY", "YY", "Y"):
        return str(time.year)[-len(name) :]
    if name in ("IYYY", "IYY", "IY", "I"):
        return str(iso_year)[-len(name) :]
    if name in ("MS", "US") or name.startswith("FF"):
        return f"{time.microsecond:06}"[: random.randint(1, 3 if name == "MS" else 6)]

    day_of_year = time.timetuple().tm_yday
    seconds = time.hour * 3600 + time.minute * 60 + time.second
    meridiem = "AM" if time.hour < 12 else "PM"
    formats = {
        "MM": "%m", "DD": "%d", "DDD": "%j", "MON": "%b", "MONTH": "%B", "DY": "%a", "DAY": "%A", "IW": "%V",
        "ID": "%u", "HH24": "%H", "HH12": "%I", "HH": "%I", "MI": "%M", "SS": "%S",
        **dict.fromkeys(["AM", "PM"], meridiem),
        **dict.fromkeys(["A.M.", "P.M."], f"{meridiem[0]}.M."),
        **dict.fromkeys(["SSSS", "SSSSS"], str(seconds)),
        "Y,YYY": f"{time.year:,}",
        "DDTH": "%d" + {1: "st", 2: "nd", 3: "rd"}.get(time.day if time.day < 20 else time.day % 10, "th"),
        "RM": ROMAN_MONTHS[time.month - 1],
        "WW": f"{(day_of_year + 6) // 7:02}",
        "W": str((time.day + 6) // 7),
        "D": str(iso_day % 7 + 1),
        "Q": str((time.month + 2) // 3),
        "IDDD": f"{iso_week * 7 - 7 + iso_day:03}",
        "J": str(time.toordinal() + 1721425),
        "CC": str((time.year + 99) // 100),
        "BC": random.choice(["BC", "AD"]),
        "A.D.": random.choice(["B.C.", "A.D."]),
        "TZH": f"{random.randint(-11, 13):+03}",
        "TZM": random.choice(["00", "30", "45"]),
    }
    text = time.strftime(formats[name])
    return random.choice([text, text, text.upper(), text.lower()])


def written(random: Random, layout: str, separators: list[tuple[str, str]]) -> tuple[str, str]:
    """Returns a random time in a layout, and its template. A separator has a text and a pattern."""
    time = datetime(1890, 1, 1, tzinfo=UTC) + timedelta(microseconds=random.randrange(220 * 365 * 86400 * 10**6))
    first, *rest = layout.split()
    text, template = field(random, first, time), first
    for pattern in rest:
        in_text, in_template = random.choice(separators)
        value = field(random, pattern, time)
        is_filled = random.random() < 0.1
        text += in_text + (value.lstrip("0") or "0" if is_filled else value)
        template += in_template + ("FM" if is_filled else "") + pattern
    return text, template


def times(random: Random) -> Iterator[tuple[str, str]]:
    equal = [(it, it) for it in " -/.:"]
    literal = [("T", '"T"'), (" day ", '" day "'), ('"', '\\"'), ('"', '"\\""'), ("_", "x"), ("ab", '"MM"')]
    unequal = list(product(["", " ", "   ", "/", " - ", "--", ". ."], ["", " ", "  ", ":", "//", " / "]))
    layouts = DATE_LAYOUTS + [f"{random.choice(DATE_LAYOUTS[:3])} {layout}" for layout in TIME_LAYOUTS]

    for layout in layouts:
        yield from (written(random, layout, separators) for separators in [equal, equal, [("", "")], equal + literal])
        text, template = written(random, layout, equal)
        yield damaged(random, text), template
    for separator, prefix in product(unequal, ["", "FX"]):
        text, template = written(random, random.choice(["YYYY MM", "DD MON", "HH24 TZH"]), [separator])
        yield text, prefix + template


def formatting_lines(random: Random) -> Iterator[str]:
    yield "# to_number"
    yield from (f"to_number('{text}', '{template}')" for text, template in numbers(random))

    yield "# to_date and to_timestamp"
    for text, template in times(random):
        yield f"to_timestamp('{text}', '{template}')"
        if random.random() < 0.3:
            yield f"to_date('{text}', '{template}')"

    yield "# Limits of fields"
    for ((text, template), values), function in product(LIMITS.items(), ["to_timestamp", "to_date"]):
        yield from (f"{function}('{text.format(value)}', '{template}')" for value in values)
