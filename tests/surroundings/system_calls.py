#!/usr/bin/env python3
"""system_calls.py [--each] PROGRAM PAGE - the runtime needs no other system calls than the documentation says.

PAGE is docs/start/install.md. Its table of system calls that must be allowed is read, all others are refused by
a seccomp filter, first with EPERM, as Docker and systemd do, then with ENOSYS, as an old kernel does. PROGRAM
(facilities.c) must then find that everything works.

--each refuses the calls of the table one by one, and prints the facilities that fail without each, as in the table.
"""
import ctypes
import errno
import os
import pathlib
import re
import struct
import subprocess
import sys
import tempfile
from collections.abc import Callable

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process

SKIPPED, PATIENCE_S = 77, 20
LOAD, IS, RETURN = 0x20, 0x15, 0x06  # instructions of the filter: a word, jump if equal, the verdict
ALLOW, REFUSE = 0x7fff0000, 0x00050000
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2


def numbers() -> dict[str, int]:
    """name -> number of each system call of this machine."""
    said = os_process.run('cc', '-E', '-dM', '-include', 'sys/syscall.h', '-x', 'c', '/dev/null').stdout
    return {name: int(number) for name, number in re.findall(r'^#define __NR_(\w+) (\d+)$', said, re.M)}


def needed(page: str) -> list[str]:
    """The calls in the table below "must be allowed"."""
    with open(page) as file:
        table = re.search(r'must be allowed.*?\n\n(\|.*?)\n\n', file.read(), re.S)
    assert table, f'{page} has no table of what must be allowed'
    return re.findall(r'`(\w+)`', table[1])


def filter_of(verdict_of_listed: int, listed: list[int], verdict_of_others: int) -> bytes:
    steps = [(LOAD, 0, 0, 0)]
    for number in listed:
        steps += [(IS, 0, 1, number), (RETURN, 0, 0, verdict_of_listed)]
    steps.append((RETURN, 0, 0, verdict_of_others))
    return b''.join(struct.pack('HBBI', *step) for step in steps)


def install(code: bytes) -> Callable[[], None]:
    libc = ctypes.CDLL(None, use_errno=True)
    steps = ctypes.create_string_buffer(code, len(code))

    def act() -> None:
        program = struct.pack('HP', len(code) // 8, ctypes.addressof(steps))
        if libc.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or libc.prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program, 0, 0):
            os._exit(SKIPPED)
    return act


def play(program: str, code: bytes) -> tuple[int, list[str], str]:
    """(status, what failed, all that was said)."""
    with tempfile.TemporaryDirectory() as folder:
        try:
            done = os_process.run(program, folder, status=None, stderr=subprocess.STDOUT, timeout=PATIENCE_S, close_fds=False,
                                  preexec_fn=install(code))
        except subprocess.TimeoutExpired as late:
            return 1, ['hangs'], (late.stdout or b'').decode()
        except OSError as error:
            return 1, ['start'], str(error)
    return done.returncode, re.findall(r'^(\S+) failed$', done.stdout, re.M), done.stdout


def try_each(program: str, calls: list[str], known: dict[str, int]) -> None:
    for call in calls:
        if call in known:
            answers = []
            for error in (errno.EPERM, errno.ENOSYS):
                status, failed, _ = play(program, filter_of(REFUSE | error, [known[call]], ALLOW))
                answers.append(' '.join(failed) or ('works' if status == 0 else f'status {status}'))
            print(f'{call:20} {answers[0]}' + (f'   (ENOSYS: {answers[1]})' if answers[0] != answers[1] else ''), flush=True)


def main() -> int:
    each = '--each' in sys.argv
    program, page = [word for word in sys.argv[1:] if word != '--each']
    known, calls = numbers(), needed(page)
    if each:
        try_each(program, calls, known)
        return 0
    allowed = [known[call] for call in calls if call in known]
    for error in (errno.EPERM, errno.ENOSYS):
        status, failed, said = play(program, filter_of(ALLOW, allowed, REFUSE | error))
        if status == SKIPPED:
            print('skipped: this system allows no seccomp filter')
            return SKIPPED
        if status:
            print(f'With {len(allowed)} system calls allowed and {errno.errorcode[error]} for all others: status {status}; '
                  f'failed: {" ".join(failed)}\n{said}')
            print('Find the missing one with: strace -f -Z -o calls', program, '/tmp')
            return 1
    print(f'{len(allowed)} system calls are enough')
    return 0


if __name__ == '__main__':
    sys.exit(main())
