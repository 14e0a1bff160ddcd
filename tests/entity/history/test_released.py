#!/usr/bin/env python3
"""test_released.py BUILD - nodes of the last release and of today share a service and its database, during a rolling restart
and back."""
import functools
import pathlib
import signal
import sys

from cluster import ALL, HERE, LISTED, ROOT, TIMEOUT_MS, Cluster, main
import os_process
import postgres
from nodes import put_version
from release_node import BUILD, ENGSET, SCRATCH
from test_bank import Bank

sys.path.append(str(ROOT / 'tests/released'))
import releases

RELEASED, TODAY = 'released', 1  # the versions in the folder of each node


@functools.cache
def release():
    return releases.Engset.installed(releases.install(BUILD))


@functools.cache
def released_module(source):
    module = pathlib.Path(SCRATCH.name, f'{source}.so')
    os_process.run('cc', '-o', module, HERE / source, f'-DVERSION="{RELEASED}"', *release().flags(['engset-module']),
                   f'-Wl,-rpath,{release().libraries[0]}')
    return module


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
        self.ENGSET = str(release().command) if is_released else ENGSET
        super().launch(name)
        self.ENGSET = ENGSET
        maps = pathlib.Path(f'/proc/{self.nodes[name].pid}/maps').read_text()
        self.assertEqual(f'{release().libraries[0].resolve()}/libengset.so' in maps, is_released, maps)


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


class ReleasedBank(Mixed, Bank):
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
    main()
