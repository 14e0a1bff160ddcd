#!/usr/bin/env python3
"""test_chat.py BUILD ELIXIR CLASS - the template chat of `engset new`: its own test, and two nodes with real browsers.

The first two arguments are those of test_new.py. With ES_SCREENSHOTS=FOLDER it keeps pictures of the pages."""
import json
import os
import pathlib
import re
import shutil
import signal
import sys

import test_new
from test_new import LIMIT_S

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / folder) for folder in ('support', 'dashboard')]
import postgres
import runner
from chromium import Chromium
from ports import is_listening, reserve_port
from waiting import soon

setUpModule = test_new.setUpModule
MARKUP = '<img src=x onerror="document.title=1"><script>document.title=1</script> & <b>bold</b>'
COUNT_CLOSES = '''
window.closes = 0;
window.WebSocket = class extends WebSocket {
    constructor(url) { super(url); this.addEventListener('close', () => closes++); }
};'''
SUBMIT = '''
window.submit = (id, text) => {
    document.querySelector(`#${id} input`).value = text;
    document.getElementById(id).requestSubmit();
};'''

# A writer waits for a slow server, which would otherwise close its socket after a query's timeout.
WRITE = '''window.count = 0;
window.writer = setInterval(() => 2 * count < document.querySelectorAll("li").length + 40 && submit("send", `number ${++count}`), 50)'''


class User:
    """A browser of its own, and so cookies of its own."""

    def __init__(self, test, name, port):
        self.test, self.name, self.browser = test, name, Chromium()
        test.addCleanup(self.browser.close)
        self.browser.call('Page.enable')
        self.browser.call('Page.addScriptToEvaluateOnNewDocument', source=COUNT_CLOSES + SUBMIT)
        self.browser.call('Page.navigate', url=f'http://127.0.0.1:{port}/')
        self.wait_for('document.querySelector("#login:not([hidden])") !== null')
        self.photograph('login')
        self.submit('login', name)
        self.wait_for_connection()

    def wait_for(self, condition):
        soon(lambda: self.browser.holds(condition), lambda: f'{self.name}: {condition}\n{self.test.cluster.log()[-4000:]}', patience_s=LIMIT_S)

    def wait_for_connection(self):
        self.wait_for('document.querySelector("#status.online") !== null')

    def submit(self, form, text):
        self.browser.evaluate(f'submit("{form}", {json.dumps(text)})')

    def messages(self, count):
        self.wait_for(f'document.querySelectorAll("li").length >= {count}')
        return self.browser.evaluate('[...document.querySelectorAll("li")].map(li => ["b", "p"].map(tag => li.querySelector(tag).textContent))')

    def say(self, text):
        count = len(self.messages(0))
        self.submit('send', text)
        return self.messages(count + 1)

    def photograph(self, title, width=1100, scheme='light'):
        if folder := os.environ.get('ES_SCREENSHOTS'):
            self.browser.emulate(width, scheme)
            pathlib.Path(folder, f'{self.name}-{title}.png').write_bytes(self.browser.screenshot())


class Sqlite(test_new.Installed):
    def test_the_project_is_short_passes_its_test_and_runs(self):
        self.make_project('web-shop --template chat')
        self.assertLessEqual(test_new.lines_of_c(self.folder), 200)
        self.assertIn('all tests passed', self.shell('make test'))
        self.env['CFLAGS'] = '-g'
        port = reserve_port()
        self.make_run(f'--set web_shop.listen={port}', 'listener')
        self.assertIn('<title>web_shop</title>', self.shell(f'curl -sf --noproxy "*" 127.0.0.1:{port}'))
        block = re.findall(r'^```console\n(.*?)^```', (self.folder / 'README.md').read_text(), re.S | re.M)[1]
        self.assertIn('--proxy listener', block)
        for command, expected in re.findall(r'^\$ (.*)\n(.*)', block.replace('8080', str(port)), re.M):
            self.assertIn(expected, self.shell(command))


