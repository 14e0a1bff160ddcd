"""namespace.py - runs a function where only loopback exists, in network and PID namespaces of its own.

The function runs as the first process of the PID namespace. When it ends, for whatever reason, the kernel ends
all processes that it started.
"""
from __future__ import annotations

import ctypes
import fcntl
import os
import signal
import socket
import struct
import sys
import traceback
from types import FrameType
from typing import Callable, NoReturn

# From <sched.h>, <sys/prctl.h> and <linux/sockios.h>; Python knows the first three from 3.12 on.
CLONE_NEWUSER, CLONE_NEWPID, CLONE_NEWNET = 0x10000000, 0x20000000, 0x40000000
PR_SET_PDEATHSIG = 1
SIOCSIFFLAGS, IFF_UP = 0x8914, 1

ENDING = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)

libc = ctypes.CDLL(None, use_errno=True)


class Refused(Exception):
    """This user may not make namespaces here."""


def unshare(flags: int) -> None:
    if libc.unshare(flags) != 0:
        error = ctypes.get_errno()
        raise OSError(error, os.strerror(error))


def make_namespaces() -> None:
    """Root may make them at once. Others need a user namespace, in which they are root."""
    uid, gid = os.getuid(), os.getgid()
    try:
        unshare(CLONE_NEWNET | CLONE_NEWPID)
        return
    except OSError:
        pass
    try:
        unshare(CLONE_NEWUSER | CLONE_NEWNET | CLONE_NEWPID)
        for name, text in (('setgroups', 'deny'), ('uid_map', f'0 {uid} 1'), ('gid_map', f'0 {gid} 1')):
            with open(f'/proc/self/{name}', 'w', encoding='ascii') as file:
                file.write(text)
    except OSError as error:
        raise Refused(f'neither root nor user namespaces can make a network namespace here: {error.strerror}') from error


def raise_loopback() -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack('16sH14x', b'lo', IFF_UP))


def run_first(function: Callable[[], int]) -> NoReturn:
    """The child's part. os._exit() leaves the clean-up to the parent."""
    status = 1
    for number in ENDING:
        signal.signal(number, signal.SIG_DFL)
    try:
        libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        raise_loopback()
        status = function()
    except BaseException:  # pylint: disable=broad-except
        traceback.print_exc()
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(status)


def leave(number: int, _: FrameType | None) -> NoReturn:
    raise SystemExit(128 + number)


def run(function: Callable[[], int]) -> int:
    """Runs it in new namespaces, and returns what it returns. SIGTERM and SIGINT end it. Raises Refused."""
    make_namespaces()
    for number in ENDING:
        signal.signal(number, leave)
    sys.stdout.flush()
    child = os.fork()
    if child == 0:
        run_first(function)
    try:
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    except SystemExit:
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)  # returns when all processes of the namespace are gone
        raise
