"""Writes many mutants into one source file. A function's body becomes `if is_chosen(N) { mutated } else { original }`."""

import re
from dataclasses import dataclass
from itertools import accumulate, groupby

from draw import Mutant, Span

# What can hold a brace before a function's body: comments, and texts and brackets of attributes.
TOKENS = re.compile(r'//[^\n]*|"(?:\\.|[^"\\])*"|[][(){]', re.DOTALL)


@dataclass(frozen=True)
class Place:
    """The lines of a mutant in the woven file."""

    mutant: Mutant
    mutated_body: range
    function: range


def weave(source: str, mutants: list[Mutant]) -> tuple[str, list[Place]]:
    """The functions of the mutants must not contain each other."""
    starts = [0, *accumulate(len(line) + 1 for line in source.split("\n"))]

    def offsets(span: Span) -> tuple[int, int]:
        return starts[span[0] - 1] + span[1] - 1, starts[span[2] - 1] + span[3] - 1

    woven, copied, places = "", 0, []
    for function, group in groupby(sorted(mutants, key=lambda it: it.function), key=lambda it: it.function):
        start, end = offsets(function)
        brace = body_start(source, start)
        first = line_after(woven + source[copied:start])
        woven += source[copied:brace]
        bodies, closing = [], ""
        for mutant in group:
            before, after = offsets(mutant.span)
            mutated, original, close = wrappers(mutant.return_type)
            woven += f"{{ if crate::unseen::is_chosen::<{mutant.number}>() {{\n"
            line = line_after(woven)
            woven += f"{mutated}{source[brace:before]} {mutant.replacement} {source[after:end]}{close}\n"
            bodies.append((mutant, range(line, line_after(woven))))
            woven += f"}} else {{ {original}"
            closing += f"{close} }} }}"
        woven += source[brace:end] + closing
        copied = end
        places += [Place(mutant, lines, range(first, line_after(woven) + 1)) for mutant, lines in bodies]
    return woven + source[copied:], places


def is_nested(one: Mutant, other: Mutant) -> bool:
    """Whether the function of one mutant contains that of the other."""
    overlap = one.function[0] <= other.function[2] and other.function[0] <= one.function[2]
    return one.file == other.file and one.function != other.function and overlap


def line_after(text: str) -> int:
    return text.count("\n") + 1


def body_start(source: str, function_start: int) -> int:
    depth = 0
    for token in TOKENS.finditer(source, function_start):
        depth += (token[0] in ("(", "[")) - (token[0] in (")", "]"))
        if token[0] == "{" and depth == 0:
            return token.start()
    raise ValueError(f"the function at offset {function_start} has no body")


def wrappers(return_type: str) -> tuple[str, str, str]:
    """What precedes the mutated body and the original one, and what follows both. Each body has its own `impl` type."""
    either = "crate::unseen::Either::"
    if re.match(r"-> impl \w*Iterator\b", return_type):
        return f"{either}Mutated(", f"{either}Original(", ")"
    if re.match(r"-> impl Future\b", return_type):
        return f"{either}Mutated(Box::pin(", f"{either}Original(Box::pin(", "))"
    return "", "", ""
