#!/usr/bin/env python3
"""test_retire.py BUILD [TEST...] - a node outlives what its old versions have left, and tools find the symbols of each version."""
import os
import pathlib
import re
import resource
import shutil
import signal
import subprocess

from release_node import FIXTURES, PATIENCE_S, SCRATCH, Node, compiled, main
import os_process
import procfs

DIVISOR = int(os.environ.get('ES_ROUNDS_DIVISOR', '1'))
PLACEHOLDER = 'v####'
GDB = ('gdb', '-q', '-nx', '-batch', '-iex', 'set debuginfod enabled off')


def can_build(header: str, flag: str) -> bool:
    return os_process.run('cc', '-xc', '-', '-o', f'{SCRATCH.name}/a.out', flag, status=None,
                          input=f'#include <{header}>\nint main(void) {{}}').returncode == 0


class Ordinary(Node):
    """The versions v0001, v0002 and so on of a fixture."""
    source = 'ordinary.c'

    def setUp(self) -> None:
        super().setUp()
        self.tmp = self.home / 'tmp'
        self.tmp.mkdir()
        self.env['TMPDIR'] = str(self.tmp)
        self.flags: list[str] = []

    def make(self, number: int) -> str:
        """Writes the name into a module that is compiled once."""
        version = f'v{number:04}'
        module = pathlib.Path(compiled(self.source, f'-DVERSION="{PLACEHOLDER}"', '-g', '-fno-builtin', *self.flags))
        (self.home / 'made').write_bytes(module.read_bytes().replace(PLACEHOLDER.encode(), version.encode()))
        self.put(version, str(self.home / 'made'))
        return version

    def change_to(self, number: int) -> None:
        self.engset('upgrade', 'app', self.make(number))
        self.engset('promote', 'app')

    def logs(self, text: str) -> None:
        self.soon(lambda: text in self.log() or self.node.poll() is not None)
        self.assertIsNone(self.node.poll(), self.log())

    def retire_first(self, request: str) -> None:
        self.start(version=self.make(1))
        self.ask('keeper', request)
        self.change_to(2)
        self.logs('version v0001 is retired')

    def maps(self) -> str:
        return procfs.read(self.node.pid, 'maps')

    def tool(self, *command: str) -> str:
        if not shutil.which(command[0]):
            self.skipTest(f'{command[0]} is not installed')
        return os_process.output(*command, status=None, cwd=self.home, env=self.env, stdin=subprocess.DEVNULL, errors='replace')


