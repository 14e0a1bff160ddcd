"""test_bugs.py BUILD [TEST...] - bugs that show inside the shared libstdc++, and AddressSanitizer on the program alone."""
import functools
import os
import pathlib
import shlex
import signal
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner

HERE = pathlib.Path(__file__).resolve().parent
BUILD = pathlib.Path(sys.argv[1]).resolve()
SCRATCH = tempfile.TemporaryDirectory()
ENV = {**os.environ, 'PKG_CONFIG_PATH': str(BUILD / 'meson-uninstalled'), 'ES_DUMP': '0', 'ES_REPORTS': '1', 'ASAN_OPTIONS': ''}
CONTAINED = {'null_here': 'sigsegv', 'null_string': 'sigsegv', 'null_stream': 'sigsegv', 'bad_text': 'sigsegv',
             'bad_index': 'sigabrt', 'pure_virtual': 'sigabrt', 'not_joined': 'sigabrt'}


def flags_of(package, kind):
    return shlex.split(os_process.run('pkg-config', kind, package, env=ENV).stdout)


def made(compiler, *arguments):
    out = pathlib.Path(tempfile.mkdtemp(dir=SCRATCH.name)) / 'made'
    os_process.run(compiler, '-g', '-o', out, *arguments)
    return out


@functools.cache
def bugs(*flags):
    """Before C++20, and without assertions, std::string is instantiated in libstdc++."""
    return made('g++', '-c', '-std=c++17', '-fPIC', '-D_GLIBCXX_NO_ASSERTIONS', HERE / 'bugs.cpp', *flags)


def bugs_for(name):
    return bugs('-D_GLIBCXX_ASSERTIONS') if name == 'bad_index' else bugs()


@functools.cache
def library_of(code):
    return made('g++', '-shared', code)


@functools.cache
def program(source, code, *flags, package='engset'):
    in_c = made('gcc', '-c', HERE / source, *flags_of(package, '--cflags'), *flags)
    return made('g++', in_c, code, *flags_of(package, '--libs'), *flags, f'-Wl,-rpath,{BUILD}/src')


def run(*command, status=0):
    return os_process.run(*command, status=status, env=ENV)


class Libstdcxx(unittest.TestCase):
    def test_a_bug_ends_its_process_and_the_report_has_the_line_of_the_call(self):
        for name, cause in CONTAINED.items():
            with self.subTest(name):
                done = run(program('run_bugs.c', bugs_for(name)), name, name, 'catches')
                self.assertRegex(done.stdout, rf'^(\{{signal,{cause},.*\n){{2}}normal\n$')
                self.assertIn('bugs.cpp:', done.stderr)

    def test_a_bug_ends_the_node_if_another_library_has_made_the_call(self):
        for name, cause in CONTAINED.items():
            with self.subTest(name):
                run(program('run_bugs.c', library_of(bugs_for(name))), name, status=-signal.Signals[cause.upper()])

    def test_a_bug_ends_the_node_if_libc_holds_a_lock(self):
        run(program('run_bugs.c', bugs()), 'locked_stream', status=-signal.SIGSEGV)


class Guarded(unittest.TestCase):
    def test_a_second_delete_in_libstdcxx_ends_its_process(self):
        done = run(program('run_bugs.c', bugs(), package='engset-guarded'), 'delete_twice')
        self.assertIn('{signal,sigabrt,', done.stdout)
        self.assertIn('double free', done.stderr)

    def test_it_ends_the_node_if_another_library_has_made_the_call(self):
        run(program('run_bugs.c', library_of(bugs()), package='engset-guarded'), 'delete_twice', status=-signal.SIGABRT)


class Sanitizer(unittest.TestCase):
    def program(self, source):
        return program(source, bugs('-fsanitize=address'), '-fsanitize=address')

    def test_a_correct_program_gets_no_report(self):
        for mode in ('', 'exit', 'driven'):
            with self.subTest(mode):
                self.assertNotRegex(run(self.program('sanitized.c'), mode).stderr, 'Sanitizer|ASan')

    def test_an_overflow_is_reported_with_the_callers_of_the_allocation(self):
        report = run(self.program('run_bugs.c'), 'overflow', status=1).stderr
        self.assertRegex(report, r'(?s)heap-buffer-overflow.*allocated by.* in overflow')

    def test_a_use_after_es_free_is_reported(self):
        self.assertIn('heap-use-after-free', run(self.program('sanitized.c'), 'freed', status=1).stderr)


runner.need('gcc', 'g++', 'pkg-config')
runner.main(sys.argv[2:])
