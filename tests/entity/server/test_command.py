"""test_command.py BUILD - `engset entities` on a node with SQLite."""
import contextlib
import json
import pathlib
import sqlite3
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / 'support'))
import runner
from nodes import NodeCase

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()


class Command(NodeCase):
    ENGSET = BUILD / 'src/cli/engset'

    def setUp(self):
        super().setUp()
        self.start()

    def start(self, *arguments):
        count = self.log().count('letters is ready')
        self.node = self.spawn(BUILD / 'tests/entity/server/letters', *arguments)
        self.soon(lambda: self.log().count('letters is ready') > count)

    def restart(self, *arguments):
        self.node.kill()
        self.node.wait()
        self.start(*arguments)

    def call(self, service, key, request):
        reply = self.engset('call', self.node.pid, f'service/{service}/host', f'{{call, {key}, {request}, 60000}}', '--timeout', '60s')
        self.assertEqual(reply, '{ok,ok}\n')

    def entities(self, *arguments, status=0):
        return self.engset('entities', self.node.pid, *arguments, '--timeout', '60s', status=status)

    def pages(self, *arguments, status=0):
        return [json.loads(line) for line in self.entities(*arguments, '--json', status=status).splitlines() if line[0] == '{']

    def copy_row(self, keys, state=None):
        """Gives `keys` the state of the first row of `plain`, or `state`."""
        with contextlib.closing(sqlite3.connect(self.home / 'plain.db', timeout=self.patience_s)) as database, database:
            cursor = database.execute("SELECT * FROM engset_rows WHERE service = 'plain' ORDER BY key LIMIT 1")
            row = dict(zip((column[0] for column in cursor.description), cursor.fetchone()))
            row['state'] = state or row['state']
            database.executemany(f'INSERT INTO engset_rows VALUES ({",".join("?" * len(row))})',
                                 (list({**row, 'key': key}.values()) for key in keys))

    def sql(self, service, statement, rows):
        with contextlib.closing(sqlite3.connect(self.home / f'{service}.db', timeout=self.patience_s)) as database, database:
            for row in rows:
                database.execute(statement, row)

    def copy_to_numbers(self, numbers, state=None):
        self.copy_row((b'i' + number.to_bytes(8, 'big') for number in numbers), state)

    def test_it_prints_each_row_once_in_pages_and_starts_no_entity(self):
        self.assertEqual(self.entities('plain'), 'The service has no rows.\n')
        self.call('plain', 0, 'hello')
        self.copy_to_numbers(range(1, 600))
        self.restart()
        self.assertEqual(self.entities('plain'), ''.join(f'{key}\t{{letter,hello}}\n' for key in range(600)))
        pages = self.pages('plain')
        self.assertEqual([len(page['entities']) for page in pages], [256, 256, 88, 0])
        self.assertEqual(pages[0]['entities'][1], {'key': '1', 'state': '{letter,hello}', 'stored_version': 1, 'error': None})
        self.assertIsNone(pages[-1]['next'])
        services = json.loads(self.engset('services', self.node.pid, '--json', '--timeout', '60s'))['services']
        self.assertEqual([service['entities'] for service in services], [0, 0, 0])

    def test_a_long_state_is_cut_and_loses_no_other_row(self):
        self.call('plain', 0, f'<<"{"x" * 70000}">>')
        self.copy_to_numbers(range(1, 40))
        lines = self.entities('plain').splitlines()
        self.assertEqual([line.split('\t')[0] for line in lines], [str(key) for key in range(40)])
        self.assertEqual(lines[-1][-5:], 'xx...')

    def test_each_printed_key_finds_its_row(self):
        for key in '0', '1', '256', '-1', '{}', '[]', '<<>>', "'a b'", '{user,[7,<<0,255>>]}', '<<"é">>', "'\\e[2J'":
            self.call('plain', key, key)
        rows = self.pages('plain')[0]['entities']
        self.assertEqual(len(rows), 11)
        for row in rows:
            self.assertEqual(self.pages('plain', row['key'])[0]['entities'], [row])
        self.assertIn('The key has no row.', self.entities('plain', '2'))

    def test_the_text_of_users_cannot_steer_the_terminal(self):
        self.call('plain', "'\\e[2J\\n\u202e'", "'\\e[2J\\t\u202e'")
        self.assertRegex(self.entities('plain'), r'\A[ -~]+\t[ -~]+\n\Z')

    def test_unreadable_rows_are_named_among_the_others(self):
        self.call('plain', 0, 'hello')
        self.copy_to_numbers([2])
        self.copy_to_numbers([1], b'nonsense')
        self.copy_row([b'j', b'k' * 5000])
        lines = self.entities('plain', status=1).splitlines()
        self.assertRegex(lines[1], '^1\terror: the row is damaged')
        self.assertEqual(lines[2], '2\t{letter,hello}')
        self.assertEqual(lines[3], '<<"j">>\terror: these bytes are no key')
        self.assertEqual(lines[5:], ['error: 3 rows cannot be read.'])

    def test_a_sensitive_service_shows_only_keys(self):
        self.call('secret', 1, 'password')
        self.assertEqual(self.entities('secret'), '1\t(private)\n')
        self.assertTrue(self.pages('secret')[0]['is_sensitive'])
        self.assertNotIn('password', self.entities('secret', '1'))

    def test_format_status_decides_what_is_shown(self):
        self.call('formatted', 1, 'password')
        self.call('formatted', 2, '{password}')
        self.restart()
        self.assertEqual(self.entities('formatted'), '1\t{redacted}\n2\t(private)\n')
        self.call('formatted', 3, 'fails')
        self.assertIn('format_status has crashed', self.entities('formatted', status=1))

    def test_a_read_only_watcher_sees_only_keys_and_drops_nothing(self):
        self.call('plain', 1, 'password')
        self.restart('messages_only')
        for key in [], ['1']:
            self.assertRegex(self.entities('plain', *key), r'\A1\t\(private\)\nOnly a watcher that may act')
        self.assertIn('only a watcher that may act', self.entities('plain', '--pending', status=1))
        self.assertIn('is refused', self.entities('plain', '--resume', 'secret', status=1))
        self.assertIn('is refused', self.entities('plain', '1', '--drop', '{plain, 2}', status=1))

    def test_one_entity_shows_its_alarm_and_messages_and_the_oldest_is_dropped(self):
        self.assertIn('alarm: none\nreceipts: 0\nunsent messages: 0\n', self.entities('plain', '1'))
        for request in '{alarm, 4102444800000}', '{post, 2, first}', '{post, 2, second}':
            self.call('plain', 1, request)

        def pending():
            return self.pages('plain', '1')[0]['pending']

        self.soon(lambda: pending()['messages'][0]['attempts'] > 0)
        self.assertEqual(pending()['alarm_ms'], 4102444800000)
        self.assertRegex(self.entities('plain', '1'), r'unsent messages: 2\nRECEIVER.*\n{<<"plain">>,2} +\d+ +first\n')
        self.assertEqual(self.entities('plain', '1', '--drop', pending()['messages'][0]['receiver']), '')
        self.assertEqual([message['message'] for message in pending()['messages']], ['second'])
        self.entities('plain', '1', '--drop', '{plain, 2}')
        self.assertEqual(pending()['message_count'], 0)
        self.assertIn('no unsent message', self.entities('plain', '1', '--drop', '{plain, 2}', status=1))
        self.soon(lambda: 'drop a message of entity 1 of plain for {plain,2}, asked by user' in self.log())

    def test_the_messages_of_a_hidden_state_are_hidden(self):
        for service in 'secret', 'formatted':
            self.call(service, 1, '{post, 2, password}')
        self.restart()
        for service in 'secret', 'formatted':
            shown = self.entities(service, '1')
            self.assertIn('unsent messages: 1', shown)
            self.assertNotIn('password', shown)

    def test_pending_work_is_listed_with_whole_keys_and_has_metrics(self):
        self.assertEqual(self.entities('plain', '--pending'), 'The service has no alarms and no unsent messages.\n')
        long_key = '<<' + ','.join(['200'] * 1000) + '>>'
        self.call('plain', long_key, '{post, 2, first}')
        self.call('plain', 0, '{alarm, 4102444800000}')
        self.sql('plain', 'INSERT INTO engset_extras SELECT service, ?, shard, due_ms, data FROM engset_extras WHERE due_ms > 1 LIMIT 1',
                 [[b'i' + number.to_bytes(8, 'big')] for number in range(10, 210)])
        self.restart()
        lines = dict(line.split('\t', 1) for line in self.entities('plain', '--pending').splitlines())
        self.assertEqual(set(lines), {long_key, '0', *map(str, range(10, 210))})
        self.assertRegex(lines[long_key], '^alarm: none\tunsent messages: 1, since .*\twaits for: {<<"plain">>,2}$')
        self.assertEqual(sum(len(page['work']) for page in self.pages('plain', '--pending')), len(lines))
        self.soon(lambda: 'engset_service_unsent_messages{service="plain"} 1\n' in self.engset('metrics', self.node.pid, '--timeout', '60s'))
        self.assertRegex(self.engset('metrics', self.node.pid, '--timeout', '60s'), r'oldest_message_seconds{service="plain"} [0.]*[1-9]')

    def test_a_restore_of_one_file_and_the_work_of_a_lost_service_are_reported(self):
        self.call('secret', 1, '{post, 2, first}')
        self.soon(lambda: 'fails' in self.log())
        self.assertIn('has not stopped', self.entities('secret', '--resume', 'plain', status=1))
        self.sql('secret', 'VACUUM INTO ?', [[str(self.home / 'backup')]])
        self.entities('secret', '1', '--drop', '{plain, 2}')
        self.soon(lambda: 'has no alarms' in self.entities('secret', '--pending'))
        self.node.kill()
        self.node.wait()
        for name in 'secret.db-wal', 'secret.db-shm':
            (self.home / name).unlink()
        (self.home / 'backup').rename(self.home / 'secret.db')
        self.sql('secret', "UPDATE engset_extras SET service = 'renamed'", [[]])
        self.start()
        self.soon(lambda: 'engset entities NODE secret --resume plain' in self.engset('services', self.node.pid, '--json', '--timeout', '60s'))
        self.soon(lambda: 'unsent messages of the service renamed' in self.log())
        self.assertEqual(self.entities('plain', '--resume', 'secret'), '')
        self.assertIn('has not stopped', self.entities('secret', '--resume', 'plain', status=1))

    def test_wrong_operands_are_explained(self):
        self.assertIn('runs no service of entities "absent"', self.entities('absent', status=1))
        self.assertIn('cannot read the key', self.entities('plain', '{', status=1))
        self.assertIn('cannot be in a key', self.entities('plain', '1.5', status=1))
        self.assertIn('--pending excludes KEY', self.entities('plain', '1', '--pending', status=2))
        self.assertIn('--drop needs KEY', self.entities('plain', '--drop', '{plain, 2}', status=2))
        self.assertIn('must be {Service, Key}', self.entities('plain', '1', '--drop', '2', status=1))


if __name__ == '__main__':
    runner.main()
