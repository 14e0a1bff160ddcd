#!/usr/bin/env python3
"""test_command.py BUILD COUNTER_1 COUNTER_2 COUNTER_3 RELAY_1 RELAY_2 - `engset run` and the verbs for a node, as an operator uses them."""
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import time
import unittest

from release_node import ENGSET, PATIENCE_S, Node, main
import os_process
import procfs
from os_process import Child
from ports import reserve_port

MODULES = [str(pathlib.Path(a).resolve()) for a in sys.argv[2:7]]
COUNTERS, RELAYS = MODULES[:3], MODULES[3:]


def proves(case: str, test: unittest.TestCase) -> None:
    folder = os.environ.get('ES_CASES_DIR')
    if folder:
        with open(f'{folder}/{os.getpid()}.tsv', 'a') as file:
            file.write(f'{case}\t{test.id().split(".")[-1]}\t1\tpassed\n')


class Commands(Node):
    modules = COUNTERS

    def test_the_tutorial_upgrades_and_comes_back_from_the_bad_version(self) -> None:
        self.start()
        self.assertIn('nothing has changed', self.engset('upgrade', 'app', '2', '--dry-run'))
        self.assertIn('version 2 runs, on trial', self.engset('upgrade', 'app', '2'))
        self.assertIn('version 2 is known good', self.engset('promote', 'app'))
        self.engset('purge', 'app')
        self.soon(lambda: 'version 1 is unloaded' in self.log())
        self.engset('upgrade', 'app', '3')
        self.soon(lambda: 'version 3 is refused, and 2 runs again' in self.log())
        self.assertRegex(self.engset('status', 'app'), r'3 +refused: .*crash')
        self.assertRegex(self.log(), r'engset_command_\d+@127.0.0.1 asks for: upgrade 3')
        self.assertIn('asks for: upgrade 2 --dry-run\n', self.log())
        self.assertIn('counter_call', self.log())
        self.assertNotIn('invalid', self.log())
        self.kill()
        self.start()
        self.assertIn('--again', self.engset('upgrade', 'app', '3', status=1))
        self.assertIn('version 1 runs', self.engset('rollback', 'app'))

    def test_status_says_how_long_the_version_has_run(self) -> None:
        self.start()
        self.assertRegex(self.engset('status', 'app'), r'has been running version 1 for \d+ s')

    def test_a_node_that_dies_starts_in_the_known_good_version(self) -> None:
        self.start()
        self.engset('upgrade', 'app', '2')
        self.kill()
        self.start()
        self.assertIn('running version 1', self.engset('status', 'app'))
        proves('REL-11', self)
        self.engset('upgrade', 'app', '2')
        self.engset('promote', 'app', '2')
        self.kill()
        self.start()
        self.assertIn('running version 2', self.engset('status', 'app'))
        proves('REL-12', self)

    def start_in(self, version: str) -> None:
        """The node has loaded this version alone, and all three processes run it."""
        def runs() -> bool:
            status = self.engset('status', 'app')
            self.assertRegex(status, rf'\A.*\n  {version} +current, known good +\d+ processes +0 crashes.*\n'
                                     rf'(  note: version (?!{version})\d was still on trial.*\n)?\Z')
            return ' 3 processes' in status
        self.start()
        self.soon(runs)

    def test_after_sigkill_at_any_moment_it_runs_one_version(self) -> None:
        chance = random.Random(1)
        good = '1'
        self.start_in(good)
        for _ in range(max(200 // int(os.environ.get('ES_ROUNDS_DIVISOR', '1')), 8)):
            other = '2' if good == '1' else '1'
            with Child('sh', '-c', f'"$0" upgrade app {other} && "$0" promote app', ENGSET, cwd=self.home, env=self.env, stdout=subprocess.PIPE,
                       stderr=subprocess.DEVNULL) as commands:
                wanted = chance.choice(('asks for: upgrade', 'is loaded, sha256 ', 'asks for: promote'))
                self.soon(lambda: self.log().count(wanted) > wanted.startswith('is'))
                time.sleep(chance.random() * 0.003)
                self.kill()
                printed = commands.communicate()[0]
            record = (self.home / 'app/record').read_text()
            self.assertRegex(record, r'\Aengset-release 1\n(good [12]\n){1,2}\Z')
            if 'is known good' in printed:
                self.assertTrue(record.endswith(f'good {other}\n'))
            if 'on trial' not in printed:
                self.assertFalse(record.endswith(f'good {other}\n'))
            good = record.split()[-1]
            (self.home / 'app/attempts').unlink(missing_ok=True)  # three killed trials in a row would refuse the version
            self.start_in(good)

    def test_only_the_nodes_on_the_list_give_commands(self) -> None:
        self.start('--operator', 'admin')
        self.assertIn('may not give commands', self.engset('upgrade', 'app', '2', status=1))
        self.assertIn('is not a version', self.engset('load', 'app', '../app/2', '--name', 'admin', status=1))
        self.assertIn('version 2 is loaded', self.engset('load', 'app', '2', '--name', 'admin'))

    def test_pid_1_of_a_container_upgrades_and_refuses_a_restart(self) -> None:
        user = ('--user', '--map-root-user') if os.geteuid() else ()
        namespace = ('--pid', '--fork', '--kill-child')
        container = ('unshare', *user, *namespace, '--mount-proc', 'unshare', *namespace)  # /proc/1 is not the node
        if not shutil.which('unshare') or os_process.run(*container, 'true', status=None).returncode:
            self.skipTest('this user may not make a PID namespace')
        self.env['NOTIFY_SOCKET'] = str(self.home / 'notify')  # otherwise a keeper would be PID 1
        self.start(within=container)
        self.assertRegex(self.engset('upgrade', 'app', '2', '--restart', status=1), 'is PID 1: .*Start a new container')
        self.assertIn('running version 1', self.engset('status', 'app'))
        self.assertIn('version 2 runs', self.engset('upgrade', 'app', '2'))

    def test_mistakes_are_reported_with_the_way_out(self) -> None:
        self.assertIn('choose one with --version', self.engset('run', 'app', status=1))
        self.assertIn('No such file', self.engset('run', 'nowhere', status=1))
        self.assertIn('cannot be reached', self.engset('status', 'app', status=1))
        self.assertIn('needs NODE VERSION', self.engset('upgrade', 'app', status=2))
        self.assertIn('has no option --kill', self.engset('upgrade', 'app', '2', '--kill', status=2))
        self.assertIn('need --proxy', self.engset('upgrade', 'app', '2', '--steps', '5,100', status=2))
        self.assertIn('--dry-run', self.engset('upgrade', '--help'))
        (self.home / 'app/record').write_text('engset-release 2\n')
        self.assertIn('correct or remove it', self.engset('run', 'app', status=1))


class Restarts(Node):
    modules = RELAYS

    def setUp(self) -> None:
        super().setUp()
        self.port = reserve_port()
        self.phone = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.addCleanup(self.phone.close)
        self.phone.settimeout(PATIENCE_S)
        self.systemd = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(self.systemd.close)
        self.systemd.bind(str(self.home / 'notify'))
        self.systemd.settimeout(PATIENCE_S)
        self.env['NOTIFY_SOCKET'] = str(self.home / 'notify')
        self.run_relay()

    def run_relay(self) -> None:
        self.start('--set', f'relay.port={self.port}')
        self.soon(lambda: self.port in [each.local[1] for each in procfs.sockets('self', 'udp')])

    def say(self, text: str) -> int:
        self.phone.sendto(text.encode(), ('127.0.0.1', self.port))
        return int(self.phone.recv(100))

    def restart(self, *options: str) -> int:
        self.engset('upgrade', 'app', '2', '--restart', *options)
        return self.successor()

    def successor(self) -> int:
        new = int(self.systemd.recv(100).removeprefix(b'MAINPID='))

        def end() -> None:
            self.kill()  # the new one is a child of this program afterwards
            os.kill(new, signal.SIGKILL)
            os.waitpid(new, 0)
        self.addCleanup(end)
        return new

    def test_the_new_os_process_takes_socket_and_name_and_the_old_one_finishes_its_calls(self) -> None:
        assert self.node
        old = self.say('1 begin')
        new = self.restart()
        self.soon(lambda: self.say('2 begin') == new or not self.say('2 end'))
        self.assertEqual((old, self.say('1 more')), (self.node.pid, self.node.pid))
        self.assertRegex(self.engset('status', 'app'), rf'(?s)running version 2.*on trial.*drains as app_old{old}@')
        self.assertIn('only drains', self.engset('promote', f'app_old{old}', status=1))
        self.assertEqual(self.say('1 end'), old)
        self.assertEqual(self.node.wait(PATIENCE_S), 0)
        self.assertEqual(self.say('2 end'), new)

    def test_the_old_one_ends_after_its_time_limit(self) -> None:
        assert self.node
        self.say('1 begin')
        self.restart('--timeout', '0.05')
        self.assertEqual(self.node.wait(PATIENCE_S), 0)

    def test_the_old_one_ends_only_when_a_slow_command_has_the_result(self) -> None:
        assert self.node
        (self.home / 'waits').touch()
        with Child(ENGSET, 'upgrade', 'app', '2', '--restart', cwd=self.home, env=self.env, stdout=subprocess.PIPE) as command:
            self.soon(lambda: 'asks for: upgrade' in self.log())
            command.send_signal(signal.SIGSTOP)
            try:
                (self.home / 'waits').unlink()
                self.successor()
                with self.assertRaises(subprocess.TimeoutExpired):
                    self.node.wait(0.2)
            finally:
                command.send_signal(signal.SIGCONT)
            self.assertIn('version 2 runs in the OS process', command.communicate()[0])
        self.assertEqual((command.returncode, self.node.wait(PATIENCE_S)), (0, 0))

    def test_the_old_one_goes_on_if_the_new_one_does_not_come_up(self) -> None:
        old = self.say('1 begin')
        self.assertIn('7: No such file', self.engset('upgrade', 'app', '7', '--restart', status=1))
        (self.home / 'does-not-start').touch()
        self.assertIn('has ended during its start', self.engset('upgrade', 'app', '2', '--restart', status=1))
        self.assertIn('running version 1', self.engset('status', 'app'))
        self.assertEqual(self.say('1 more'), old)

    def test_another_application_does_not_take_the_place_of_this_one(self) -> None:
        self.put(3, COUNTERS[2])
        self.assertIn('it is the application counter, and this node runs relay', self.engset('upgrade', 'app', '3', '--restart', status=1))
        self.assertIn('running version 1', self.engset('status', 'app'))

    def crash_and_start(self) -> None:
        assert self.node
        self.phone.sendto(b'1 crash', ('127.0.0.1', self.port))
        self.assertNotEqual(self.node.wait(PATIENCE_S), 0)
        self.run_relay()

    def test_a_version_with_which_the_node_has_crashed_is_refused(self) -> None:
        self.engset('upgrade', 'app', '2')
        self.crash_and_start()
        self.assertRegex(self.engset('status', 'app'), '(?s)running version 1.*refused: the node has crashed during its trial')

    def test_after_a_crash_loop_the_node_starts_in_the_good_version_before(self) -> None:
        self.engset('upgrade', 'app', '2')
        self.engset('promote', 'app')
        for version in '221':
            self.crash_and_start()
            self.assertIn(f'starts in version {version}', self.log())
        self.assertIn('three times within ten minutes', self.engset('upgrade', 'app', '2', status=1))

    def test_a_constructor_that_crashes_only_in_the_node_ends_it_and_its_version_is_refused(self) -> None:
        assert self.node
        (self.home / 'crashes-in-2').touch()
        self.engset('load', 'app', '2', status=1)
        self.assertNotEqual(self.node.wait(PATIENCE_S), 0)
        self.run_relay()
        self.assertRegex(self.engset('status', 'app'), r'(?s)running version 1.*\n  2 +refused')


if __name__ == '__main__':
    main(sys.argv[7:])
