#!/usr/bin/env python3
"""test_daemon.py BUILD - a daemon takes port 80 and gives up its rights, in a network namespace of the test's own."""
import contextlib
import ctypes
import fcntl
import os
import re
import shutil
import socket
import struct

from release_node import BUILD, PATIENCE_S, Node, compiled, main
import os_process
import procfs
import runner

USER = 54321
CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP = 0x40000000, 0x8914, 1
NONE = '0' * 16


def rights_without_root():
    rights = {'Uid': ' '.join(4 * [str(USER)]), 'Gid': ' '.join(4 * [str(USER)]), 'Groups': '', 'CapPrm': NONE, 'CapEff': NONE, 'CapBnd': NONE,
              'NoNewPrivs': '1', 'Seccomp': '2'}
    own = procfs.status('self')
    if 'Seccomp_filters' in own:
        rights['Seccomp_filters'] = str(int(own['Seccomp_filters']) + 1)
    return rights


class Daemon(Node):
    def setUp(self):
        super().setUp()
        self.build(1, 'daemon.c')
        self.build(2, 'daemon.c')
        # The ordinary user may not be able to read the build folder.
        (self.home / 'lib/engset').mkdir(parents=True)
        shutil.copy(BUILD / 'src/libengset.so.4', self.home / 'lib')
        if (BUILD / 'src/cli/engset-types').exists():
            shutil.copy(BUILD / 'src/cli/engset-types', self.home / 'lib/engset')
        shutil.copy(compiled('daemon_main.c', package='engset'), self.home / 'daemon')
        self.env.update(LD_LIBRARY_PATH=str(self.home / 'lib'), ES_START_EPMD='0', ES_SCHEDULERS='2')
        for folder in (self.home, self.home / 'app'):
            os.chown(folder, 0, USER)
            folder.chmod(0o775)

    def launch(self, *command):
        self.node = self.spawn(*command, start_new_session=True)

    def await_ready(self, pid):
        self.soon(lambda: f'the daemon {pid} is ready' in self.log() or 'has failed' in self.log())
        self.assertNotIn('has failed', self.log())

    def connect(self):
        with socket.create_connection(('127.0.0.1', 80), PATIENCE_S) as client:
            file = client.makefile('rw')
        self.addCleanup(file.close)
        return file

    def visit(self, request='hello'):
        """Returns the version, the OS process and the listener; nothing if the connection has ended."""
        with contextlib.suppress(ConnectionResetError), self.connect() as client:
            print(request, file=client, flush=True)
            return client.readline().split()
        return []

    def threads(self):
        """The status of each thread of the daemon and of all that it has started."""
        return [status for pid in procfs.having('NSsid', self.node.pid) for status in procfs.threads(pid)]

    def threads_with_other_rights(self):
        wanted = rights_without_root()
        return [status for status in self.threads() if any(status[name] != value for name, value in wanted.items())]

    def check_rights(self):
        """Also of threads and helpers that start now."""
        before = {status['Pid'] for status in self.threads()}
        with self.connect() as client:
            print('grow', file=client, flush=True)
            self.assertTrue(client.readline(), self.log())
            self.soon(lambda: any(status['Name'] == 'engset' and status['Pid'] not in before for status in self.threads()))
            self.soon(lambda: {'engset-children', 'engset-blocking', 'cat'} <= {status['Name'] for status in self.threads()})
            self.assertEqual(self.threads_with_other_rights(), [])

    def check_service(self):
        self.await_ready(self.node.pid)
        self.soon(lambda: not any(status['Name'] == 'engset-children' for status in self.threads_with_other_rights()))
        self.check_rights()
        version, pid, listener = self.visit()
        self.assertEqual((version, pid), ('1', str(self.node.pid)))
        self.visit('kill')
        self.soon(lambda: self.visit()[2:] not in ([], [listener]))
        self.assertNotRegex(self.engset('upgrade', 'app', '2'), 'no debug information|cannot be compared')
        self.assertEqual(self.visit()[:2], ['2', pid])
        self.check_rights()
        self.assertNotIn('differ in their rights', self.log())

    def check_restart(self):
        self.engset('promote', 'app')
        self.build(3, 'daemon.c')
        successor = re.findall(r'runs in the OS process (\d+)', self.engset('upgrade', 'app', '3', '--restart'))[0]
        self.await_ready(successor)
        self.soon(lambda: self.visit()[:2] == ['3', successor])
        self.check_rights()

    def test_a_listener_that_root_has_started_survives_its_restart_and_an_upgrade(self):
        self.launch('./daemon', 'late')
        self.check_service()

    def test_a_socket_that_root_has_stored_also_survives_a_new_os_process(self):
        self.launch('./daemon', 'early')
        self.check_service()
        self.check_restart()

    def test_systemd_socket_activate_starts_it(self):
        if not shutil.which('systemd-socket-activate'):
            self.skipTest('systemd is not installed')
        variables = [f'--setenv={name}' for name in ('LD_LIBRARY_PATH', 'ES_START_EPMD', 'ES_SCHEDULERS', 'ERL_EPMD_PORT')]
        self.launch('systemd-socket-activate', '--listen=127.0.0.1:80', '--fdname=http', *variables, './daemon', 'early')
        self.soon(lambda: 'Listening on' in self.log())
        self.assertEqual(self.visit()[:2], ['1', str(self.node.pid)], self.log())
        self.check_service()
        self.check_restart()


def enter_namespace():
    """Returns why that is not possible, or None."""
    if os.geteuid() != 0 or os_process.run('true', status=None, preexec_fn=lambda: os._exit(ctypes.CDLL(None).setuid(USER) != 0)).returncode:
        return 'only root can become another user'
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        return 'this system allows no network namespace'
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack('16sH22x', b'lo', IFF_UP))
    return None


if __name__ == '__main__':
    if reason := enter_namespace():
        runner.skip(reason)
    main()