class Browser(test_new.Installed):
    def start_cluster(self):
        self.make_project('web-shop --template chat')
        ports = reserve_port(), reserve_port()
        self.env |= {'PORT1': str(ports[0]), 'PORT2': str(ports[1]), 'CFLAGS': '-g', 'GUARDED': os.environ.get('GUARDED', '0')}
        self.cluster, _ = self.start('make cluster', lambda _: all(map(is_listening, ports)))
        return ports

    def check_conversation(self, ann, bob):
        self.assertIn('web_shop2', bob.browser.evaluate('document.getElementById("status").textContent'))
        ann.say('Hello from the first node 👋')
        bob.messages(1)
        bob.say('Hello from the second one!')
        expected = [['Ann', 'Hello from the first node 👋'], ['Bob', 'Hello from the second one!'], ['Bob', MARKUP]]
        self.assertEqual(bob.say(MARKUP), expected)
        self.assertEqual(ann.messages(3), expected)
        self.assertEqual(ann.browser.evaluate('[document.title, document.querySelectorAll("li p *").length]'), ['web_shop', 0])
        self.assertEqual(ann.browser.evaluate('document.cookie'), '')

    def check_upgrade(self, users):
        """The commands are those of the README, and both users write meanwhile. The new version also has a new column."""
        block = re.search(r'^```console\n(.*?)^```', (self.folder / 'README.md').read_text(), re.S | re.M)[1]
        self.shell('''sed -i 's/number))"}/&, {2, .sql = "ALTER TABLE messages ADD COLUMN liked BOOLEAN"}/' src/application.c''')
        for command, expected in re.findall(r'^\$ (.*)\n((?:[^$].*\n)*)', block, re.M):
            if command.startswith('engset upgrade'):
                for user in users:
                    user.browser.evaluate(WRITE)
                    user.wait_for('count > 3')
            output = self.shell(command)
            self.assertIn(expected, output)
            if command.startswith('engset upgrade'):
                self.assertEqual(set(re.findall(r'(\w+)@\S+ +socket_server +1 process +state converted', output)), {'web_shop1', 'web_shop2'}, output)
        counts = [user.browser.evaluate('clearInterval(writer), count') for user in users]
        seen = [user.messages(3 + sum(counts)) for user in users]
        self.assertEqual(seen[0], seen[1])
        for user, count in zip(users, counts):
            self.assertEqual([text for author, text in seen[0][3:] if author == user.name], [f'number {n + 1}' for n in range(count)])
            self.assertEqual(user.browser.evaluate('closes'), 0)
        self.assertIn('migration 2 is done', self.cluster.log())

    def check_kill(self, ann, bob):
        """Bob's browser stays away until Ann has written, however soon his node is back."""
        bob.browser.call('Network.enable')
        bob.browser.call('Network.setBlockedURLs', urls=['*/rooms'])
        os.kill(int((self.folder / 'build/node2.pid').read_text()), signal.SIGKILL)
        bob.wait_for('closes > 0')
        ann.say('Are you still there?')
        bob.photograph('away')
        bob.browser.call('Network.setBlockedURLs', urls=[])
        bob.wait_for_connection()
        history = ann.messages(0)
        self.assertEqual(bob.messages(len(history)), history)
        history = bob.say('Yes. My node was killed, and I have missed nothing.')
        self.assertEqual(ann.messages(len(history)), history)
        self.assertEqual(ann.browser.evaluate('closes'), 0)
        bob.browser.evaluate('window.isOld = true; location.reload()')
        bob.wait_for('!window.isOld')
        self.assertEqual(bob.messages(len(history)), history)

    def test_two_users_on_two_nodes_chat_through_an_upgrade_and_a_kill(self):
        ann, bob = (User(self, name, port) for name, port in zip(('Ann', 'Bob'), self.start_cluster()))
        self.check_conversation(ann, bob)
        ann.photograph('talk')
        bob.photograph('phone', 400, 'dark')
        self.check_upgrade((ann, bob))
        self.check_kill(ann, bob)
        bob.photograph('back', scheme='dark')
        ann.submit('join', 'tea')
        ann.wait_for('document.querySelector("#status.online") && document.getElementById("room").textContent == "# tea"')
        self.assertEqual(ann.say('A room of its own'), [['Ann', 'A room of its own']])
        ann.browser.evaluate('document.getElementById("logout").click()')
        ann.wait_for('document.querySelector("#login:not([hidden])") !== null')


if __name__ == '__main__':
    is_browser = sys.argv[1].startswith('Browser')
    missing = [tool for tool in ('make', 'pkg-config', 'chromium' if is_browser else 'curl') if not shutil.which(tool)]
    if is_browser and not postgres.INITDB:
        missing.append('PostgreSQL')
    if missing:
        runner.skip(f'{missing[0]} is not installed')
    runner.main()
