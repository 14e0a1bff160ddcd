#!/usr/bin/env python3
"""test_listener.py BUILD - ES_LISTENER() in an upgrade and in a restart."""
import concurrent.futures
import contextlib
import os
import re
import signal
import socket
import struct
import threading

from release_node import PATIENCE_S, Node, main

DATA_SEGS_IN = 152  # its offset in struct tcp_info


def ask(client, request='\n'):
    """Returns the version, the OS process, and the number of requests on this connection."""
    client.write(request.encode())
    client.flush()
    while (line := client.readline()) == b'draining\n':
        pass
    return tuple(map(int, line.split()))


class Listener(Node):
    def setUp(self):
        super().setUp()
        self.build(1, 'door.c')
        self.build(2, 'door.c', '-DSECOND')
        self.start(start_new_session=True)
        self.soon(lambda: 'serves' in self.log())
        self.port = int(re.findall(r'serves 127.0.0.1:(\d+)', self.log())[0])
        self.old = self.node.pid

    def connect(self, family=socket.AF_INET):
        with socket.socket(family) as client:
            client.settimeout(PATIENCE_S)
            client.connect(('127.0.0.1', self.port) if family == socket.AF_INET else str(self.home / 'back.sock'))
            file = client.makefile('rwb')
        self.addCleanup(file.close)
        return file

    def visit(self, family=socket.AF_INET):
        with self.connect(family) as client:
            version, pid, _ = ask(client)
        return version, pid

    @contextlib.contextmanager
    def visitors(self):
        """New clients come all the time, and each must get its answer."""
        done = threading.Event()

        def come(family):
            while not done.wait(0.002):
                self.visit(family)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            results = [pool.submit(come, family) for family in (socket.AF_INET, socket.AF_UNIX)]
            try:
                yield
            finally:
                done.set()
        for result in results:
            result.result()

    def restart(self):
        return int(re.findall(r'runs in the OS process (\d+)', self.engset('upgrade', 'app', '2', '--restart'))[0])

    def test_a_listener_accepts_after_a_change_over_amid_a_crowd(self):
        """Its acceptors run at that moment, and the change-over stops them."""
        done = threading.Event()

        def crowd():
            for _ in range(200):
                if done.is_set():
                    return
                with contextlib.ExitStack() as clients:
                    for _ in range(100):
                        client = clients.enter_context(socket.socket())
                        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
                        client.setblocking(False)
                        client.connect_ex(('127.0.0.1', self.port))
        for version, command in [(2, ['upgrade', 'app', '2', '--again']), (1, ['rollback', 'app'])] * 5:
            done.clear()
            with concurrent.futures.ThreadPoolExecutor() as pool:
                result = pool.submit(crowd)
                try:
                    self.engset(*command)
                finally:
                    done.set()
            result.result()
            self.assertEqual(self.visit(), (version, self.old))

    def test_connections_follow_an_upgrade_and_hold_no_old_version(self):
        client, deaf = self.connect(), self.connect()
        self.assertEqual(ask(client, '\nhalf;'), (1, self.old, 1))
        ask(deaf, 'b\n' * 30)
        with self.visitors():
            self.engset('upgrade', 'app', '2')
        self.assertEqual(ask(client, ''), (2, self.old, 2))
        self.engset('promote', 'app')
        self.engset('purge', 'app', '1')
        self.assertEqual(self.visit(), (2, self.old))
        self.assertEqual([ask(deaf, '')[2] for _ in range(29)], list(range(2, 31)))
        self.engset('rollback', 'app')
        self.assertEqual(ask(client, ';\n'), (1, self.old, 3))

    def test_the_metrics_count_connections(self):
        self.visit()
        ask(self.connect())
        self.soon(lambda: '\nengset_connections 1\n' in self.engset('metrics', 'app'))
        self.assertIn('\nengset_connections_accepted_total 2\n', self.engset('metrics', 'app'))

    def test_the_command_suspends_reloads_and_resumes(self):
        for request in 'suspend', 'reload', 'resume':
            self.assertEqual(self.engset('call', 'app', 'front', request).strip(), 'ok')
        self.assertEqual(self.visit(), (1, self.old))

    def test_requests_that_arrive_together_get_one_write(self):
        with socket.create_connection(('127.0.0.1', self.port), PATIENCE_S) as client:
            client.sendall(b'\n' * 16)
            self.assertEqual(client.recv(4096).count(b'\n'), 16)
            self.assertEqual(struct.unpack_from('I', client.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 256), DATA_SEGS_IN), (1,))

    def test_a_listener_does_not_become_a_supervisor(self):
        self.build(3, 'door.c', '-DNO_LISTENER')
        self.assertIn('between a supervisor and a listener', self.engset('upgrade', 'app', '3', status=1))

    def test_a_restart_refuses_no_client_and_waits_for_old_connections(self):
        client = self.connect()
        ask(client)
        with self.visitors():
            new = self.restart()
            self.assertEqual(client.readline(), b'draining\n')
            self.assertEqual(self.visit(), (2, new))
            self.assertEqual(ask(client), (1, self.old, 2))
            client.close()
            self.assertEqual(self.node.wait(PATIENCE_S), 0)
        self.assertEqual(self.visit(socket.AF_UNIX), (2, new))

    def test_listeners_of_both_os_processes_may_restart_during_the_drain(self):
        client = self.connect(socket.AF_UNIX)
        ask(client)
        new = self.restart()
        self.assertEqual(client.readline(), b'draining\n')
        ask(client, 'k\n')
        self.soon(lambda: 'restarted' in self.log())
        self.assertEqual(ask(self.connect(socket.AF_UNIX), 'k\n')[1], new)
        self.soon(lambda: self.log().count(f'serves 127.0.0.1:{self.port}') == 3)
        self.assertEqual({self.visit() for _ in range(20)}, {(2, new)})
        os.kill(new, signal.SIGKILL)
        self.soon(lambda: 'the known good version runs' in self.log())
        self.assertNotIn(self.visit()[1], (self.old, new))
        self.assertEqual(ask(client), (1, self.old, 3))
        self.assertEqual(self.log().count('serves'), 4, self.log())


if __name__ == '__main__':
    main()
