"""test_new_code.py - clang-tidy, the compiler's stricter warnings, pyflakes, mypy and ESLint find nothing in new code.

  clang-tidy   the lines of C that were written since the commit SINCE, and all C of the templates
  pyflakes     each Python file that the commit FIRST_RELEASE did not have; in the others, the lines since SINCE
  mypy         each Python file that FIRST_RELEASE did not have, except tests
  ESLint       all our JavaScript

Older lines are exempt: changing them only for a linter would hide the commits that explain them. SINCE exists because
clang-tidy is slow. It may move to any commit that has passed this test; FIRST_RELEASE never moves.

.clang-tidy and .eslintrc.json list the checks. Suppress a false finding on its line, with the reason:
`// NOLINT(name): reason`. test_linters.py shows that each kind of fault is found.
ES_TEST_ONLY=NAME runs one of LINTERS.
"""
import collections
import functools
import json
import os
import pathlib
import re
import sys

import source_tree

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import runner

FIRST_RELEASE = '49bcc2c'
SINCE = '79b56d0f'
PROGRAMS = ('git', 'clang-tidy', 'pyflakes3', 'mypy', 'eslint')
NOT_OURS_TO_CHANGE = ('third_party/', 'tests/released/0.')
REWRITTEN = {'bench/readme-bench'}  # FIRST_RELEASE had it, but git no longer recognizes the rename
TEMPLATES = 'src/cli/new/templates/'
WARNINGS = ('-Wextra', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wvla')
# Options of gcc in the list of commands that clang does not know.
UNKNOWN = ('-Wno-unknown-warning-option', '-Wno-ignored-optimization-argument', '-Wno-unused-command-line-argument')
# These take half a minute together for a test, which uses the library's macros in each line; elsewhere a tenth of a second.
SLOW_IN_TESTS = ('bugprone-integer-division', 'bugprone-not-null-terminated-result', 'bugprone-suspicious-enum-usage', 'misc-redundant-expression')
# The leak checker follows the paths through each function. With the default limit of 225,000 steps it takes seconds for one.
ANALYZER_LIMIT = ('-Xclang', '-analyzer-config', '-Xclang', 'max-nodes=10000')
# It knows only libc's allocator, so it sees the wrappers of base/alloc.h as the functions that they wrap.
ALLOCATOR = ('-Desi_alloc=malloc', '-Desi_alloc_zeroed=calloc', '-Desi_realloc=realloc', '-Desi_free=free')
HUNK = re.compile(r'^@@ -\S+ \+(\d+)(?:,(\d+))? @@')
# Lines of a diff in which the linters look for nothing.
NO_CODE = re.compile(r'^[-+]\s*(?:$|/\*|\*(?:\s|/|$)|#include)')
INCLUDE = re.compile(r'^\s*#\s*include\s*["<](?:\.\./)*([^">]+)', re.M)
ALL_LINES = [(1, 10**9)]


class Tree:
    """The files of a working tree, committed or not, and what is new in them."""

    def __init__(self, root, first_release, since):
        self.root = root
        untracked = self.git('ls-files', '--others', '--exclude-standard')
        listed = self.git('ls-files') + untracked
        self.files = sorted(f for f in listed if (root / f).is_file() and not (root / f).is_symlink() and not f.startswith(NOT_OURS_TO_CHANGE))
        self.younger = set(self.git('diff', '--name-only', '--find-renames', '-l0', '--diff-filter=A', first_release) + untracked) - REWRITTEN
        self.new_lines = self.lines_since(since) | dict.fromkeys(untracked, ALL_LINES)

    def git(self, *arguments):
        status, output = source_tree.run('git', '-C', self.root, *arguments)
        if status:
            print(f'git {" ".join(arguments)}: {output}')
            print('the history is not here, so new lines cannot be found')
            sys.exit(source_tree.SKIPPED)
        return output.splitlines()

    def lines_since(self, commit):
        """Maps each file whose code has changed to the ranges of its new lines."""
        ranges, with_code, file = {}, set(), ''
        for line in self.git('diff', '--no-color', '--no-ext-diff', '--no-prefix', '--unified=0', '--find-renames', '-l0', '--diff-filter=d', commit):
            if line.startswith('diff '):
                file = ''
            elif not file:
                file = line.removeprefix('+++ ').rstrip('\t') if line.startswith('+++ ') else ''
            elif hunk := HUNK.match(line):
                first, count = int(hunk[1]), int(hunk[2] or 1)
                if count:
                    ranges.setdefault(file, []).append((first, first + count - 1))
                elif file in self.younger:  # a deleted free() is reported at the next line
                    ranges.setdefault(file, []).append((first + 1, first + 1))
            elif not NO_CODE.match(line):
                with_code.add(file)
        return {file: ranges[file] for file in ranges if file in with_code}

    def is_new(self, file, line):
        return any(first <= line <= last for first, last in self.new_lines.get(file, []))

    @functools.cached_property
    def python_files(self):
        def is_python(file):
            with open(self.root / file, 'rb') as stream:
                return file.endswith('.py') or re.match(rb'#!.*python', stream.readline(100))

        return [file for file in self.files if is_python(file)]

    @functools.cached_property
    def includes(self):
        return {f: INCLUDE.findall((self.root / f).read_text(errors='replace')) for f in self.files if f.endswith(('.c', '.h'))}

    def includers(self, header):
        """The files that include `header` directly."""
        def means_header(file, name):
            if not f'/{header}'.endswith(f'/{name}'):
                return False
            beside = os.path.join(os.path.dirname(file), name)
            if beside in self.includes:
                return beside == header
            return header in (f'src/{name}', f'include/{name}') or not header.startswith(('src/', 'include/'))

        return {file for file, names in self.includes.items() if any(means_header(file, name) for name in names)}


def compiled_sources(root, build):
    """The sources that the build compiles, as their paths in the tree."""
    commands = json.loads((build / 'compile_commands.json').read_text())
    paths = {(pathlib.Path(c['directory']) / c['file']).resolve() for c in commands}
    return {str(p.relative_to(root)) for p in paths if p.is_relative_to(root)}


def commands_for_clang(build):
    """Returns a directory with the build's commands, without an option that clang rejects."""
    directory = build / 'clang-tidy'
    directory.mkdir(exist_ok=True)
    commands = (build / 'compile_commands.json').read_text()
    (directory / 'compile_commands.json').write_text(re.sub(r' -mtls-dialect=\w+', '', commands))
    return directory


def source_for(tree, header, compiled, chosen):
    """Returns a compiled source that includes `header`, or None. Prefers that of its own name, then one in `chosen`."""
    def rank(source):
        return source[:-2] != header[:-2], source not in chosen, -len(os.path.commonpath([source, header])), source

    seen, level = set(), {header}
    while level and not level & compiled:
        seen |= level
        level = {includer for file in level for includer in tree.includers(file)} - seen
    return min(level & compiled, key=rank, default=None)


def clang_tidy(tree, source, *options):
    """Returns the findings as text."""
    is_test = source.startswith(('tests/', 'apps/', 'examples/', 'bench/'))
    checks = ['--checks=' + ','.join('-' + check for check in SLOW_IN_TESTS)] if is_test else []
    allocator = () if source == 'src/base/alloc.c' else ALLOCATOR
    flags = [f'--extra-arg={flag}' for flag in WARNINGS + UNKNOWN + ANALYZER_LIMIT + allocator]
    status, output = source_tree.run('clang-tidy', '--quiet', '--warnings-as-errors=*', *checks, *flags, tree.root / source, *options, cwd=tree.root)
    return f'{source}:\n' + re.sub(r'(?m)^\d+ warnings? .*\n', '', output) if status else ''


def lint_c(tree, build):
    lines = {f: tree.new_lines[f] for f in tree.files if f in tree.new_lines and f.endswith(('.c', '.h')) and not f.startswith(TEMPLATES)}
    compiled = compiled_sources(tree.root, build)
    chosen = set()
    for file in sorted(lines, key=lambda file: file not in compiled):
        if source := source_for(tree, file, compiled, chosen):
            chosen.add(source)
        else:
            print(f'{file} is not linted: this build does not compile it')
    only = json.dumps([{'name': file, 'lines': ranges} for file, ranges in lines.items()], separators=',:')
    commands = commands_for_clang(build)

    def lint(source):
        return clang_tidy(tree, source, '-p', commands, f'--line-filter={only}', '--header-filter=.*')

    faults = dict(zip(sorted(chosen), source_tree.in_parallel(lint, sorted(chosen))))
    for source, output in faults.items():
        if 'file not found' in output:  # a generated header, which the build makes before the object
            source_tree.run('ninja', '-C', build, os.path.relpath(tree.root / source, build) + '^')
            faults[source] = lint(source)
    return [output for output in faults.values() if output], len(chosen)


def lint_templates(tree, _):
    """The build only embeds these sources, so their flags are those of the templates' Makefile."""
    flags = ['-std=gnu2x', '-Wall', '-DES_CFLAGS=1', '-DVERSION="1"', '-DGUARDED=1', '-Iinclude', f'-I{TEMPLATES}common']
    sources = [file for file in tree.files if file.startswith(TEMPLATES) and file.endswith('.c')]
    options = [f'--header-filter={TEMPLATES}', '--extra-arg=-Wno-unused-parameter', '--', *flags]
    outputs = source_tree.in_parallel(lambda source: clang_tidy(tree, source, *options), sources)
    return [output for output in outputs if output], len(sources)


def lint_python(tree, _):
    def is_exempt(line):
        finding = re.match(r'([^:]+):(\d+):', line)
        return finding and finding[1] not in tree.younger and not tree.is_new(finding[1], int(finding[2]))

    files = [file for file in tree.python_files if file in tree.younger or file in tree.new_lines]
    _, output = source_tree.run('pyflakes3', *files, cwd=tree.root, input='')
    return [line for line in output.splitlines() if not is_exempt(line)], len(files)


def lint_types(tree, build):
    files = [file for file in tree.python_files if file in tree.younger and not re.search(r'(^|/)test(s?/|_)', file)]
    runs, seen = collections.defaultdict(list), collections.Counter()
    for file in files:  # one run cannot have two modules of the same name
        name = pathlib.PurePath(file).stem
        runs[seen[name]].append(file)
        seen[name] += 1
    faults = []
    for run in runs.values():
        status, output = source_tree.run('mypy', f'--cache-dir={build}/mypy', '--scripts-are-modules', '--follow-imports=silent',
                                         '--ignore-missing-imports', '--disallow-untyped-defs', '--disallow-incomplete-defs',
                                         '--check-untyped-defs', *run, cwd=tree.root)
        faults += [output] if status else []
    return faults, len(files)


def lint_javascript(tree, _):
    files = [file for file in tree.files if file.endswith(('.js', '.mjs'))]
    # A Node.js that is not Debian's does not search the directory of Debian's modules.
    status, output = source_tree.run('eslint', '--format=unix', *files, cwd=tree.root, env={'NODE_PATH': '/usr/share/nodejs', **os.environ})
    return [output] if status else [], len(files)


LINTERS = {'c': lint_c, 'templates': lint_templates, 'python': lint_python, 'types': lint_types, 'javascript': lint_javascript}


def lint(tree, build, names=LINTERS):
    """Returns the faults, and the number of files that were checked."""
    results = [LINTERS[name](tree, build) for name in names]
    return [fault for faults, _ in results for fault in faults], sum(count for _, count in results)


if __name__ == '__main__':
    root, build = (path.resolve() for path in source_tree.arguments())
    source_tree.have(*PROGRAMS)
    source_tree.verdict(*lint(Tree(root, FIRST_RELEASE, SINCE), build, runner.chosen(LINTERS)))
