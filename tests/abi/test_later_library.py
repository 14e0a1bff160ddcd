"""test_later_library.py BUILD - today's programs, modules and command run with a library that has a new field in each struct."""
import pathlib
import re
import shutil
import subprocess
import sys

import interface
from interface import ROOT

sys.path.insert(0, str(ROOT / 'tests/upgrade'))
from release_node import SCRATCH, Node, compiled, main

LATER = pathlib.Path(SCRATCH.name, 'later')
LIBRARIES = str(LATER / 'build/src')
FIELD_IS_SET = 99
NEW_TAGS = '-Wl,--enable-new-dtags'  # LD_LIBRARY_PATH comes before the path in the file


def read_new_fields():
    """Each function that gets one of the structs as input ends the program unless its new field is 0."""
    structs = interface.structs(interface.read(LATER / 'include')[0])
    grown = {name for name, members in structs.items() if 'int64_t added;' in members} - {'esi_rx', 'esi_alt'}

    def check(head):
        parameters = re.sub(r'\([^()]*\)', '', head[0][1:])  # without those of callbacks
        inputs = [name for struct, name in re.findall(r'const (?:struct )?(\w+) \*(\w+)[,)]', parameters) if struct in grown]
        return head[0] + ''.join(f' if ({name} && {name}->added) __builtin__exit({FIELD_IS_SET});' for name in inputs)

    for source in LATER.glob('src/**/*.c'):
        source.write_text(re.sub(r'\((?:[^()]|\([^()]*\))*\)\n\{', check, source.read_text()))


def setUpModule():
    for folder in 'include', 'src', 'cmake':
        shutil.copytree(ROOT / folder, LATER / folder)
    shutil.copy(ROOT / 'meson_options.txt', LATER)
    (LATER / 'meson.build').write_text((ROOT / 'meson.build').read_text().replace('not meson.is_subproject()', 'false'))
    interface.add_fields(LATER / 'include')
    read_new_fields()
    subprocess.run(['meson', 'setup', 'build', '--buildtype=plain', '-Dauto_features=disabled', '-Dc_args=-w'], cwd=LATER, check=True)
    subprocess.run(['meson', 'compile', '-C', 'build', 'engset:shared_library'], cwd=LATER, check=True)


class LaterLibrary(Node):
    def run_program(self, text, *flags):
        source = self.home / 'program.c'
        source.write_text(text)
        program = compiled(str(source), NEW_TAGS, *flags, package='engset')
        return subprocess.run([program], env={**self.env, 'LD_LIBRARY_PATH': LIBRARIES}, capture_output=True, text=True)

    def test_the_library_reads_the_new_fields(self):
        done = self.run_program('#include <engset.h>\nES_MAIN(args, .esi_reserved = {[7] = 1}) {}\n')
        self.assertEqual(done.returncode, FIELD_IS_SET, done.stderr)

    def test_a_supervised_server_runs(self):
        text = (ROOT / 'tests/support/restarts_counter.c').read_text()
        for level in '-O0', '-O2':
            done = self.run_program(text, level)
            self.assertEqual((done.returncode, done.stdout), (0, '1\n2\n1\n2\n'), done.stderr)

    def test_a_module_starts_and_is_upgraded(self):
        for version in 1, 2:
            self.put(version, compiled(str(ROOT / f'examples/upgrade/counter_{version}.c')))
        self.env['LD_LIBRARY_PATH'] = LIBRARIES
        self.start()
        self.assertIn(LIBRARIES, pathlib.Path(f'/proc/{self.node.pid}/maps').read_text())
        self.engset('upgrade', 'app', '2')
        self.engset('promote', 'app')
        self.engset('rollback', 'app')


if __name__ == '__main__':
    main()
