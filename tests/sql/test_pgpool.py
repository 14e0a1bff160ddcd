"""test_pgpool.py DRIVER COUNTER - SQL and entities behind Pgpool-II, which sends reads to a standby."""
import itertools
import os
import sys
import unittest
from subprocess import PIPE

import test_sql
import postgres
import runner
from os_process import Child
from waiting import soon

COUNTER = os.path.abspath(sys.argv.pop(1))
STARTS = 3  # a later one gets sessions that Pgpool-II has kept, with the pid of another server
KEYS = 'abcdefgh'


def setUpModule():
    Pgpool.primary = unittest.enterModuleContext(postgres.Server(('-c', 'log_statement=all')))
    Pgpool.standby = unittest.enterModuleContext(postgres.Standby(Pgpool.primary))


class Pgpool(unittest.TestCase):
    start = test_sql.Both.start

    def read(self, counter, key):
        """Returns the reply or the error. A read has no effect, so it may be repeated."""
        print(f'?{key}', file=counter.stdin, flush=True)
        return counter.stdout.readline().strip()

    def test_entities_are_loaded_from_the_primary_in_either_order_of_the_servers(self):
        with Child(COUNTER, '-', self.primary.uri, stdin=PIPE, stdout=PIPE, log=True) as counter:
            self.assertEqual(counter.communicate('a\n')[0].strip(), '1', counter.log())
        for servers in (self.primary, self.standby), (self.standby, self.primary):
            with postgres.Pgpool(servers, self.standby) as pool:
                self.assertEqual(pool.ask("SELECT current_setting('transaction_read_only')"), 'on')
                for _ in range(STARTS):
                    with Child(COUNTER, '-', pool.uri + test_sql.PATIENT, stdin=PIPE, stdout=PIPE, log=True) as counter:
                        for key in KEYS:
                            reply = soon(lambda key=key: self.read(counter, key), holds=lambda text: text.isdigit() or 'another server' in text)
                            self.assertEqual(reply, '1' if key == 'a' else '0')
                        counter.communicate()
                        self.assertNotIn('another server', counter.log())
        self.assertNotRegex((self.standby.folder / 'log').read_text(), 'engset_(rows|fences|format|extras)')

    def test_each_migration_runs_once_although_the_standby_lags(self):
        migrations = [(1, test_sql.ITEMS), (2, '/* no transaction */ CREATE INDEX CONCURRENTLY ON items (price)'), (3, test_sql.RAISE)]
        self.standby.ask('SELECT pg_wal_replay_pause()')
        self.addCleanup(self.standby.ask, 'SELECT pg_wal_replay_resume()')
        prices = itertools.count(2)
        for servers in (self.primary, self.standby), (self.standby, self.primary):
            with postgres.Pgpool(servers, self.standby) as pool:
                node = self.start(migrations, pool.uri + test_sql.PATIENT, size=2)
                for price in itertools.islice(prices, 8):
                    self.assertEqual(node.rows(test_sql.RAISE + ' RETURNING price'), [{'price': price}])
                node.close()


if __name__ == '__main__':
    if not postgres.INITDB or not postgres.PGPOOL:
        runner.skip('PostgreSQL or Pgpool-II is not installed')
    runner.main()
