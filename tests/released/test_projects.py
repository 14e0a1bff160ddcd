#!/usr/bin/env python3
"""test_projects.py BUILD TEMPLATE... - a project from `engset new` of an earlier release passes its tests with this build.

Then it adopts the installed rules and the library's handlers, as docs/how-to/web-service.md describes, and upgrades while it runs."""
import http.client
import os
import pathlib
import re
import runpy
import shutil
import sys
import tempfile

import releases  # it sets the path of the next modules
import nodes
import os_process
import runner
from ports import is_listening, reserve_port

TODAY = releases.Engset.built(pathlib.Path(sys.argv[1]).resolve())
VERSIONS = '0.6.0', '0.7.0'
LIMIT_S = 900
PROXY_ID = 'an-ID-from-the-proxy'


def generate(source, template, directory):
    """Writes what that release's `engset new my_app` writes. Its own script lists the files, so the release need not be built."""
    script = runpy.run_path(source / 'src/cli/new/embed.py')
    for path, parts in script['TEMPLATES'][template].items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_bytes(b'\n'.join((script['FOLDER'] / part).read_bytes() for part in parts))


class Project:
    def __init__(self, source, template, home):
        self.template, self.directory, self.port = template, home / 'project', reserve_port()
        generate(source, template, self.directory)
        self.routes = self.directory / 'src/routes.c'
        self.env = nodes.environment_of(home) | TODAY.env | {'PATH': f'{TODAY.command.parent}:{os.environ["PATH"]}', 'CFLAGS': '-g'}

    def run(self, *command):
        return os_process.output(*command, cwd=self.directory, env=self.env, timeout=LIMIT_S)

    def test_and_release(self):
        assert 'passed' in self.run('make', 'test', 'release', 'SEEDS=1')

    def adopt(self):
        self.run('engset', 'new', '../my_app', '--template', self.template)
        shutil.copy(self.directory / '../my_app/Makefile', self.directory)
        if not self.routes.exists():
            return
        (self.directory / 'src/request_id.c').unlink(missing_ok=True)
        text = re.sub(r'\.before = request_identify,', '', self.routes.read_text())
        text = re.sub(r'^static void (live|metrics)_get\(.*?^}\n', '', text, flags=re.S | re.M)
        text = re.sub(r'\b(live|metrics)_get\b', r'es_http_\1', text)
        self.routes.write_text(text.replace('ES_HTTP(web,', 'ES_HTTP(web, .before = es_http_identify,'))

    def check_requests(self, client, is_adopted):
        """`client` stays connected, since it cannot reopen its connection."""
        for path, status in ('/live', 204), ('/metrics', 200):
            client.request('GET', path, headers={'X-Request-Id': PROXY_ID})
            response = client.getresponse()
            response.read()
            assert response.status == status, (path, response.status)
            assert (response.headers['X-Request-Id'] == PROXY_ID) == is_adopted, response.headers

    def check(self):
        self.test_and_release()
        self.adopt()
        self.test_and_release()
        settings = [] if self.template == 'server' else ['--set', f'my_app.listen={self.port}']
        if self.template in ('http', 'entities'):
            settings += ['--set', f'my_app.request_ms={LIMIT_S * 1000}']
        with os_process.Child(TODAY.command, 'run', 'build/release', '--version', 1, '--name', 'my_app', *settings,
                              cwd=self.directory, env=self.env, log=True) as node:
            node.soon(lambda: 'takes commands' in node.log() and (self.directory / 'build/release/record').exists())
            client = http.client.HTTPConnection('127.0.0.1', self.port, LIMIT_S)
            client.auto_open = False
            if self.routes.exists():
                node.soon(lambda: is_listening(self.port))
                client.connect()
                self.check_requests(client, False)
            for subcommand, version in ('upgrade', 2), ('rollback', 1):
                output = self.run('engset', subcommand, 'my_app', 2)
                assert f'version {version} runs' in output, output
                if self.routes.exists():
                    self.check_requests(client, version == 2)
            client.close()


def main():
    runner.need('make', 'pkg-config')
    if not TODAY.flags(['jansson', *(['libcurl'] if 'entities' in sys.argv else [])]):
        runner.skip('a library of the templates is not installed')
    os.umask(0o022)
    for version in VERSIONS:
        with tempfile.TemporaryDirectory() as name:
            source = pathlib.Path(name, 'source')
            releases.extract(version, source, 'src/cli/new')
            for template in sys.argv[2:]:
                print(f'the template {template} of {version}', flush=True)
                Project(source, template, pathlib.Path(tempfile.mkdtemp(dir=name))).check()


if __name__ == '__main__':
    main()
