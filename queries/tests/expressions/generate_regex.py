#!/usr/bin/env python3
"""Generates calls that show the extent and the groups of regular expression matches.

Usage: generate_regex.py COUNT [SEED] > regex_groups.txt   (run record.py afterwards)
"""

import sys
from collections.abc import Iterator
from random import Random

CHARACTERS = ["a", "a", "a", "b", "b", ".", ".", "[ab]", "[^a]", "é", r"\w"]
CONSTRAINTS = ["^", "$", r"\y", r"\m", r"\M", r"\Y", "(?=a)", "(?!b)", "(?<=a)", "(?<!b+)", "(?=.*b)"]
QUANTIFIERS = ["*", "*", "*", "+", "+", "?", "?", "{0}", "{1}", "{2}", "{1,1}", "{0,2}", "{1,2}", "{2,3}", "{2,}"]
ALPHABETS = ["a", "ab", "aab", "aab", "aabé ", "aAb"]


class Pattern:
    """Writes one pattern, and tracks the groups to which a back reference may refer."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.groups = 0
        self.closed: list[int] = []
        self.reference_share = random.choice([0, 0, 0.2, 0.4])

    def alternatives(self, depth: int) -> str:
        return "|".join(self.branch(depth) for _ in range(self.random.choice([1, 1, 1, 1, 2, 2, 3])))

    def branch(self, depth: int) -> str:
        lengths = [0, 1, 1, 1, 1, 2, 2, 2, 3] if depth else [1, 2, 3, 3, 4, 5]
        return "".join(self.item(depth) for _ in range(self.random.choice(lengths)))

    def item(self, depth: int) -> str:
        if self.random.random() < 0.06:
            return self.random.choice(CONSTRAINTS)
        atom = self.atom(depth)
        if self.random.random() < 0.35:
            return atom
        return atom + self.random.choice(QUANTIFIERS) + self.random.choice(["", "", "?"])

    def atom(self, depth: int) -> str:
        if self.closed and self.random.random() < self.reference_share:
            return f"\\{self.random.choice(self.closed)}"
        if self.random.random() > [0.6, 0.3, 0.15, 0][depth]:
            return self.random.choice(CHARACTERS)
        if self.groups == 9 or self.random.random() < 0.25:
            return f"(?:{self.alternatives(depth + 1)})"

        self.groups += 1
        number = self.groups
        inner = self.alternatives(depth + 1)
        self.closed.append(number)
        return f"({inner})"


def regex_lines(random: Random, count: int) -> Iterator[str]:
    for _ in range(count):
        pattern = random.choice(["{}", "{}", "^{}$"]).format(Pattern(random).alternatives(0))
        text = "".join(random.choices(random.choice(ALPHABETS), k=random.randrange(9)))
        flags = random.choice(["", "", "", "i"])
        if random.random() < 0.7:
            yield f"regexp_match('{text}', '{pattern}', '{flags}')"
        else:
            yield rf"regexp_replace('{text}', '{pattern}', '<\&:\1:\2>', 'g{flags}')"


def main() -> None:
    seed = int(sys.argv[2]) if len(sys.argv) > 2 else 1
    print("# generate_regex.py writes this file")
    for line in regex_lines(Random(seed), int(sys.argv[1])):
        print(line)


if __name__ == "__main__":
    main()
