"""test_names.py BUILD CLASS - the database remembers the names of fields and enumerators, across starts and upgrades."""
import contextlib
import pathlib
import sqlite3
import sys
from subprocess import PIPE

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(TESTS / 'upgrade'))
from release_node import Node, compiled, main
import os_process
import postgres
import runner

ORDERS = str(TESTS / 'released/0.9/stored/orders.c')
PAID = '{paid,500}'
APPENDED, INSERTED = '-DSTAGES=OPEN,PAID,CANCELLED', '-DSTAGES=OPEN,HELD,PAID'
REUSED = '-DSTAGES=OPEN,PAID,HELD'
RENAMED, BY_RECIPE = '-DCENTS=total', '-DFIELDS=.stored_version=2,.dropped="cents"'


class Orders(Node):
    database = 'orders.db'

    def run_program(self, request, *flags):
        return os_process.run(compiled(ORDERS, *flags, package='engset'), self.database, request, cwd=self.home, env=self.env, status=None)

    def reply(self, request, *flags):
        done = self.run_program(request, *flags)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def assert_rejected(self, cause, *flags):
        done = self.run_program('show', *flags)
        self.assertEqual(done.stdout, '')
        self.assertIn(cause, done.stderr.replace('\\"', '"'))

    def sql(self, statement):
        with contextlib.closing(sqlite3.connect(self.home / self.database)) as database, database:
            return database.execute(statement).fetchall()

    def record(self):
        return self.sql("SELECT version, state FROM engset_rows WHERE service = 'orders/names'")


class Starts(Orders):
    def setUp(self):
        super().setUp()
        self.assertEqual(self.reply('pay'), PAID)

    def test_a_version_that_would_misread_rows_does_not_start_and_records_nothing(self):
        before = self.record()
        self.assert_rejected('rows store status.PAID as 1, but this version as 2', INSERTED)
        self.assert_rejected('add .dropped = "cents"', RENAMED)
        self.assert_rejected('raise .stored_version', RENAMED)
        self.assert_rejected('ES_ENUM(order, status, ...);', '-DUNDECLARED')
        self.assertEqual(self.reply('show'), PAID)
        self.assertEqual(self.record(), before)

    def test_the_remedy_for_a_new_name_keeps_the_value_and_the_rollback_needs_nothing(self):
        for flags in [RENAMED, BY_RECIPE], [], [RENAMED, BY_RECIPE]:
            self.assertEqual(self.reply('show', *flags), PAID)

    def test_a_rename_in_two_steps_keeps_the_writes_of_each_version_across_rollbacks(self):
        both = [RENAMED, '-DMORE=cents', '-DWRITES_BOTH', '-DFIELDS=.stored_version=2']
        last = [RENAMED, '-DFIELDS=.stored_version=2']
        for count, flags in enumerate([both, [], both, last, both, last], 1):
            self.assertEqual(self.reply('1', *flags), f'{{paid,{500 + count}}}')

    def test_the_remedy_for_a_recorded_sentinel_allows_appending_and_the_rollback(self):
        before, after = '-DSTAGES=OPEN,PAID,COUNT', '-DSTAGES=OPEN,PAID,HELD,COUNT'
        self.assertEqual(self.reply('show', before), PAID)
        self.assert_rejected('If it is a sentinel, move it from ES_ENUM() to .dropped', after)
        self.assertEqual(self.reply('show', after, '-DLISTED=OPEN,PAID,HELD', '-DFIELDS=.stored_version=1,.dropped="status.COUNT"'), PAID)
        self.assertEqual(self.reply('show', before), PAID)

    def test_a_rolled_back_enumerator_stays_in_its_row_and_keeps_its_number(self):
        self.reply('cancel', APPENDED)
        self.assertEqual(self.reply('1'), '{other,501}')
        self.assert_rejected('add .dropped = "status.CANCELLED"', REUSED)

    def test_an_unlisted_value_is_not_stored(self):
        self.assertIn('order.status is 2, which its ES_ENUM() does not list', self.run_program('cancel').stderr)
        self.assertEqual(self.reply('show'), PAID)

    def test_a_damaged_record_stops_the_start_until_it_is_deleted(self):
        self.sql("UPDATE engset_rows SET state = x'00' WHERE service = 'orders/names'")
        self.assert_rejected('its record of names is damaged')
        self.sql("DELETE FROM engset_rows WHERE service = 'orders/names'")
        self.assertEqual(self.reply('show'), PAID)

    def test_a_service_with_a_database_stores_its_states_or_says_that_it_does_not(self):
        self.assert_rejected('set .stored_version = 1, or ES_NOT_STORED', '-DFIELDS=.idle_ms=0')
        self.assertEqual(self.reply('1', '-DFIELDS=.stored_version=ES_NOT_STORED'), '{other,1}')
        self.assertEqual(self.reply('show'), PAID)


