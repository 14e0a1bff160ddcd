"""test_gdb.py BUILD CLASS - the commands of src/gdb show the processes of node.c. Each class runs gdb once."""
import json
import os
import pathlib
import re
import resource
import shlex
import subprocess
import sys
import tempfile
import unittest

import source_tree

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import procfs
import runner

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
SOURCE = ROOT / 'tests/gdb/node.c'
CC = shlex.split(os.environ.get('CC', 'cc'))
LOAD = ('-iex', f'source {ROOT}/src/gdb/engset-gdb.py')
TO_READY = ('-ex', 'handle SIG39 nostop noprint pass', '-ex', 'break ready')
PATIENCE_S = 240

REFUSED = {
    'engset backtrace': 'Usage: engset backtrace PROCESS',
    'engset apply sleeper': 'Usage: engset apply',
    'engset mailbox sleeper -1': 'Usage: engset mailbox',
    'engset backtrace <0.1.77>': 'There is no process <0.1.77>',
    'engset backtrace <0.99999999.1>': 'There is no process',
    'engset backtrace <7.1.1>': 'another node',
    'engset mailbox nobody_has_it': 'not a pid, a registered name',
    'engset processes (': 'Invalid regular expression',
    'engset apply reactor bt': 'without a stack',
    'engset apply hibernator print no_such_variable': 'No symbol',
    'engset apply sleeper engset backtrace hibernator': 'one stack at a time',
    'engset frobnicate': 'Undefined engset command',
}
TERMS = {
    'engset term 8': '<invalid term 0x8>',
    'engset term 0xffff2': '<invalid term 0xffff2>',
    'engset term 0xffffffffdeadbeef': '<freed>',
    'output question': 'question',
    'with print elements 3 -- engset term endless_list[1]': '[[],[],[],...]',
    'with print max-depth 2 -- engset term endless_tuple[1]': '{{{...}}}',
}
SELECTION = ['thread', 'frame', 'bt', 'show trust-readonly-sections', 'info files']
COMMANDS = [
    'up', *SELECTION, 'engset processes', 'engset processes hibernated',
    *(f'engset backtrace {name}' for name in ('sleeper', 'hibernator', 'spinner', 'reactor', 'server', '<0.1.1>', 'sleeper 2')),
    *(command for name in ('sleeper', 'hibernator')
      for command in (f'engset backtrace {name} -full', f'engset apply {name} faas -q output note')),
    *(f'engset mailbox {name}' for name in ('sleeper', 'spinner', 'spinner 1', '"a secret"')),
    'output spinner', 'output reference', *TERMS, *REFUSED, *(command + ' ' for command in SELECTION),
    'delete', 'engset apply hibernator continue']


