#!/usr/bin/env python3
"""test_modes.py BUILD - a database changes between the elastic mode and another, and a node in the wrong mode does not start.

In the class Released the other mode runs on Engset 0.5.0. The test builds that from git. ES_RELEASED_PREFIX names an installation of
it, with the libraries in lib/, to use instead."""
import os
import pathlib
import shlex
import sys

from members import HERE, Members, main
import os_process
import test_released
from nodes import put_version
from release_node import ENGSET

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
        self.soon(lambda: self.call('a', '{call, 1, get, 30000}', 'service/lists/host') == both)
        self.assertIn('another OS process uses its rows', self.call('a', 'status', 'service/lists'))
        self.soon(lambda: 'another OS process uses its rows' in self.log())


class Released(Modes):
    wrong_mode_text = '10064 shards'

    def setUp(self):
        super().setUp()
        self.env.pop('LD_LIBRARY_PATH', None)  # with that of Meson, the release would run on today's library
        prefix = test_released.PREFIX
        env = {**os.environ, 'PKG_CONFIG_PATH': f'{prefix}/lib/pkgconfig'}
        flags = shlex.split(os_process.run('pkg-config', '--cflags', '--libs', 'engset-module', env=env).stdout)
        module = self.home / 'released.so'
        os_process.run('cc', '-o', module, HERE / 'node.c', '-DVERSION="released"', *flags, f'-Wl,-rpath,{prefix}/lib')
        put_version(self.home / 'app/released', module)

    def use_list(self):
        super().use_list()
        self.version, self.node_command = 'released', str(test_released.PREFIX / 'bin/engset')

    def test_the_release_rejects_the_elastic_mode(self):
        self.start_database()
        self.use_list()
        self.mode = 'elastic'
        self.assert_start_is_refused('nodes must be a list')

    def test_a_list_has_nodes_of_the_release_and_of_today(self):
        self.start_database()
        for name, use in ('a', self.use_list), ('b', self.use_elastic), ('c', self.use_list):
            use()
            self.mode = "['a@127.0.0.1', 'b@127.0.0.1', 'c@127.0.0.1']"
            self.launch(name)
        self.assertIn(f'{test_released.PREFIX}/lib/libengset.so', pathlib.Path(f'/proc/{self.nodes["a"].pid}/maps').read_text())
        for name in 'abc':
            self.await_shards(name)
        self.start_calls('abc', TIMEOUT_MS)
        self.leave('c')
        self.await_answers()
        self.stop_calls()
        self.check_history('b')


if __name__ == '__main__':
    if 'Released' in sys.argv[2:] and not os.environ.get('ES_RELEASED_PREFIX'):
        test_released.COMMIT = '8e58af97'
        test_released.install_release()
    main()
