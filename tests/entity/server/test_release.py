#!/usr/bin/env python3
"""test_release.py BUILD [TEST] - entities on a node of `engset run` with SQLite: upgrades, reports, and calls from Erlang."""
import pathlib
import shutil
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / 'upgrade'))
import release_node  # noqa: E402
import os_process
import runner

MODULE = str(HERE / 'module.c')


class Upgrade(release_node.Node):
    def call(self, key: int, request: str) -> str:
        return self.ask('service/accounts/host', f'{{call, {key}, {request}, 30000}}')

    def test_no_field_is_lost_and_code_change_runs_once(self) -> None:
        self.build(1, MODULE, '-DSTORED=1')
        self.build(2, MODULE, '-DSTORED=2', '-DCONVERTS')
        self.build(3, MODULE, '-DSTORED=2')
        self.start()
        self.assertEqual([self.call(key, 'add') for key in (1, 2)], ['{ok,1}'] * 2)
        self.engset('upgrade', 'app', '2')
        self.assertEqual([self.call(key, 'add') for key in (1, 2)], ['{ok,{2,2,1,1}}'] * 2)
        self.engset('rollback', 'app')
        self.assertEqual(self.call(1, 'get'), '{ok,2}')
        self.assertEqual(self.call(2, 'add'), '{ok,3}')
        self.engset('upgrade', 'app', '2', '--again')
        self.assertEqual(self.call(1, 'get'), '{ok,{2,2,1,1}}')
        self.assertEqual(self.call(2, 'get'), '{ok,{2,3,1,2}}')
        self.engset('promote', 'app')

        process = self.call(1, 'who')
        self.engset('upgrade', 'app', '3')
        self.engset('promote', 'app')
        self.engset('purge', 'app')
        self.assertEqual(self.call(1, 'add'), '{ok,{3,3,2,1}}')
        self.assertEqual(self.call(1, 'who'), process)

    def test_another_type_of_a_stored_field_is_refused(self) -> None:
        self.build(1, MODULE, '-DSTORED=1')
        self.build(2, MODULE, '-DSTORED=1', '-DBALANCE=double', '-DCONVERTS')
        self.start()
        self.assertRegex(self.engset('upgrade', 'app', '2', status=1), r'(?s)service accounts.*balance')
        self.assertEqual(self.call(1, 'add'), '{ok,1}')

    def test_an_array_grows_and_the_older_version_refuses_the_longer_rows(self) -> None:
        self.build(1, MODULE, '-DSTORED=1', '-DSLOTS=4')
        self.build(2, MODULE, '-DSTORED=1', '-DSLOTS=8', '-DCONVERTS')
        self.start()
        self.assertEqual([self.call(key, 'add') for key in (1, 2)], ['{ok,1}'] * 2)
        self.engset('upgrade', 'app', '2')
        self.assertEqual([self.call(1, 'get'), self.call(2, 'add')], ['{ok,1}', '{ok,2}'])
        self.engset('rollback', 'app')
        self.assertEqual(self.call(1, 'add'), '{ok,2}')
        self.assertRegex(self.call(2, 'add'), r'(?s)not_done.*account\.slots')
        self.engset('upgrade', 'app', '2', '--again')
        self.assertEqual([self.call(key, 'get') for key in (1, 2)], ['{ok,2}'] * 2)

    def test_a_field_becomes_transient_without_a_conversion_and_has_its_old_value_after_a_rollback(self) -> None:
        self.build(1, MODULE, '-DSTORED=1', '-DACTIVE_MAX=5')
        self.build(2, MODULE, '-DSTORED=1', '-DACTIVE_MAX=5', '-DTRANSIENT')
        self.start()
        self.assertEqual(self.call(1, 'add'), '{ok,1}')
        self.engset('upgrade', 'app', '2')
        self.assertEqual([self.call(1, request) for request in ('get', 'add', 'add')], ['{ok,0}', '{ok,1}', '{ok,2}'])
        self.engset('rollback', 'app')
        self.assertEqual(self.call(1, 'get'), '{ok,1}')

    def test_an_array_does_not_shrink(self) -> None:
        self.build(1, MODULE, '-DSTORED=1', '-DSLOTS=8')
        self.build(2, MODULE, '-DSTORED=1', '-DSLOTS=4', '-DCONVERTS')
        self.start()
        self.assertIn('account.slots cannot shrink', self.engset('upgrade', 'app', '2', status=1))

    def test_an_interface_reaches_an_entity(self) -> None:
        self.engset('contract', '-o', str(self.home), str(HERE / 'room.contract'))
        self.build(1, str(HERE / 'rooms.c'), str(self.home / 'room.c'), f'-I{self.home}')
        self.start()
        self.assertEqual([self.ask('front', key) for key in 'aab'], ['{3,2}', '{5,2}', '{3,2}'])

    def test_a_crash_report_shows_the_key_and_the_request(self) -> None:
        self.build(1, MODULE, '-DSTORED=1')
        self.start()
        self.assertEqual(self.call(4711, 'crash'), '{error,crash}')
        self.soon(lambda: 'accounts 4711' in self.log() and '$gen_call' in self.log())


class Erlang(release_node.Node):
    def test_erlang_calls_an_entity(self) -> None:
        self.build(1, MODULE, '-DSTORED=1')
        self.start()
        script = f'''
            {{ok, _}} = compile:file("{HERE.parents[2]}/clients/beam/src/engset_entity.erl", [report, warnings_as_errors]),
            Node = 'app@127.0.0.1', Host = {{'service/accounts/host', Node}}, Key = {{cart, <<"a">>, [1]}},
            {{ok, 1}} = gen_server:call(Host, {{call, Key, add, 30000}}, infinity),
            {{not_done, _}} = gen_server:call(Host, {{call, Key, add, -1}}, infinity),
            {{not_done, _}} = gen_server:call(Host, add, infinity),
            ok = engset_entity:cast(Node, accounts, Key, add),
            {{unknown, crash}} = engset_entity:call(Node, accounts, Key, crash, 30000),
            {{ok, 2}} = engset_entity:call(Node, accounts, Key, get, infinity),
            {{not_done, _}} = engset_entity:call(Node, accounts, self(), add, 30000),
            {{not_done, _}} = engset_entity:call('gone@127.0.0.1', accounts, Key, add, 30000),
            halt().'''
        os_process.run('erl', '-noshell', '-name', 'client@127.0.0.1', '-start_epmd', 'false', '-dist_listen', 'false', '-eval', script,
                       cwd=self.home, env=self.env)


if __name__ == '__main__':
    if sys.argv[2:] == ['Erlang'] and not shutil.which('erl'):
        runner.skip('there is no erl: install erlang-base')
    release_node.main()
