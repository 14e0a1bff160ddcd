#!/usr/bin/env python3
"""test_released.py BUILD - nodes of a release and of today share a service and its database, during a rolling restart and back,
and when the program begins to use alarms.

The test builds the release from git. ES_RELEASED_PREFIX names an installation of it, with the libraries in lib/, to use instead."""
import functools
import os
import pathlib
import re
import shlex
import signal
import sys

from cluster import ALL, HERE, LISTED, ROOT, TIMEOUT_MS, Cluster, main
import os_process
import postgres
import runner
from nodes import put_version
from release_node import ENGSET, SCRATCH
from test_bank import Bank

COMMIT = 'd4deedff' if 'ReleasedBank' in sys.argv else '40949025'  # 0.4.0, 0.3.0
BUILD_S = 3000
WORK = pathlib.Path(SCRATCH.name)
PREFIX = pathlib.Path(os.environ.get('ES_RELEASED_PREFIX') or WORK / 'prefix')
RELEASED, TODAY = 'released', 1  # the versions in the folder of each node


def install_release():
    runner.need('git')
    if os_process.run('git', '-C', ROOT, 'archive', '--prefix=source/', '-o', WORK / 'source.tar', COMMIT, status=None).returncode:
        runner.skip(f'the commit {COMMIT} is not here')
    os_process.run('tar', '-xf', 'source.tar', cwd=WORK)
    os_process.run('meson', 'setup', 'build', 'source', '--buildtype=plain', '-Dtests=disabled', '-Dexamples=disabled', '-Dc_args=-w',
                   '-Dlibdir=lib', f'--prefix={PREFIX}', cwd=WORK, timeout=BUILD_S)
    os_process.run('meson', 'install', '-C', 'build', cwd=WORK, timeout=BUILD_S)


@functools.cache
def released_module(source):
    flags = os_process.run('pkg-config', '--cflags', '--libs', 'engset-module', env={**os.environ, 'PKG_CONFIG_PATH': f'{PREFIX}/lib/pkgconfig'}).stdout
    os_process.run('cc', '-o', WORK / f'{source}.so', HERE / source, f'-DVERSION="{RELEASED}"', *shlex.split(flags), f'-Wl,-rpath,{PREFIX}/lib')
    return WORK / f'{source}.so'


class Mixed(Cluster):
    """The release creates the tables. Today's command operates all nodes."""

    def setUp(self):
        super().setUp()
        self.env.pop('LD_LIBRARY_PATH', None)  # with that of Meson, the release would run on today's library
        for name in ALL:
            put_version(self.home / name / RELEASED, released_module(self.module))
        self.version = RELEASED

    def launch(self, name):
        is_released = self.version == RELEASED
        self.ENGSET = str(PREFIX / 'bin/engset') if is_released else ENGSET
        super().launch(name)
        self.ENGSET = ENGSET
        maps = pathlib.Path(f'/proc/{self.nodes[name].pid}/maps').read_text()
        self.assertEqual(f'{PREFIX.resolve()}/lib/libengset.so' in maps, is_released, maps)


class Released(Mixed):
    def restart_all_and_go_back(self):
        self.start_calls(ALL, TIMEOUT_MS)
        for self.version in TODAY, RELEASED:
            for name in ALL:
                print(f'{name} restarts with the version {self.version}', flush=True)
                if name in LISTED:
                    self.await_shards(name)
                self.end(name, signal.SIGTERM)
                self.launch(name)
                if name in LISTED:
                    self.await_vote(name)
                    self.await_shards(name)
                self.await_all_entities()
                self.await_answers()
        self.stop_calls()
        self.check_stored_history()

    def test_a_rolling_restart_loses_no_answered_write(self):
        self.start_with_database()
        self.restart_all_and_go_back()

    def test_a_rolling_restart_needs_no_right_to_create(self):
        self.start_without_create()
        self.restart_all_and_go_back()


