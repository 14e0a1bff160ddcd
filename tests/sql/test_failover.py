"""test_failover.py DRIVER COUNTER - SQL and entities write through two PgBouncers while their servers change roles.

There are two switchovers and one failover; 20 and 5 with ES_ROUNDS_DIVISOR=1. The test prints how long writes have taken to resume."""
import itertools
import os
import signal
import sys
import threading
import time
import unittest
from subprocess import PIPE

import test_sql
import postgres
import runner
from os_process import Child
from waiting import soon

COUNTER = os.path.abspath(sys.argv.pop(1))
EVENTS = (['switchover'] * 4 + ['failover']) * 5 if os.environ.get('ES_ROUNDS_DIVISOR') == '1' else ['switchover', 'failover', 'switchover']
PAUSE_S, TIMEOUT_MS = 0.04, 2000


class Load(threading.Thread):
    """Calls `write` again and again. That returns whether all its writes were acknowledged."""

    def __init__(self, write):
        super().__init__(daemon=True)
        self.write, self.is_done, self.successes = write, threading.Event(), []
        self.start()

    def run(self):
        while not self.is_done.wait(PAUSE_S):
            began = time.monotonic()
            if self.write():
                self.successes.append((began, time.monotonic()))

    def seconds_to_resume(self, since):
        return soon(lambda: [ended for began, ended in self.successes if began > since])[0] - since

    def stop(self):
        self.is_done.set()
        self.join()


class Failover(unittest.TestCase):
    start = test_sql.Both.start

    def setUp(self):
        self.primary = self.enterContext(postgres.Server(('-c', 'wal_keep_size=128MB')))
        self.standby = self.enterContext(postgres.Standby(self.primary))
        poolers = [self.enterContext(postgres.Pooler(server, 'transaction', 8)) for server in (self.primary, self.standby)]
        self.address = self.primary.uri_of(ports=[pooler.port for pooler in poolers])
        self.node = self.start([(1, 'CREATE TABLE t (n bigint PRIMARY KEY)')])
        self.counter = self.enterContext(Child(COUNTER, '-', self.address, stdin=PIPE, stdout=PIPE, log=True))
        self.numbers, self.inserted = itertools.count(), set()
        self.counts, self.lost = dict.fromkeys('abcdefgh', 0), []

    def insert(self):
        numbers = {who: next(self.numbers) for who in 'abcd'}
        for who, number in numbers.items():
            self.node.post('INSERT INTO t VALUES ($1)', number, who=who, timeout_ms=TIMEOUT_MS)
        done = {number for who, number in numbers.items() if self.node.receive(who).error == 'ES_OK'}
        self.inserted |= done
        return len(done) == len(numbers)

    def increment(self):
        for key, count in self.counts.items():
            print(key, file=self.counter.stdin, flush=True)
            line = self.counter.stdout.readline().strip()
            if not line.isdigit():
                return False
            if int(line) <= count:
                self.lost.append((key, count, line))
            self.counts[key] = int(line)
        return True

    def promote(self):
        """The new primary waits for no standby until it has one."""
        self.standby.require_standby('')
        self.standby.promote()
        self.primary, self.standby = self.standby, self.primary
        return time.monotonic()

    def test_writes_resume_and_none_is_lost(self):
        loads = {'SQL': Load(self.insert), 'entities': Load(self.increment)}
        for load in loads.values():
            self.addCleanup(load.stop)
        seconds = {}
        for event in EVENTS:
            self.primary.await_answer("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'", '1')
            self.primary.require_standby()
            for load in loads.values():
                load.seconds_to_resume(time.monotonic())
            if event == 'switchover':
                self.primary.demote(self.standby)  # for a while both poolers lead to standbys
            else:
                self.primary.stop(signal.SIGQUIT)
            promoted = self.promote()
            for name, load in loads.items():
                seconds.setdefault(f'{name} after a {event}', []).append(load.seconds_to_resume(promoted))
            if event == 'failover':
                self.standby.remove()
                self.standby = self.enterContext(postgres.Standby(self.primary, self.standby.port))
        for load in loads.values():
            load.stop()
        for label, times in seconds.items():
            print(f'{label}: at most {max(times):.2f} s, in {len(times)}')
        print(f'{len(self.inserted)} rows and {sum(self.counts.values())} increments')
        self.assertEqual(self.inserted - set(map(int, self.primary.ask('SELECT n FROM t').split())), set())
        self.assertEqual(self.lost, [])


if __name__ == '__main__':
    if not postgres.INITDB or not postgres.PGBOUNCER:
        runner.skip('PostgreSQL or PgBouncer is not installed')
    runner.main()
