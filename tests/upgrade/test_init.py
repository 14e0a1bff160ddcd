#!/usr/bin/env python3
"""test_init.py BUILD - `engset run` under an init system: its stop, --keep-pid, --notify, a boot without loopback, a restart after a leak."""
import fcntl
import os
import re
import resource
import shutil
import signal
import socket
import subprocess
import termios

from release_node import ENGSET, PATIENCE_S, Node, main
import os_process
import procfs
from nodes import write_cookie

USER = ('--user', '--map-root-user') if os.geteuid() else ()


def is_pending(pid, number):
    return int(procfs.status(pid)['ShdPnd'], 16) >> (number - 1) & 1


def is_stopped(pid):
    return procfs.status(pid)['State'].startswith('T')


class Appliance(Node):
    def setUp(self):
        super().setUp()
        self.env['ES_STOP_MS'] = str(10000 * PATIENCE_S)
        for version in 1, 2:
            self.build(version, 'appliance.c')

    def start(self, *arguments, **options):
        super().start(*arguments, **{'start_new_session': True, **options})

    def pid(self):
        return int(self.ask('probe', 'pid'))

    def restart(self, version=2):
        return int(re.search(r'runs in the OS process (\d+)', self.engset('upgrade', 'app', version, '--restart'))[1])

    def await_log(self, text, count=1):
        self.soon(lambda: self.log().count(text) >= count)

    def await_reaping(self, pid):
        self.soon(lambda: not procfs.status(pid))

    def finish_stop(self):
        (self.home / 'stops').unlink()
        self.assertEqual(self.node.wait(PATIENCE_S), 0)
        self.assertNotIn('did not stop in time', self.log())
        self.assertIn('the application has stopped', self.log())

    def need_observe(self):
        if 'needs jansson' in os_process.run(ENGSET, 'stop', '--help', status=None).stderr:
            self.skipTest('it needs engset-observe')

    def need_namespace(self, *command):
        if not all(map(shutil.which, ['unshare', 'nsenter', 'ip'])) or os_process.run(*command, 'true', status=None).returncode:
            self.skipTest('it needs unshare, nsenter and ip, and the permission to make namespaces')


