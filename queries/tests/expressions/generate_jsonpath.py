"""Generates paths and documents from the grammar of the SQL/JSON path language in PostgreSQL's manual."""

import json
import re
from collections.abc import Iterator
from itertools import product
from random import Random

KEYS = ["leg", "dep", "via", "pax"]
TEXTS = ["OSL", "osl", "OSLO", "LIS", "", "O.L", "LIS\nOSL", "47", "-6.25"]
NUMBERS = [0, 3, 8, -5, 47, 6.25, -0.75]
MODES = ["", "lax ", "strict "]
COMPARISONS = ["==", "!=", "<>", "<", "<=", ">", ">="]
METHODS = ["type", "size", "double", "ceiling", "floor", "abs", "keyvalue"]
KEYWORDS = ["true", "false", "null", "last", "to", "is", "unknown", "exists", "starts", "with", "flag", "lax", "strict"]
ESCAPES = [r"\b", r"\f", r"\n", r"\r", r"\t", r"\v", r"\"", r"\\", r"\/", r"\'", r"\k", r"\x4f", r"\u00e9", r"\u{4c}"]
RARE_ESCAPES = [r"\u{002708}", r"\ud83d\udeeb", r"\ud83d", r"\udeeb", r"\u0000", r"\x4", r"\u00e", r"\u{}"]
PATTERNS = ["^os", "O.L", "S.O", "^OSL$", "[0-9]+", "L$"]
FLAGS = ["", "i", "s", "m", "q", "qi", "ms", "mii", "qsm"]
LEVELS = ["", "{0}", "{1}", "{3}", "{last}", "{1 to 1}", "{0 to 1}", "{1 to last}", "{last to 1}", "{3 to 1}"]
SUBSCRIPTS = ["0", "2", "7", "-2", "last", "last - 2", "0.8", "1 to last", "2 to 0", "last, 0 to 1", "$.size() - 1"]
INVALID_SUBSCRIPTS = ['"dep"', "null", "$[*]", "4e9", "1 / 0"]

# The weights favour valid paths. `@` and `last` are valid only within a filter and a subscript.
GRAMMAR = {
    "path": ["<mode><value>", "<mode><value>", "<mode><predicate>"],
    "value": ["<chain>", "<chain>", "<chain>", "<literal>", "<sign><value>", "<value> <operator> <value>", "(<value>)"],
    "chain": ["<start><step>", "<chain><step>", "<chain><step>", "(<value>)<step>", "(<predicate>)<step>"],
    "start": ["$", "$", "$", "$", "$<key>", '$"<key> <key>"'],
    "step": [".<key>", '."<key>"', "<wildcard>", "[<subscripts>]", ".<method>()", " ? (<predicate>)"],
    "subscripts": ["<value>", "<value> to <value>", "<value>, <subscripts>"],
    "predicate": [
        "<value> <comparison> <value>",
        "<value> <comparison> <literal>",
        "exists(<value>)",
        "<value> starts with <prefix>",
        "<value> like_regex <pattern>",
        "<predicate> && <predicate>",
        "<predicate> || <predicate>",
        "!(<predicate>)",
        "!exists(<value>)",
        "(<predicate>)",
        "(<predicate>) is unknown",
    ],
}
TERMINALS = {
    "mode": MODES,
    "sign": ["+", "-"],
    "operator": ["+", "-", "*", "/", "%"],
    "key": KEYS,
    "wildcard": [".*", "[*]", ".**", ".**{2}", ".**{1 to last}"],
    "method": METHODS,
    "comparison": COMPARISONS,
    "literal": ["3", "47", "6.25", '"OSL"', "true", "false", "null"],
    "prefix": ['"OS"', "$via"],
    "pattern": ['"^os"', '"O.L" flag "i"'],
}


