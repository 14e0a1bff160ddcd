"""test_top.py ENGSET TROUBLED TEXTS - `engset top` in a real terminal: tmux, with a server of its own."""
import os
import pathlib
import re
import shlex
import signal
import sys

from support import Node, soon
import os_process
import procfs
import runner
from nodes import NodeCase

ENGSET, TROUBLED, TEXTS = (os.path.abspath(sys.argv.pop(1)) for _ in range(3))


class Top(NodeCase):
    def setUp(self):
        super().setUp()
        self.env |= {'LC_ALL': 'C.UTF-8', 'ES_START_EPMD': '0'}
        # Unlike bash, dash does not repair the terminal after a program.
        self.tmux('new-session', '-d', '-x', '80', '-y', '24', 'env', 'PS1=ready>', 'sh', '-i')
        self.addCleanup(self.tmux, 'kill-server')
        self.expect('ready>')
        self.original = self.terminal()
        self.start(TROUBLED, 'healthy=50', 'message_limit=42', 'memory_limit')

    def start(self, *command, **env):
        self.node = self.enterContext(Node(*command, env={**self.env, **env}, cwd=self.home))

    def tmux(self, *words):
        return os_process.run('tmux', '-u', '-f', '/dev/null', '-S', f'{self.home}/socket', *words, env=self.env, cwd=self.home,
                              encoding='utf-8').stdout

    def terminal(self):
        device, *modes = self.tmux('display', '-p', '#{pane_tty} #{alternate_on} #{cursor_flag} #{wrap_flag}').split()
        return modes, os_process.run('stty', '-g', '-F', device, text=False).stdout

    def expect(self, pattern, *keys):
        """Presses the keys, and waits until the screen matches."""
        if keys:
            self.tmux('send-keys', *keys)
        soon(lambda: self.tmux('capture-pane', '-p'), pattern, holds=re.compile(pattern).search)

    def top(self, options='', node=None):
        """Returns the pid of the command."""
        self.expect('q quit', f"sh -c 'echo $$ >pid; exec \"$@\"' - {shlex.quote(ENGSET)} top {node or self.node.pid} {options}", 'Enter')
        self.assertNotEqual(self.terminal(), self.original)
        return int(pathlib.Path(self.home, 'pid').read_text())

    def expect_shell(self, *keys):
        self.expect(r'ready>\s*$', *keys)
        self.assertEqual(self.terminal(), self.original)

    def test_keys_sort_filter_and_open_details(self):
        self.top()
        self.expect(r'REDUCTIONS\n\S+ +message_limit ')
        self.expect(r'REDUCTIONS\n\S+ +memory_limit ', 'm')
        self.expect(r"0 with '_limitq漢'", '/', '_limitq漢')
        self.expect(r"2 with '_limit'\n\nPID.*\n.*memory_limit.*\n.*message_limit.*\n\n", 'BSpace', 'BSpace', 'Enter')
        self.expect(r'(?s)message_limit <\S+ is waiting.*troubled\.c:\d+.*42 messages', 'Down', 'Enter')
        self.expect('REDUCTIONS', 'Escape')
        self.expect('healthy', 'Escape')
        self.expect('refresh now', '?')
        self.expect_shell('q')

    def test_the_list_follows_the_size_of_the_terminal_and_scrolls(self):
        self.top('--interval 1h')
        for columns, lines in (100, 40), (5, 2), (70, 10):
            self.tmux('resize-window', '-x', str(columns), '-y', str(lines))
            if lines > 6:
                self.expect(rf'REDUCTIONS\n(<.*\d\n){{{lines - 6}}}.*q quit\n$')
        self.expect('waits for', 'Enter')
        self.expect(r'parent .*\nEsc back', *['NPage'] * 9)

    def test_each_end_restores_the_terminal(self):
        self.top()
        self.expect_shell('C-c')
        for number in signal.SIGTERM, signal.SIGHUP, signal.SIGUSR1:
            os.kill(self.top(), number)
            self.expect_shell()

    def test_ctrl_z_restores_the_terminal_and_fg_takes_it_again(self):
        self.top('--interval 1h')
        for key, order in ('m', 'memory'), ('p', 'pid'):
            self.expect_shell('C-z')
            self.expect('q quit', 'fg', 'Enter')
            self.expect(f'by {order}', key)
        self.expect_shell('q')

    def test_it_refreshes_and_shows_a_lost_node_with_its_last_figures(self):
        self.top('--interval 100ms')
        self.node.query('send', process='message_limit', term='more')
        self.expect(r'message_limit +waiting +43 ')
        self.node.kill()
        self.expect(r'(?s)The node is lost.*message_limit')

    def test_by_name_it_finds_a_node_that_starts_again(self):
        self.start(TROUBLED, ENGSET_NODE='shop@127.0.0.1')
        self.top('--interval 100ms', 'shop')
        self.node.stop()
        self.expect('The node is lost')
        self.start(TROUBLED, ENGSET_NODE='shop@127.0.0.1')
        self.expect(rf'shop@127.0.0.1, pid {self.node.pid},.*\n.*\n\d+ processes')
        self.expect_shell('C-c')

    def test_keys_work_while_the_node_does_not_answer(self):
        self.top('--timeout 1h')
        self.node.send_signal(signal.SIGSTOP)
        self.expect('by memory', 'm')
        self.expect('refresh now', '?')
        self.expect_shell('q')

    def test_it_ends_with_its_terminal(self):
        pid = self.top()
        self.tmux('respawn-pane', '-k', 'sh')
        soon(lambda: procfs.has_ended(pid))

    def test_once_leaves_the_screen_alone_and_a_label_stays_text(self):
        self.start(TEXTS, '\x1b[2J\u202e漢')
        self.expect(r'(?s)--once.*REDUCTIONS.*\\x1b\[2J\\u202e漢.*ready>', f'{shlex.quote(ENGSET)} top {self.node.pid} \\', 'Enter', '--once', 'Enter')
        self.top()
        self.expect(r'> +\\x1b\[2J\\u202e漢 +waiting')


if __name__ == '__main__':
    runner.need('tmux')
    runner.main()
