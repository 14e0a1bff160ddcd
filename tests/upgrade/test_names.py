#!/usr/bin/env python3
"""test_names.py BUILD - the names of commands: they are reused, and concurrent commands do not share one."""
import concurrent.futures
import contextlib
import ctypes
import fcntl
import re
import select
import socket
import struct
import threading

from release_cluster import LISTED, Cluster
from release_node import PATIENCE_S, main

CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP = 0x40000000, 0x8914, 1
FIND_PORT = b'z'


def relay(listener, upstream):
    """Copies between the first client and `upstream`, until one of them closes."""
    with listener, upstream, contextlib.suppress(OSError), listener.accept()[0] as client:
        while True:
            ready = select.select([client, upstream], [], [])[0][0]
            if not (data := ready.recv(65536)):
                return
            (upstream if ready is client else client).sendall(data)


class Names(Cluster):
    def setUp(self):
        super().setUp()
        for version in 1, 2:
            self.build(version, 'member.c')

    def names(self, subcommand):
        return re.findall(rf'(\S+) asks for: {subcommand}', self.log())

    def start_hanging(self, start, *options):
        """Returns the command of an upgrade that waits for finish()."""
        (self.home / 'a/change_hangs').touch()
        if '--all' not in options:  # which makes the dry run that the fixture expects
            (self.home / 'a/checked').mkdir()
        command = start('upgrade', 'a', '2', '--timeout', PATIENCE_S, *options)
        command.soon((self.home / 'a/changing').exists)
        return command

    def finish(self):
        (self.home / 'a/change_hangs').unlink()

    def assert_succeeds(self, command):
        printed = command.communicate(timeout=PATIENCE_S)[0]
        self.assertEqual(command.returncode, 0, printed + self.log())

    def here(self, *arguments):
        return self.background(self.ENGSET, *arguments)

    def port_of_a(self):
        with socket.create_connection(('127.0.0.1', int(self.env['ERL_EPMD_PORT']))) as mapper:
            mapper.sendall(b'\0\2' + FIND_PORT + b'a')
            return struct.unpack('>2xH', mapper.recv(4, socket.MSG_WAITALL))[0]

    def in_container(self, *arguments):
        """Starts a command as PID 1 in a network namespace of its own, into which the port of `a` is forwarded."""
        port = self.port_of_a()
        upstream = self.enterContext(socket.create_connection(('127.0.0.1', port)))

        def start():
            if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
                self.skipTest('this user may not make a network namespace')
            with socket.socket() as any_socket:
                fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack('16sH22x', b'lo', IFF_UP))
            threading.Thread(target=relay, args=(socket.create_server(('127.0.0.1', port)), upstream), daemon=True).start()
            return self.background('unshare', '--pid', '--fork', '--kill-child', self.ENGSET, *arguments, '--port', port)
        with concurrent.futures.ThreadPoolExecutor(1) as thread:  # only that thread enters the namespace
            return thread.submit(start).result()

    def test_consecutive_commands_reuse_names(self):
        self.begin(*LISTED)
        for _ in range(30):
            self.engset('load', 'a', '2')
        self.assertLessEqual(len(set(self.names('load'))), 15)  # other tests run commands, too

    def test_concurrent_commands_do_not_disconnect_each_other(self):
        self.begin(*LISTED)
        upgrade = self.start_hanging(self.here, '--all')
        others = [self.here('status', 'a', *options) for options in [(), ('--all',), ('--port', self.port_of_a())] * 4]
        for command in others:
            self.assert_succeeds(command)
        self.finish()
        self.assert_succeeds(upgrade)

    def test_commands_without_a_port_mapper_do_not_disconnect_each_other(self):
        self.begin(*LISTED)
        upgrade = self.start_hanging(self.here, '--port', self.port_of_a())
        self.engset('status', 'a', '--port', self.port_of_a())
        self.finish()
        self.assert_succeeds(upgrade)

    def test_commands_in_two_containers_do_not_disconnect_each_other(self):
        self.begin(*LISTED)
        upgrade = self.start_hanging(self.in_container)
        self.assert_succeeds(self.in_container('status', 'a'))
        self.finish()
        self.assert_succeeds(upgrade)

    def test_a_command_finds_a_name_beyond_hundreds_that_are_taken(self):
        self.begin(*LISTED)
        self.engset('load', 'a', '2')
        first = int(re.search(r'\d+', self.names('load')[0])[0])
        taken = set()
        for number in range(first, first + 300):
            with contextlib.suppress(OSError):  # a command of another test has it
                self.enterContext(socket.socket(socket.AF_UNIX)).bind(f'\0engset-name-{number % 65536}')
                taken.add(f'engset_command_{number % 65536}@127.0.0.1')
        self.engset('load', 'a', '2')
        self.assertNotIn(self.names('load')[1], taken)

    def test_the_next_command_gets_no_output_of_one_that_was_killed(self):
        self.begin(*LISTED)
        self.start_hanging(self.here).stop()
        self.finish()
        printed = ''
        while 'running version 2' not in printed:
            printed = self.engset('status', 'a')
            self.assertNotRegex(printed, '(?m)^version 2 runs, on trial')
        self.engset('rollback', 'a', '2')


main()
