#!/usr/bin/env python3
"""test_projects.py BUILD TEMPLATE - a project that the last release has made, compiled and run starts on this build.

After the command in CHANGELOG.md it passes its own tests. The running node then upgrades to it, and rolls back."""
import http.client
import pathlib
import re
import shutil
import signal
import socket
import sys

import releases  # it sets the path of the next modules
import nodes
import os_process
import runner
from ports import is_listening, reserve_port

BUILD, TEMPLATE = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2]
LIMIT_S = 900
# What the last release stores, and the request that finds it again.
WRITES = {
    'http': ('POST', '/items', '{"name": "tea", "price": 3}', '/items'),
    'entities': ('PUT', '/orders/a', '{"item": "tea", "cents": 300}', '/orders/a'),
}


def changelog_command():
    section = (releases.ROOT / 'CHANGELOG.md').read_text().split(f'\n### Upgrade from {releases.VERSION}\n')[1]
    return re.search(r'^```sh\n(sed .*?)^```', section, re.S | re.M)[1]


class Project(nodes.NodeCase):
    patience_s = LIMIT_S

    def setUp(self):
        super().setUp()
        self.release = releases.Engset.installed(releases.install(BUILD))
        self.today = releases.Engset.installed_from(BUILD, self.home / 'today')
        self.directory, self.port, self.plain_env = self.home / 'my_app', reserve_port(), self.env
        self.versions = ('0.1.0', '0.2.0') if TEMPLATE == 'elixir' else ('1', '2')

    def use(self, engset):
        self.ENGSET = engset.command
        self.env = self.plain_env | engset.env | {'PATH': f'{engset.command.parent}:{self.plain_env["PATH"]}', 'CFLAGS': '-g',
                                                  'LDFLAGS': '-Wl,--enable-new-dtags'}  # LD_LIBRARY_PATH chooses the release

    def shell(self, command):
        return os_process.output('sh', '-ec', command, cwd=self.directory, env=self.env, timeout=LIMIT_S)

    def add_version(self, version):
        if TEMPLATE != 'elixir':
            self.shell(f'make release VERSION={version}')
            return
        self.shell(f'sed -i \'s/version: ".*"/version: "{version}"/\' mix.exs; mix compile')
        built, = self.directory.glob(f'_build/dev/lib/my_app/priv/**/{version}/SHA256SUMS')
        shutil.copytree(built.parent, self.directory / 'build/release' / version)

    def start(self, engset):
        settings = ['--set', f'my_app.listen={self.port}'] if TEMPLATE not in ('server', 'elixir') else []
        if TEMPLATE in WRITES:
            settings += ['--set', f'my_app.request_ms={LIMIT_S * 1000}']
        node = self.run_release('build/release', '--name', 'my_app', *settings, version=self.versions[0], cwd=self.directory)
        if settings:
            node.soon(lambda: is_listening(self.port))
        loaded = set(re.findall(r'/\S*/libengset[-a-z]*\.so\S*', pathlib.Path(f'/proc/{node.pid}/maps').read_text()))
        self.assertLessEqual({pathlib.Path(file).parent for file in loaded}, set(engset.libraries))
        return node

    def connect(self):
        """The client stays connected, since it cannot reopen its connection."""
        if TEMPLATE in ('server', 'elixir'):
            return None
        if TEMPLATE == 'tcp':
            return self.enterContext(socket.create_connection(('127.0.0.1', self.port), LIMIT_S).makefile('rw'))
        client = http.client.HTTPConnection('127.0.0.1', self.port, LIMIT_S)
        self.addCleanup(client.close)
        client.auto_open = False
        client.connect()
        return client

    def request(self, client, method, path, body=None):
        client.request(method, path, body)
        response = client.getresponse()
        text = response.read().decode()
        self.assertLess(response.status, 300, text + self.log())
        return text

    def check_service(self, client, count):
        """A counter gets one more, and then has `count`."""
        if TEMPLATE in ('server', 'elixir'):
            self.assertRegex(self.engset('call', 'my_app', 'counter', '{add, 1}'), rf'\b{count}\b')
        elif TEMPLATE == 'tcp':
            print('ADD 1', file=client, flush=True)
            self.assertEqual(client.readline().strip(), f'OK {count}')
        elif TEMPLATE in WRITES:
            self.assertIn('tea', self.request(client, 'GET', WRITES[TEMPLATE][3]))
        else:
            self.assertIn('<html', self.request(client, 'GET', '/'))

    def test_it_starts_upgrades_and_rolls_back(self):
        old, new = self.versions
        self.use(self.release)
        self.engset('new', 'my_app', '--template', TEMPLATE)
        self.add_version(old)
        node = self.start(self.release)
        if TEMPLATE in WRITES:
            self.request(self.connect(), *WRITES[TEMPLATE][:3])
        self.assertEqual(node.stop(signal.SIGTERM), 0, self.log())

        self.use(self.today)
        self.start(self.today)
        client = self.connect()
        self.check_service(client, 1)

        self.shell(changelog_command())
        self.assertRegex(self.shell('make test SEEDS=1'), 'passed|0 failures')
        self.add_version(new)
        self.assertIn(f'version {new} runs', self.engset('upgrade', 'my_app', new))
        self.check_service(client, 2)
        self.assertIn(f'version {old} runs', self.engset('rollback', 'my_app', new))
        self.check_service(client, 3)


if __name__ == '__main__':
    runner.need('make', 'pkg-config', *(['mix'] if TEMPLATE == 'elixir' else []))
    if not releases.Engset.built(BUILD).flags(['jansson', *(['libcurl'] if TEMPLATE == 'entities' else [])]):
        runner.skip('a library of the templates is not installed')
    runner.main([])
