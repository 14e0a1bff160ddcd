#!/usr/bin/env python3
"""test_age.py BUILD ELIXIR - `make age`: a node can take the routine operations of five years without a restart.

The arguments are those of test_new.py, but BUILD may also be the prefix of an installation. The full run needs
ES_ROUNDS_DIVISOR=1.

One node gets each operation in six equal rounds, of which the first fills the caches. The *growth* of a resource comes from the
other five. A leak adds to every round, while a busy machine adds a thread or an arena to a few of them.
Memory and disk space are in bytes."""
import collections
import itertools
import os
import re
import shutil
import statistics
import unittest

import shop  # first: it extends the search path
import operations
import runner
import test_new

KIB, MIB = 1 << 10, 1 << 20
YEARS = 5
ROUNDS = 5
IS_FULL = os.environ.get('ES_ROUNDS_DIVISOR') == '1'

# budget       what five years of one kind of operation may add
# per_version  what each retired version may keep in addition, until a purge
# noise        what a round may add by chance. A leak below noise / count per operation stays hidden
Resource = collections.namedtuple('Resource', 'name budget per_version noise')
RESOURCES = [
    Resource('resident', 64 * MIB, 256 * KIB, 8 * MIB),
    Resource('allocated', 32 * MIB, 8 * KIB, 512 * KIB),  # by malloc(), and for messages
    Resource('mappings', 1000, 7, 8),  # the kernel allows 65,530, and the versions of five years take 21,000
    Resource('descriptors', 50, 0, 2),
    Resource('threads', 20, 0, 2),
    Resource('processes', 100, 2, 2),  # one for each .setup
    Resource('atoms', 50_000, 0, 2),  # a twentieth of the table
    Resource('series', 200, 0, 2),
    Resource('files', 20, 0, 0),
    Resource('disk', 64 * MIB, 0, 16 * KIB),
]

# yearly       the assumed count in a year: two deployments per working day, a poll every 10 s, ten clients per second
# short, full  the count in a round
# retires      each leaves a retired version
Operation = collections.namedtuple('Operation', 'function yearly short full retires', defaults=[False])
OPERATIONS = [
    Operation(operations.upgrade, 500, 3, 50, retires=True),
    Operation(operations.roll_back, 50, 3, 20, retires=True),
    Operation(operations.try_canary, 100, 3, 20, retires=True),
    Operation(operations.reload_settings, 50, 3, 20, retires=True),
    Operation(operations.upgrade_and_purge, 500, 3, 100),
    Operation(operations.poll_release, 3_000_000, 20, 500),
    Operation(operations.poll_watchers, 3_000_000, 38, 380),
    Operation(operations.crash_request, 100_000, 150, 5000),
    Operation(operations.restart_children, 1000, 6, 200),
    Operation(operations.reconnect_client, 300_000_000, 200, 10_000),
    Operation(operations.reconnect_peer, 1000, 4, 20),
    Operation(operations.write_beside_readers, 30_000_000, 30, 300),
    Operation(operations.peak, 365, 12, 365),
    Operation(operations.upgrade_beside_poll, 500, 3, 20, retires=True),
]


def setUpModule():
    if (test_new.BUILD / 'build.ninja').exists():
        test_new.setUpModule()
    else:
        unittest.addModuleCleanup(test_new.ROOT.cleanup)
        shutil.copytree(test_new.BUILD, test_new.ROOT.name + str(test_new.BUILD), symlinks=True)


def bound_of(resource, operation, count):
    """Returns by how much a round of `count` operations may increase a resource."""
    per_operation = resource.budget / (YEARS * operation.yearly)
    if operation.retires:
        per_operation += resource.per_version
    return count * per_operation + resource.noise


def growth_of(values):
    """Returns the growth per round. A leak raises both medians alike. The first ignores a single step, and the second a cache
    that fills in most rounds and empties in the others."""
    steps = [after - before for before, after in itertools.pairwise(values)]
    slopes = [(after - before) / (j - i) for (i, before), (j, after) in itertools.combinations(enumerate(values), 2)]
    return min(statistics.median(steps), statistics.median(slopes))


def print_row(title, cells):
    print(f'{title:22}', *(f'{cell:>11}' for cell in cells), flush=True)


class Age(shop.Shop):
    def check(self, operation):
        count = operation.full if IS_FULL else operation.short
        samples = []
        for _ in range(1 + ROUNDS):
            operation.function(self, count)
            samples.append(self.usage())
        growths = {name: growth_of([sample[name] for sample in samples]) for name in samples[0]}
        rates = [f'{growths[resource.name] / count:z.2f}' for resource in RESOURCES]
        print_row(operation.function.__name__, [ROUNDS * count, *rates])
        for resource in RESOURCES:
            what = f'the growth of {resource.name} in {count} times {operation.function.__name__}'
            growth, bound = growths[resource.name], bound_of(resource, operation, count)
            if resource.name == 'resident':
                runner.measured(what, growth, bound)
                continue
            with self.subTest(what):
                self.assertLessEqual(growth, bound, f'after each round: {[int(sample[resource.name]) for sample in samples]}')

    def test_five_years_of_each_operation_stay_within_the_budgets(self):
        self.open()
        print()
        print_row('growth per operation', ['count', *(resource.name for resource in RESOURCES)])
        for operation in OPERATIONS:
            with self.subTest(operation.function.__name__):
                self.check(operation)

    def test_only_a_leak_is_growth(self):
        for noise in [0, 0, 0, 9, 9, 9], [0, 9, 0, 9, 18, 0]:
            self.assertEqual(growth_of(noise), 0)
            self.assertEqual(growth_of([value + 5 * number for number, value in enumerate(noise)]), 5)

    def test_each_subcommand_is_polled_or_exempt(self):
        subcommands = re.findall(r'^  (\w+) ', self.engset('--help'), re.M)
        self.assertCountEqual(subcommands, [*operations.RELEASE_POLLS, *operations.WATCHER_POLLS, *operations.NOT_POLLED])


if __name__ == '__main__':
    runner.main()
