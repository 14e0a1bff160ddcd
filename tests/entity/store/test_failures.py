"""test_failures.py BUILD CLASS - runs callers.c on a real store, and gives the store a database that was tampered with."""
import contextlib
import pathlib
import sqlite3
import sys
import tempfile
import unittest

from conformance import MISSING, PROGRAMS, Conformance, Failure

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / 'support'))
import os_process
import postgres
import runner


class Failures:
    driver, open, holder = Conformance.driver, Conformance.open, Conformance.holder

    def test_calls_leave_nothing_and_connections_meet(self):
        os_process.run('env', '-u', 'ES_TEST_ONLY', PROGRAMS / 'callers', self.address)

    def test_a_missing_table_fails_each_call_by_its_name(self):
        stores = [self.holder(service=name) for name in 'abc']
        self.sql('DROP TABLE engset_rows; DROP TABLE engset_fences; DROP TABLE engset_services')
        self.assertRaisesRegex(Failure, 'engset_rows', stores[0].load, b'a')
        self.assertRaisesRegex(Failure, 'engset_fences', stores[1].raise_fences, 0)
        self.assertRaisesRegex(Failure, 'ES_EBUSY.*engset_fences', stores[2].commit, (0, 1, b'a', 0, b'1'))
        self.assertRaisesRegex(Failure, 'engset_services', self.open)


class Sqlite(Failures, unittest.TestCase):
    STORE = 'sqlite'

    def setUp(self):
        self.address = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / 'state.db'

    def connect(self):
        return contextlib.closing(sqlite3.connect(self.address))

    def sql(self, script):
        with self.connect() as database:
            database.executescript(script)

    def test_a_link_to_nothing_is_refused(self):
        self.address.symlink_to('nothing')
        self.assertRaisesRegex(Failure, 'ES_EINVAL.*No such file', self.open)

    def test_an_open_that_finds_the_file_locked_may_be_repeated(self):
        store = self.driver()
        store.call('timeout', 0)
        with self.connect() as database:
            database.execute('BEGIN EXCLUSIVE')
            self.assertRaisesRegex(Failure, 'ES_ETAKEN.*locked', store.call, 'open', 'counters', 4, self.address)
        self.holder()


class Postgres(Failures, unittest.TestCase):
    STORE = 'postgres'

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(postgres.Server())
        cls.address = cls.server.uri

    def setUp(self):
        self.sql('DROP SCHEMA public CASCADE; CREATE SCHEMA public')

    def sql(self, script):
        self.server.ask(script)

    def test_a_changed_procedure_gives_no_fence(self):
        store = self.open()
        self.sql('CREATE OR REPLACE PROCEDURE engset_raise(name text, shards int8[], INOUT fences bytea) LANGUAGE plpgsql '
                 "AS $$ BEGIN RAISE NOTICE 'changed'; END $$")
        self.assertRaisesRegex(Failure, 'ES_EPROTO.*size 0, not 8', store.raise_fences, 0)

    def test_the_outcome_of_a_cancelled_commit_is_unknown(self):
        store = self.holder()
        self.sql('CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE query_canceled; END $$;'
                 'CREATE TRIGGER t AFTER INSERT ON engset_rows EXECUTE FUNCTION f()')
        self.assertRaisesRegex(Failure, 'ES_ECLOSED.*query_canceled', store.commit, (0, 1, b'a', 0, b'1'))
        self.assertEqual(self.open().load(b'a'), [MISSING])


if __name__ == '__main__':
    if 'Postgres' in sys.argv and not postgres.INITDB:
        runner.skip('postgresql is not installed')
    runner.main(sys.argv[2:])
