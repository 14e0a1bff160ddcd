"""test_libraries.py BUILD COMPILER - does what docs/crashes/libraries.md says, with the library in parse/.

The commands and the code are taken from the page.
"""
import os
import pathlib
import re
import shutil
import signal
import sys
import tempfile
import unittest

import guarded
from guarded import faults
import os_process
import runner

BUILD, COMPILER = pathlib.Path(sys.argv.pop(1)).resolve(), sys.argv.pop(1)
PAGE = (faults.ROOT / 'docs/crashes/libraries.md').read_text()
MAIN, SCRIPT, OUTPUT, CONTAIN, HOOK = re.findall(r'^```\w[^\n]*\n(.*?)^```', PAGE, re.S | re.M)
SYSTEMS = {name: (static, shared) for name, static, shared in re.findall(r'^\| (\w+) \| `(.*)` \| `(.*)` \|$', PAGE, re.M)}
LINK = SCRIPT.splitlines()[-1]
BUGS = 'much-too-long', 'null', 'abort', 'assert'
HINT = 'hint: call es_contain("libparse.so.1")'

KILLER = '''
#include <engset.h>
#include <parse.h>
static void handler(void) { parse("endless"); }
ES_MAIN(args)
{
    %s
    es_ref watch;
    const es_pid pid = es_spawn_monitor(&watch, handler);
    while (!parse_is_looping)
        es_sleep(1);
    es_send_exit(pid, es_am_kill);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, es_am_killed)) puts("killed");
}
'''
ABORTING_ALLOCATOR = '''
#include <stdlib.h>
void *__libc_malloc(size_t bytes);
void *malloc(size_t bytes) { if (bytes == 8 && getenv("IS_DAMAGED")) abort(); return __libc_malloc(bytes); }
'''