class Session:
    @classmethod
    def setUpClass(cls):
        source_tree.have('gdb')
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.home = pathlib.Path(folder.name).resolve()
        cls.start()
        cls.expected = (cls.home / 'expected').read_text('utf-8').splitlines()

    @classmethod
    def tool(cls, *command):
        status, printed = source_tree.run(*command, cwd=cls.home, timeout=PATIENCE_S, encoding='utf-8',
                                          stdin=subprocess.DEVNULL, env=dict(os.environ, LC_ALL='C.UTF-8'))
        assert status == 0, printed
        return printed

    @classmethod
    def compile(cls, compiler, *options):
        cls.tool(*compiler, '-g', *source_tree.consumer_cflags(ROOT), '-I', ROOT / 'include', SOURCE, *options, '-o', 'node')

    @classmethod
    def install(cls, optimization):
        """Links the program with an installed, stripped library. Returns the options for gdb's auto-load folder."""
        option = {o['name']: o['value'] for o in json.loads((BUILD / 'meson-info/intro-buildoptions.json').read_text())}
        libraries, data = (pathlib.Path(f'{cls.home}{os.path.join(option["prefix"], option[name])}') for name in ('libdir', 'datadir'))
        cls.tool('meson', 'install', '-C', BUILD, '--no-rebuild', '--tags', 'gdb', '--destdir', cls.home)
        built = (BUILD / 'src/libengset.so').resolve()
        libraries.mkdir(parents=True)
        cls.tool('strip', built, '-o', libraries / built.name)
        (libraries / built.name.rsplit('.', 2)[0]).symlink_to(built.name)
        cls.compile(CC, optimization, libraries / built.name, f'-Wl,-rpath,{libraries}')
        # gdb appends the whole path of the library, which begins with DESTDIR here.
        link = pathlib.Path(f'{cls.home}/scripts{cls.home}')
        link.parent.mkdir(parents=True)
        link.symlink_to(data / 'gdb/auto-load')
        return [f'-iex=set auto-load {name} {cls.home}/scripts' for name in ('scripts-directory', 'safe-path')]

    @classmethod
    def dump(cls, pattern, *emulator):
        limit = resource.getrlimit(resource.RLIMIT_CORE)[1]
        if limit != resource.RLIM_INFINITY:
            runner.skip('the size of core files is limited')
        resource.setrlimit(resource.RLIMIT_CORE, (limit, limit))
        os_process.run(*emulator, './node', 'dump', status=None, cwd=cls.home, timeout=PATIENCE_S, stdout=None, stderr=None)
        [core] = cls.home.glob(pattern)
        return core

    @classmethod
    def debug(cls, *options, gdb='gdb'):
        cls.printed = cls.tool(gdb, '-q', '-nx', '-batch', '-iex', 'set debuginfod enabled off', 'node', *options,
                               *(f'-ex={line}' for command in COMMANDS for line in ('echo @@@', command)), '-ex=echo')
        if 'ptrace: ' in cls.printed or 'not supported in this copy of GDB' in cls.printed:
            runner.skip('gdb has no Python, or may not trace a program')
        print(cls.printed)
        cls.printed = re.sub(r'warning: .*\.reg-xstate.*\n', '', cls.printed)  # the processor is newer than gdb
        cls.output = dict(zip(COMMANDS, (part.strip() for part in cls.printed.split('@@@')[1:]), strict=True))

    def messages(self, process):
        return re.findall(r'^ +\d+  (.*)', self.output[f'engset mailbox {process}'], re.MULTILINE)

    def test_no_command_ends_in_an_exception(self):
        self.assertNotRegex(self.printed, 'Python Exception|Traceback|Backtrace stopped')

    def test_processes_are_listed(self):
        rows = [' '.join(line.split()[1:]) for line in self.output['engset processes'].splitlines()]
        for row in (rf'waiting {len(self.expected)} sleeps sleeper "a\e[2J\"label"', 'hibernated 0 hibernates hibernator',
                    'running 3 spins', 'waiting 0 handles reactor', "waiting 1 hides 'a secret'", 'waiting 0 asks'):
            self.assertIn(row, rows)
        self.assertEqual(len(self.output['engset processes hibernated'].splitlines()), 2)

    def test_a_waiting_and_a_hibernated_stack_have_lines_and_variables(self):
        for name, function in (('sleeper', 'sleeps'), ('hibernator', 'hibernates')):
            line = SOURCE.read_text().partition(f'line of {name}')[0].count('\n') + 1
            self.assertRegex(self.output[f'engset backtrace {name}'], rf'^#[1-9](?s:.*) descend .*node.c:{line}\n.* {function} ')
            self.assertRegex(self.output[f'engset backtrace {name} -full'], r'a = 1001\s+b = 1002\s+c = 1003')
            self.assertEqual(self.output[f'engset apply {name} faas -q output note'], '{job,1000}')
        self.assertEqual(self.output['engset backtrace sleeper 2'].splitlines()[:2], self.output['engset backtrace sleeper'].splitlines()[:2])
        self.assertNotIn('descend', self.output['engset backtrace sleeper 2'])

    def test_a_running_process_has_the_stack_of_its_thread(self):
        self.assertRegex(self.output['engset backtrace spinner'], r' spins \(\) at .*node.c')
        self.assertEqual(self.output['engset backtrace <0.1.1>'], self.output['bt'])

    def test_a_process_without_a_stack_shows_its_function(self):
        self.assertRegex(self.output['engset backtrace reactor'], 'without a stack.* handles at .*node.c')
        self.assertRegex(self.output['engset backtrace server'], 'without a stack.*point_server.* at .*node.c')

    def test_terms_read_as_the_library_prints_them(self):
        self.assertEqual(self.messages('sleeper'), self.expected)
        self.assertEqual([self.output['output spinner'], self.output['output reference']], self.expected[-2:])

    def test_damaged_and_endless_terms_have_a_short_text(self):
        self.assertEqual({command: self.output[command] for command in TERMS}, TERMS)

    def test_the_inbox_shows_messages_in_order_and_no_other_signals(self):
        first, typed, call = self.messages('spinner')
        self.assertEqual([first, typed], ['{job,1}', '{shape,<<"box">>,{point,-1,2},[0.5,2.0],true,none,[go]}'])
        self.assertRegex(call, r"^\{'\$gen_call',.*,question\}$")
        self.assertIn('{job,1}\nand 2 more', self.output['engset mailbox spinner 1'])

    def test_a_sensitive_process_shows_no_message(self):
        self.assertEqual(self.messages('"a secret"'), ['(private)'])

    def test_mistakes_are_refused(self):
        for command, reason in REFUSED.items():
            self.assertIn(reason, self.output[command])

    def test_thread_frame_and_settings_stay(self):
        for command in SELECTION:
            self.assertEqual(self.output[command + ' '], self.output[command])


