#!/usr/bin/env python3
"""test_stored.py BUILD - what each release has stored, in X.Y/stored, opens with this build."""
import contextlib
import os
import pathlib
import shutil
import sqlite3
import sys

import releases  # it sets the path of the next modules
import nodes
import os_process
import postgres
import runner

TODAY = releases.Engset.built(pathlib.Path(sys.argv[1]).resolve())
SAMPLES = sorted(pathlib.Path(__file__).resolve().parent.glob('*/stored'))


class Stored(nodes.NodeCase):
    ENGSET = TODAY.command

    def setUp(self):
        super().setUp()
        self.env |= TODAY.env
        self.assertTrue(SAMPLES)

    def compile(self, source, *packages):
        flags = TODAY.flags(packages) or self.skipTest(f'one of {packages} is not built')
        os_process.run(os.environ.get('CC', 'cc'), '-o', self.home / 'program', source, *flags)
        return self.home / 'program'

    def assert_whole(self, samples, store, address):
        program = self.compile(samples / 'shop.c', 'engset-sql', store)
        done = os_process.run(program, 'read', address, env=self.env)
        self.assertEqual(done.stdout, '[{"id":1,"name":"red"}]\n')
        self.assertNotIn('migration', done.stderr)  # none runs again, or counts as edited

    def test_entities_and_migrations_in_sqlite(self):
        for samples in SAMPLES:
            file = self.home / f'{samples.parent.name}.db'
            with contextlib.closing(sqlite3.connect(file)) as database:
                database.executescript((samples / 'sqlite.sql').read_text())
            self.assert_whole(samples, 'engset-sqlite', file)

    def test_entities_and_migrations_in_postgres(self):
        if not postgres.INITDB:
            self.skipTest('PostgreSQL is not installed')
        for samples in SAMPLES:
            with postgres.Server() as server:
                server.ask((samples / 'postgres.sql').read_text())
                self.assert_whole(samples, 'engset-postgres', server.uri)

    def test_the_record_of_a_release_directory(self):
        """Version 2 has been promoted, and version 3 rolled back."""
        for samples in SAMPLES:
            directory = self.home / samples.parent.name
            for version in '123':
                source = self.home / 'app.c'
                source.write_text('#include <engset.h>\nES_SUPERVISOR(root, .intensity = 1);\n'
                                  f'ES_APPLICATION(app, .version = "{version}", .supervisor = &root);\n')
                nodes.put_version(directory / version, self.compile(source, 'engset-module'))
            shutil.copy(samples / 'record', directory)
            node = self.spawn(self.ENGSET, 'run', directory, '--name', 'app')
            node.soon(lambda: 'takes commands' in node.log())
            self.assertIn('the known good version is 2', self.engset('status', 'app'))
            self.assertIn('rolled back', self.engset('upgrade', 'app', 3, status=1))
            node.stop()


if __name__ == '__main__':
    runner.main([])
