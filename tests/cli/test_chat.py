#!/usr/bin/env python3
"""test_chat.py BUILD ELIXIR CLASS - the template chat of `engset new`: its own test, and two nodes with browsers or a crowd.

The first two arguments are those of test_new.py. With ES_SCREENSHOTS=FOLDER it keeps pictures of the pages.
With ES_ROUNDS_DIVISOR=1 the crowd has 10,000 users, and writes for two minutes."""
import asyncio
import json
import os
import pathlib
import re
import resource
import shutil
import signal
import sys
import time

import test_new
from test_new import LIMIT_S

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / folder) for folder in ('support', 'dashboard')]
import postgres
import runner
from chromium import Chromium
from ports import is_listening, reserve_port
from waiting import soon

setUpModule = test_new.setUpModule
IS_LONG = os.environ.get('ES_ROUNDS_DIVISOR') == '1'
USERS, DURATION_S, ROUND_S = (10000, 120, 3) if IS_LONG else (100, 0, 0)
WRITERS, CONCURRENT_JOINS = 10, 20
PAGE_MESSAGES = 50
TEXT, CLOSE, PING, PONG = 1, 8, 9, 10
HANDSHAKE = f'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: {"A" * 22}==\r\n'
IS_CONFIRMED = '!document.querySelector("#outbox div")'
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

WRITE = f'window.count = 0; window.writer = setInterval(() => {IS_CONFIRMED} && submit("send", "number " + ++count), 50)'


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
        self.wait_for(IS_CONFIRMED)
        return self.messages(count + 1)

    def photograph(self, title, width=1100, scheme='light'):
        if folder := os.environ.get('ES_SCREENSHOTS'):
            self.browser.emulate(width, scheme)
            pathlib.Path(folder, f'{self.name}-{title}.png').write_bytes(self.browser.screenshot())


class Member:
    """A user without a browser. All members share `history`, and each checks its messages against it."""

    def __init__(self, history):
        self.history, self.count, self.confirmed, self.cookie = history, 0, 0, ''
        self.has_progress = asyncio.Event()

    async def request(self, port, line, status, headers='', body=''):
        """Returns the response's head and the connection. It repeats a request that the server sheds or that times out, as the page does."""
        while True:
            reader, writer = await asyncio.open_connection('127.0.0.1', port)
            writer.write(f'{line} HTTP/1.1\r\nHost: a\r\nCookie: {self.cookie}\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}'.encode())
            head = (await reader.readuntil(b'\r\n\r\n')).decode()
            if not head.startswith(('HTTP/1.1 503', 'HTTP/1.1 504')):
                assert head.startswith(f'HTTP/1.1 {status}'), head
                return head, reader, writer
            writer.close()

    async def post(self, port, path, form=''):
        head, _, writer = await self.request(port, f'POST {path}', 204, 'Content-Type: application/x-www-form-urlencoded\r\n', form)
        writer.close()
        return head

    async def join(self, port, name):
        self.cookie = re.search(r'web_shop=\w+', await self.post(port, '/login', f'name={name}'))[0]
        _, self.reader, self.writer = await self.request(port, 'GET /rooms/lobby?after=0', 101, HANDSHAKE)
        self.reading = asyncio.create_task(self.read())
        self.reading.add_done_callback(lambda _: self.has_progress.set())

    def send(self, opcode, payload):
        self.writer.write(bytes([0x80 | opcode, 0x80 | len(payload), 0, 0, 0, 0]) + payload)

    async def read(self):
        """Returns the close code."""
        try:
            while True:
                first, size = await self.reader.readexactly(2)
                if size == 126:
                    size = int.from_bytes(await self.reader.readexactly(2), 'big')
                opcode, payload = first & 15, await self.reader.readexactly(size)
                if opcode == CLOSE:
                    return int.from_bytes(payload[:2], 'big')
                if opcode == PING:
                    self.send(PONG, payload)
                else:
                    self.receive(payload)
        finally:
            self.writer.close()

    def receive(self, payload):
        if payload == b'{"stored":true}':
            self.confirmed += 1
            return
        if self.count == len(self.history):
            assert json.loads(payload).get('number') == self.count + 1, (self.count, payload)
            self.history.append(payload)
        assert payload == self.history[self.count], (self.count, payload)
        self.count += 1
        self.has_progress.set()

    async def wait_for(self, count):
        while self.count < count:
            assert not self.reading.done(), f'a socket was closed with {self.reading.result()}'
            self.has_progress.clear()
            await self.has_progress.wait()


class Sqlite(test_new.Installed):
    def test_the_project_passes_its_test_and_runs(self):
        self.make_project('web-shop --template chat')
        self.assertIn('all tests passed', self.shell('make test'))
        plan = self.shell('make --dry-run --what-if=page/chat.css --old-file=build/test-guarded.objects/compile')
        self.assertEqual(re.findall(r' -c -o \S+ (\S+)', plan), ['src/routes.c'])
        self.assertIn('chat.css', self.shell('mv page/chat.css . && ! make && mv chat.css page'))
        self.env['CFLAGS'] = '-g'
        port = reserve_port()
        self.make_run(f'--set web_shop.listen={port}', 'listener')
        response = self.shell(f'curl -sfi --noproxy "*" 127.0.0.1:{port}')
        self.assertIn('<title>web_shop</title>', response)
        self.assertRegex(response, 'X-Request-Id: [0-9a-f]{32}')
        block = re.findall(r'^```console\n(.*?)^```', (self.folder / 'README.md').read_text(), re.S | re.M)[1]
        self.assertIn('--canary', block)
        for command, expected in re.findall(r'^\$ (.*)\n(.*)', block.replace('8080', str(port)), re.M):
            self.assertIn(expected, self.shell(command))


