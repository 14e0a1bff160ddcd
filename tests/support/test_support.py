#!/usr/bin/env python3
"""test_support.py FAILING - a failed expectation shows its values, and a test program runs one test and one seed on request."""
import os
import subprocess
import sys
import unittest

PROGRAM = os.path.abspath(sys.argv.pop(1))


def run(**variables):
    return subprocess.run([PROGRAM], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, env={**os.environ, **variables})


class Support(unittest.TestCase):
    def test_a_failure_shows_both_values(self):
        self.assertRegex(run().stdout, r'(?s)1 \+ 1 is 2, expected 3.*is go, expected stop.*is {go,1}, expected \[2\]')

    def test_only_the_named_tests_run(self):
        self.assertEqual([run(ES_TEST_ONLY=pattern).returncode for pattern in ('*', 'te*', 'number')], [3, 2, 1])

    def test_only_the_named_seed_is_played(self):
        self.assertEqual(run(ES_TEST_SEED='4711').stdout.count('simulated (seed 4711)'), 3)


if __name__ == '__main__':
    unittest.main()
