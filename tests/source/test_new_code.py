"""test_new_code.py - clang-tidy, the compiler's stricter warnings, pyflakes, mypy and ESLint have nothing to say about new code.

New is what was written since the commit SINCE. Lines that stood there before are not looked at: a change for a check's sake
alone would only hide the commits that explain them. Python is checked in files that are new as a whole; the types
only outside the tests.

What clang-tidy looks for stands in .clang-tidy. A finding that is wrong is switched off on its line, with the reason:
`// NOLINT(name): why`.
"""
import json
import os
import pathlib
import re
import shutil
import sys

import source_tree

SINCE = '005a6a56'  # all before it has passed this test
WARNINGS = ('-Wextra', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wvla')
# Options of gcc in the list of commands that clang does not know.
UNKNOWN = ('-Wno-unknown-warning-option', '-Wno-ignored-optimization-argument', '-Wno-unused-command-line-argument')
# These take half a minute together for a test, which uses the library's macros in each line; elsewhere a tenth of a second.
SLOW_IN_TESTS = ('bugprone-integer-division', 'bugprone-not-null-terminated-result', 'bugprone-suspicious-enum-usage', 'misc-redundant-expression')
HUNK = re.compile(r'^@@ -\S+ \+(\d+)(?:,(\d+))? @@')
# Added lines in which clang-tidy and the compiler look for nothing.
NO_CODE = re.compile(r'^\+\s*(?:$|/\*|\*|#include)')


def git(root: pathlib.Path, *arguments: str) -> str:
    status, said = source_tree.run('git', '-C', root, *arguments)
    if status:
        print(f'git {" ".join(arguments)}: {said}')
        print('the history is not here, so new lines cannot be found')
        sys.exit(source_tree.SKIPPED)
    return str(said)


def new_lines(root: pathlib.Path) -> dict[str, list[tuple[int, int]]]:
    """File -> the stretches of lines, first and last, that are new in it."""
    found: dict[str, list[tuple[int, int]]] = {}
    with_code = set()
    file = ''
    for line in git(root, 'diff', '--no-color', '--no-ext-diff', '--unified=0', '--find-renames', '-l0', '--diff-filter=d', SINCE, '--', '*.c', '*.h', '*.py').splitlines():
        hunk = HUNK.match(line)
        if line.startswith('+++ b/'):
            file = line.removeprefix('+++ b/').rstrip('\t')
        elif line.startswith('+') and not NO_CODE.match(line):
            with_code.add(file)
        elif hunk:
            first, count = int(hunk[1]), int(hunk[2] or 1)
            if count:
                found.setdefault(file, []).append((first, first + count - 1))
    for file in git(root, 'ls-files', '--others', '--exclude-standard', '--', '*.c', '*.h', '*.py').splitlines():
        found[file] = [(1, 10**9)]
        with_code.add(file)
    return {f: stretches for f, stretches in found.items() if f in with_code}


def compiled_sources(root: pathlib.Path, build: pathlib.Path) -> set[str]:
    """The sources that the build compiles, as their paths in the tree."""
    commands = json.loads((build / 'compile_commands.json').read_text())
    paths = {(pathlib.Path(c['directory']) / c['file']).resolve() for c in commands}
    return {str(p.relative_to(root)) for p in paths if p.is_relative_to(root)}


def without_slow(source: str) -> list[str]:
    return ['--checks=' + ','.join('-' + check for check in SLOW_IN_TESTS)] if source.startswith(('tests/', 'apps/', 'examples/', 'bench/')) else []


def tidy(root: pathlib.Path, build: pathlib.Path, lines: dict[str, list[tuple[int, int]]]) -> tuple[list[str], int]:
    """The faults, and how many files were looked at. A header is looked at in the sources of its own name."""
    compiled = compiled_sources(root, build)
    chosen = {f for f in lines if f in compiled}
    chosen |= {source for f in lines if f.endswith('.h') for source in compiled if pathlib.PurePath(source).stem == pathlib.PurePath(f).stem}
    only = json.dumps([{'name': f, 'lines': stretches} for f, stretches in lines.items() if not f.endswith('.py')])
    options = [f'--extra-arg={w}' for w in WARNINGS + UNKNOWN]

    def look_at(source: str) -> str:
        status, said = source_tree.run('clang-tidy', '--quiet', '-p', build, f'--line-filter={only}', '--header-filter=.*', '--warnings-as-errors=*',
                                 *options, *without_slow(source), root / source)
        return '\n'.join(line for line in str(said).splitlines() if not re.match(r'\d+ warnings? ', line)) if status else ''

    faults = dict(zip(sorted(chosen), source_tree.in_parallel(look_at, sorted(chosen))))
    for source, said in faults.items():
        if 'file not found' in said:  # a generated header, which the build makes before the object
            source_tree.run('ninja', '-C', build, os.path.relpath(root / source, build) + '^')
            faults[source] = look_at(source)
    return [said for said in faults.values() if said], len(chosen)


def lint_python(root: pathlib.Path, files: list[str]) -> list[str]:
    if not shutil.which('pyflakes3'):
        print('pyflakes3 is not installed: new scripts are not linted')
        return []
    status, said = source_tree.run('pyflakes3', *files, cwd=root)
    return [str(said)] if status else []


def check_python(root: pathlib.Path, lines: dict[str, list[tuple[int, int]]]) -> tuple[list[str], int]:
    before = set(git(root, 'diff', '--name-only', '--find-renames', '-l0', '--diff-filter=MR', SINCE, '--', '*.py').splitlines())
    new = sorted(f for f in lines if f.endswith('.py') and f not in before)
    if not new:
        return [], 0
    faults = lint_python(root, new)
    if not shutil.which('mypy'):
        print('mypy is not installed: types in new scripts are not checked')
        return faults, len(new)
    for folder in sorted({os.path.dirname(f) for f in new if not {'test', 'tests'} & set(f.split('/'))}):  # scripts of one folder import each other
        files = [os.path.basename(f) for f in new if os.path.dirname(f) == folder]
        status, said = source_tree.run('mypy', '--cache-dir=/dev/null', '--follow-imports=silent', '--ignore-missing-imports',
                                 '--disallow-untyped-defs', '--disallow-incomplete-defs', '--check-untyped-defs', *files, cwd=root / folder)
        faults += [f'{folder}:\n{said}'] if status else []
    return faults, len(new)


def lint_javascript(root: pathlib.Path) -> list[str]:
    if not shutil.which('eslint'):
        print('eslint is not installed: the dashboard is not linted')
        return []
    # A Node.js that is not Debian's does not search the folder of Debian's modules.
    status, said = source_tree.run('eslint', '--format=unix', 'src/cli/dashboard/web', cwd=root,
                                   env={'NODE_PATH': '/usr/share/nodejs', **os.environ})
    return [str(said)] if status else []


def main() -> None:
    root, build = source_tree.arguments()
    source_tree.have('git', 'clang-tidy')
    lines = new_lines(root.resolve())
    faults, sources = tidy(root.resolve(), build, lines)
    more, scripts = check_python(root, lines)
    more += lint_javascript(root)
    for fault in faults + more:
        print(fault)
    print(f'new since {SINCE}: {sources} sources and {scripts} scripts looked at, {len(faults + more)} with faults')
    sys.exit(1 if faults or more else 0)


if __name__ == '__main__':
    main()
