#!/usr/bin/env python3
"""test_id_cost.py PROGRAM - an ID costs a plain request at most 3,000 instructions. PROGRAM is built from id_cost.c.

The difference between a long and a short run removes the start. Only the thread that serves the requests counts, since the
others do more when the machine is slow."""
import pathlib
import re
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner

PROGRAM = sys.argv.pop(1)
FEW, MANY = 200, 1200
TRIES = 5  # a signal of the watchdog can fail an assertion in callgrind 3.19


def run_instructions(site, count):
    for _ in range(TRIES):
        with tempfile.TemporaryDirectory() as directory:
            done = os_process.run('valgrind', '--tool=callgrind', '--separate-threads=yes', f'--callgrind-out-file={directory}/out',
                                  PROGRAM, site, count, status=None)
            if 'Callgrind: threads.c' in done.stderr:
                continue
            assert done.returncode == 0, done.stderr
            profiles = [file.read_text() for file in pathlib.Path(directory).iterdir()]
            return sum(int(re.search(r'^(?:totals|summary): (\d+)', text, re.M)[1]) for text in profiles if 'hello_get' in text)
    raise AssertionError(done.stderr)


def request_instructions(site):
    """A busy machine only adds instructions."""
    few, many = (min(run_instructions(site, count) for _ in range(3)) for count in (FEW, MANY))
    return (many - few) / (MANY - FEW)


class Cost(unittest.TestCase):
    def test_an_id_costs_a_plain_request_at_most_3000_instructions(self):
        plain = request_instructions('without')
        cost = request_instructions('with') - plain
        print(f'an ID adds {cost:.0f} instructions to {plain:.0f}')
        self.assertGreater(cost, 0)
        self.assertLessEqual(cost, 3000)


if __name__ == '__main__':
    runner.need('valgrind')
    runner.main()
