"""test_cross.py - Meson sets up a cross build without an emulator and without files of this machine; child programs start under qemu-user."""
import os
import pathlib
import platform
import shutil
import sys
import tempfile
import unittest

import source_tree

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process  # noqa: E402
import runner  # noqa: E402

ROOT, BUILD = source_tree.arguments()
EMULATOR = f'qemu-{platform.machine()}'
CROSS_FILE = """[binaries]
c = 'aarch64-linux-gnu-gcc'
ar = 'aarch64-linux-gnu-ar'
pkgconfig = 'pkg-config'
[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
[properties]
needs_exe_wrapper = true
pkg_config_libdir = '/nonexistent'
"""
STARTS_CHILDREN = r'''#include <engset.h>
#include <stdio.h>
ES_MAIN(args)
{
    es_child child;
    int status = -1;
    es_must(es_child_start(&(es_child_options){.program = "false"}, &child));
    es_must(es_child_wait(child, ES_INFINITY, &status));
    int missing = 0;
    for (int i = 0; i < 20; i++)
        missing += es_child_start(&(es_child_options){.program = "/nonexistent/program"}, &child) == ES_ENOTFOUND;
    printf("status %d, missing %d\n", status, missing);
}'''


class InDirectory(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))


@unittest.skipUnless(shutil.which('aarch64-linux-gnu-gcc'), 'aarch64-linux-gnu-gcc is not installed')
class Setup(InDirectory):
    def set_up(self, *options, source=ROOT, properties='', status=0):
        (self.directory / 'cross.ini').write_text(CROSS_FILE + properties)
        return os_process.output('meson', 'setup', 'build', source, '--cross-file', 'cross.ini', *options, cwd=self.directory,
                                 env={'PATH': os.environ['PATH']}, status=status, timeout=None)

    def commands(self):
        return (self.directory / 'build/compile_commands.json').read_text()

    def test_it_needs_no_option_and_takes_nothing_from_this_machine(self):
        self.set_up()
        commands = self.commands().replace(str(ROOT), '')
        self.assertTrue('src/cli/engset.c' in commands)
        for text in '/usr/share', '/usr/include', 'src/tls/', 'tests/':
            self.assertFalse(text in commands, text)

    def test_the_sources_of_llhttp_come_from_the_system_root(self):
        for name in 'share/llhttp/api.c', 'share/llhttp/http.c', 'share/llhttp/llhttp.c', 'share/include/llhttp/llhttp.h':
            (self.directory / 'target/usr' / name).parent.mkdir(parents=True, exist_ok=True)
            (self.directory / 'target/usr' / name).touch()
        self.set_up(properties=f"sys_root = '{self.directory}/target'\n")
        self.assertTrue('target/usr/share/llhttp/llhttp.c' in self.commands())
        self.assertEqual(self.commands().count('/usr/share'), self.commands().count('target/usr/share'))

    def test_tests_that_were_asked_for_are_not_left_out_silently(self):
        self.assertIn('needs an exe_wrapper', self.set_up('-Dtests=enabled', status=1))

    def test_a_subproject_has_no_tests_whatever_the_options_say(self):
        (self.directory / 'subprojects').mkdir()
        (self.directory / 'subprojects/engset').symlink_to(ROOT)
        (self.directory / 'meson.build').write_text("project('user', 'c')\nsubproject('engset')\n")
        missing = 'tls', 'http', 'fetch', 'sqlite', 'postgres', 'libdw', 'observe', 'dashboard'
        self.set_up('--auto-features=enabled', *(f'-Dengset:{name}=disabled' for name in missing), source='.')


@unittest.skipUnless(shutil.which(EMULATOR), f'{EMULATOR} is not installed')
class Emulated(InDirectory):
    def test_a_child_program_starts_and_a_missing_one_is_an_error(self):
        program = self.directory / 'program'
        os_process.run('cc', *source_tree.consumer_cflags(ROOT), f'-I{ROOT}/include', '-x', 'c', '-', '-o', program, f'-L{BUILD}/src',
                       f'-Wl,-rpath,{BUILD}/src', '-lengset', input=STARTS_CHILDREN)
        self.assertEqual(os_process.run(EMULATOR, program).stdout, 'status 1, missing 20\n')


if __name__ == '__main__':
    runner.main([])