class Live(Session, unittest.TestCase):
    @classmethod
    def start(cls):
        cls.debug(*cls.install('-O0'), *TO_READY, '-ex', 'run')

    def test_the_program_goes_on_unharmed(self):
        self.assertRegex(self.output['engset apply hibernator continue'], '(?s)woke with 1002003003.*exited normally')


class Core(Session, unittest.TestCase):
    @classmethod
    def start(cls):
        if procfs.read('sys', 'kernel/core_pattern') != 'core\n':
            runner.skip('core files do not go to the working directory')
        cls.debug(*cls.install('-O1'), '-c', cls.dump('core*'))


class Static(Session, unittest.TestCase):
    @classmethod
    def start(cls):
        cls.compile(CC, '-O2', BUILD / 'src/libengset.a', '-Wl,--gc-sections')
        cls.debug(*LOAD, *LOAD, '-ex', 'engset processes', *TO_READY, '-ex', 'run')

    def test_before_the_start_there_is_nothing_to_show(self):
        self.assertIn('The program does not run.', self.printed)


class Aarch64(Session, unittest.TestCase):
    @classmethod
    def start(cls):
        compiler = 'aarch64-linux-gnu-gcc'
        source_tree.have(compiler, 'qemu-aarch64', 'gdb-multiarch')
        library = pathlib.Path(os.environ['AARCH64_LIBRARY'])  # by tests/source/test_aarch64.py
        cls.compile([compiler], '-O1', '-no-pie', library)  # gdb cannot place a PIE by the emulator's core file
        system = '/usr/aarch64-linux-gnu'
        # The emulator's server for gdb does not stop the other threads.
        core = cls.dump('qemu_node_*.core', 'qemu-aarch64', '-L', system)
        cls.debug(*LOAD, f'-iex=set sysroot {system}', f'-iex=set solib-search-path {library.parent}', '-c', core, gdb='gdb-multiarch')


if __name__ == '__main__':
    os.environ.pop('LD_LIBRARY_PATH', None)  # Meson's would hide the installed library
    runner.main()
