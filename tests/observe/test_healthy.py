"""test_healthy.py BUILD [RUNS] - `engset doctor` finds nothing in the examples and templates while clients use them.

A machine with other work may starve a program, and then a finding about that is true. So without RUNS the clients
then slow down, and the test waits for two runs with status 0. Any other finding fails it. With RUNS each run must give status 0."""
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import socket
import subprocess
import sys
import tempfile
import threading

import support
import os_process
import runner
from nodes import environment_of, put_version
from os_process import Child
from ports import reserve_port

BUILD = pathlib.Path(sys.argv[1]).resolve()
RUNS = int(sys.argv[2]) if sys.argv[2:] else None
ENGSET = BUILD / 'src/cli/engset'
OF_STARVATION = support.OF_DELAY | {'spinning', 'backlog', 'pool'}
CLIENTS, REQUESTS_A_CONNECTION = 4, 10
PAUSE_S, STARVED_PAUSE_S = 0.04, 0.2


def get(path):
    return lambda _: f'GET {path} HTTP/1.1\r\nHost: test\r\n\r\n'


def item(number):
    body = f'{{"name": "tea {number}", "price": 3}}'
    return get('/health')(0) if number % 4 else f'POST /items HTTP/1.1\r\nHost: test\r\nContent-Length: {len(body)}\r\n\r\n{body}'


# The request with a number, and how its answer begins. Each key of kv and each account is a new one.
PROGRAMS = {
    'kv': (lambda number: f'*2\r\n$4\r\nINCR\r\n$9\r\n{number:09}\r\n', b':1'),
    'accounts': (lambda number: f'add user{number} 1 1\n', b'ok 1'),
    'greeter': (get('/'), b'HTTP/1.1 200'),
    'http_hello': (get('/'), b'HTTP/1.1 200'),
    'tcp': (lambda _: 'ADD 0\n', b'OK'),
    'http': (item, b'HTTP/1.1 20'),
    'server': (None, None),
}


class Program(contextlib.ExitStack):
    def __init__(self, name):
        super().__init__()
        self.name, self.numbers, self.ends = name, itertools.count(), threading.Event()
        self.pause_s = PAUSE_S
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.port = reserve_port()
        self.env = {**environment_of(self.home), 'ES_LOG_LEVEL': 'warning', 'PKG_CONFIG_PATH': str(BUILD / 'meson-uninstalled')}

    def run(self, *command, status=0):
        return os_process.run(*command, status=status, cwd=self.home, env=self.env, stderr=None, timeout=300)

    def build(self):
        """Returns the command that starts the program."""
        address = f'"127.0.0.1:{self.port}"'
        if self.name == 'accounts':
            return [BUILD / 'examples/accounts/accounts', '--set', f'bank.listen={address}']
        if self.name == 'greeter':
            return [BUILD / 'examples/deploy/greeter', '--set', f'greeter.port={address}']
        if self.name == 'http_hello':
            return [BUILD / 'examples/http_hello', str(self.port)]
        if self.name == 'kv':
            put_version(self.home / 'release/1', BUILD / 'examples/kv/single_1.so', 'kv.so')
            return [ENGSET, 'run', 'release', '--set', f'kv.listen={address}']
        self.run(ENGSET, 'new', 'shop', '--template', self.name)
        self.run('make', '-C', 'shop', 'release', 'CFLAGS=-O0')
        options = ['--name', 'shop'] if self.name == 'server' else ['--set', f'shop.listen={address}']
        return [ENGSET, 'run', 'shop/build/release', *options]

    def converse(self):
        """False: the program has refused a request."""
        request, answer = PROGRAMS[self.name]
        if not request:
            self.ends.wait(2)
            next(self.numbers)
            return self.run(ENGSET, 'call', 'shop', 'counter', '{add, 0}', status=None).returncode == 0
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection(('127.0.0.1', self.port), support.PATIENCE_S) as peer:
            for _ in range(1 if answer.startswith(b'HTTP') else REQUESTS_A_CONNECTION):
                self.ends.wait(self.pause_s)
                peer.sendall(request(next(self.numbers)).encode())
                if not peer.recv(65536).startswith(answer):
                    return False
            return True
        return False

    def load(self, is_served):
        while not self.ends.is_set():
            if self.converse():
                is_served.set()

    def is_found_healthy(self, node):
        done = self.run(ENGSET, 'doctor', str(node.pid), '--json', '--timeout', '60s', status=None)
        reply = json.loads(done.stdout)
        for key in 'findings', 'notes':
            for each in reply[key]:
                print(f'{self.name}: {key}: {each["kind"]}: {each["text"]}')
        for finding in reply['findings']:
            assert not RUNS and finding['kind'] in OF_STARVATION, (self.name, finding)
            self.pause_s = STARVED_PAUSE_S
        assert done.returncode == bool(reply['findings']), done
        return done.returncode == 0

    def examine(self):
        node = self.enter_context(Child(*self.build(), cwd=self.home, env=self.env, stdout=subprocess.DEVNULL))
        node.soon(self.converse)
        pool = self.enter_context(concurrent.futures.ThreadPoolExecutor(CLIENTS))
        self.callback(self.ends.set)
        served = [threading.Event() for _ in range(CLIENTS)]
        clients = [pool.submit(self.load, event) for event in served]
        for _ in range(RUNS or 2):
            support.soon(lambda: self.is_found_healthy(node))
        are_served = all(event.wait(support.PATIENCE_S) for event in served)
        self.ends.set()
        for client in clients:
            client.result()
        assert are_served, f'{self.name} refuses a client'
        print(f'{self.name}: healthy during {next(self.numbers)} requests')


def check(name):
    with Program(name) as program:
        program.examine()


os.umask(0o022)
with concurrent.futures.ThreadPoolExecutor(len(PROGRAMS)) as programs:
    list(programs.map(check, runner.chosen(PROGRAMS)))
