#!/usr/bin/env python3
"""test_timeouts.py BUILD - timeouts of calls to entities count against a version, unless its store is slow."""
import contextlib
import re
import sqlite3

from release_node import BUILD, PATIENCE_S, Node, main


class Timeouts(Node):
    def launch(self, *flags):
        for version in 1, 2:
            self.build(version, 'slow_entity.c', *flags)
        self.start()
        self.assertEqual(self.ask('driver', 'add'), '1')

    def timeouts(self):
        return int(re.search(r'(?m)^engset_call_timeouts_total (\d+)', self.engset('metrics', 'app'))[1])

    def test_a_version_whose_entities_are_slow_is_refused(self):
        self.launch()
        (self.home / 'slow2').touch()
        for how in 'call', 'request':
            self.engset('upgrade', 'app', 2, '--again')
            self.soon(lambda: self.ask('driver', how) and 'refused: it has timed out' in self.engset('status', 'app'))
            self.soon(lambda: self.ask('driver', 'call') == '0')

    def test_so_is_one_whose_event_handler_is_slow(self):
        self.launch()
        (self.home / 'slow2').touch()
        self.engset('upgrade', 'app', 2)
        self.soon(lambda: self.ask('driver', 'consult') and 'refused: it has timed out' in self.engset('status', 'app'))

    def test_a_locked_database_refuses_no_version_but_its_timeouts_are_counted(self):
        self.check_locked_database()

    def test_nor_does_the_wait_for_the_migration_that_the_first_alarm_needs(self):
        self.check_locked_database('alarm')

    def check_locked_database(self, *files):
        if not list(BUILD.glob('src/**/libengset-sqlite.so')):
            self.skipTest('the store for SQLite is not built')
        self.launch('-DSTORED')
        self.engset('upgrade', 'app', 2)
        before = self.timeouts()
        for name in files:
            (self.home / name).touch()
        with contextlib.closing(sqlite3.connect(self.home / 'tallies.db', timeout=60)) as database:
            database.execute('BEGIN IMMEDIATE')
            self.assertEqual([self.ask('driver', how) for how in ('call', 'request')], ['10', '10'])
        self.soon(lambda: self.timeouts() >= before + 10)
        self.assertIn('current, on trial', self.engset('status', 'app'))

    def check_queries(self, query):
        """Repeats `query` until it has had enough timeouts for a fallback."""
        before = self.timeouts()
        self.soon(lambda: query() and self.timeouts() >= before + 5)
        self.assertIn('current, on trial', self.engset('status', 'app'))

    def test_queries_of_a_stalled_service_refuse_no_version(self):
        def query():
            commands = [self.background(self.ENGSET, 'services', 'app') for _ in range(5)]
            return [command.communicate(timeout=PATIENCE_S) for command in commands]
        self.launch()
        self.engset('upgrade', 'app', 2)
        self.assertEqual(self.ask('driver', 'freeze'), '0')
        self.check_queries(query)

    def test_nor_does_a_slow_format_status(self):
        self.launch()
        self.engset('upgrade', 'app', 2)
        self.check_queries(lambda: self.engset('inspect', 'app', 'driver'))

    def test_a_cycle_through_an_entity_that_has_started_for_the_call_is_a_deadlock(self):
        self.launch()
        self.ask('driver', 'ring')
        self.soon(lambda: re.search('failed: entity 2 of tallies: .*deadlock', self.log()))


if __name__ == '__main__':
    main()
