#!/usr/bin/env python3
"""test_sockets.py BUILD - the sockets of systemd, and one that a listener keeps, under engset run and in upgrades."""
import re
import shutil
import socket
import unittest

from release_node import ENGSET, PATIENCE_S, Node, main


@unittest.skipUnless(shutil.which('systemd-socket-activate'), 'systemd-socket-activate is missing: install systemd')
class Sockets(Node):
    def activate(self, *flags):
        """The first client starts the node. It waits at the second of three sockets."""
        self.build(1, 'stored.c', *flags)
        paths = [f'--listen={self.home}/{name}' for name in ('first', 'web', 'second')]
        self.node = self.spawn('systemd-socket-activate', *paths, '--fdname=twice:web.socket:twice', '-E', 'ERL_EPMD_PORT',
                               ENGSET, 'run', 'app', '--version', '1', start_new_session=True)
        self.soon(lambda: self.log().count('Listening on') == 3)

    def visit(self, where, request=b'\n'):
        """Returns the version and the OS process that answer."""
        with socket.socket(socket.AF_UNIX if isinstance(where, str) else socket.AF_INET) as client:
            client.settimeout(PATIENCE_S)
            client.connect(str(self.home / where) if isinstance(where, str) else ('127.0.0.1', where))
            client.sendall(request)
            return tuple(map(int, client.recv(100).split()))

    def kept_ports(self):
        return [int(port) for port in re.findall(r'kept_door serves 127.0.0.1:(\d+)', self.log())]

    def start_by_client(self):
        self.activate()
        self.assertEqual(self.visit('web'), (1, self.node.pid))
        self.soon(lambda: 'takes commands' in self.log() and (self.home / 'app/record').exists())
        return self.kept_ports()[0]

    def restart(self, version):
        return int(re.findall(r'runs in the OS process (\d+)', self.engset('upgrade', 'app', version, '--restart'))[0])

    def expect_through_a_crash(self, port, answer):
        starts = len(self.kept_ports())
        self.assertEqual(self.visit('web', b'k\n'), answer)
        self.soon(lambda: len(self.kept_ports()) > starts)
        self.assertEqual(self.visit('web'), answer)
        self.assertEqual(self.visit(port), answer)

    def test_the_sockets_outlive_their_listeners_in_each_version(self):
        port = self.start_by_client()
        self.expect_through_a_crash(port, (1, self.node.pid))
        self.build(2, 'stored.c')
        self.engset('upgrade', 'app', '2')
        self.engset('promote', 'app')
        self.expect_through_a_crash(port, (2, self.node.pid))
        self.build(3, 'stored.c')
        new = self.restart('3')
        self.assertEqual(self.node.wait(PATIENCE_S), 0)
        self.expect_through_a_crash(port, (3, new))
        self.assertEqual(set(self.kept_ports()), {port})

    def test_a_restart_passes_the_sockets_that_no_listener_has(self):
        port = self.start_by_client()
        self.visit('web', b't\n')
        self.soon(lambda: 'kept_door has stopped' in self.log())
        self.build(2, 'stored.c', '-DSECOND_NAME="twice:2"')
        new = self.restart('2')
        self.assertEqual(self.visit('second'), (2, new))
        self.assertEqual(self.visit(port), (2, new))

    def test_a_wrong_name_fails_the_start_with_the_names_that_there_are(self):
        self.activate('-DSECOND_NAME="twice"')
        with socket.socket(socket.AF_UNIX) as client:
            client.connect(str(self.home / 'web'))
        self.assertNotEqual(self.node.wait(PATIENCE_S), 0)
        self.assertRegex(self.log(), 'there are .*twice:1.*web.socket.*twice:2')

    def test_a_listener_with_an_address_warns_of_two_sockets_of_its_name(self):
        self.activate('-DSECOND_NAME="twice"', '-DSECOND_ADDRESS="127.0.0.1:0"')
        self.visit('web')
        self.soon(self.kept_ports)
        self.assertRegex(self.log(), 'second_door: .*twice:1.*twice:2')

    def test_the_sockets_of_another_os_process_are_left_alone(self):
        self.build(1, 'stored.c')
        self.env.update(LISTEN_FDS='1', LISTEN_PID='1', LISTEN_FDNAMES='web.socket')
        self.assertIn('systemd has passed none', self.engset('run', 'app', '--version', '1', status=1))


if __name__ == '__main__':
    main()
