#!/usr/bin/env python3
"""test_singletons.py BUILD [TEST...] - which code shares the static variable of a C++ inline function."""
import hashlib
import os
import pathlib
import shutil

from release_node import FIXTURES, Node, compiled, main
import os_process
import runner


class Singletons(Node):
    def cxx(self, name, version, function, *flags):
        """The variable of this build starts at 100 times `version`."""
        out = self.home / name
        os_process.run('g++', '-fPIC', f'-DFIRST={100 * version}', f'-DCOUNT={function}', '-o', out, FIXTURES / 'singleton.cpp', *flags)
        return out

    def library(self, which, version, *flags):
        name = f'lib{which}.so.{version}'
        return self.cxx(name, version, f'count_in_{which}', '-shared', f'-Wl,-soname,{name}', *flags)

    def make(self, version, *flags, bundled=()):
        code = self.cxx(f'{version}.o', version, 'count_in_module', '-c')
        module = compiled('singleton_app.c', f'-DVERSION="{version}"', '-Wl,--no-as-needed', *map(str, (code, *bundled, *flags)), '-lstdc++')
        directory = self.home / 'app' / str(version)
        directory.mkdir(parents=True)
        files = [pathlib.Path(shutil.copy(file, directory)) for file in bundled] + [shutil.copy(module, directory / 'app.so')]
        (directory / 'SHA256SUMS').write_text(''.join(f'{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n' for file in files))

    def counts(self):
        return self.ask('keeper', 'count')

    def copies(self):
        links = [os.path.realpath(fd) for fd in pathlib.Path(f'/proc/{self.node.pid}/fd').iterdir()]
        return [link for link in links if 'memfd:app.so' in link]

    def check_upgrade(self, before, after):
        self.start(version='1')
        self.assertEqual(self.counts(), before)
        self.engset('upgrade', 'app', '2')
        self.assertEqual(self.counts(), after)

    def test_each_version_has_its_own_and_can_be_unloaded(self):
        self.make(1)
        self.make(2)
        self.check_upgrade('100', '200')
        self.engset('rollback', 'app')
        self.assertEqual(self.counts(), '101')
        self.soon(lambda: 'no old version' in self.engset('purge', 'app', status=None))
        self.assertNotIn('app.so@2', pathlib.Path(f'/proc/{self.node.pid}/maps').read_text())
        self.assertEqual([copy for copy in self.copies() if 'app.so@1' not in copy], [])

    def test_a_module_shares_it_with_the_library_of_its_own_version(self):
        script = self.home / 'script'
        script.write_text('APP { global: *; };')
        for version in (1, 2):
            self.make(version, f'-Wl,--version-script={script}', bundled=[self.library('first', version)])
        self.check_upgrade('100 101', '200 201')

    def test_two_libraries_of_a_version_share_it_although_neither_needs_the_other(self):
        self.make(1, bundled=[self.library('first', 1), self.library('second', 1)])
        self.start(version='1')
        self.assertEqual(self.counts(), '100 101 102')

    def test_all_versions_share_it_with_a_library_outside_that_only_the_module_can_find(self):
        outside = self.library('first', 1, '-Wl,-Bsymbolic')
        for version in (1, 2):
            self.make(version, outside, f'-Wl,-rpath,{self.home}')
        self.check_upgrade('100 101', '102 103')


runner.need('g++')
main()