class Retiring(Ordinary):
    def add_libraries(self) -> None:
        for name, header, flag in (('SQLITE', 'sqlite3.h', '-lsqlite3'), ('OPENSSL', 'openssl/bio.h', '-lcrypto'), ('OPENMP', 'omp.h', '-fopenmp')):
            with self.subTest(name):
                if not can_build(header, flag):
                    self.skipTest(f'{header} is not installed')
                self.flags += [f'-DWITH_{name}', flag]
        with self.subTest('C++'):
            library = f'{SCRATCH.name}/libordinary.so'
            self.assertEqual(self.tool('c++', '-shared', '-fPIC', '-o', library, str(FIXTURES / 'ordinary_library.cpp')), '')
            self.flags += ['-DWITH_CXX', library]

    def test_real_libraries_live_through_upgrade_promotion_rollback_and_idle_time(self) -> None:
        self.add_libraries()
        self.retire_first('leave')
        self.assertEqual(self.ask('keeper', 'leave'), 'v0002: v0002 v0001')
        self.engset('rollback', 'app')
        self.logs('version v0002 is retired')
        with self.assertRaises(subprocess.TimeoutExpired):
            self.node.wait(30 / DIVISOR)
        self.node.send_signal(signal.SIGUSR2)
        self.logs('a signal\n')
        self.assertEqual(self.ask('keeper', 'use'), 'v0002: v0002 v0001')
        self.assertNotIn('the destructor', self.log())
        self.node.terminate()
        self.assertEqual(self.node.wait(PATIENCE_S), 0, self.log())

    def test_a_version_that_is_loaded_again_has_fresh_variables_and_a_purge_unloads_the_retired_one(self) -> None:
        self.retire_first('count')
        size_kib = -(-(self.home / 'made').stat().st_size // 1024)
        self.assertRegex(self.engset('status', 'app'), rf'v0001 +retired +{size_kib} KiB')
        self.change_to(1)
        self.assertEqual(self.ask('keeper', 'count'), '1')
        self.soon(lambda: 'no old version' in self.engset('purge', 'app', status=None))
        self.assertEqual(self.log().count('the destructor'), 2)
        self.assertEqual(self.ask('keeper', 'count'), '2')

    def test_a_fault_in_retired_code_is_contained_and_has_its_line(self) -> None:
        self.retire_first('leave')
        shutil.rmtree(self.home / 'app/v0001')
        self.assertIn('failed', self.ask('keeper', 'crash'))
        self.soon(lambda: self.ask('keeper', 'count') == '1')
        self.logs('ordinary.c:')
        self.assertRegex(self.log(), r'ordinary_crash\S* in app.so@v0001')

    def test_a_constructor_may_start_a_thread(self) -> None:
        self.start(version=self.make(1))
        self.flags = ['-DWITH_EARLY_THREAD']
        self.change_to(2)

    def test_a_purge_unloads_no_library_of_the_system(self) -> None:
        if not can_build('omp.h', '-fopenmp'):
            self.skipTest('omp.h is not installed')
        self.flags = ['-fopenmp']
        self.start('--auto-purge', version=self.make(1))
        self.assertEqual(self.ask('keeper', 'parallel'), '30')
        self.flags = []
        self.change_to(2)
        self.logs('version v0001 is unloaded')
        self.assertRegex(self.maps(), 'libg?omp')
        self.assertNotIn('@v0001', self.maps())

    def upgrade_often(self, fate: str, *options: str) -> None:
        last = max(1000 // DIVISOR, 10) + 1
        self.start(*options, version=self.make(1))
        for number in range(2, last + 1):
            self.change_to(number)
        self.soon(lambda: self.log().count(f' is {fate}') == last - 1)
        self.assertEqual(' '.join(procfs.open_files(self.node.pid)).count('app.so'), 1)
        mapped = {line.split('app.so@')[1] for line in self.maps().splitlines() if 'app.so@' in line}
        self.assertEqual(len(mapped), last if fate == 'retired' else 1)
        self.ask('keeper', 'crash')
        self.logs(f' in app.so@v{last:04}')
        self.engset('purge', 'app')
        self.assertEqual(len(list(self.tmp.glob('*/*'))), 1)

    def test_a_thousand_upgrades_retire(self) -> None:
        self.upgrade_often('retired')

    def test_a_thousand_upgrades_purge(self) -> None:
        self.upgrade_often('unloaded', '--auto-purge')


class Silent(Ordinary):
    """Processes that answer no search. Even with --auto-purge nothing may be unloaded beside them."""
    source = 'silent.c'
    LAST = 9  # one more than there are slots

    def request(self, text: str) -> None:
        self.assertEqual(self.ask('keeper', text), 'ok', self.log())

    def versions(self, role: str) -> set[int]:
        return set(map(int, re.findall(rf'(?m)^ +v(\d+) +{role} ', self.engset('status', 'app'))))

    def give_jobs(self, *jobs: str) -> None:
        """Agents of version 1 do the first job in version 2, the next in version 3, and so on."""
        self.start('--auto-purge', version=self.make(1))
        for _ in jobs:
            self.request('hire')
        for number in range(2, self.LAST + 1):
            self.change_to(number)
            if number - 2 < len(jobs):
                self.request(jobs[number - 2])
        self.assertNotIn('is unloaded', self.log())

    def test_a_blocked_process_holds_only_the_versions_that_it_runs(self) -> None:
        self.give_jobs('{blocks,blocks}', '{owns,blocks}', '{visits,blocks}')
        self.assertEqual(self.versions('old') & {1, 2, 3, 4, 5}, {1, 2, 3})
        self.assertLessEqual({4, 5}, self.versions('retired'))
        self.assertIn('Nothing is unloaded while a process is blocked', self.engset('purge', 'app', 'v0005', status=1))
        self.assertIn('@v0005', self.maps())

    def test_a_process_that_computes_holds_only_the_versions_that_it_runs(self) -> None:
        self.give_jobs('{spins,spins}', '{descends,descends}', '{visits,spins}')
        self.assertEqual(self.versions('old') & {1, 2, 3, 4, 5}, {1, 2, 3})
        self.assertLessEqual({4, 5}, self.versions('retired'))

    def test_a_blocked_process_holds_the_version_of_a_handler_that_has_no_frame(self) -> None:
        self.flags = ['-O2']
        self.give_jobs('{reacts,blocks}')
        self.assertEqual(self.versions('old') & {1, 2, 3}, {1, 2})

    def test_a_server_that_is_late_for_each_change_ends_no_upgrades(self) -> None:
        self.start(version=self.make(1))
        self.request('consume')
        for number in range(2, 11):
            self.engset('upgrade', 'app', self.make(number))
            self.engset('promote', 'app')

    def test_a_blocked_process_does_not_keep_the_build_of_a_dry_run(self) -> None:
        self.start(version=self.make(1))
        self.request('hire')
        self.request('{blocks,blocks}')
        self.engset('upgrade', 'app', self.make(2), '--dry-run')
        self.flags = ['-O1']
        self.change_to(2)

    def test_a_supervisor_restarts_a_child_by_the_function_of_a_retired_version(self) -> None:
        self.start(version=self.make(1))
        self.request('adopt')
        for number in range(2, 7):
            self.change_to(number)
        self.assertIn(1, self.versions('retired'))
        self.ask('child', 'kill')
        self.soon(lambda: self.ask('child', 'version') == 'v0006' or 'module_closed' in self.log())
        self.assertNotIn('module_closed', self.log())
        self.assertIn('has a pointer', self.engset('purge', 'app', 'v0001', status=1))


class Tools(Ordinary):
    def test_gdb_finds_each_version_also_without_a_temporary_directory(self) -> None:
        self.tmp.rmdir()
        self.retire_first('leave')
        self.ask('keeper', 'leave')
        self.assertIn('memfd:app.so@v0001', self.maps())
        printed = self.tool(*GDB, '-p', str(self.node.pid), '-ex', 'thread apply all bt')
        if 'ptrace: ' in printed:
            self.skipTest('this user may not attach to an OS process')
        self.assertEqual(printed.count('ordinary_tick (argument='), 2, printed)
        self.assertEqual(self.ask('keeper', 'count'), '1')

    def test_gdb_finds_each_version_in_a_core_file(self) -> None:
        limit = resource.getrlimit(resource.RLIMIT_CORE)[1]
        if procfs.read('sys', 'kernel/core_pattern') != 'core\n' or limit != resource.RLIM_INFINITY:
            self.skipTest('core files do not go to the working directory')
        self.retire_first('leave')
        self.ask('keeper', 'leave')
        program = os.readlink(procfs.path(self.node.pid, 'exe'))
        resource.prlimit(self.node.pid, resource.RLIMIT_CORE, (limit, limit))
        self.node.send_signal(signal.SIGXCPU)
        self.node.wait(PATIENCE_S)
        shutil.rmtree(self.tmp)
        [core] = self.home.glob('core*')
        printed = self.tool(*GDB, program, str(core), '-ex', 'thread apply all bt')
        self.assertEqual(printed.count('ordinary_tick (argument='), 2, printed)

    def test_the_next_node_removes_the_copies_of_one_that_was_killed(self) -> None:
        self.start(version=self.make(1))
        [stale] = self.tmp.iterdir()
        self.assertEqual(stale.stat().st_mode & 0o777, 0o700)
        self.assertIn('is loaded', self.engset('run', 'app', status=1))  # its name is taken
        self.assertEqual(list(self.tmp.iterdir()), [stale])
        self.kill()
        self.start(version='v0001')
        self.assertFalse(stale.exists())

    def test_perf_finds_a_retired_version(self) -> None:
        record = ('perf', 'record', '-N', '-o', 'perf.data', '-e', 'cpu-clock:u')
        if 'Captured' not in self.tool(*record, 'true'):
            self.skipTest('this user may not take a profile')
        self.retire_first('spin')

        def profile() -> str:
            self.tool(*record, '-p', str(self.node.pid), 'sleep', '0.2')
            return self.tool('perf', 'report', '--stdio')
        self.soon(lambda: 'ordinary_spin' in profile())


if __name__ == '__main__':
    main()
