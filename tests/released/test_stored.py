#!/usr/bin/env python3
"""test_stored.py BUILD - what each release has stored, in X.Y/stored, opens with this build."""
import contextlib
import os
import pathlib
import shutil
import sqlite3
import sys
import tempfile

import releases  # it sets the path of the next modules
import nodes
import os_process
import postgres
import runner

BUILD = pathlib.Path(sys.argv[1]).resolve()
TODAY = releases.Engset.built(BUILD)


def samples_with(name):
    """A release has samples only of the formats that it has added or changed."""
    found = sorted(path.parent for path in pathlib.Path(__file__).resolve().parent.glob(f'*/stored/{name}'))
    assert found, name
    return found


class Stored(nodes.NodeCase):
    ENGSET = TODAY.command

    def setUp(self):
        super().setUp()
        self.env |= TODAY.env

    def compile(self, source, *packages, engset=TODAY, macros=()):
        flags = engset.flags(packages) or self.skipTest(f'one of {packages} is not built')
        os_process.run(os.environ.get('CC', 'cc'), '-o', self.home / 'program', source, *macros, *flags)
        return self.home / 'program'

    def assert_whole(self, samples, store, address):
        program = self.compile(samples / 'shop.c', 'engset-sql', store)
        done = os_process.run(program, 'read', address, env=self.env)
        self.assertEqual(done.stdout, '[{"id":1,"name":"red"}]\n')
        self.assertNotIn('migration', done.stderr)  # none runs again, or counts as edited

    def test_entities_and_migrations_in_sqlite(self):
        for samples in samples_with('sqlite.sql'):
            file = self.home / f'{samples.parent.name}.db'
            with contextlib.closing(sqlite3.connect(file)) as database:
                database.executescript((samples / 'sqlite.sql').read_text())
            self.assert_whole(samples, 'engset-sqlite', file)

    def test_entities_and_migrations_in_postgres(self):
        if not postgres.INITDB:
            self.skipTest('PostgreSQL is not installed')
        for samples in samples_with('postgres.sql'):
            with postgres.Server() as server:
                server.ask((samples / 'postgres.sql').read_text())
                self.assert_whole(samples, 'engset-postgres', server.uri)

    def test_the_seats_and_the_map_of_elastic_members(self):
        if not postgres.INITDB:
            self.skipTest('PostgreSQL is not installed')
        for samples in samples_with('members.sql'):
            with postgres.Server() as server:
                server.ask((samples / 'members.sql').read_text())
                program = self.compile(samples / 'members.c', 'engset-postgres')
                done = os_process.run(program, 'read', server.uri, env=self.env)
                self.assertEqual(done.stdout, '3 3 3 3 1\n')
                for service in 'counters', 'single':
                    self.assertIn(f'service {service}: the member nonode@nohost was evicted', done.stderr)

    def test_the_record_of_names(self):
        for samples in samples_with('names.sql'):
            file = self.home / f'{samples.parent.name}.db'
            with contextlib.closing(sqlite3.connect(file)) as database:
                database.executescript((samples / 'names.sql').read_text())
            program = self.compile(samples / 'orders.c', 'engset-sqlite', macros=['-DSTAGES=OPEN,PAID,HELD'])
            self.assertIn('rows store status.CANCELLED as 2', os_process.run(program, file, 'show', env=self.env, status=None).stderr)
            program = self.compile(samples / 'orders.c', 'engset-sqlite', macros=['-DMORE=fee'])
            self.assertEqual(os_process.run(program, file, 'show', env=self.env).stdout, '{paid,500}')

    def test_the_last_release_and_this_build_take_turns_on_one_database(self):
        """The last release's binary also runs with this build, although it has no ES_ENUM()."""
        source = samples_with('orders.c')[-1] / 'orders.c'
        last = releases.Engset.installed(releases.install(BUILD))
        file = self.home / 'orders.db'
        for turn, (built_with, run_with) in enumerate([(last, last), (TODAY, TODAY), (last, last), (last, TODAY), (TODAY, TODAY)], 1):
            program = self.compile(source, 'engset', engset=built_with)
            self.assertEqual(os_process.run(program, file, 'pay', env=self.env | run_with.env).stdout, f'{{paid,{500 * turn}}}')

    def test_an_upgrade_from_a_module_of_0_8_cannot_renumber_an_enumerator(self):
        """That module has no ES_ENUM(), so the record lacks its enumerators."""
        source = samples_with('orders.c')[-1] / 'orders.c'
        last = releases.Engset.installed(releases.install(BUILD))
        for version, (engset, *macros) in enumerate([(last,), (TODAY, '-DSTAGES=OPEN,HELD,PAID'), (TODAY, '-DSTAGES=OPEN,PAID,HELD', '-DMORE=tip')], 1):
            module = self.compile(source, 'engset-module', engset=engset, macros=['-g', f'-DVERSION="{version}"', *macros])
            nodes.put_version(self.home / 'app' / str(version), module)
        self.run_release('app')
        self.engset('call', 'app', 'service/orders/host', '{call, 1, pay, 60000}')
        self.assertIn('PAID, which changes from 1 to 2', self.engset('upgrade', 'app', 2, status=1))
        for command in ['upgrade', 'app', 3], ['rollback', 'app']:
            self.engset(*command)
            self.assertIn('{paid,500}', self.engset('call', 'app', 'service/orders/host', '{call, 1, show, 60000}'))

    def run_directory(self, samples, *files):
        """Starts a node in a release directory with these files, and the versions 1 to 4."""
        directory = pathlib.Path(tempfile.mkdtemp(dir=self.home))
        for version in '1234':
            source = self.home / 'app.c'
            source.write_text('#include <engset.h>\nES_SUPERVISOR(root, .intensity = 1);\n'
                              f'ES_APPLICATION(app, .version = "{version}", .supervisor = &root);\n')
            nodes.put_version(directory / version, self.compile(source, 'engset-module'))
        for name in files:
            shutil.copy(samples / name, directory)
        node = self.spawn(self.ENGSET, 'run', directory, '--name', 'app')
        node.soon(lambda: 'takes commands' in node.log())
        return node

    def test_the_trial_of_a_release_directory(self):
        """The node was stopped while version 4 was on trial."""
        for samples in samples_with('trial'):
            node = self.run_directory(samples, 'record', 'trial')
            self.assertIn('version 4 was still on trial when the node stopped', self.engset('status', 'app'))
            node.stop()

    def test_the_record_of_a_release_directory(self):
        """Version 2 has been promoted, and version 3 rolled back."""
        for samples in samples_with('record'):
            node = self.run_directory(samples, 'record')
            self.assertIn('the known good version is 2', self.engset('status', 'app'))
            self.assertIn('rolled back', self.engset('upgrade', 'app', 3, status=1))
            node.stop()


if __name__ == '__main__':
    runner.main([])
