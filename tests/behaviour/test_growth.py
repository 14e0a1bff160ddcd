#!/usr/bin/env python3
"""test_growth.py PROGRAM - ten times as many handlers, timeouts or elements take at most fifteen times the instructions.

PROGRAM is built from growth.c. Quadratic work would take up to a hundred times as many."""
import pathlib
import re
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner

PROGRAM = sys.argv.pop(1)
FEW, MANY = 300, 3000
GROWTH_MAX = 15
TRIES = 5


def instructions(size):
    """Returns the count of each kind of work. Callgrind writes a profile at each mark, and the first is that of the start."""
    for _ in range(TRIES):
        with tempfile.TemporaryDirectory() as directory:
            done = os_process.run('valgrind', '--tool=callgrind', '--dump-before=growth_mark', f'--callgrind-out-file={directory}/out',
                                  PROGRAM, size, status=None)
            if 'Callgrind: threads.c' in done.stderr:  # a signal of the watchdog can fail an assertion in callgrind 3.19
                continue
            assert done.returncode == 0, done.stderr
            profiles = {work: pathlib.Path(directory, f'out.{number}').read_text() for number, work in enumerate(done.stdout.split(), 2)}
            return {work: int(re.search(r'^totals: (\d+)', text, re.M)[1]) for work, text in profiles.items()}
    raise AssertionError(done.stderr)


class Growth(unittest.TestCase):
    def test_ten_times_the_size_takes_at_most_fifteen_times_the_instructions(self):
        few = instructions(FEW)
        self.assertIn('table_field', few)
        excess = few
        for _ in range(TRIES):  # a busy machine only adds instructions, in other threads
            many = instructions(MANY)
            print({work: round(many[work] / few[work], 1) for work in few})
            excess = {work: many[work] / few[work] for work in excess if many[work] > GROWTH_MAX * few[work]}
            if not excess:
                break
        self.assertEqual(excess, {})


if __name__ == '__main__':
    runner.need('valgrind')
    runner.main()
