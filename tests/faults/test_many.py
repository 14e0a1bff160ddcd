"""test_many.py SHARED COMPILER storm|variants|system_calls|full_stderr|costs - the other tests that use the programs of this folder."""
import fcntl
import os
import pathlib
import pty
import re
import signal
import socket
import subprocess
import sys
import tempfile

import faults

sys.path.insert(0, str(faults.ROOT / 'tests' / 'surroundings'))
import system_calls as seccomp  # noqa: E402
import runner
from os_process import Child


def test_storm(build):
    """100,000 faults at random depths: no hang, no damage, and memory that levels off."""
    return faults.check_storm(build, 100000) + faults.check_storm(build, 3000, 'recursion_by_qsort')


def test_variants(build):
    """Each set of features that is switched off makes glibc choose other variants, down to those of SSE2."""
    steps = ['none', '-AVX512F', '-AVX512VL', '-RTM', '-AVX2,-AVX_Fast_Unaligned_Load', '-SSE4_2,-SSE4_1,-Fast_Unaligned_Copy', '-SSSE3']
    sets = [','.join(steps[:count + 1]) for count in range(len(steps))]
    more = [f'{off},{other}' for off in sets for other in ('-ERMS,-FSRM', 'Prefer_ERMS', 'Prefer_No_VZEROUPPER')]
    return faults.check_variants(build, sets + more if os.uname().machine == 'x86_64' else ['none'])


def test_system_calls(build):
    """A system call that the manual does not list kills the program."""
    kill_process = 0x80000000
    page = (faults.HERE.parents[1] / 'docs/start/install.md').read_text()
    listed = set(re.findall(r'`(\w+)`', page.partition('\n## System calls')[2].partition('\n## ')[0]))
    known = seccomp.numbers()
    install = seccomp.install(seccomp.filter_of(seccomp.ALLOW, [known[call] for call in listed if call in known], kill_process))
    if build.run('true', before=install).returncode == seccomp.SKIPPED:
        runner.skip('this system allows no seccomp filter')
    return faults.check_bugs(build, install)


def test_full_stderr(build):
    """The node ends although nobody reads stderr. Its flags are the same afterwards."""
    program, found = build.with_bugs('one.c'), []
    kinds = {'pipe': os.pipe, 'socket': lambda: [end.detach() for end in socket.socketpair()], 'terminal': pty.openpty}
    endings = {'library_faults': -signal.SIGSEGV, 'overrun_in_par': -signal.SIGABRT, 'misuse_in_thread': -signal.SIGABRT, 'exits': 3}
    children = []
    for kind, make in kinds.items():
        for bug, status in endings.items():
            reader, writer = make()
            fill(writer)
            children.append((kind, bug, status, writer, Child(program, bug, stderr=writer, env=os.environ | {'ES_DUMP': '0'})))
    for kind, bug, status, writer, child in children:
        try:
            if child.wait(faults.PATIENCE_S / 5) != status or not os.get_blocking(writer):
                found.append(f'{bug} with a full {kind}: status {child.returncode}, flags {fcntl.fcntl(writer, fcntl.F_GETFL):o}')
        except subprocess.TimeoutExpired:
            child.kill()
            found.append(f'{bug} with a full {kind}: it hangs')
    return found


def fill(descriptor):
    os.set_blocking(descriptor, False)
    for size in (4096, 1):
        try:
            while os.write(descriptor, b'x' * size):
                pass
        except BlockingIOError:
            pass
    os.set_blocking(descriptor, True)


def test_costs(build):
    """In instructions, snprintf() takes at most half as many again, malloc() with free() at most 15 more, and a lock with its unlock 77."""
    faults.source_tree.have('valgrind')

    def total(*command):
        """On a busy machine the watchdog sends a signal, and callgrind 3.19 may then fail an assertion of its own."""
        for _ in range(5):
            done = build.run('valgrind', '--tool=callgrind', '--callgrind-out-file=/dev/null', '--collect-atstart=no', *command)
            if 'Callgrind: threads.c' not in done.stderr:
                break
        assert 'Collected' in done.stderr, done.stderr
        return sum(map(int, re.findall(r'Collected : (\d+)', done.stderr)))

    def each(program, what):
        return round((total(program, what, 101000) - total(program, what, 1000)) / 100000)

    programs = [build.program('costs.c', '-gdwarf-4', *flags) for flags in (['-DES_NO_MARK'], [])]
    (print_before, print_now), (free_before, free_now) = ([each(program, what) for program in programs] for what in ('snprintf', 'free'))
    lock_before, lock_now = (each(program, 'lock') for program in programs)
    print(f'snprintf: {print_before} -> {print_now}; malloc and free: {free_before} -> {free_now}; lock and unlock: {lock_before} -> {lock_now}')
    if os.uname().machine == 'x86_64' and not lock_before < lock_now <= lock_before + 77:
        return ['the lock costs too much']
    return [] if 0 < print_now <= 1.5 * print_before and free_before < free_now <= free_before + 15 else ['that is too much']


if __name__ == '__main__':
    library, compiler, name = sys.argv[1:]
    runner.chosen([name])
    with tempfile.TemporaryDirectory() as folder:
        faults.source_tree.verdict(runner.functions()[name](faults.Build(compiler, [], faults.shared(library), pathlib.Path(folder))), 1)
