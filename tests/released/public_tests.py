#!/usr/bin/env python3
"""public_tests.py BUILD [--changed] [--list] [PATTERN...] - runs the last release's tests against today's sources.

It takes the tests that use only public headers and commands, except those in public_tests.txt. They are built in
BUILD/releases/public_tests, in a copy of this tree whose tests/ is that of the release."""
import argparse
import fnmatch
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import releases  # it sets the path of the next module
import os_process
from releases import ROOT

# These check the source tree, or a patched copy of it. `long` has what takes minutes.
OTHER_SUITES = {'source', 'abi', 'models', 'explore', 'seeded', 'fuzz', 'bench', 'released', 'long'}
HARMLESS_HEADERS = {'platform/sanitize.h'}  # it only names the sanitizer
BUILD = 'build/public'  # as deep as other builds, so that ccache knows the library's objects


def tree_make(version, tree):
    """Files keep their times, so a second run compiles only what has changed."""
    for old in tree.glob('*'):
        if old.name != 'build':
            shutil.rmtree(old) if old.is_dir() else old.unlink()
    releases.extract(version, tree, 'tests')  # first, since it skips the test without the history
    for name in os_process.run('git', '-C', ROOT, 'ls-files', '-z').stdout.split('\0'):
        if name and not name.startswith('tests/') and (ROOT / name).exists():
            (tree / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, tree / name, follow_symlinks=False)


def files_of(test, targets, tree):
    """The sources of the test's programs, and the files among its arguments."""
    programs = [target for target in targets if set(target['filename']) & set(test['cmd'])]
    names = test['cmd'] + [name for target in programs for part in target['target_sources'] for name in part.get('sources', [])]
    paths = [(tree / BUILD / name).resolve() for name in names if len(name) < 256]
    return {path for path in paths if path.is_relative_to(tree / 'tests') and path.is_file()}


def with_included(files, tree):
    """Adds the headers and Python modules that the files use, directly or not."""
    found, pending = set(), list(files)
    while pending:
        file = pending.pop()
        found.add(file)
        text = file.read_text(errors='replace') if file.is_relative_to(tree / 'tests') else ''
        names = re.findall(r'^#include "(.+)"', text, re.M) + [f'{name}.py' for name in re.findall(r'^(?:from|import) (\w+)', text, re.M)]
        candidates = [directory / name for name in set(names) - HARMLESS_HEADERS for directory in (file.parent, tree / 'tests/support', tree / 'src')]
        pending += {path.resolve() for path in candidates if path.is_file()} - found
    return found


def has_changed(file, tree):
    today = ROOT / file.relative_to(tree)
    return not today.exists() or today.read_bytes() != file.read_bytes()


def tests_choose(tree, arguments):
    def introspect(what):
        return json.loads((tree / BUILD / f'meson-info/intro-{what}.json').read_text())

    exceptions = re.findall(r'^([^#\s]\S*) +\S', (ROOT / 'tests/released/public_tests.txt').read_text(), re.M)
    targets = introspect('targets')
    for test in introspect('tests'):
        name = test['name']
        if name in exceptions or OTHER_SUITES & {suite.partition(':')[2] for suite in test['suite']}:
            continue
        if not any(fnmatch.fnmatchcase(name, pattern) for pattern in arguments.patterns or ['*']):
            continue
        files = with_included(files_of(test, targets, tree), tree)
        is_public = files and all(file.is_relative_to(tree / 'tests') for file in files)
        if is_public and (not arguments.changed or any(has_changed(file, tree) for file in files)):
            yield name


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('build', type=pathlib.Path)
    parser.add_argument('patterns', nargs='*', help='names of tests, with * and ?')
    parser.add_argument('--changed', action='store_true', help='only the tests that this tree has changed or removed')
    parser.add_argument('--list', action='store_true', help='print the names, and run nothing')
    arguments = parser.parse_intermixed_args()
    tree = arguments.build.resolve() / 'releases/public_tests'
    tree_make(next(iter(releases.commits())), tree)
    env = {name: value for name, value in os.environ.items() if not name.startswith('MESON_TEST')}
    again = ['--reconfigure'] if (tree / BUILD / 'build.ninja').exists() else []
    os_process.run('meson', 'setup', BUILD, *again, '-Dtests=enabled', '-Dexamples=disabled', '-Dhouse=disabled', '-Doptimization=1',
                   '-Dc_args=-g1 -gno-column-info -fno-var-tracking', cwd=tree, env=env, timeout=releases.BUILD_S)
    names = list(tests_choose(tree, arguments))
    if arguments.list or not names:
        print('\n'.join(names) or 'no test matches')
        sys.exit(0 if names or arguments.changed else 1)
    sys.exit(subprocess.run(['meson', 'test', '-C', BUILD, '--print-errorlogs', '--timeout-multiplier', '4', *names], cwd=tree, env=env).returncode)


if __name__ == '__main__':
    main()
