#!/usr/bin/env python3
"""test_page.py BUILD - follows docs/clusters/stores.md, with its commands as they are written."""
import contextlib
import signal
import sqlite3
import stat

from cluster import ALL, PATIENCE_S, TIMEOUT_MS, Cluster, main
import postgres
import runner


class Page(Cluster):
    def start_on_file(self):
        self.addresses['a'] = 'carts.db'
        self.launch('a', '--set', 'app.nodes=[]')
        self.await_vote('a')

    def versions_in(self, file):
        """For each key the number of its writes."""
        with contextlib.closing(sqlite3.connect(f'file:{self.home / file}?mode=ro', uri=True)) as connection:
            return dict(connection.execute('SELECT key, version FROM engset_rows'))

    def test_a_backup_under_writes_has_all_earlier_ones_and_can_be_restored(self):
        self.start_on_file()
        self.start_calls('a', 1000 * PATIENCE_S)
        before = self.versions_in('carts.db')
        self.follow('Back up an SQLite file')
        self.await_answers()
        self.stop_calls()
        self.assertEqual((self.shared.not_done, self.shared.unknown), (0, 0), self.log())
        self.assertEqual(stat.S_IMODE((self.home / 'backup.db').stat().st_mode), 0o600)
        saved = self.versions_in('backup.db')
        self.assertEqual([key for key in before if saved.get(key, 0) < before[key]], [])
        self.assertNotEqual(self.versions_in('carts.db'), saved)

        self.end('a', signal.SIGKILL)  # which leaves a write-ahead log
        self.follow('Restore an SQLite file')
        self.start_on_file()
        self.assertEqual(self.call('a', 'read_all'), 'true', self.log())
        self.assertEqual(self.versions_in('carts.db'), saved)
        self.start_calls('a', TIMEOUT_MS)
        self.assertNotEqual(self.versions_in('carts.db'), saved)

    def test_three_nodes_on_postgresql_go_on_with_the_rows_of_a_file(self):
        self.database = self.enterContext(postgres.Server())
        self.start_on_file()
        self.start_calls('a', TIMEOUT_MS)
        self.stop_calls()
        self.end('a', signal.SIGTERM)
        self.create_tables()
        rows = len(self.versions_in('carts.db'))
        self.assertEqual(self.follow('Move from SQLite to PostgreSQL'), f'COPY {rows}\n{rows}\n')
        self.start_nodes(lambda _: self.database.uri)
        self.start_calls(ALL, TIMEOUT_MS)
        self.stop_calls()
        self.check_history()

    def test_the_grants_are_enough_for_a_role_without_create(self):
        self.start_without_create()
        self.start_calls(ALL, TIMEOUT_MS)
        self.database.await_answer('SELECT count(*) > 0 FROM engset_rows WHERE version > 1', 't')
        self.stop_calls()
        self.check_history()


if __name__ == '__main__':
    runner.need('sqlite3')
    main()
