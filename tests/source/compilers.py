"""compilers.py - finds the compilers that a test tries, runs them, and reads their reports.

ES_TEST_COMPILERS names them, with blanks between. A word is a program, or

    own      the compiler of the build
    found    that one, and gcc, clang, gcc-N and clang-N on PATH; the default

Compilers change their wording. So a test compares only the severity of a report, its line, and names: that of the
warning option, one of the program, or a message of our headers. The word `here` in a comment marks the line.
"""
from __future__ import annotations

from dataclasses import dataclass
import functools
import os
import pathlib
import re
import shlex
import shutil
import sys

import source_tree

OLDEST = {'gcc': 12, 'clang': 14}
NOT_FORTIFIED = '-U_FORTIFY_SOURCE'  # Ubuntu's gcc defines it
FORTIFIED = '-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2'
MARK = '/* here */'


@dataclass
class Report:
    """One error or warning."""
    severity: str
    message: str  # with its option as -Wname, and the source that gcc quotes with -fdiagnostics-show-caret
    text: str     # with the lines before and after it, which tell where a macro or an inline function is used

    def is_at(self, file: pathlib.Path, line: int | None) -> bool:
        """None: at any line or in any function of the file."""
        return (f'{file}:' if line is None else f'{file}:{line}:') in self.text


@dataclass(frozen=True)
class Compiler:
    command: tuple[str, ...]
    family: str
    version: int

    def __str__(self) -> str:
        return f'{self.family} {self.version}'

    def run(self, *arguments: object, text: str = '') -> tuple[int, str]:
        """Its status and its output, which is in English and does not quote the source."""
        plain = ['-fdiagnostics-plain-output'] if self.family == 'gcc' else ['-fno-caret-diagnostics', '-ferror-limit=0']
        status, said = source_tree.run(*self.command, *plain, NOT_FORTIFIED, *arguments, input=text,
                                       env=dict(os.environ, LC_ALL='C', GLIBC_TUNABLES='glibc.malloc.hugetlb=1'))
        return status, said

    @functools.cached_property
    def has_cplusplus(self) -> bool:
        status, _ = self.run('-x', 'c++', '-fsyntax-only', '-', text='#include <cerrno>\n')
        if status:
            print(f'left out: C++ with {self}, since its C++ compiler or library is not installed')
        return not status


def identified(command: tuple[str, ...]) -> Compiler:
    if not shutil.which(command[0]):
        sys.exit(f'ES_TEST_COMPILERS: there is no program {command[0]}')
    status, said = source_tree.run(*command, '-dM', '-E', '-x', 'c', os.devnull)
    for family, macro in (('clang', '__clang_major__'), ('gcc', '__GNUC__')):
        version = re.search(rf'#define {macro} (\d+)', said)
        if version and not status:
            return Compiler(command, family, int(version[1]))
    sys.exit(f'{command[0]} is neither gcc nor clang:\n{said}')


def commands_of(word: str, build: pathlib.Path) -> list[tuple[str, ...]]:
    if word not in ('own', 'found'):
        return [(word,)]
    own = re.findall(r'^rule c_LINKER\n command = (.*) \$ARGS', (build / 'build.ninja').read_text(), re.M)[0]
    folders = os.get_exec_path() if word == 'found' else []
    programs = [file for folder in folders for family in OLDEST for file in sorted(pathlib.Path(folder).glob(family + '*'))]
    return [tuple(shlex.split(own))] + [(str(file),) for file in programs if re.fullmatch(r'(gcc|clang)(-\d+)?', file.name) and file.exists()]


def chosen(build: pathlib.Path) -> list[Compiler]:
    """The compilers of ES_TEST_COMPILERS, each version once. Prints them, and what is left out."""
    words = os.environ.get('ES_TEST_COMPILERS', '').split() or ['found']
    by_version: dict[str, Compiler] = {}
    for compiler in (identified(command) for word in words for command in commands_of(word, build)):
        by_version.setdefault(str(compiler), compiler)
    found = [compiler for compiler in by_version.values() if compiler.version >= OLDEST[compiler.family]]
    for family, version in OLDEST.items():
        if not any(compiler.family == family for compiler in found):
            print(f'left out: {family}, since ES_TEST_COMPILERS="{" ".join(words)}" gives none of version {version} or later')
    if not found:
        sys.exit(source_tree.SKIPPED)
    print('compilers:', ', '.join(map(str, found)))
    return found


def reports(said: str) -> list[Report]:
    """A report has the lines that lead to it ("inlined from"), and the notes that follow it."""
    found: list[Report] = []
    before = ''
    for line in re.sub(r'\[-Werror(?:=|,-W)', '[-W', said).splitlines(keepends=True):
        if re.match(r'(In file included| +) from ', line):
            continue
        head = re.match(r'\S+: (?:fatal )?(error|warning|note): (.*)', line)
        if head and head[1] != 'note':
            found.append(Report(head[1], head[2], before + line))
        elif head and found:
            found[-1].text += line
        elif found and re.match(r' *\d+ \|', line):
            found[-1].message += line
        before = '' if head else before + line
    return found


def marked_line(text: str) -> int | None:
    return text.count('\n', 0, text.index(MARK)) + 1 if MARK in text else None
