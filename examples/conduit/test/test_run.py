#!/usr/bin/env python3
"""test_run.py BUILD - builds a copy of Conduit with its Makefile: `make test` on both databases, and the README's commands."""
import base64
import hmac
import http.client
import json
import os
import pathlib
import re
import shutil
import sys
import tempfile
import unittest

SOURCE = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(SOURCE.parents[1] / 'tests/support'))
import os_process
import postgres
import runner
from nodes import environment_of
from os_process import Child
from ports import reserve_port

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
LIMIT_S = 240


def encode(data):
    return base64.urlsafe_b64encode(data).decode().rstrip('=')


class Conduit(unittest.TestCase):
    def setUp(self):
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.folder = shutil.copytree(SOURCE, home / 'conduit', ignore=shutil.ignore_patterns('build', 'conduit.db*', 'token.key'))
        self.env = environment_of(home) | {'PATH': f'{BUILD}/src/cli:{os.environ["PATH"]}', 'PKG_CONFIG_PATH': str(BUILD / 'meson-uninstalled'),
                                           'CFLAGS': '-g -Wall -Wextra -Wno-unused-parameter -Werror', 'no_proxy': '*'}
        self.port = reserve_port()

    def shell(self, command, status=0):
        result = os_process.run(f'exec 2>&1; {command}', shell=True, status=None, cwd=self.folder, env=self.env, timeout=LIMIT_S)
        self.assertEqual(result.returncode, status, f'{command}\n{result.stdout}')
        return result.stdout

    def test_make_test_passes_on_both_databases(self):
        self.assertIn('all tests passed', self.shell('make test'))
        if not postgres.INITDB:
            self.skipTest('PostgreSQL is not installed')
        with postgres.Server() as server:
            self.assertIn('all tests passed', self.shell(f'make test DATABASE={server.uri}'))

    def status_with(self, claims, key):
        """Signs a token as RFC 7519 says, and returns the status of a request with it."""
        content = encode(b'{"alg":"HS256"}') + '.' + encode(json.dumps(claims).encode())
        token = content + '.' + encode(hmac.digest(key, content.encode(), 'sha256'))
        client = http.client.HTTPConnection('127.0.0.1', self.port, LIMIT_S)
        self.addCleanup(client.close)
        client.request('GET', '/api/user', headers={'Authorization': f'Token {token}'})
        with client.getresponse() as response:
            return response.status

    def check_tokens(self):
        key = (self.folder / 'token.key').read_bytes().strip()
        claims = json.loads(base64.urlsafe_b64decode(self.env['TOKEN'].split('.')[1] + '=='))
        self.assertEqual(self.status_with(claims, key), 200)
        self.assertEqual(self.status_with(claims, b''), 401)
        self.assertEqual(self.status_with(claims | {'exp': 1}, key), 401)
        self.assertEqual(self.status_with(claims | {'sub': '2'}, key), 401)

    def test_the_readme_holds(self):
        arguments = f'ARGS=--set conduit.listen={self.port} --set conduit.request_ms={LIMIT_S}000'
        node = self.enterContext(Child('make', 'run', arguments, cwd=self.folder, env=self.env, log=True, start_new_session=True))
        self.addCleanup(self.shell, 'engset stop conduit')  # the node is a child of make
        node.soon(lambda: 'takes commands' in node.log() and 'serves' in node.log(), LIMIT_S)
        self.assertEqual((self.folder / 'token.key').stat().st_mode & 0o777, 0o600)

        blocks = ''.join(re.findall(r'^```console\n(.*?)^```', (SOURCE / 'README.md').read_text(), re.S | re.M))
        self.assertIn('$ engset upgrade', blocks)
        for command, expected in re.findall(r'^\$ (.*)\n(.*)', blocks.replace('8080', str(self.port)), re.M):
            output = self.shell(command)
            self.assertRegex(output, '.*'.join(map(re.escape, expected.split('...'))))
            if '/api/users' in command:
                self.env['TOKEN'] = json.loads(output)['user']['token']
        self.check_tokens()

        self.shell('mkdir other && cp -r build/release/1 other')
        for option in '', '--set conduit.token_key=short':
            self.assertIn('token_key needs at least 32', self.shell(f'engset run other --no-cluster {option}', 1))


if __name__ == '__main__':
    os.umask(0o022)
    runner.need('make', 'pkg-config', 'curl')
    runner.main()
