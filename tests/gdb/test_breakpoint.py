"""test_breakpoint.py PROGRAM - a stop in a debugger restarts the timeouts of breakpoint.c, and another pause does not."""
import http.client
import os
import pathlib
import signal
import socket
import sys
import tempfile
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import procfs
import runner

PROGRAM = sys.argv.pop(1)
STOP_S = 2.5  # longer than each limit of the program
PATIENCE_S = 120


class Breakpoint(unittest.TestCase):
    def setUp(self):
        self.directory = self.enterContext(tempfile.TemporaryDirectory())

    def until(self, condition, child):
        end = time.monotonic() + PATIENCE_S
        while not condition():
            if 'ptrace: ' in child.log():
                runner.skip('gdb may not trace a program')
            self.assertTrue(child.poll() is None and time.monotonic() < end, child.log())
            time.sleep(0.02)

    def send(self, path, child):
        connection = http.client.HTTPConnection('localhost')
        connection.sock = self.enterContext(socket.socket(socket.AF_UNIX))
        self.until(lambda: connection.sock.connect_ex(f'{self.directory}/socket') == 0, child)
        connection.sock.settimeout(PATIENCE_S)
        connection.request('GET', path)
        return connection

    def test_a_request_outlasts_a_breakpoint_and_a_hung_one_still_times_out(self):
        runner.need('gdb')
        commands = ('handle SIG39 nostop noprint pass', 'tbreak stop_here', 'run', f'shell sleep {STOP_S}', 'continue')
        with os_process.Child('gdb', '-q', '-nx', '-batch', '-iex', 'set debuginfod enabled off', *(f'-ex={it}' for it in commands),
                              '--args', PROGRAM, self.directory, 'gdb', log=True, start_new_session=True) as gdb:
            hung = self.send('/hang', gdb)
            response = self.send('/stop', gdb).getresponse()
            self.assertEqual((response.status, response.read()), (200, b'ES_OK'), gdb.log())
            self.assertEqual(hung.getresponse().status, 504)

    def test_a_stop_by_a_signal_counts(self):
        with os_process.Child(PROGRAM, self.directory, 'signal', log=True) as node:
            connection = self.send('/stop', node)
            self.until(lambda: procfs.status(node.pid)['State'].startswith('T'), node)
            time.sleep(STOP_S)
            os.kill(node.pid, signal.SIGCONT)
            self.assertIn(connection.getresponse().status, (500, 504))  # the call or the request times out first


if __name__ == '__main__':
    runner.main()
