#!/usr/bin/env python3
"""test_modes.py BUILD - a database changes between the elastic mode and another, and a node in the wrong mode does not start."""
import pathlib
import shutil
import sys

from members import HERE, PATIENCE_S, ROOT, Members, main
import lease
import os_process
import runner
from nodes import put_version
from release_node import BUILD, ENGSET

sys.path.append(str(ROOT / 'tests/released'))
import releases

TIMEOUT_MS = 3000
ELASTIC_OFFSET = 10000


class Modes(Members):
    wrong_mode_text = 'was last used with nodes = elastic'

    def use_elastic(self):
        self.mode, self.version, self.node_command = 'elastic', 1, ENGSET

    def use_list(self):
        self.mode, self.version, self.node_command = "['a@127.0.0.1']", 1, ENGSET

    def launch(self, name):
        self.ENGSET = self.node_command
        super().launch(name)
        self.ENGSET = ENGSET

    def assert_start_is_refused(self, text):
        done = os_process.run(self.node_command, 'run', 'b', '--version', self.version, *self.arguments('b'), status=None, cwd=self.home, env=self.env)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(text, done.stdout + done.stderr)

    def append_and_check(self, name):
        self.launch(name)
        self.await_all_entities(name)
        self.start_calls(name, TIMEOUT_MS)
        self.stop_calls()
        self.check_history(name)

    def test_the_mode_changes_both_ways_and_keeps_all_rows(self):
        self.start_database()
        self.use_list()
        self.append_and_check('a')
        self.leave('a')
        self.use_elastic()
        self.assert_start_is_refused('was last used without nodes = elastic')
        self.change_mode(ELASTIC_OFFSET)
        self.append_and_check('c')
        self.leave('c')
        self.use_list()
        self.mode = '[]'
        self.assert_start_is_refused(self.wrong_mode_text)
        self.change_mode(0)
        self.use_list()
        self.append_and_check('a')

    def test_a_forgotten_node_stops_serving_at_its_next_load(self):
        self.start_database()
        self.use_list()
        self.append_and_check('a')
        self.change_mode(ELASTIC_OFFSET)
        self.assertNotIn('{ok,', self.call('a', '{call, never_loaded, get, 3000}', 'service/lists/host'))
        self.soon(lambda: 'another store' in self.log())


class FromSqlite(Members):
    flags = ('-DWITH_BANK',)

    def test_members_continue_with_the_rows_of_a_file_as_the_manual_says(self):
        runner.need('sqlite3')
        self.mode, self.address = '[]', 'carts.db'
        self.join('a')
        self.shared.pays = 1
        self.start_calls('a', 1000 * PATIENCE_S)
        self.soon(lambda: self.shared.paid > 10)  # so that services have format 2
        self.stop_calls()
        self.leave('a')
        self.mode = 'elastic'
        self.start_database()
        self.join('a')
        self.leave('a')
        shutil.copy(ROOT / 'docs/clusters/format-2.sql', self.home)
        self.follow('Create the objects of format 2')
        self.follow('Move from SQLite to PostgreSQL')
        self.assertEqual(self.database.ask("SELECT shards FROM engset_services WHERE service = 'left'"), '-10008')
        self.join('ab')
        self.check_history('b')
        self.soon(lambda: self.call('b', 'sum') == '0')


class SecondProcess(Members):
    mode = '[]'

    def append(self, name, value):
        return self.call(name, f'{{call, 1, {{append, {value}}}, 30000}}', 'service/lists/host')

    def test_its_write_is_read_and_reported(self):
        self.start_database()
        self.launch('a')
        self.append('a', 1)
        self.assertIn('problem => undefined', self.call('a', 'status', 'service/lists'))
        self.launch('b')
        both = self.append('b', 2)
        self.assertTrue(both.startswith('{ok,'), both)
        self.leave('b')
        self.assertEqual(self.call('a', '{call, 1, get, 30000}', 'service/lists/host'), both)
        self.soon(lambda: 'another OS process uses its rows' in self.call('a', 'status', 'service/lists'))
        self.soon(lambda: 'another OS process uses its rows' in self.log())


class Rolling(Members):
    """Beside the last release. The nodes allow overlapping partitions, as the template does."""
    flags = ('-DWITH_SERVICE', '-DWITH_OVERLAP')

    def setUp(self):
        super().setUp()
        self.env.pop('LD_LIBRARY_PATH', None)
        self.release = releases.Engset.installed(releases.install(BUILD))
        module = self.home / 'released.so'
        os_process.run('cc', '-o', module, HERE / 'node.c', '-DVERSION="released"', *self.flags,
                       *self.release.flags(['engset-module']), f'-Wl,-rpath,{self.release.libraries[0]}')
        put_version(self.home / 'app/released', module)

    def add(self, name, is_released):
        self.version, self.ENGSET = ('released', str(self.release.command)) if is_released else (1, ENGSET)
        self.join(name)
        self.ENGSET = ENGSET
        maps = pathlib.Path(f'/proc/{self.nodes[name].pid}/maps').read_text()
        self.assertEqual(f'{self.release.libraries[0]}/libengset.so' in maps, is_released)
        self.start_calls(name, 1000 * PATIENCE_S)

    @lease.must_last
    def test_an_update_from_the_release_and_back_fails_no_call(self):
        self.start_database()
        for name in 'abc':
            self.add(name, is_released=True)
        for old, new in zip('abcdef', 'defghi'):
            self.add(new, is_released=new in 'ghi')
            self.await_balance(sorted(self.nodes))
            self.leave(old)
        self.stop_calls()
        self.check_history('i')
        self.assert_no_call_failed()
        self.assertEqual(self.shared.overlaps, 0)
        self.assertNotRegex(self.log(), 'was evicted|belongs to the application')


if __name__ == '__main__':
    main()
