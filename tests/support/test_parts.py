#!/usr/bin/env python3
"""test_parts.py - scripts/test.sh builds, runs, skips and repeats the right tests, here those of a small project."""
import os
import pathlib
import shlex
import shutil
import tempfile
import unittest

import os_process
import runner

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPIED = ['meson_options.txt', 'scripts/test.sh', *(f'tests/support/{name}' for name in ('choose-tests', 'run-test', 'stacks.py', 'test-results'))]
STUBS = ['scripts/setup.sh', 'tests/surroundings/run', 'tests/support/cases-missing']
SELECTION = r'''
release = 'release'
only_in_test_all = ['lat.r']
asan_only_in_test_long = ['more']
[not_in_ci]
tree = ['again']
[[inputs]]
tests = 'check/(.*)'
files = ['\1.patch']
'''
PROGRAM = '''#include <unistd.h>
__attribute__((noinline)) void waits_for_ever(void) { for (;;) pause(); }
int main(int count, char **words) { if (count > 1) waits_for_ever(); return 0; }
'''
MISS = 'echo missed measurement: too large; '


def shell_test(name, script):
    """The script can count its runs in the file of its name."""
    return f"test('{name}', find_program('sh'), args: ['-c', 'echo >>{name}; {script}'])"


class Parts(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix='a project ')))
        for name in COPIED + STUBS:
            self.write(name, (ROOT / name).read_text() if name in COPIED else '#!/bin/sh\n[ "$1" != --compiler ] || echo gcc\n')
            (self.root / name).chmod(0o755)
        self.write('src/meson.build', '')
        self.write('tests/selection.toml', SELECTION)
        self.write('tests/program.c', PROGRAM)
        self.write('meson.build', "project('small', 'c')\nsubdir('tests')\n")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def run_parts(self, *parts, status=0, rounds=100):
        return os_process.output(self.root / 'scripts/test.sh', *parts, status=status, timeout=None,
                                 env={**os.environ, 'ES_TEST_ROUNDS': str(rounds), 'ES_TEST_ONLY': '', 'PYTHONDONTWRITEBYTECODE': ''})

    def commit_as(self, branch):
        git = 'git', '-C', self.root, '-c', 'user.name=test', '-c', 'user.email=test@localhost', '-c', 'commit.gpgsign=false'
        self.write('.gitignore', 'build\n')
        for arguments in (['init'], ['add', '.'], ['commit', '-m', branch], ['branch', branch]):
            os_process.run(*git, *arguments)

    def chosen(self, *options):
        os_process.run('tests/support/choose-tests', 'build/gcc', 'build/chosen', *options, cwd=self.root)
        return sorted((self.root / 'build/chosen.tests').read_text().splitlines())

    def test_make_test_builds_only_what_it_needs_and_the_rest_follows(self):
        self.write('tests/meson.build', '\n'.join([
            "test('new one', executable('new', 'program.c'), suite: 'module')",
            "test('later', executable('later', 'program.c'), suite: 'module')",
            "test('more', executable('more', 'program.c'), suite: ['module', 'all'])",
            "executable('unnamed', 'program.c')"]))
        output = self.run_parts('gcc')
        self.assertEqual({path.name for path in self.root.glob('build/gcc/tests/*') if path.is_file()}, {'new', 'unnamed'})
        self.assertRegex(output, r'\ngcc( +\d+){4}\n(?s:.*)\n +\d+\.\d +\d+\.\d  new one  in gcc\n\n1 passed, 0 failed\n$')
        self.assertRegex(self.run_parts('tree'), r'\n2 passed, 0 failed\n$')
        self.assertEqual(self.chosen('--short-asan'), ['later', 'new one'])

    def test_python_writes_no_cache_into_the_source_tree(self):
        self.write('tests/module.py', '')
        self.write('tests/imports.py', '#!/usr/bin/env python3\nimport module\n')
        self.write('tests/meson.build', "test('imports', find_program('imports.py'))")
        self.assertRegex(self.run_parts('gcc'), r'\n1 passed, 0 failed\n$')
        self.assertEqual(list(self.root.glob('tests/**/__pycache__')), [])

    def test_the_probes_of_the_compiler_write_nothing_into_the_source_tree(self):
        # The old PATH keeps a wrapper such as ccache from finding this script again, and running it forever.
        compiler = shlex.join(['env', f'PATH={os.environ["PATH"]}', shutil.which('gcc')])
        self.write('build/bin/gcc', f'#!/bin/sh\n[ "$1" = -Wl,--version ] && touch probe\nexec {compiler} "$@"\n')
        (self.root / 'build/bin/gcc').chmod(0o755)
        self.write('tests/meson.build', "test('one', find_program('true'))")
        self.run_parts('gcc')
        self.assertEqual(list(self.root.rglob('probe')), [self.root / 'build/probe'])

    def test_ci_leaves_a_listed_test_out_of_that_part_alone(self):
        self.write('tests/meson.build', '\n'.join(f"test('{name}', find_program('true'), suite: 'all')" for name in ('again', 'once')))
        self.assertRegex(self.run_parts('tree'), r'\n2 passed, 0 failed\n$')
        for part, names in (('tree', ['once']), ('asan', ['again', 'once'])):
            self.assertEqual(self.chosen('--ci', part), names)

    def test_ci_runs_the_tests_of_a_feature_whichever_file_has_changed(self):
        both = ['feature/a', 'other']
        self.write('tests/meson.build', '\n'.join(f"test('{name}', find_program('true'), suite: 'all')" for name in both))
        self.assertRegex(self.run_parts('tree'), r'\n2 passed, 0 failed\n$')
        self.commit_as('release')
        self.assertEqual(self.chosen('--ci', 'tree'), both)
        self.write('src/core.c', '')
        self.assertEqual(self.chosen('--ci', 'tree'), both)

    def test_only_a_missed_measurement_is_repeated_and_a_hang_shows_its_stacks(self):
        self.write('tests/meson.build', '\n'.join([
            shell_test('once', f'[ $(wc -l <once) = 2 ] && exit; {MISS} exit 75'),
            shell_test('twice', MISS + 'exit 75'),
            shell_test('wrong', MISS + 'exit 1'),
            shell_test('crash', MISS + 'kill -KILL $$'),
            "test('hang', executable('hang', 'program.c'), args: 'hang', timeout: 1)"]))
        output = self.run_parts('gcc', status=1)
        runs = {name: (self.root / 'build/gcc' / name).read_text().count('\n') for name in ('once', 'twice', 'wrong', 'crash')}
        self.assertEqual(runs, {'once': 2, 'twice': 2, 'wrong': 1, 'crash': 1})
        self.assertIn('\nrepeated  once  in gcc: too large\n', output)
        self.assertRegex(output, r'FAILED  hang  in gcc: timeout(?s:.*)-- OS process \d+: .*/hang(?s:.*)(waits_for_ever|state S)')
        self.assertRegex(output, r'\n1 passed, 4 failed\n$')

    def test_a_check_is_skipped_only_while_its_inputs_equal_those_of_the_release(self):
        names = ['same', 'own_change', 'patched_change', 'new', 'absent']
        self.write('tests/meson.build', '\n'.join(f"test('check/{name}', find_program('true'))" for name in names))
        for name in names[:3]:
            self.write(f'{name}.patch', f'+++ b/{name}.c\n')
            self.write(f'{name}.c', '')
        self.assertRegex(self.run_parts('gcc'), r'\n5 passed, 0 failed\n$')  # without a history
        self.commit_as('release')
        for name in ('own_change.patch', 'patched_change.c', 'new.patch'):
            self.write(name, 'changed\n')
        self.assertRegex(self.run_parts('gcc'), r'\n4 passed, 0 failed, 1 skipped\n$')
        self.assertEqual((self.root / 'build/log/gcc.unchanged').read_text(), 'check/same\n')
        self.assertRegex(self.run_parts('gcc', rounds=1), r'\n5 passed, 0 failed\n$')


if __name__ == '__main__':
    runner.need('git', 'meson')
    runner.main()
