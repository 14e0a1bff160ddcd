"""shop.py - builds the template http of some Engset with the routes of routes.c, and runs its nodes."""
import contextlib
import os
import pathlib
import re
import resource
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parents[1] / 'support'), str(HERE.parents[1] / 'released')]
import nodes
import os_process
import postgres
import runner
from ports import is_listening, reserve_port

CLERK = '{.id = "clerk", ES_START(clerk_server, .name = "clerk")}, '
BACKEND_RESPONSE = b'HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n'


def prepare():
    """Skips the test without its packages. Raises the limit of descriptors, since each hung request holds two."""
    if os_process.run('pkg-config', '--exists', 'libcurl', 'jansson', 'libpq', status=None).returncode:
        runner.skip('libcurl, jansson or libpq is not installed')
    if not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    os.umask(0o022)


class Shop:
    """A project in the new directory `parent`. `engset` is a releases.Engset. `edits` maps old to new text of the template's routes.c."""

    def __init__(self, engset, parent, edits=None):
        self.engset, self.directory = engset, parent / 'shop'
        parent.mkdir()
        env = os.environ | engset.env
        os_process.run(engset.command, 'new', 'shop', '--template', 'http', cwd=parent, env=env)
        code = (HERE / 'routes.c').read_text()
        rows = ''.join(f'{{"GET /{name}", {name}_get}}, ' for name in re.findall(r'void (\w+)_get\(', code))
        self.edit('src/routes.c', 'ES_ROUTES(', 'ES_ROUTES(' + rows)
        self.edit('src/routes.c', 'ES_HTTP(', code + 'ES_HTTP(')
        self.edit('src/application.c', 'ES_SUPERVISOR(', 'extern const es_behaviour clerk_server;\nES_SUPERVISOR(')
        self.edit('src/application.c', 'ES_CHILDREN(', 'ES_CHILDREN(' + CLERK)
        self.edit('Makefile', 'LIBRARIES = ', 'LIBRARIES = libcurl ')
        for old, new in (edits or {}).items():
            self.edit('src/routes.c', old, new)
        os_process.run('make', 'release', 'VERSION=1', cwd=self.directory, env=env | {'MAKEFLAGS': ''})

    def edit(self, name, old, new):
        file = self.directory / name
        text = file.read_text()
        assert text.count(old) == 1, f'{name} of the template does not have "{old}" exactly once'
        file.write_text(text.replace(old, new))

    @contextlib.contextmanager
    def run(self, request_ms, has_postgres):
        """Yields a new node, whose attribute `port` is that of its listener."""
        with contextlib.ExitStack() as stack:
            home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            shutil.copytree(self.directory / 'build/release', home / 'release')
            port = reserve_port()
            settings = [f'--set=shop.listen={port}', f'--set=shop.request_ms={request_ms}']
            if has_postgres:
                settings.append(f'--set=shop.database="{stack.enter_context(postgres.Server()).uri}"')
            env = nodes.environment_of(home) | self.engset.env | {'ES_START_EPMD': '0'}
            node = stack.enter_context(os_process.Child(self.engset.command, 'run', 'release', *settings,
                                                        cwd=home, env=env, stdin=subprocess.DEVNULL, log=True))
            node.soon(lambda: is_listening(port))
            node.port = port
            yield node
