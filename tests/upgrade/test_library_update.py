#!/usr/bin/env python3
"""test_library_update.py BUILD - versions that were compiled for another library, and what --version does with a record."""
import functools
import pathlib
import re
import subprocess
import tempfile
import time

from release_node import BUILD, FIXTURES, SCRATCH, Node, compiled, main

ROOT = FIXTURES.parents[2]
SONAME = (BUILD / 'src/libengset.so').readlink().name
FORMAT = 'engset-release 1\n'


def loadable(version):
    return compiled('empty.c', f'-DVERSION="{version}"')


@functools.cache
def linked_with(soname, *flags):
    """Returns a marked file of Engset 99.0. Its library stays installed, and crashes if it is loaded."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=SCRATCH.name))
    needs = re.search(r'(esi_needs_\w+)\(\);', (ROOT / 'include/engset/mark.h').read_text())[1]
    (folder / 'map').write_text('ENGSET_99.0 { esi_needs_99_0; };')
    (folder / 'library.c').write_text('__attribute__((constructor)) void esi_needs_99_0(void) { __builtin_trap(); }')
    (folder / 'user.c').write_text('#include <engset.h>\nint main(void) { return 0; }')
    subprocess.run(['cc', '-shared', '-fPIC', 'library.c', f'-Wl,-soname,{soname},--version-script=map', '-o', soname], cwd=folder, check=True)
    subprocess.run(['cc', '-fPIC', f'-I{ROOT}/include', f'-D{needs}=esi_needs_99_0', 'user.c', soname, '-o', 'user', *flags,
                    f'-Wl,-Bsymbolic,--gc-sections,--unresolved-symbols=ignore-all,-rpath,{BUILD}/src:{folder}'], cwd=folder, check=True)
    return str(folder / 'user')


OLDER = linked_with('libengset.so.2', '-shared')
NEWER = linked_with(SONAME, '-shared')


class LibraryUpdate(Node):
    def prepare(self, record, *modules):
        for version, module in enumerate(modules, 1):
            self.put(version, module)
        (self.home / 'app/record').write_text(FORMAT + record)

    def record(self):
        return (self.home / 'app/record').read_text().removeprefix(FORMAT)

    def expect_start(self, named, started):
        self.start(version=named)
        self.assertIn(f'starts in version {started}', self.log())

    def test_a_version_of_an_older_library_is_named_with_the_way_out(self):
        self.prepare('good 1\n', OLDER, loadable(2))
        for options in [], ['--version', '1']:
            self.assertRegex(self.engset('run', 'app', *options, status=1),
                             f'version 1: app.so was compiled for libengset.so.2, and this node has {SONAME}: compile it again.*--version')
        self.assertEqual(self.record(), 'good 1\n')

    def test_another_version_is_chosen_and_the_record_keeps_its_history(self):
        self.prepare('good 1\ngood 2\nrefused 7 a cause\n', OLDER, OLDER, loadable(3))
        self.expect_start(3, 3)
        self.assertIn('version 2: app.so was compiled for libengset.so.2', self.log())
        self.soon(lambda: self.record() == 'good 1\ngood 2\ngood 3\nrefused 7 a cause\n')
        self.assertIn('compiled for libengset.so.2', self.engset('rollback', 'app', status=1))
        self.kill()
        self.expect_start(1, 3)

    def test_a_version_that_is_not_taken_is_logged(self):
        self.prepare('good 1\n', loadable(1), loadable(2))
        self.expect_start(2, 1)
        self.assertRegex(self.log(), '--version 2 is not used.*engset upgrade')

    def test_a_new_version_comes_before_an_earlier_good_one(self):
        self.prepare('good 1\ngood 2\n', loadable(1), NEWER, loadable(3))
        self.expect_start(3, 3)

    def test_the_first_version_in_a_script_does_not_come_before_a_later_good_one(self):
        for record in 'good 1\ngood 2\ngood 3\n', 'good 2\ngood 3\nrefused 1 a cause\n', 'good 2\ngood 3\n':
            self.prepare(record, loadable(1), loadable(2), NEWER)
            self.expect_start(1, 2)
            self.assertIn('--version 1 is not used', self.log())
            self.kill()

    def test_a_refused_version_starts_if_no_good_one_can(self):
        self.prepare('good 1\nrefused 2 a cause\n', OLDER, loadable(2))
        self.expect_start(2, 2)
        self.assertIn('a cause', self.log())
        self.soon(lambda: self.record() == 'good 1\ngood 2\n')

    def test_a_crash_loop_does_not_refuse_the_only_version_that_loads(self):
        self.prepare('good 1\ngood 2\n', OLDER, loadable(2))
        (self.home / 'app/crashes').write_text(f'2 {int(time.time())}\n' * 3)
        self.expect_start(1, 2)
        self.assertEqual(self.record(), 'good 1\ngood 2\n')

    def test_a_crash_loop_and_a_failed_start_do_not_refuse_it_either(self):
        self.prepare('good 1\ngood 3\n', OLDER)
        self.build(3, 'empty.c', '-DFAILS')
        (self.home / 'app/crashes').write_text(f'3 {int(time.time())}\n' * 3)
        self.assertIn('starts in version 3', self.engset('run', 'app', status=1))
        self.assertEqual(self.record(), 'good 1\ngood 3\n')

    def test_a_version_that_does_not_load_or_start_is_not_recorded(self):
        self.prepare('good 1\n', OLDER, loadable(2))
        self.assertIn('version 9: ', self.engset('run', 'app', '--version', '9', status=1))
        self.build(3, 'empty.c', '-DFAILS')
        self.assertEqual(self.engset('run', 'app', '--version', '3', status=1).count('starts in version 3'), 1)
        self.assertEqual(self.record(), 'good 1\n')

    def test_a_module_that_is_newer_than_the_library_is_refused_by_name(self):
        self.put(1, loadable(1))
        self.put(2, NEWER)
        self.start()
        self.assertRegex(self.engset('upgrade', 'app', '2', status=1), 'version 2: app.so needs Engset 99.0, and this node has .*--restart')

    def test_a_version_with_one_file_that_lacks_the_stack_flags_neither_starts_nor_upgrades(self):
        (self.home / 'plain.c').write_text('#undef ES_CFLAGS\n#include <engset.h>\n')
        self.put(1, loadable(1))
        self.build(2, 'empty.c', str(self.home / 'plain.c'))
        rejection = r'version 2: .*without the flags of engset\.pc.*compile it again.*pkg-config --cflags engset\)'
        self.assertRegex(self.engset('run', 'app', '--version', 2, status=1), rejection)
        self.start()
        for options in [], ['--restart']:
            self.assertRegex(self.engset('upgrade', 'app', 2, *options, status=1), rejection)
        self.put(3, loadable(3))
        self.assertIn('version 3 runs', self.engset('upgrade', 'app', 3))

    def test_a_program_that_is_newer_than_the_library_is_refused_by_name(self):
        done = subprocess.run([linked_with(SONAME)], capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, 'ENGSET_99.0. not found .*user')


if __name__ == '__main__':
    main()
