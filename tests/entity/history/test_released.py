#!/usr/bin/env python3
"""test_released.py BUILD - nodes of the last release and of today share a service and its database, during a rolling restart and back.

The test builds the release from git. ES_RELEASED_PREFIX names an installation of it, with the libraries in lib/, to use instead."""
import os
import pathlib
import shlex
import signal

from cluster import ALL, HERE, LISTED, ROOT, TIMEOUT_MS, Cluster, main
import os_process
import runner
from nodes import put_version
from release_node import ENGSET, SCRATCH

COMMIT = '40949025'  # 0.3.0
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


def compile_module():
    flags = os_process.run('pkg-config', '--cflags', '--libs', 'engset-module', env={**os.environ, 'PKG_CONFIG_PATH': f'{PREFIX}/lib/pkgconfig'}).stdout
    os_process.run('cc', '-o', WORK / 'released.so', HERE / 'node.c', f'-DVERSION="{RELEASED}"', *shlex.split(flags), f'-Wl,-rpath,{PREFIX}/lib')


class Released(Cluster):
    """The release creates the tables. Today's command operates all nodes."""

    def setUp(self):
        super().setUp()
        for name in ALL:
            put_version(self.home / name / RELEASED, WORK / 'released.so')
        self.version = RELEASED

    def launch(self, name):
        is_released = self.version == RELEASED
        self.ENGSET = str(PREFIX / 'bin/engset') if is_released else ENGSET
        super().launch(name)
        self.ENGSET = ENGSET
        maps = pathlib.Path(f'/proc/{self.nodes[name].pid}/maps').read_text()
        self.assertEqual(f'{PREFIX.resolve()}/lib/libengset.so' in maps, is_released, maps)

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


def setUpModule():
    compile_module()


if __name__ == '__main__':
    if not PREFIX.exists():
        install_release()
    main()