class Stop(Appliance):
    def begin_stop(self, target, file):
        """Returns the command `engset stop`, while `file` holds up the node."""
        (self.home / file).touch()
        command = self.background(ENGSET, 'stop', target)
        self.await_log(f'waits for {file}')
        return command

    def test_the_command_waits_for_the_exit(self):
        self.need_observe()
        for by_name in True, False:
            (self.home / 'lingers').unlink(missing_ok=True)
            self.start()
            self.soon(lambda: self.ask('probe', 'pid').isdigit())
            command = self.begin_stop('app' if by_name else self.node.pid, 'lingers')
            self.assertRaises(subprocess.TimeoutExpired, command.wait, 0.5)
            (self.home / 'lingers').unlink()
            self.assertEqual(command.wait(PATIENCE_S), 0)
            self.assertTrue(procfs.has_ended(self.node.pid))
            self.assertEqual(self.node.wait(PATIENCE_S), 0)

    def test_a_first_sigterm_does_not_abort_a_stop(self):
        self.need_observe()
        self.start()
        self.begin_stop('app', 'stops')
        self.node.terminate()
        self.node.send_signal(signal.SIGRTMIN)
        self.await_log('got SIGRTMIN')
        self.finish_stop()

    def test_the_end_of_a_drain_does_not_count_as_a_sigterm(self):
        (self.home / 'drains').touch()
        self.start()
        self.upgrade_by_restart('app', 2)
        (self.home / 'stops').touch()
        (self.home / 'drains').unlink()
        self.await_log('waits for stops')
        self.node.terminate()
        self.finish_stop()

    def test_the_status_is_1_if_the_application_does_not_stop_in_time(self):
        self.env['ES_STOP_MS'] = '10'
        self.start()
        (self.home / 'stops').touch()
        self.assertEqual(self.node.stop(signal.SIGTERM), 1)

    def test_a_child_program_reads_the_terminal(self):
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        self.start(stdin=terminal, preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        os.write(keyboard, b'abc\n')
        self.assertEqual(self.ask('probe', 'reader'), '0')


class Container(Appliance):
    def check_survives_a_restart(self, *init):
        container = ('unshare', *USER, '--pid', '--fork', '--kill-child', '--mount-proc')
        self.need_namespace(*container)
        self.start(within=(*container, *init))
        [keeper] = procfs.children(self.node.pid)
        self.assertEqual(procfs.status(keeper)['NSpid'].split()[-1], '1')
        if init:
            [keeper] = procfs.children(keeper)
        [old] = procfs.children(keeper)
        new = self.restart()
        self.await_reaping(old)
        self.assertEqual(self.pid(), new)
        os.kill(keeper, signal.SIGTERM)
        self.assertEqual(self.node.wait(PATIENCE_S), 0)
        self.assertIn(f'{new} has stopped gracefully', self.log())

    def test_pid_1_keeps_its_pid_by_itself(self):
        self.check_survives_a_restart()

    def test_a_child_of_pid_1_keeps_its_pid_by_itself(self):
        self.check_survives_a_restart('sh', '-c', '"$@"; exit', 'sh')


class KeepPid(Appliance):
    def start(self, *arguments, **options):
        super().start('--keep-pid', *arguments, **options)

    def draining(self):
        """Returns the old OS process, which drains until the file `drains` is removed, and the new one."""
        (self.home / 'drains').touch()
        self.start()
        return self.pid(), self.restart()

    def test_it_outlives_two_restarts_and_passes_on_signals_and_the_status(self):
        self.start()
        for count, version in enumerate([2, 1], 1):
            old = self.pid()
            self.restart(version)
            self.await_reaping(old)
            self.engset('promote', 'app')
            self.node.send_signal(signal.SIGRTMIN)
            self.await_log('got SIGRTMIN', count)
        self.assertEqual(self.ask('probe', 'keeper'), 'unset')
        self.assertEqual(procfs.status(self.pid())['PPid'], str(self.node.pid))
        self.ask('probe', 'halt')
        self.assertEqual(self.node.wait(PATIENCE_S), 7)

    def test_it_dies_by_the_signal_of_the_node_although_an_orphan_runs(self):
        self.start(preexec_fn=lambda: signal.signal(signal.SIGCHLD, signal.SIG_IGN))
        self.ask('probe', 'orphan')
        self.addCleanup(os.kill, int((self.home / 'orphan').read_text()), signal.SIGKILL)
        os.kill(self.pid(), signal.SIGKILL)
        self.assertEqual(self.node.wait(PATIENCE_S), -signal.SIGKILL)

    def test_it_starts_no_node_without_its_pipes(self):
        limited = 'sh', '-c', 'ulimit -n 4 && exec "$@"', 'sh'
        result = os_process.run(*limited, ENGSET, 'run', '--keep-pid', self.home / 'app', status=1)
        self.assertRegex(result.stderr, r'\Aerror: engset run cannot open a pipe: .*\n\Z')

    def test_it_reaps_orphans(self):
        self.start()
        self.ask('probe', 'orphan')
        orphan = int((self.home / 'orphan').read_text())
        parent = procfs.status(orphan)['PPid']
        os.kill(orphan, signal.SIGKILL)
        self.assertEqual(parent, str(self.node.pid))
        self.await_reaping(orphan)
        self.assertEqual(self.node.stop(signal.SIGTERM), 0)

    def test_a_program_of_the_node_inherits_none_of_its_pipes(self):
        self.start()
        self.ask('probe', 'orphan')
        orphan = int((self.home / 'orphan').read_text())
        self.addCleanup(os.kill, orphan, signal.SIGKILL)
        standard = {os.readlink(f'/proc/{self.node.pid}/fd/{number}') for number in range(3)}
        pipes = {name for name in procfs.open_files(self.node.pid) if name.startswith('pipe:')} - standard
        self.assertEqual(len(pipes), 2)
        self.assertEqual(pipes & set(procfs.open_files(orphan)), set())

    def test_both_nodes_of_a_restart_die_with_it(self):
        nodes = self.draining()
        self.node.kill()
        self.soon(lambda: all(map(procfs.has_ended, nodes)))
        self.assertNotIn('gracefully', self.log())

    def test_a_child_program_gets_its_stop_signal_when_it_is_killed(self):
        self.start()
        self.assertEqual(self.ask('probe', 'child'), '0')
        self.await_log('the child runs')
        self.node.kill()
        self.await_log('the child got SIGTERM')

    def test_it_stops_both_nodes_of_a_restart_and_waits_for_them(self):
        nodes = self.draining()
        self.assertEqual(self.node.stop(signal.SIGTERM), 0)
        for pid in nodes:
            self.assertIn(f'{pid} has stopped gracefully', self.log())

    def test_it_stays_when_the_old_node_is_killed(self):
        old, new = self.draining()
        os.kill(old, signal.SIGKILL)
        self.await_reaping(old)
        self.assertEqual(self.pid(), new)
        self.assertEqual(self.node.stop(signal.SIGTERM), 0)

    def test_it_follows_the_replacement_of_a_successor(self):
        old, new = self.draining()
        os.kill(new, signal.SIGKILL)
        self.await_log('known good version runs in the OS process')
        (self.home / 'drains').unlink()
        self.await_reaping(old)
        third = self.pid()
        self.assertEqual(self.node.stop(signal.SIGTERM), 0)
        self.assertIn(f'{third} has stopped gracefully', self.log())

    def test_a_failed_restart_leaves_the_node(self):
        (self.home / 'fails-in-2').touch()
        self.start()
        self.engset('upgrade', 'app', 2, '--restart', status=1)
        self.assertEqual(self.node.stop(signal.SIGTERM), 0)

    def test_a_successor_that_it_learns_of_late_is_stopped_too(self):
        self.start()
        (self.home / 'stops').touch()
        self.node.terminate()
        self.await_log('waits for stops')
        command = self.background(ENGSET, 'upgrade', 'app', 2, '--restart')
        command.wait(PATIENCE_S)
        (self.home / 'stops').unlink()
        self.node.wait(PATIENCE_S)

    def check_arrives_once(self, send, number, text):
        """While the keeper is stopped, only a direct signal could arrive."""
        node = self.pid()
        self.node.send_signal(signal.SIGSTOP)
        self.soon(lambda: is_stopped(self.node.pid))
        send()
        self.soon(lambda: is_pending(self.node.pid, number) and not is_pending(node, number))
        self.pid()
        self.assertNotIn(text, self.log())
        self.node.send_signal(signal.SIGCONT)
        self.await_log(text)
        self.assertEqual(self.node.stop(signal.SIGTERM), 0)
        self.assertEqual(self.log().count(text), 1)

    def test_a_signal_for_its_group_arrives_once(self):
        self.start()
        self.check_arrives_once(lambda: os.killpg(self.node.pid, signal.SIGRTMIN), signal.SIGRTMIN, 'got SIGRTMIN')

    def test_the_node_reads_the_terminal_and_ctrl_c_arrives_once(self):
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        self.start(stdin=terminal, preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        os.write(keyboard, b'abc\n')
        self.assertEqual(self.ask('probe', 'line'), '4')
        self.check_arrives_once(lambda: os.write(keyboard, b'\x03'), signal.SIGINT, 'got SIGINT')

    def test_a_job_of_a_shell_stops_and_continues_as_a_whole(self):
        self.start(start_new_session=False, preexec_fn=lambda: (os.setpgid(0, 0), signal.signal(signal.SIGTSTP, signal.SIG_DFL)))
        node = self.pid()
        for _ in range(2):
            self.node.send_signal(signal.SIGTSTP)
            self.soon(lambda: is_stopped(self.node.pid) and is_stopped(node))
            self.node.send_signal(signal.SIGCONT)
            self.assertEqual(self.pid(), node)

    def stop_as_a_shutdown_does(self):
        """Sends SIGTERM to both OS processes. The signals are handled in the order of their numbers."""
        self.start()
        (self.home / 'stops').touch()
        os.kill(self.pid(), signal.SIGTERM)
        self.await_log('waits for stops')
        self.node.terminate()
        self.node.send_signal(signal.SIGRTMIN)
        self.node.soon(lambda: 'got SIGRTMIN' in self.log())

    def test_sigterm_for_every_os_process_stops_the_node_gracefully(self):
        self.stop_as_a_shutdown_does()
        self.finish_stop()

    def test_a_command_with_its_pid_reaches_the_newest_node(self):
        self.need_observe()
        old, new = self.draining()
        for given, reached in (self.node.pid, new), (old, old):
            self.assertEqual(self.engset('call', given, 'probe', 'pid').strip(), str(reached))
        (self.home / 'drains').unlink()
        self.await_reaping(old)
        self.engset('stop', self.node.pid)
        self.assertEqual(self.node.poll(), 0)

    def test_a_second_sigterm_terminates_the_node(self):
        self.stop_as_a_shutdown_does()
        self.assertEqual(self.node.stop(signal.SIGTERM), -signal.SIGTERM)

    def test_the_node_gets_what_was_meant_for_the_first_pid(self):
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        self.start(within=('sh', '-c', 'WATCHDOG_PID=$$ exec "$@"', 'sh'), pass_fds=[writer])
        pipe = os.readlink(f'/proc/self/fd/{writer}')
        os.close(writer)
        self.assertEqual(self.ask('probe', 'watchdog_pid'), str(self.pid()))
        self.assertIn(pipe, procfs.open_files(self.pid()))
        self.soon(lambda: pipe not in procfs.open_files(self.node.pid))

    def test_as_pid_1_it_reports_the_signal_of_the_node_in_its_exit_status(self):
        container = ('unshare', *USER, '--pid', '--fork', '--kill-child', '--mount-proc')
        self.need_namespace(*container)
        self.start(within=container)
        [keeper] = procfs.children(self.node.pid)
        [node] = procfs.children(keeper)
        os.kill(node, signal.SIGKILL)
        self.assertEqual(self.node.wait(PATIENCE_S), 128 + signal.SIGKILL)


class Notify(Appliance):
    def setUp(self):
        super().setUp()
        self.manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.manager.bind('')
        self.manager.setblocking(False)
        self.env['NOTIFY_SOCKET'] = '@' + self.manager.getsockname()[1:].decode()

    def notifications(self):
        received = []
        while True:
            try:
                received.append(self.manager.recv(100).decode())
            except BlockingIOError:
                return received

    def test_the_node_is_ready_when_its_application_has_started(self):
        (self.home / 'starts').touch()
        self.spawn(ENGSET, 'run', 'app', '--version', 1, '--notify')
        self.await_log('waits for starts')
        self.engset('status', 'app')
        self.assertEqual(self.notifications(), [])
        (self.home / 'starts').unlink()
        self.assertEqual(self.soon(self.notifications), ['READY=1'])

    def test_a_failed_start_and_a_node_without_the_option_send_nothing(self):
        (self.home / 'fails-in-2').touch()
        self.engset('run', 'app', '--version', 2, '--notify', status=1)
        self.start()
        self.engset('status', 'app')
        self.assertEqual(self.notifications(), [])

    def test_a_keeper_remains_the_main_process(self):
        self.start('--keep-pid')
        self.restart()
        self.assertEqual(self.notifications(), [])


class Loopback(Appliance):
    def boot(self, commands):
        """Returns the start of a command line that runs in a new network, where `lo` is down."""
        self.need_namespace('unshare', *USER, '--net')
        write_cookie(self.home)
        self.build(1, 'configured.c')
        holder = self.background('unshare', *USER, '--net', 'sh', '-ec', f'{commands}; echo ready; exec cat', stdin=subprocess.PIPE)
        if holder.stdout.readline() != 'ready\n':
            self.skipTest('this user may not configure a network')
        return 'nsenter', '--target', holder.pid, '--net', *(('--user', '--preserve-credentials') if USER else ())

    def check_late_loopback(self, network):
        self.start(within=network)
        self.await_log('serves')
        self.await_log('the loopback interface is down')
        os_process.run(*network, 'ip', 'link', 'set', 'lo', 'up')
        self.soon(lambda: 'running version 1' in os_process.output(*network, ENGSET, 'status', 'app', env=self.env, status=None))
        self.await_log('the loopback interface is up')
        self.assertEqual(self.node.stop(signal.SIGTERM), 0)

    def test_it_takes_commands_once_the_interface_is_up(self):
        self.check_late_loopback(self.boot('true'))

    def test_another_interface_may_be_up_first(self):
        """The kernel then rejects a loopback address in bind(), and would send its packets by the default route."""
        self.check_late_loopback(self.boot('ip link add eth0 type veth peer name eth1; ip address add 10.0.0.2/24 dev eth0; '
                                           'ip link set eth0 up; ip link set eth1 up; ip route add default via 10.0.0.1'))

    def test_it_stops_while_the_interface_is_down(self):
        self.start(within=self.boot('true'))
        self.assertEqual(self.node.stop(signal.SIGTERM), 0)

    def test_a_node_with_peers_does_not_start(self):
        output = os_process.output(*self.boot('true'), ENGSET, 'run', 'app', '--version', 1, '--peer', 'other', cwd=self.home, env=self.env,
                                   status=1)
        self.assertIn('ip link set lo up', output)

    def test_a_weak_cookie_is_offered_to_a_network_only_on_request(self):
        """SEC-15"""
        network = self.boot('ip link set lo up; ip address add 10.0.0.2/32 dev lo')
        self.env['ES_START_EPMD'] = '0'
        wide = '--name', 'app@10.0.0.2', '--insecure-cleartext'
        for text in 'secret', 'ABCDEFGHIJKLMNOPQRST':
            (self.home / '.erlang.cookie').unlink()
            (self.home / '.erlang.cookie').touch(0o600)
            (self.home / '.erlang.cookie').write_text(text)
            output = os_process.output(*network, ENGSET, 'run', 'app', '--version', 1, *wide, cwd=self.home, env=self.env, status=1)
            self.assertRegex(output, 'easy to guess.*--insecure-cookie')
        self.start(*wide, '--insecure-cookie', within=network)
        status = *network, ENGSET, 'status', 'app@10.0.0.2', '--name', 'command@10.0.0.2', '--insecure-cleartext'
        self.assertIn('--insecure-cookie', os_process.output(*status, env=self.env, status=1))
        self.assertIn('running version 1', os_process.output(*status, '--insecure-cookie', env=self.env))


class Leak(Appliance):
    LIMIT = 256

    def leak(self):
        (self.home / 'leaks').touch()
        self.start(preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (self.LIMIT, self.LIMIT)))
        self.ask('probe', 'leak')
        self.soon(lambda: len(procfs.numbers(self.node.pid, 'fd')) == self.LIMIT)
        (self.home / 'leaks').unlink()
        self.await_log('the leak has ended')

    def test_a_restart_ends_a_leak_of_descriptors(self):
        self.leak()
        self.assertLess(len(procfs.numbers(self.restart(), 'fd')), self.LIMIT // 2)

    def test_a_restart_may_fail_first(self):
        (self.home / 'fails-in-2').touch()
        self.leak()
        self.assertIn('the new OS process has', self.engset('upgrade', 'app', 2, '--restart', status=1))
        self.restart(1)

    def test_each_successor_knows_the_original_limit(self):
        self.start(preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (self.LIMIT, 4 * self.LIMIT)))
        self.restart()
        pid = self.restart(1)
        self.assertEqual(resource.prlimit(pid, resource.RLIMIT_NOFILE)[0], 4 * self.LIMIT - 1)
        with open(f'/proc/{pid}/environ') as variables:
            self.assertIn(f'ES_SUCCESSOR_NOFILE={self.LIMIT}', variables.read().split('\0'))

    def test_without_a_leak_the_successor_inherits_what_the_node_has_inherited(self):
        with open(self.home / 'lock', 'w') as lock:
            self.start(pass_fds=[lock.fileno()])
        self.assertIn(str(self.home / 'lock'), procfs.open_files(self.restart()))


if __name__ == '__main__':
    main()
