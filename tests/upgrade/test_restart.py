#!/usr/bin/env python3
"""test_restart.py BUILD - `engset upgrade --restart` with moved links, other ways to join, and a new OS process that ends."""
import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess

from release_node import BUILD, ENGSET, PATIENCE_S, Node, compiled, main
import procfs
from os_process import Child
from ports import reserve_port


def program() -> str:
    return compiled('own_main.c', package='engset')


class Restart(Node):
    def setUp(self) -> None:
        super().setUp()
        for version in 1, 2:
            self.build(version, 'relay.c')
        self.phone = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.addCleanup(self.phone.close)
        self.phone.settimeout(PATIENCE_S)

    def launch(self, *command: str) -> Child:
        """Starts the node in a process group of its own, and connects the phone to its datagram socket."""
        self.node = self.spawn(*command, '--set', 'relay.port=0', start_new_session=True)
        self.soon((self.home / 'app/record').exists)
        self.phone.connect(('127.0.0.1', self.node.soon(self.udp_ports)[0]))
        return self.node

    def udp_ports(self) -> list[int]:
        files = procfs.open_files(self.node.pid)
        return [each.local[1] for each in procfs.sockets('self', 'udp') if each.name in files]

    def send(self, text: str) -> int:
        self.phone.send(text.encode())
        return int(self.phone.recv(100))

    def restart(self, *options: str, node: str = 'app', version: str = '2') -> int:
        [pid] = re.findall(r'runs in the OS process (\d+)', self.engset('upgrade', node, version, '--restart', *options))
        return int(pid)

    def link(self, name: str, target: str) -> None:
        (self.home / name).unlink(missing_ok=True)
        (self.home / name).symlink_to(target)

    def install(self, folder: str, *files: str) -> None:
        (self.home / folder).mkdir()
        for file in files:
            shutil.copy(file, self.home / folder)

    def folder_of(self, pid: int) -> str:
        return procfs.path(pid, 'exe').resolve().parent.name

    def test_each_restart_follows_a_moved_link(self) -> None:
        for build in 'ab':
            self.install(build, program())
        self.link('current', 'a')
        self.launch('current/own_main')
        self.link('current', 'b')
        self.assertEqual(self.folder_of(self.restart()), 'b')
        self.soon(lambda: 'drains' not in self.engset('status', 'app'))
        self.link('current', 'a')
        shutil.rmtree(self.home / 'b')
        self.assertEqual(self.folder_of(self.restart(version='1')), 'a')

    def test_the_command_may_be_behind_the_link(self) -> None:
        for build in 'ab':
            self.install(build, ENGSET, ENGSET + '-node')
        self.env.update(LD_LIBRARY_PATH=f'{BUILD}/src:{BUILD}/src/tls', PATH=f'{self.home}:{self.env["PATH"]}')
        self.link('current', 'a')
        self.link('engset', 'current/engset')
        self.launch('engset', 'run', 'app', '--version', '1')
        self.link('current', 'b')
        self.assertEqual(self.folder_of(self.restart()), 'b')

    def test_the_arguments_are_those_of_the_start(self) -> None:
        old = self.launch(program(), 'colour=red', '')
        self.send('1 begin')
        lines = [procfs.path(pid, 'cmdline').read_bytes() for pid in (old.pid, self.restart())]
        self.assertEqual(lines[0], lines[1])
        self.assertIn(b'\0\0--set\0relay.port=0\0', lines[1])

    def test_the_command_gets_each_result_without_a_port_mapper(self) -> None:
        port = self.env['ERL_EPMD_PORT']  # reserved for this test
        old = self.launch(program(), f'port={port}')
        self.send('1 begin')
        (self.home / 'does-not-start').touch()
        self.assertIn('has ended during its start', self.engset('upgrade', 'app', '2', '--restart', '--port', port, status=1))
        (self.home / 'does-not-start').unlink()
        new = self.restart('--port', port)
        self.assertEqual(self.log().count(f'starts with port {port}'), 3)
        self.soon(lambda: self.send('2 begin') == new or not self.send('2 end'))
        self.assertEqual((self.send('1 end'), old.wait(PATIENCE_S)), (old.pid, 0))

    def test_the_name_may_come_from_the_environment(self) -> None:
        self.env['ENGSET_NODE'] = 'other@127.0.0.1'
        old = self.launch(ENGSET, 'run', 'app', '--version', '1')
        self.send('1 begin')
        (self.home / 'does-not-start').touch()
        self.assertIn('has ended during its start', self.engset('upgrade', 'other', '2', '--restart', status=1))
        (self.home / 'does-not-start').unlink()
        self.restart(node='other')
        self.assertIn('running version 2', self.engset('status', 'other'))
        self.assertIn('give the command to other@', self.engset('promote', f'other_old{old.pid}', status=1))
        self.assertNotIn('ENGSET_NODE', self.log())

    def test_a_node_with_its_name_from_the_standard_input_refuses(self) -> None:
        cookie = self.home / '.erlang.cookie'
        cookie.touch(0o600)
        cookie.write_text('a-cookie-for-this-test')
        with Child(program(), '--set', 'relay.port=0', cwd=self.home, env={**self.env, 'ENGSET_NODE': 'stdin'}, stdin=subprocess.PIPE,
                   stderr=subprocess.DEVNULL, bufsize=0, text=False) as node:
            assert node.stdin
            node.stdin.write(b'app@127.0.0.1 ' + cookie.read_bytes() + b'\n')
            self.soon((self.home / 'app/record').exists)
            self.assertIn('ENGSET_NODE=stdin', self.engset('upgrade', 'app', '2', '--restart', status=1))
            node.communicate(timeout=PATIENCE_S)  # it ends with its input

    def test_a_wrong_setting_is_shown_and_is_no_crash_of_the_version(self) -> None:
        (self.home / 'settings').write_text('#{}')
        self.launch(ENGSET, 'run', 'app', '--version', '1', '--config', 'settings')
        (self.home / 'settings').write_text('#{relay => #{}')
        self.assertRegex(self.engset('upgrade', 'app', '2', '--restart', status=1), 'has failed: settings: .*column')
        self.assertEqual((self.home / 'app/crashes').read_text(), '')

    def test_listeners_are_passed_on_and_their_processes_may_restart(self) -> None:
        port = reserve_port()
        path = str(self.home / 'socket')
        self.env.update(TCP_ADDRESS=f'127.0.0.1:{port}', UNIX_ADDRESS=f'unix:{path}')

        def answers(request: bytes) -> bytes:
            result = b''
            for family, address in (socket.AF_INET, ('127.0.0.1', port)), (socket.AF_UNIX, path):
                with socket.socket(family) as client, contextlib.suppress(ConnectionError, FileNotFoundError):
                    client.settimeout(PATIENCE_S)
                    client.connect(address)
                    client.send(request)
                    result += client.recv(1)
            return result

        for version in 1, 2:
            self.build(version, 'listener.c')
        self.start(start_new_session=True)
        (self.home / 'rests-1').touch()
        self.soon(lambda: self.log().count('a listener rests') == 2)
        self.restart()
        self.engset('promote', 'app', '2')
        self.assertEqual((answers(b'x'), answers(b'?')), (b'22', b'22'))
        (self.home / 'drained').touch()
        self.assertEqual(self.node.wait(PATIENCE_S), 0)
        self.soon(lambda: 'drains' not in self.engset('status', 'app'))
        self.assertEqual(answers(b'x'), b'22')
        self.soon(lambda: answers(b'?') == b'22')

    def draining(self) -> tuple[Child, int]:
        """Returns the old OS process, which has the call 1, and the new one."""
        old = self.launch(ENGSET, 'run', 'app', '--version', '1')
        self.send('1 begin')
        return old, self.restart()

    def test_the_new_os_process_is_found_without_the_old_one(self) -> None:
        old, _ = self.draining()
        old.send_signal(signal.SIGSTOP)
        os.waitpid(old.pid, os.WUNTRACED)
        self.assertIn('running version 2', self.engset('status', 'app'))

    def test_the_application_can_call_the_old_os_process_while_it_starts(self) -> None:
        self.launch(ENGSET, 'run', 'app', '--version', '1')
        self.send('1 begin')
        (self.home / 'calls-predecessor').touch()
        self.restart()

    def replacement(self) -> int:
        pattern = r'known good version runs in the OS process (\d+)'
        self.soon(lambda: re.search(pattern, self.log()))
        return int(re.findall(pattern, self.log())[0])

    def test_the_known_good_version_replaces_a_new_os_process_that_dies(self) -> None:
        old, new = self.draining()
        os.kill(new, signal.SIGKILL)
        third = self.replacement()
        self.assertIn(f'{new} has ended by signal 9', self.log())
        self.assertIn('running version 1', self.engset('status', 'app'))
        self.soon(lambda: self.send('2 begin') == third or not self.send('2 end'))
        self.assertEqual((self.send('1 end'), old.wait(PATIENCE_S)), (old.pid, 0))

    def test_the_old_one_fails_if_the_replacement_dies_too(self) -> None:
        old, new = self.draining()
        os.kill(new, signal.SIGKILL)
        os.kill(self.replacement(), signal.SIGKILL)
        self.assertEqual(old.wait(PATIENCE_S), 1)

    def test_the_old_one_fails_if_the_replacement_does_not_start(self) -> None:
        old, new = self.draining()
        (self.home / 'does-not-start').touch()
        os.kill(new, signal.SIGKILL)
        self.assertEqual(old.wait(PATIENCE_S), 1)

    def test_a_new_os_process_that_was_stopped_is_not_replaced(self) -> None:
        old, new = self.draining()
        os.kill(new, signal.SIGTERM)
        self.soon(lambda: f'{new} has stopped' in self.log())
        self.soon(lambda: 'only drains' in self.engset('promote', f'app_old{old.pid}', status=1))
        self.assertEqual(self.log().count('starts in version'), 2)


if __name__ == '__main__':
    main()
