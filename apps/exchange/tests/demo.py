#!/usr/bin/env python3
"""demo.py BUILD - the demo fits in 60 lines of 80 columns, says why it fails, and leaves no exchange running.

The runs are short, but have all scenes, both kinds of faults, and as many rows of progress as a long one."""
import contextlib
import os
import pathlib
import pty
import re
import shutil
import signal
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / 'tests/support'))
import runner
from os_process import Child

DEMO = pathlib.Path(__file__).resolve().parents[1] / 'soak/demo.py'
BUILD = os.path.abspath(sys.argv.pop(1))
SHORT = '--seconds=1', '--rate=30', '--hold-ms=1000', '--kills-per-second=10', '--crashes-per-second=2'
ERASE, ROW = '\033[G\033[K', r'(?m)^ +\d+ s '


class Demo(unittest.TestCase):
    def play(self, *options, channel=os.pipe, at_first_row=None):
        """Returns the exit status, and what stays on the screen."""
        self.folder = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        reader, writer = channel()
        self.demo = Child(sys.executable, DEMO, '--build', BUILD, *options, cwd=self.folder, stdout=writer, stderr=writer,
                          env=os.environ | {'TERM': 'xterm'})
        os.close(writer)
        self.output = ''
        with open(reader, 'rb') as lines, contextlib.suppress(OSError):  # a terminal ends with EIO
            for line in map(bytes.decode, lines):
                self.output += line
                if at_first_row and re.match(ROW, line):
                    at_first_row()
                    at_first_row = None
        screen = [line.rpartition(ERASE)[2] for line in self.output.splitlines()]
        print(*screen, sep='\n')
        status = self.demo.wait()
        self.assertLessEqual(sum(max(1, (len(line) + 79) // 80) for line in screen), 60)
        self.assertRaises(ProcessLookupError, os.kill, self.exchange(), 0)
        return status, '\n'.join(screen)

    def exchange(self):
        return int((self.folder / 'build/demo-logs/exchange.pid').read_text())

    def check_whole(self, status, screen):
        self.assertEqual(status, 0)
        self.assertRegex(screen, r'^demo: the dashboard is at http://127\.0\.0\.1:\d+/')
        self.assertEqual(re.findall(r'Scene (\d) of 4', screen), list('1234'))
        self.assertRegex(screen, ROW)
        self.assertRegex(screen, r'Result: \d+ of 30 calls carried')
        self.assertIn('holds ', (self.folder / 'build/demo-logs/report.txt').read_text())

    def test_a_pipe_gets_plain_lines(self):
        self.check_whole(*self.play(*SHORT))
        self.assertNotRegex(self.output, '[\033\r]')

    def test_a_terminal_gets_progress_in_place(self):
        self.check_whole(*self.play(*SHORT, channel=pty.openpty))
        self.assertIn(f'calls are up ... {ERASE}', self.output)

    def test_keep_runs_until_ctrl_c(self):
        status, screen = self.play('--keep', at_first_row=lambda: self.demo.send_signal(signal.SIGINT))
        self.assertEqual(status, 130)
        self.assertIn('What to try next', screen)

    def test_a_failure_shows_its_cause(self):
        status, screen = self.play('--keep', at_first_row=lambda: os.kill(self.exchange(), signal.SIGKILL))
        self.assertEqual(status, 1)
        self.assertIn('demo: exchange has ended with status -9\nThe logs are in ', screen)
        self.assertNotIn('Scene 2', screen)


runner.main()