class Features(Mixed):
    """The nodes a and b run today's version. The node d runs the release, and alone has the service `others`."""
    module = 'mixed_node.c'
    KEYS = range(12)

    def launch_as(self, name, version):
        self.version = version
        self.launch(name)
        self.soon(lambda: self.call(name, 'status', 'service/others').startswith('{ok,'))  # the last child has started

    def start_with(self, version_of_c):
        self.database = self.enterContext(postgres.Server())
        self.addresses = dict.fromkeys(ALL, self.database.uri)
        for name, version in ('d', RELEASED), ('a', TODAY), ('b', TODAY), ('c', version_of_c):
            self.launch_as(name, version)
        for name in LISTED:
            self.await_vote(name)
        self.await_balance()

    def await_balance(self):
        self.soon(lambda: sorted(self.status(name, 'held') or 0 for name in LISTED) == [21, 21, 22])

    def request(self, key, request, name='a', service='lists'):
        return self.call(name, f'{{call, {key}, {request}, 30000}}', f'service/{service}/host')

    def change_sign_of_shards(self):
        self.database.ask("UPDATE engset_services SET shards = -shards WHERE service = 'lists'")

    def shards(self):
        return self.database.ask("SELECT string_agg(shards::text, ' ' ORDER BY service) FROM engset_services")

    def test_a_listed_node_of_the_release_makes_each_feature_be_refused(self):
        self.start_with(RELEASED)
        key = next(key for key in self.KEYS if re.search('[ab]@', self.request(key, 'add')))
        for request, function in ('set_alarm', 'es_entity_set_alarm'), ('post', 'es_entity_post'), ('forget', 'es_entity_delete'):
            self.assertRegex(self.request(key, request), rf'{function}\(\).*c@127.0.0.1 is older')
        self.assertEqual(self.shards(), '64 64')
        self.end('c', signal.SIGTERM)
        self.launch_as('c', TODAY)
        self.await_vote('c')
        self.soon(lambda: self.request(key, 'set_alarm').endswith(',1}}'))
        self.assertEqual(self.shards(), '-64 64')

    def test_a_node_of_the_release_serves_no_alarm_and_cannot_return_and_its_other_service_goes_on(self):
        self.start_with(TODAY)
        self.assertRegex(self.request(1, 'add', 'd', 'others'), ',1}}')
        for key in self.KEYS:
            self.assertRegex(self.request(key, 'set_alarm'), ',0}}')

        # The state after a race: c is replaced between the check of the nodes and the migration.
        self.end('c', signal.SIGTERM)
        (self.home / 'c/record').unlink()  # it would start the known good version
        self.change_sign_of_shards()
        self.launch_as('c', RELEASED)
        self.await_vote('c')
        self.change_sign_of_shards()
        self.await_balance()
        answers = [self.request(key, 'add') for key in self.KEYS]
        refused = [key for key in self.KEYS if not re.search("[ab]@127.0.0.1',1}}", answers[key])]
        self.assertTrue(refused, answers)
        for key in refused:
            self.assertRegex(answers[key], 'not_done.*format')
        self.assertTrue(any("c@127.0.0.1',1}}" in self.request(key, 'add') for key in range(100, 150)))

        self.end('c', signal.SIGTERM)
        returned = self.spawn(PREFIX / 'bin/engset', 'run', 'c', '--version', RELEASED, '--name', 'c@127.0.0.1', '--set',
                              f'app.database=<<"{self.database.uri}">>', env={**self.env, 'ERL_EPMD_PORT': str(self.network.mappers['c'])})
        self.assertNotEqual(returned.wait(self.patience_s), 0)
        self.assertIn('has -64 shards', self.log())
        for key in refused:
            self.assertRegex(self.request(key, 'add'), "[ab]@127.0.0.1',1}}")
        self.assertEqual(self.database.ask('SELECT count(*) FROM engset_extras WHERE due_ms > 0'), str(len(self.KEYS)))

        self.assertRegex(self.request(1, 'add', 'd', 'others'), ',2}}')
        self.end('d', signal.SIGTERM)
        self.launch_as('d', RELEASED)
        self.assertRegex(self.request(1, 'add', 'd', 'others'), ',3}}')


class ReleasedBank(Mixed, Bank):
    """With 0.4.0. Run it alone, by its name."""

    def restart_all_and_go_back(self):
        self.start_bank()
        for self.version in TODAY, RELEASED, TODAY:
            for name in LISTED:
                self.await_shards(name)
                self.soon(self.pending)
                self.end(name, signal.SIGTERM)
                (self.home / name / 'record').unlink()  # it would start the known good version
                self.launch(name)
                self.await_vote(name)
                self.await_shards(name)
                self.await_payments()
        self.assertEqual(self.final_sum(), 0)

    def test_a_rolling_restart_loses_and_repeats_no_message_and_no_alarm(self):
        self.restart_all_and_go_back()

    def test_neither_does_one_with_two_databases(self):
        self.other = self.enterContext(postgres.Server())
        self.restart_all_and_go_back()


if __name__ == '__main__':
    if not PREFIX.exists():
        install_release()
    main()