class Libraries(unittest.TestCase):
    def setUp(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.folder = pathlib.Path(temporary.name)
        shutil.copytree(guarded.HERE / 'parse', self.folder / 'parse')
        (self.folder / 'main.c').write_text(MAIN)
        self.env = {'PATH': os.environ['PATH'], 'HOME': temporary.name, 'CC': COMPILER, 'DEPS': f'{self.folder}/deps',
                    'PKG_CONFIG_PATH': f'{BUILD}/meson-uninstalled', 'LD_LIBRARY_PATH': f'{BUILD}/src:{self.folder}/deps/lib',
                    'ES_DUMP': '0', 'ES_SCHEDULERS': '2'}

    def shell(self, script):
        os_process.run('sh', '-ec', re.sub(r'(?m)^cc ', f'{COMPILER} ', script), cwd=self.folder, env=self.env, timeout=faults.PATIENCE_S)

    def build(self, system='autotools', is_shared=False, package='engset-guarded'):
        command, shared = SYSTEMS[system]
        if is_shared:
            command = re.sub(r'--disable-shared|\S+=(OFF|static)', shared, command)
        self.shell(SCRIPT.replace(SYSTEMS['autotools'][0], command).replace('engset-guarded', package))

    def link(self, source, command=LINK):
        (self.folder / 'main.c').write_text(source)
        self.shell(command)

    def main(self, *inputs, **variables):
        return os_process.run(self.folder / 'main', *inputs, status=None, env=self.env | variables, timeout=faults.PATIENCE_S)

    def expect_process_ends(self, *bugs):
        done = self.main(*bugs, 'short')
        self.assertEqual(done.stdout, ''.join(f'{bug}: crashed\n' for bug in bugs) + 'short: parsed\n', done.stderr)

    def expect_node_ends(self, bug, **variables):
        """Returns its last message."""
        done = self.main(bug, **variables)
        self.assertIn(-done.returncode, (signal.SIGSEGV, signal.SIGABRT), done)
        return re.search('engset: the node ends: .*', done.stderr)[0]

    def check_static(self, system):
        self.build(system)
        done = self.main('much-too-long', 'short')
        self.assertEqual(done.stdout, OUTPUT, done.stderr)
        self.assertRegex(done.stderr, rf'(?s)heap buffer overflow.*parse\.c:{guarded.line_of("parse/parse.c", "/* the overrun")}\)')
        self.expect_process_ends(*BUGS, 'deeper')

    def check_shared(self, system):
        self.build(system, is_shared=True)
        for bug in BUGS:
            self.assertIn(HINT, self.expect_node_ends(bug))
        self.assertIn('stack_size_bytes', self.expect_node_ends('deeper'))
        self.link(MAIN.replace('    for (', f'{CONTAIN} for ('))
        self.expect_process_ends(*BUGS, 'deeper')

    def test_static_by_configure(self):
        self.check_static('autotools')

    def test_shared_by_configure(self):
        self.check_shared('autotools')

    @unittest.skipUnless(shutil.which('cmake'), 'CMake is not installed')
    def test_static_by_cmake(self):
        self.check_static('CMake')

    @unittest.skipUnless(shutil.which('cmake'), 'CMake is not installed')
    def test_shared_by_cmake(self):
        self.check_shared('CMake')

    @unittest.skipUnless(shutil.which('meson'), 'Meson is not on PATH')
    def test_static_by_meson(self):
        self.check_static('Meson')

    @unittest.skipUnless(shutil.which('meson'), 'Meson is not on PATH')
    def test_shared_by_meson(self):
        self.check_shared('Meson')

    def test_a_makefile_takes_the_flags_with_the_compiler(self):
        make = re.search(r'`(make CC=.*?)`', PAGE)[1].replace('"cc ', f'"{COMPILER} ')
        self.shell(f'cd parse; ./configure --prefix="$DEPS"; {make}; cd ..\n{LINK}')
        self.expect_process_ends('much-too-long')

    def test_a_kill_stops_a_static_or_named_library(self):
        for is_shared, first in (False, ''), (True, CONTAIN):
            self.build(is_shared=is_shared)
            self.link(KILLER % first)
            done = self.main()
            self.assertEqual(done.stdout, 'killed\n', done.stderr)

    def test_a_larger_stack_holds_a_deep_call(self):
        self.build()
        self.assertEqual(self.main('deep').stdout, 'deep: parsed\n')
        self.link(MAIN.replace(', .stack_size_bytes = 1 << 20', ''))
        self.expect_process_ends('deep')
        self.assertEqual(self.main('deep', ES_STACK_KB='1024').stdout, 'deep: parsed\n')

    def test_the_memory_of_the_hook_belongs_to_the_process(self):
        self.build()
        call = 'parse_with(process_allocate, 4096, strcmp(input, "frees") == 0)'
        source = MAIN.replace('static void handler', f'#include <string.h>\n{HOOK}static void handler').replace('parse(input)', call)
        self.link(source.replace('.monitor =', '.memory_limit_bytes = 1 << 20, .monitor ='))
        done = self.main('keeps', 'frees')
        self.assertEqual(done.stdout, 'keeps: crashed\nfrees: parsed\n', done.stderr)

    def test_abort_ends_the_process_in_a_plain_build(self):
        self.build(package='engset')
        self.expect_process_ends('null', 'abort', 'assert')

    def test_abort_in_an_allocator_of_the_program_ends_the_node(self):
        self.build(package='engset')
        (self.folder / 'allocator.c').write_text(ABORTING_ALLOCATOR)
        source = MAIN.replace('parse(input)', 'setenv("IS_DAMAGED", "1", 1); parse(input)')
        self.link(source, LINK.replace('engset-guarded', 'engset') + ' -fno-builtin allocator.c')
        self.assertNotIn('es_contain', self.expect_node_ends('short'))

    def test_abort_by_the_stub_of_the_executable_ends_the_node(self):
        """The executable takes the function's address, so the library's calls go through the executable's slot."""
        self.env['CC'] += ' -fno-plt'
        self.build(is_shared=True, package='engset')
        (self.folder / 'pointer.c').write_text('#include <stdlib.h>\nvoid *pointer(void) { return abort; }\n')
        self.link(MAIN, LINK.replace('engset-guarded', 'engset') + ' -fno-pie -no-pie pointer.c')
        self.expect_node_ends('abort')

    def test_a_broken_invariant_of_a_static_runtime_ends_the_node(self):
        source = MAIN.replace('<parse.h>', '"base/assert.h"').replace('parse(input)', 'esi_assert(!input)')
        self.link(source, f'cc main.c -I{faults.ROOT}/src $(pkg-config --cflags engset) {BUILD}/src/libengset.a -pthread -o main')
        self.expect_node_ends('short')


runner.main()
