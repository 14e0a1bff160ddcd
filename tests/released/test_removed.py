#!/usr/bin/env python3
"""test_removed.py BUILD - a binary of the last release that needs a deleted field or symbol is rejected, with the remedy."""
import os
import pathlib
import signal
import sys

import releases  # it sets the path of the next modules
import nodes
import os_process
import runner

BUILD = pathlib.Path(sys.argv[1]).resolve()
TODAY = releases.Engset.built(BUILD)
SOURCE = pathlib.Path(__file__).with_name('removed.c')
REMEDY = 'compile it again'
# Each flag, and the part that the error names.
IN_SPECIFICATIONS = {
    '-DOF_CHILD=.owns_allocations=1': 'root',
    '-DOF_POOL=.owns_allocations=1': 'pool',
    '-DOF_LISTENER=.owns_allocations=1': 'door',
    '-DOF_HTTP=.owns_allocations=1': 'web',
    '-DOF_HTTP=.listener.owns_allocations=1': 'web',
    '-DOF_HTTP=.finishes_callbacks=1': 'web',
    '-DOF_ENTITIES=.ignores_unknown=1': 'things',
}
IN_OPTIONS = '-DOF_SPAWN=.owns_allocations=1', '-DOF_NODE=.stops_together=1'
# The last one gives the module the mark of 0.7.0.
SYMBOLS = {
    '-DCALL=es_http_refuse(request, 404, "none")': 'es_http_refuse',
    '-DCALL=es_leave(es_am_ok, es_self())': 'es_leave',
    '-Desi_needs_0_8=esi_needs_0_7': 'esi_needs_0_7',
}
IGNORED = [f'-DOF_{struct}=.owns_in_callbacks=1' for struct in ('CHILD', 'POOL', 'LISTENER')] + [
    '-DOF_HTTP=.owns_in_callbacks=1,.except_descriptors=1', '-DOF_SPAWN=.owns_in_callbacks=1,.except_descriptors=1']


class Removed(nodes.NodeCase):
    def setUp(self):
        super().setUp()
        self.release, self.plain_env = releases.Engset.installed(releases.install(BUILD)), self.env
        self.use(TODAY)

    def use(self, engset):
        self.ENGSET, self.env = engset.command, self.plain_env | engset.env | {'ES_DUMP': '0'}

    def compile(self, engset, packages, *flags):
        found = engset.flags(['engset-http', *packages]) or self.skipTest(f'engset-http or one of {packages} is not built')
        os_process.run(os.environ.get('CC', 'cc'), '-o', self.home / 'built', SOURCE, *flags, *found)
        return self.home / 'built'

    def add_version(self, version, engset, *flags, packages=()):
        module = self.compile(engset, ['engset-module', *packages], f'-DVERSION="{version}"', *flags)
        nodes.put_version(self.home / 'app' / str(version), module)

    def run_program(self, status, *flags):
        program = self.compile(self.release, [], '-DIS_PROGRAM', *flags)
        done = os_process.run(program, env=self.env, cwd=self.home, status=None)
        self.assertEqual(bool(done.returncode), bool(status), done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_a_program_that_sets_a_removed_field_fails(self):
        for flag in *IN_SPECIFICATIONS, *IN_OPTIONS:
            with self.subTest(flag):
                self.assertIn(REMEDY, self.run_program(1, flag))

    def test_an_upgrade_to_such_a_module_is_rejected(self):
        self.add_version(1, self.release)
        self.run_release('app', '--name', 'app')
        for version, (flag, name) in enumerate((IN_SPECIFICATIONS | SYMBOLS).items(), 2):
            with self.subTest(flag):
                self.add_version(version, self.release, flag)
                self.assertRegex(self.engset('upgrade', 'app', version, status=1), f'{name}.*{REMEDY}')
        self.assertIn('running version 1', self.engset('status', 'app'))

    def check_recovery(self, flag, packages):
        self.add_version(1, self.release, flag, packages=packages)
        self.use(self.release)
        self.assertEqual(self.run_release('app', '--name', 'app').stop(signal.SIGTERM), 0, self.log())
        self.use(TODAY)
        self.assertRegex(self.engset('run', 'app', status=1), f'{REMEDY}; --version can name another version')
        self.add_version(2, TODAY, packages=packages)
        node = self.run_release('app', '--name', 'app', version=2)
        node.soon(lambda: 'good 2' in (self.home / 'app/record').read_text())
        self.assertEqual(node.stop(signal.SIGTERM), 0, self.log())
        self.run_release('app', '--name', 'app')
        self.assertRegex(self.engset('status', 'app'), 'running version 2 .* known good version is 2')

    def test_a_new_version_replaces_a_known_good_one_with_a_removed_field(self):
        self.check_recovery('-DOF_HTTP=.owns_allocations=1', ['engset-guarded'])

    def test_a_new_version_replaces_a_known_good_one_that_needs_a_deleted_symbol(self):
        self.check_recovery(next(iter(SYMBOLS)), [])

    def test_an_earlier_good_version_does_not_replace_such_a_version(self):
        self.add_version(1, self.release)
        self.add_version(2, self.release, next(iter(SYMBOLS)))
        self.use(self.release)
        node = self.run_release('app', '--name', 'app', version=1)
        self.engset('upgrade', 'app', 2)
        self.engset('promote', 'app')
        self.assertEqual(node.stop(signal.SIGTERM), 0, self.log())
        self.use(TODAY)
        self.assertRegex(self.engset('run', 'app', status=1), f'version 2.*{REMEDY}; --version can name another version')

    def test_other_deleted_fields_are_ignored_also_by_the_plan(self):
        self.run_program(0, *IGNORED)
        self.add_version(1, self.release, *IGNORED)
        self.add_version(2, TODAY)
        self.run_release('app', '--name', 'app')
        for command, version in ('upgrade', 2), ('rollback', 1):
            output = self.engset(command, 'app', 2)
            self.assertIn(f'version {version} runs', output)
            self.assertNotRegex(output, 'restart|esi_|!')


if __name__ == '__main__':
    runner.main([])
