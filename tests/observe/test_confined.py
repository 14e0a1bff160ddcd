#!/usr/bin/env python3
"""test_confined.py ENGSET ASK HOST - attaches as other users, into namespaces, and under the filter of the systemd unit."""
import ctypes
import errno
import os
import pathlib
import re
import shutil
import sys
import tempfile
import unittest

from support import Connection, Node, QueryError, listener, query
from watcher import Watcher
import os_process
import procfs
import runner

UNIT = pathlib.Path(__file__).resolve().parents[2] / 'examples/deploy/greeter.service'
ENGSET = os.path.abspath(sys.argv.pop(1))
OWNER, OTHER = 61001, 61002
NAMESPACES = ['unshare', '--pid', '--mount', '--net', '--mount-proc', '--kill-child']
READ_ONLY = ['sh', '-c', 'mount -o remount,bind,ro / && mount -t tmpfs -o ro none /tmp && exec "$@"', 'sh']
SECCOMP_ERRNO, SECCOMP_ALLOW = 0x50000, 0x7fff0000


def as_user(user):
    return ['setpriv', f'--reuid={user}', f'--regid={user}', '--clear-groups']


def system_calls(names):
    for name in names:
        if name.startswith('@'):
            yield from system_calls(re.findall(r'^ +([@\w-]+)$', os_process.output('systemd-analyze', 'syscall-filter', name), re.M))
        else:
            yield name


class Confined(unittest.TestCase):
    def start(self, *within, **options):
        """Returns the pid of the node."""
        if os_process.run(*within, 'true', status=None).returncode:
            self.skipTest('this machine does not allow these namespaces')
        pid = self.enterContext(Node(*within, './host', **options)).pid
        return procfs.children(pid)[0] if '--pid' in within else pid

    def overview(self, user, pid, *within):
        with Watcher([*within, *as_user(user), './ask'], pid) as watcher:
            self.assertEqual(watcher.query('process', process='idle')['name'], 'idle')
            return watcher.query('overview')

    def test_the_user_and_root_attach_and_no_other(self):
        pid = self.start(*as_user(OWNER))
        self.assertRaisesRegex(QueryError, 'only that user and root', self.overview, OTHER, pid)
        self.assertIsNone(listener(pid))
        for user in OWNER, 0:
            self.assertEqual(self.overview(user, pid)['os_pid'], pid)
        with Connection(pid):  # the node itself refuses, too
            os.seteuid(OTHER)
            self.addCleanup(os.seteuid, 0)
            self.assertRaisesRegex(QueryError, "only the node's user and root", Connection, pid)

    def test_root_attaches_from_outside_its_container(self):
        pid = self.start(*NAMESPACES, *READ_ONLY, *as_user(OWNER))
        self.assertEqual(self.overview(0, pid)['os_pid'], 1)
        self.assertRaisesRegex(QueryError, 'attach as root', self.overview, OWNER, pid)

    def test_the_user_and_root_attach_from_outside_a_rootless_container(self):
        pid = self.start(*as_user(OWNER), *NAMESPACES, '--map-root-user', *READ_ONLY)
        for user in OWNER, 0:
            self.assertEqual(self.overview(user, pid)['os_pid'], 1)

    def test_a_user_without_a_mapping_is_not_taken_for_nobody(self):
        pid = self.start(*as_user(OWNER), 'unshare', '--map-user=65534')
        self.assertRaisesRegex(QueryError, 'cannot distinguish', Connection, pid)
        self.assertFalse(self.overview(65534, self.start(*as_user(65534)))['is_read_only'])

    def test_doctor_and_the_overview_know_the_limits_of_the_cgroup(self):
        def texts(key):
            return ' '.join(each['text'] for each in query(pid, 'doctor', duration_ms=500)[key])
        group = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in {'self': '0::/', 'cpu.max': '50000 100000', 'memory.max': 110 << 20, 'memory.current': 105 << 20}.items():
            (group / name).write_text(f'{text}\n')
        script = f'mount --bind {group} /sys/fs/cgroup && mount --bind {group}/self /proc/$$/cgroup && exec "$@"'
        pid = self.start('unshare', '--mount', 'sh', '-c', script, 'sh')
        self.assertIn('105 of the 110 MiB', texts('findings'))
        self.assertNotIn('quota', texts('notes'))
        (group / 'memory.stat').write_text(f'active_file {30 << 20}\ninactive_file {20 << 20}\n')
        (group / 'cpu.max').write_text('200000 100000\n')
        self.assertNotIn('MiB', texts('findings'))
        self.assertIn('from 0.5 to 2', texts('notes'))
        overview = query(pid, 'overview')
        self.assertEqual([overview[key] for key in ('cgroup_memory_bytes', 'cgroup_memory_max_bytes', 'cpu_quota_millicores')],
                         [55 << 20, 110 << 20, 2000])
        metrics = os_process.output(ENGSET, 'metrics', str(pid))
        for line in f'cgroup_memory_bytes {55 << 20}', f'cgroup_memory_max_bytes {110 << 20}', 'cpu_quota_cores 2':
            self.assertIn(f'\nengset_{line}\n', metrics)

    def filter(self, default, action, names):
        """Returns a function that installs a seccomp filter."""
        library = ctypes.CDLL('libseccomp.so.2')
        library.seccomp_init.restype = ctypes.c_void_p
        context = ctypes.c_void_p(library.seccomp_init(default))
        for name in names:
            library.seccomp_rule_add(context, action, library.seccomp_syscall_resolve_name(name.encode()), 0)
        return lambda: self.assertEqual(library.seccomp_load(context), 0)

    @unittest.skipUnless(shutil.which('systemd-analyze'), 'systemd-analyze is not installed (Debian package systemd)')
    def test_root_attaches_under_the_restrictions_of_the_unit(self):
        self.assertRegex(UNIT.read_text(), 'RestrictAddressFamilies=.*AF_UNIX')
        allowed = ' '.join(re.findall('^SystemCallFilter=(.*)', UNIT.read_text(), re.M)).split()
        install = self.filter(SECCOMP_ERRNO | errno.EPERM, SECCOMP_ALLOW, system_calls([*allowed, '@mount']))  # for READ_ONLY
        pid = self.start('unshare', '--mount', *READ_ONLY, *as_user(OWNER), '--bounding-set=-all', preexec_fn=install)
        self.assertEqual(self.overview(0, pid)['os_pid'], pid)

    @unittest.skipUnless(shutil.which('strace'), 'strace is not installed')
    def test_a_kernel_without_a_pidfd_for_threads_serves_too(self):
        pid = self.start(*as_user(OWNER))
        self.overview(OWNER, pid, 'strace', '-o', 'calls', '-e', 'inject=pidfd_open:error=EINVAL')
        self.assertIn('tgkill(', pathlib.Path('calls').read_text())


if __name__ == '__main__':
    if os.geteuid() != 0:
        runner.skip('only root may change its user')
    with tempfile.TemporaryDirectory(dir='/var/tmp') as folder:  # other users may not be able to read the build folder
        for path in *sys.argv[1:3], *re.findall(r'libengset\S* => (\S+)', os_process.output('ldd', sys.argv[1])):
            os.chmod(shutil.copy(path, folder), 0o755)
        os.chmod(folder, 0o755)
        os.chdir(folder)
        os.environ['LD_LIBRARY_PATH'] = folder
        runner.main(sys.argv[3:])
