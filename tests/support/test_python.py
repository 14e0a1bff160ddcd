#!/usr/bin/env python3
"""test_python.py BUILD - no Python test is left out in silence, and the modules of this folder keep their promises."""
import ast
import collections
import json
import os
import pathlib
import socket
import sys
import unittest

import os_process
import procfs
import runner
from ports import reserve_port
from waiting import soon

BUILD = pathlib.Path(sys.argv.pop(1))
SAMPLE = '''import runner, unittest
class A(unittest.TestCase):
    def test_one(self): print(1, end='')
    def test_two(self): print(2, end='')
class B(unittest.TestCase):
    def test_one(self): print(3, end='')
runner.main()'''
# test_aarch64.py runs the first. Meson names the others only where their library is installed.
OPTIONAL = {'test_gdb.py': {'Aarch64'}, 'test_locks.py': {'SQLite'}, 'test_run.py': {'Run.test_sqlite', 'Run.test_postgres'}}


def sample(pattern, *arguments, status=0):
    return os_process.run(sys.executable, '-c', SAMPLE, *arguments, status=status, cwd=sys.path[0], env={**os.environ, 'ES_TEST_ONLY': pattern})


def forgotten(source, commands):
    """The tests of a script that none of its commands runs. A command that names no test runs all."""
    def names_in(parent):
        return [part.name for part in parent.body if isinstance(part, ast.FunctionDef) and part.name.startswith('test_')]
    module = ast.parse(source if 'def test_' in source else '')
    methods, bases = {}, set()
    for part in module.body:
        if isinstance(part, ast.ClassDef):
            methods[part.name] = names_in(part) + [name for base in part.bases for name in methods.get(ast.unparse(base), [])]
            bases.update(map(ast.unparse, part.bases))
    tests = {f'{owner}.{name}' for owner in methods.keys() - bases for name in methods[owner]}
    tests |= {name.removeprefix('test_') for name in names_in(module)}
    runs = [{test for test in tests if test in words or test.split('.')[0] in words} or tests for words in commands]
    return tests.difference(*runs)


class Support(unittest.TestCase):
    def test_only_the_named_tests_run(self):
        for pattern, expected in {'': '123', 'one': '13', 'test_t?o': '2', 'A.*': '12'}.items():
            self.assertEqual(sample(pattern).stdout, expected, pattern)
        self.assertEqual(sample('one', 'B').stdout, '3')

    def test_a_missed_measurement_has_a_status_of_its_own_unless_a_check_fails(self):
        for check, status in ('pass', runner.MISSED), ('self.fail()', 1):
            script = SAMPLE.replace("print(1, end='')", f"runner.measured('size', 4, 3); {check}")
            done = os_process.run(sys.executable, '-c', script, status=status, cwd=sys.path[0], env={**os.environ, 'ES_TEST_ONLY': ''})
            self.assertIn('\nmissed measurement: size is 4, expected at most 3\n', done.stdout)

    def test_a_pattern_that_matches_nothing_fails(self):
        self.assertRegex(sample('on', status=1).stderr, r'ES_TEST_ONLY=on matches no test.*\n  A.test_one\n')

    def test_meson_runs_each_test_of_a_script_that_it_splits(self):
        self.assertEqual(forgotten(SAMPLE, [['A.test_one'], ['B']]), {'A.test_two'})
        scripts = collections.defaultdict(list)
        for test in json.loads((BUILD / 'meson-info/intro-tests.json').read_text()):
            for script in [BUILD / word for word in test['cmd'] if word.endswith('.py')]:
                scripts[script.resolve()].append([*test['cmd'], *OPTIONAL.get(script.name, [])])
        self.assertTrue(scripts)
        for script, commands in scripts.items():
            self.assertEqual(forgotten(script.read_text(), commands), set(), f'no meson.build runs these tests of {script}')

    def test_a_port_stays_reserved_before_and_after_its_server(self):
        port = reserve_port()
        for _ in range(2):
            self.assertRaisesRegex(OSError, 'no port', reserve_port, [port])
            socket.create_server(('127.0.0.1', port)).close()

    def test_a_failure_shows_its_cause(self):
        command = 'sh', '-c', 'echo $((6 * 7)) >&2; exit 3'
        self.assertRaisesRegex(AssertionError, 'status 3, not 0\n42', os_process.run, *command)
        self.assertRaisesRegex(AssertionError, 'still 0 .*\nthe log', soon, int, 'the log', patience_s=0)
        with os_process.Child(*command, log=True) as child:
            self.assertRaisesRegex(AssertionError, 'status 3\n42', child.soon, bool)

    def test_a_child_ends_with_its_process_group(self):
        with os_process.Child('sh', '-c', 'sleep 600 & wait', start_new_session=True) as child:
            sleeper, = child.soon(lambda: procfs.children(child.pid))
            self.assertFalse(procfs.has_ended(sleeper))
        soon(lambda: procfs.has_ended(sleeper))


runner.main()