def quoted(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def expand(random: Random, symbol: str, depth: int, starts: tuple[str, ...] = ()) -> str:
    """Expands a symbol of the grammar. At depth 0, it takes the first rule, which leads to an end."""
    if symbol in TERMINALS:
        return random.choice(TERMINALS[symbol])
    if symbol == "start" and starts and random.random() < 0.7:
        return random.choice(starts)

    rule = random.choice(GRAMMAR[symbol]) if depth > 0 else GRAMMAR[symbol][0]
    if symbol == "subscripts":
        starts += ("last",)
    if "?" in rule:
        starts += ("@",)
    return re.sub(r"<(\w+)>", lambda found: expand(random, found[1], depth - 1, starts), rule)


def short_path(random: Random, length_max: int) -> str:
    while len(path := expand(random, "path", random.randint(2, 6))) > length_max:
        pass
    return path


def damaged(random: Random, path: str) -> str:
    """Truncates a path, or drops, doubles or replaces one of its tokens."""
    tokens = re.findall(r'\s*(?:"[^"]*"|\w+|[=!<>]=|&&|\|\||\S)', path)
    at = random.randrange(len(tokens))
    before, token, after = "".join(tokens[:at]), tokens[at], "".join(tokens[at + 1 :])
    other = random.choice([" @", " last", " 3", " ?", " ==", " &&", " !", " gate()", " **"])
    return before + random.choice(["", after, token + token + after, other + after])


def numeric_literals(random: Random) -> Iterator[str]:
    for whole, fraction, exponent in product(["", "0", "07", "38"], ["", ".", ".0", ".0450"], ["", "e2", "E-3", "e+"]):
        number = whole + fraction + exponent
        yield random.choice(["{}", "-{}", "+{}", "$.pax * {}"]).format(number)
    for number, step in product(["38", "38.", "3.8", "3e8", "(38)", "(3.8)", "(-38)"], [".abs()", ".e2", "kg"]):
        yield number + step


def paths(random: Random) -> Iterator[str]:
    yield ""
    yield from (short_path(random, 90) for _ in range(130))
    yield from (f"$.via.**{levels}.dep" for levels in LEVELS)
    yield from (f"{literal}.{random.choice(METHODS)}()" for literal in TERMINALS["literal"])
    for first, second in product("+-*%", repeat=2):
        yield random.choice(["($.pax {} 3) {} 8", "$.pax {} (3 {} 8)"]).format(first, second)
    yield from ("".join(signs) + random.choice(["8", "$.pax"]) for signs in product("+-", repeat=3))

    yield from numeric_literals(random)
    for escape in ESCAPES + RARE_ESCAPES:
        yield from (f'"dep{escape}t"', f"$.dep{escape}t")
    yield from (f"$.{word}" for word in [*KEYWORDS, *METHODS, "like_regex", "Zürich"])
    for flags in [*FLAGS, "x", "xq", "g"]:
        yield f'$.dep like_regex "{random.choice(PATTERNS)}" flag "{flags}"'
    yield from (f'$.dep like_regex "{pattern}"' for pattern in ["OS[L", "OSL)", "+OSL"])
    for start, place in product(["@", "last"], ["{}", "$.via[{}]", "$.via ? ({} > 3)", "$[$.pax ? ({} > 3)]"]):
        yield place.format(start)

    yield from (short_path(random, 50).upper() for _ in range(15))
    yield from (short_path(random, 50).replace(" ", random.choice(["", " /* via */ "])) for _ in range(15))
    yield from (damaged(random, short_path(random, 40)) for _ in range(70))


def document(random: Random, depth: int) -> object:
    kind = random.choice(["array", "object", "object", "scalar"]) if depth > 0 else "scalar"
    if kind == "array":
        return [document(random, depth - 1) for _ in range(random.randint(1, 3))]
    if kind == "object":
        return {key: document(random, depth - 1) for key in random.sample(KEYS, random.randint(1, 3))}
    return random.choice([*NUMBERS, *TEXTS[:4], True, False, None])


def walk(random: Random, value: object) -> str:
    """Returns accessors that mostly exist in a document, because arbitrary ones seldom find an item."""
    if isinstance(value, dict):
        key = random.choice(list(value))
        return random.choice([f".{key}", f".{key}", ".*", f" ? (exists(@.{key})).{key}"]) + walk(random, value[key])
    if isinstance(value, list):
        at = random.randrange(len(value))
        return random.choice([f"[{at}]", f"[{at} to last]", "[*]", ""]) + walk(random, value[at])
    return random.choice(["", "", ".type()", f" ? (@ {random.choice(COMPARISONS)} {json.dumps(value)})"])


def accessor_cases(random: Random) -> Iterator[tuple[object, str]]:
    """Applies each accessor, method and operator to each kind of item."""
    items = [None, True, -6.25, "47", [], [3, -0.75, 8], [[8, 3], "LIS", {"dep": 3}], {"dep": "OSL", "pax": [47]}]
    steps = [".dep", ".via", ".*", "[*]", "[*][*]", "[0]", "[last]", ".**", *(f".{name}()" for name in METHODS)]
    yield from ((item, f"{mode}${step}") for item, step, mode in product(items, steps, ["", "strict "]))
    for item, form in product(items, ["-$", "+$[*]", "$ + 3", "$[*] * 3", "8 - $"]):
        yield item, random.choice(MODES) + form

    for subscript, mode in product(SUBSCRIPTS + INVALID_SUBSCRIPTS, ["", "strict "]):
        yield random.sample(NUMBERS, 4), f"{mode}$[{subscript}]"
    nested = {"leg": {"via": [{"dep": "OSL"}, 8], "dep": "LIS"}}
    for levels, step in product(LEVELS, ["", ".dep"]):
        yield nested, f"{random.choice(MODES)}$.**{levels}{step}"
    for operator, right in product("+-*/%", [0, 3, -0.75]):
        yield {"pax": [random.choice(NUMBERS[1:])], "leg": right}, f"$.pax {operator} $.leg"
    for value in ["LIS", "", " 8 ", "6e2", "NaN", "-Infinity", "7e400", 7 * 10**310, ["3", 8]]:
        yield value, "$.double()"
    yield from (([{"dep": "OSL"}, {"pax": 8, "via": []}], f"$.keyvalue().{field}") for field in ["key", "value"])


def predicate_cases(random: Random) -> Iterator[tuple[object, str]]:
    """Applies each predicate to each kind of item, and each connective to each truth value."""
    items = [None, False, True, 3, 47, "47", "OSL", [8], {"pax": 3}]
    for comparison, literal in product(COMPARISONS, ["null", "true", "8", '"LIS"']):
        yield items, f"{random.choice(MODES)}$[*] ? (@ {comparison} {literal})"
    for values, mode, left in product([[3, 47], [47, "OSL"], ["OSL", 3], []], ["", "strict "], ["$.pax", "$.pax[*]"]):
        yield {"pax": values}, f"{mode}{left} >= 8"
    for pattern, flags in product(PATTERNS, FLAGS[:6]):
        yield TEXTS, f'$[*] ? (@ like_regex "{pattern}" flag "{flags}")'
    for test in ['starts with "OS"', 'starts with ""', "starts with $via", "starts with $pax", 'like_regex "7"']:
        yield from ((items, f"$[*] ? (@ {test})"), (items, f"$[*] ? ((@ {test}) is unknown)"))

    truths = ["@.pax > 3", "@.pax < 3", '@.pax > "LIS"']
    for left, connective, right in product(truths, ["&&", "||"], truths):
        yield {"pax": 8}, f"{left} {connective} {right}".replace("@", "$")
    tests = [*truths, "exists(@.dep)", "exists(@.pax / 0)", "@.pax == $[0].pax"]
    for test, form, mode in product(tests, ["{}", "!({})", "({}) is unknown"], ["", "strict "]):
        yield [{"pax": 8}, {"dep": "OSL"}], f"{mode}$[*] ? ({form.format(test)})"


def random_cases(random: Random) -> Iterator[tuple[object, str]]:
    for _ in range(60):
        value = document(random, 3)
        yield value, f"{random.choice(MODES)}${walk(random, value)}"
    yield from ((document(random, 2), short_path(random, 50)) for _ in range(40))


def calls(random: Random, value: object, path: str) -> Iterator[str]:
    """Returns one call that shows all items or the error, and one of another function or operator."""
    target, text = quoted(json.dumps(value, separators=(",", ":"))), quoted(path)
    variables = """, '{"leg":[3],"dep":null,"via":"OS","pax":8}'""" if re.search(r'\$[\w"]', path) else ""
    arguments = f"{target}, {text}{variables}"
    yield f"array(select jsonb_path_query({arguments}))"

    others = [f"jsonb_path_{name}({arguments})" for name in ["exists", "match", "query_first"]]
    others += [f"jsonb_path_{name}({arguments}, silent => true)" for name in ["exists", "match", "query_first"]]
    others += [f"jsonb_path_query_array({arguments}, silent => true)"] * 3
    yield random.choice([*others, f"{target}::jsonb @? {text}", f"{target}::jsonb @@ {text}"])


def jsonpath_lines(random: Random) -> Iterator[str]:
    yield "# Reading and writing paths"
    yield from (f"{quoted(path)}::jsonpath" for path in paths(random))

    sections = [("Accessors", accessor_cases), ("Predicates", predicate_cases), ("Random documents", random_cases)]
    for title, cases in sections:
        yield f"# {title}"
        for value, path in cases(random):
            yield from calls(random, value, path)

    # The operators have no argument for variables.
    for operator, path in product(["@?", "@@"], ["$ ? (@ == $pax)", "$ == $pax"]):
        yield f"'8'::jsonb {operator} '{path}'"