class Running(Orders):
    def start_with(self, *versions):
        for version, flags in enumerate(versions, 1):
            self.build(version, ORDERS, *flags)
        self.start()
        self.assertEqual(self.call('pay'), PAID)

    def call(self, request):
        return self.ask('service/orders/host', f'{{call, 1, {request}, 60000}}').removeprefix('{ok,').removesuffix('}')


class Upgrades(Running):
    def test_a_rejected_upgrade_names_the_remedy_and_records_nothing(self):
        self.start_with([], [INSERTED], [RENAMED], ['-DCONVERTS_FROM="1"'])
        before = self.record()
        for version, remedy in (2, 'or write = 1'), (3, '.dropped = "cents"'), (4, 'convert in code_change'):
            self.assertIn(remedy, self.engset('upgrade', 'app', version, status=1))
        self.assertIn('ended during its start', self.engset('upgrade', 'app', 2, '--restart', status=1))
        self.assertRegex(self.log(), 'ERR service/orders .* or write = 1')
        self.assertEqual(self.call('show'), PAID)
        self.assertEqual(self.record(), before)

    def test_a_rename_to_a_name_that_was_rolled_back_is_rejected(self):
        self.start_with([], ['-DMORE=total'], [RENAMED])
        self.engset('upgrade', 'app', 2)
        self.soon(lambda: b'+ total\n' in self.record()[0][1])
        self.engset('rollback', 'app')
        self.assertIn('.dropped = "cents"', self.engset('upgrade', 'app', 3, status=1))

    def test_other_changes_need_no_conversion_and_are_recorded(self):
        self.start_with([], [APPENDED, '-DMORE=tip'], [REUSED], [RENAMED, BY_RECIPE])
        self.engset('upgrade', 'app', 2)
        self.soon(lambda: b'+ status.CANCELLED 2\n' in self.record()[0][1])
        self.assertEqual(self.call('show'), PAID)
        self.engset('rollback', 'app')
        self.assertEqual(self.call('show'), PAID)
        self.assertIn('.dropped = "status.CANCELLED"', self.engset('upgrade', 'app', 3, status=1))
        self.engset('upgrade', 'app', 4)
        self.assertEqual(self.call('show'), PAID)
        self.engset('rollback', 'app')
        self.assertEqual(self.call('show'), PAID)

    def test_a_conversion_that_is_left_over_stops_no_start_and_no_upgrade(self):
        self.start_with(['-DCONVERTS_FROM="0"'], ['-DCONVERTS_FROM="0"'])
        self.engset('upgrade', 'app', 2)
        self.assertEqual(self.call('show'), PAID)


class Postgres(Running):
    def test_an_upgrade_is_checked_against_what_another_replica_has_recorded(self):
        self.database = self.enterContext(postgres.Server()).uri
        self.build(1, ORDERS)
        self.build(2, ORDERS, REUSED)
        self.start('--set', f'app.database={self.database}')
        self.assertEqual(self.call('pay'), PAID)
        self.assertEqual(self.reply('show', APPENDED), PAID)
        self.assertIn('rows store status.CANCELLED as 2', self.engset('upgrade', 'app', 2, status=1))

    def test_simultaneous_first_starts_share_one_record(self):
        server = self.enterContext(postgres.Server())
        self.database = server.uri
        programs = [compiled(ORDERS, *flags, package='engset') for flags in ([], [APPENDED])]
        for child in [self.spawn(program, server.uri, 'show', stdout=PIPE) for program in 2 * programs]:
            self.assertEqual(child.communicate(timeout=self.patience_s)[0], '{other,0}', self.log())
        self.assert_rejected('rows store status.CANCELLED as 2', REUSED)


if __name__ == '__main__':
    if sys.argv[2] == 'Postgres' and not postgres.INITDB:
        runner.skip('postgresql is not installed')
    main()
