"""test_typical_mistakes.py - one mistake gives one readable report.

tests/compile/typical.c has twenty mistakes. With each compiler, each of them must be rejected. For at least 18 the
whole output has at most 15 lines, with the source quoted, and the first error is on the line of the mistake.

gcc has only the flags of engset.pc. No header can shorten clang's list of macros, so clang also gets the option of
new projects, which changes the number of notes and not that of errors.
"""
from __future__ import annotations

import pathlib
import re

import compilers
import source_tree

FILE = pathlib.Path('tests/compile/typical.c')
LINES_MAX = 15
READABLE_MIN = 18
CLANG_FLAGS = ['-fcaret-diagnostics', '-fmacro-backtrace-limit=1']


def output_of(root: pathlib.Path, compiler: compilers.Compiler, mistake: int) -> tuple[int, str]:
    quoted = ['-fdiagnostics-show-caret', '-fdiagnostics-show-line-numbers'] if compiler.family == 'gcc' else CLANG_FLAGS
    return compiler.run('-O2', '-Wall', '-Wextra', '-Wno-unused-parameter', *source_tree.consumer_cflags(root), *quoted,
                        '-I', root / 'include', f'-DMISTAKE={mistake}', '-S', root / FILE, '-o', '/dev/null')


def faults_of(root: pathlib.Path, compiler: compilers.Compiler, mistakes: dict[int, tuple[int, str]]) -> list[str]:
    status, said = output_of(root, compiler, 0)
    faults = [f'{compiler} should compile the correct program without a word, but says:\n{said}'] if status or said else []
    outputs = source_tree.in_parallel(lambda number: output_of(root, compiler, number), mistakes)
    unreadable = []
    for (number, (line, title)), (status, said) in zip(mistakes.items(), outputs):
        errors = re.findall(r'^(\S+:\d+):\d+: (?:fatal )?error: ', said, re.M)
        is_on_line = errors[:1] == [f'{root / FILE}:{line}']
        count = len(said.splitlines())
        print(f'{compiler}, {number:2}: {len(errors):2} errors, {count:4} lines{"" if is_on_line else ", on another line"}: {title}')
        if not status:
            faults.append(f'{compiler} accepts mistake {number}')
        elif count > LINES_MAX or not is_on_line:
            unreadable.append(number)
    if len(mistakes) - len(unreadable) < READABLE_MIN:
        faults.append(f'{compiler}: the reports of the mistakes {unreadable} are too long, or begin on another line')
    return faults


def main() -> None:
    root, build = source_tree.arguments()
    mistakes = {}
    for line, text in enumerate((root / FILE).read_text().splitlines(), 1):
        if found := re.fullmatch(r'#(?:el)?if MISTAKE == (\d+) /\* (.*) \*/', text):
            mistakes[int(found[1])] = (line + 1, found[2])
    assert list(mistakes) == list(range(1, 21))
    tried = compilers.chosen(build)
    source_tree.verdict([fault for compiler in tried for fault in faults_of(root, compiler, mistakes)], len(tried) * len(mistakes))


if __name__ == '__main__':
    main()
