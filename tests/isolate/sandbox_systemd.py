#!/usr/bin/env python3
"""sandbox_systemd.py UNIT PROGRAM - a confined child works under the filter of system calls that UNIT has.

systemd-analyze tells which calls the unit's groups stand for. PROGRAM is sandbox.c.
"""
import ctypes
import errno
import os
import pathlib
import re
import shutil
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'surroundings'))
from system_calls import ALLOW, REFUSE, SKIPPED, filter_of, install, numbers
import os_process


def calls_of(word: str) -> set[str]:
    if not word.startswith('@'):
        return {word}
    lines = os_process.run('systemd-analyze', 'syscall-filter', word).stdout
    return {call for member in re.findall(r'^ +([@\w-]+)$', lines, re.M) for call in calls_of(member)}


def main() -> int:
    unit, program = sys.argv[1:]
    known = numbers()
    if not shutil.which('systemd-analyze'):
        print('skipped: systemd-analyze is not installed (Debian package systemd)')
        return SKIPPED
    if ctypes.CDLL(None).syscall(known['landlock_create_ruleset'], None, 0, 1) < 1:
        print('skipped: this kernel has no landlock')
        return SKIPPED
    words = ' '.join(re.findall(r'^SystemCallFilter=(.*)$', pathlib.Path(unit).read_text(), re.M)).split()
    allowed = [known[call] for word in words for call in calls_of(word) if call in known]
    restrict = install(filter_of(ALLOW, allowed, REFUSE | errno.EPERM))
    # RestrictNamespaces= hides clone3, and glibc then takes clone.
    hide_clone3 = install(filter_of(REFUSE | errno.ENOSYS, [known['clone3']], ALLOW))

    def enter() -> None:
        hide_clone3()
        restrict()
    # LeakSanitizer needs ptrace, which the unit forbids. isolate/sandbox looks for leaks in the same tests.
    environment = os.environ | {'LSAN_OPTIONS': 'detect_leaks=0'}
    return os_process.run(program, 'a_confined_child_*', status=None, preexec_fn=enter, env=environment, stdout=None, stderr=None,
                          timeout=None).returncode


if __name__ == '__main__':
    sys.exit(main())