class Cluster(test_new.Installed):
    def start_cluster(self):
        self.make_project('web-shop --template chat')
        ports = reserve_port(), reserve_port()
        self.env |= {'PORT1': str(ports[0]), 'PORT2': str(ports[1]), 'CFLAGS': '-g', 'GUARDED': os.environ.get('GUARDED', '0')}
        self.cluster, _ = self.start('make cluster', lambda _: all(map(is_listening, ports)))
        return ports


class Crowd(Cluster):
    async def join_all(self, ports):
        waiting = enumerate(self.members)

        async def join():
            for index, member in waiting:
                await member.join(ports[index % 2], index)
        await asyncio.gather(*(join() for _ in range(CONCURRENT_JOINS)))

    async def write_round(self):
        """The writers send one message each, concurrently. Returns when all members have them."""
        began = time.monotonic()
        for member in self.members[:WRITERS]:
            member.send(TEXT, str(len(self.rounds_s)).encode())
        for member in self.members:
            await member.wait_for(WRITERS * (len(self.rounds_s) + 1))
        self.rounds_s.append(time.monotonic() - began)

    async def write_for(self, duration_s):
        deadline = time.monotonic() + duration_s
        await self.write_round()
        while time.monotonic() < deadline:
            await asyncio.gather(self.write_round(), asyncio.sleep(ROUND_S))

    async def write_through(self, command):
        output = asyncio.create_task(asyncio.to_thread(self.shell, command))
        while not output.done():
            await self.write_round()
        return output.result()

    async def chat(self, ports, upgrade):
        began = time.monotonic()
        await self.join_all(ports)
        print(f'{USERS} users have logged in and joined in {time.monotonic() - began:.1f} s')
        await self.write_for(DURATION_S / 2)
        output = await self.write_through(upgrade)
        converted = re.findall(r'socket_server +([\d,]+) processes +state converted', output)
        self.assertEqual({int(count.replace(',', '')) for count in converted}, {USERS // 2}, output)
        await self.write_for(DURATION_S / 2)

        # The last member's socket is on the second node.
        leaver = self.members.pop()
        await leaver.post(ports[0], '/logout')
        self.assertEqual(await leaver.reading, 1008)
        await self.write_round()

    def test_all_users_on_two_nodes_get_each_message_in_order_through_an_upgrade(self):
        _, limit = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
        ports = self.start_cluster()
        block = re.search(r'^```console\n(.*?)^```', (self.folder / 'README.md').read_text(), re.S | re.M)[1]
        *build, upgrade, promote = re.findall(r'^\$ (.*)', block, re.M)
        self.shell(' && '.join(build))
        self.cluster.soon(lambda: 'web_shop2@' in self.attempt(f'{upgrade} --dry-run').stdout, LIMIT_S)

        history = []
        self.members, self.rounds_s = [Member(history) for _ in range(USERS)], []
        try:
            asyncio.run(asyncio.wait_for(self.chat(ports, f'{upgrade} && {promote}'), DURATION_S + 2 * LIMIT_S))
        finally:
            print(self.cluster.log()[-4000:])
        messages, rounds = list(map(json.loads, history)), len(self.rounds_s)
        for index, member in enumerate(self.members[:WRITERS]):
            self.assertEqual([int(message['text']) for message in messages if message['author'] == str(index)], list(range(rounds)))
            self.assertEqual(member.confirmed, rounds)
        print(f'{len(messages)} messages; a round of {WRITERS} reaches all users in {sorted(self.rounds_s)[rounds // 2]:.2f} s (median), '
              f'and at most in {max(self.rounds_s):.2f} s')


class Browser(Cluster):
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

    def check_paging(self, ann, bob):
        history = ann.messages(0)
        while len(history) <= PAGE_MESSAGES:
            history = ann.say('More')
        bob.browser.evaluate('window.isOld = true; location.reload()')
        bob.wait_for('!window.isOld')
        for count in range(PAGE_MESSAGES, len(history), PAGE_MESSAGES):
            self.assertEqual(bob.messages(count), history[-count:])
            bob.browser.evaluate('document.getElementById("older").click()')
        bob.wait_for('document.getElementById("older").hidden')
        self.assertEqual(bob.messages(len(history)), history)

    def test_two_users_on_two_nodes_chat_through_an_upgrade_and_a_kill(self):
        ann, bob = (User(self, name, port) for name, port in zip(('Ann', 'Bob'), self.start_cluster()))
        self.check_conversation(ann, bob)
        ann.photograph('talk')
        bob.photograph('phone', 400, 'dark')
        self.check_upgrade((ann, bob))
        self.check_kill(ann, bob)
        bob.photograph('back', scheme='dark')
        self.check_paging(ann, bob)
        ann.submit('join', 'tea')
        ann.wait_for('document.querySelector("#status.online") && document.getElementById("room").textContent == "# tea"')
        self.assertEqual(ann.say('A room of its own'), [['Ann', 'A room of its own']])
        ann.browser.evaluate('document.getElementById("logout").click()')
        ann.wait_for('document.querySelector("#login:not([hidden])") !== null')


if __name__ == '__main__':
    is_browser = sys.argv[1].startswith('Browser')
    missing = [tool for tool in ('make', 'pkg-config', 'chromium' if is_browser else 'curl') if not shutil.which(tool)]
    if not sys.argv[1].startswith('Sqlite') and not postgres.INITDB:
        missing.append('PostgreSQL')
    if missing:
        runner.skip(f'{missing[0]} is not installed')
    runner.main()
