#!/usr/bin/env python3
"""test_support.py FAILING COMPILER... - a test program runs each of its tests, or those that were requested, and a failure shows its values."""
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
PROGRAM = os.path.abspath(sys.argv[1])
COMPILER = sys.argv[2:]
ORDER = ['one', 'set_up', 'two_with_state', 'tear_down', 'three', 'four']


def run(*command, **variables):
    return subprocess.run(command or [PROGRAM], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                          env={**os.environ, 'ES_TEST_ONLY': '', **variables})


def build_and_run(source, *flags, **variables):
    """Returns the result of the compiler if that fails, else the program's."""
    with tempfile.TemporaryDirectory() as folder:
        built = run(*COMPILER, *flags, HERE / source, HERE / 'case.c', '-lcmocka', '-o', f'{folder}/test')
        return built if built.returncode else run(f'{folder}/test', **variables)


class Support(unittest.TestCase):
    def test_a_failure_shows_both_values(self):
        self.assertRegex(run().stdout, r'(?s)1 \+ 1 is 2, expected 3.*is go, expected stop.*is {go,1}, expected \[2\]')

    def test_only_the_named_tests_run(self):
        self.assertEqual([run(ES_TEST_ONLY=pattern).returncode for pattern in ('*', 'te*', 'number')], [3, 2, 1])

    def test_a_missed_measurement_has_a_status_of_its_own(self):
        result = run(ES_TEST_ONLY='measurement')
        self.assertEqual(result.returncode, 75)
        self.assertEqual(re.findall(r'(?m)^missed measurement: \S+ (.*)', result.stdout), ['2 + 2 is 4, expected at most 3'])

    def test_only_the_named_seed_is_played(self):
        self.assertEqual(run(ES_TEST_SEED='4711').stdout.count('simulated (seed 4711)'), 3)

    def assert_ran(self, result, names):
        self.assertEqual(result.returncode, 0, result.stdout)
        self.assertEqual(re.findall(r'(?m)^ran (\w+)', result.stdout), names)

    def assert_failed(self, result, message):
        self.assertEqual(result.returncode, 1, result.stdout)
        self.assertRegex(result.stdout, message)

    def test_tests_run_in_the_order_of_the_source_with_their_fixtures(self):
        self.assert_ran(build_and_run('registered.c', '-O2', '-ffunction-sections', '-Wl,--gc-sections'), ORDER)

    def test_a_main_gives_the_fixture_of_the_group(self):
        self.assert_ran(build_and_run('registered.c', '-DHAS_MAIN'), ['set_up', *ORDER, 'tear_down'])

    def test_a_pattern_that_matches_nothing_fails_and_shows_the_names(self):
        self.assert_failed(run(ES_TEST_ONLY='nubmer'), r'ES_TEST_ONLY=nubmer matches none .*\s+number\s+text\s+term')
        self.assert_failed(build_and_run('listed.c', ES_TEST_ONLY='list'), r'ES_TEST_ONLY=list matches none .*\s+listed')

    def test_a_list_that_lacks_a_test_fails(self):
        self.assert_failed(build_and_run('listed.c', '-DFORGETS_CASE'), 'does not list the test forgotten')
        self.assert_failed(build_and_run('listed.c', '-DFORGETS_FUNCTION'), 'forgotten.*unused-function')


if __name__ == '__main__':
    unittest.main(argv=sys.argv[:1])
