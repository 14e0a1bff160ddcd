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
    """A project in the new directory `parent`. `engset` is a releases.Engset. `fields` maps ES_HTTP or ES_SQL to the fields to set there."""

    def __init__(self, engset, parent, fields=None):
        self.engset, self.directory = engset, parent / 'shop'
        parent.mkdir()
        env = os.environ | engset.env
        os_process.run(engset.command, 'new', 'shop', '--template', 'http', cwd=parent, env=env)
        code = (HERE / 'routes.c').read_text()
        rows = ''.join(f'{{"GET /{name}", {name}_get}}, ' for name in re.findall(r'void (\w+)_get\(', code))
        for macro, values in (fields or {}).items():
            for name, value in values.items():
                self.set_field(macro, name, value)
        self.edit('src/routes.c', r'\bES_ROUTES\(', lambda found: found + rows)
        self.edit('src/routes.c', r'^ES_HTTP\(', lambda found: code + found)
        self.edit('src/application.c', r'^ES_SUPERVISOR\(', lambda found: 'extern const es_behaviour clerk_server;\n' + found)
        self.edit('src/application.c', r'\bES_CHILDREN\(', lambda found: found + CLERK)
        self.edit('Makefile', r'^LIBRARIES = ', lambda found: found + 'libcurl ')
        os_process.run('make', 'release', 'VERSION=1', cwd=self.directory, env=env | {'MAKEFLAGS': ''})

    def code(self, name):
        """Returns a file of the project, without the comments of C."""
        text = (self.directory / name).read_text()
        return re.sub(r'("(?:\\.|[^"\\\n])*")|/\*.*?\*/', lambda found: found[1] or '', text, flags=re.S) if name.endswith('.c') else text

    def edit(self, name, pattern, replace):
        text, count = re.subn(pattern, lambda found: replace(found[0]), self.code(name), flags=re.M)
        assert count == 1, f'{name} of the template has "{pattern}" {count} times'
        (self.directory / name).write_text(text)

    def set_field(self, macro, name, value):
        def replace(call):
            return re.sub(rf',\s*\.{name} = \w+', '', call).replace(',', f', .{name} = {value},', 1)
        self.edit('src/routes.c', rf'^{macro}\([\s\S]*?\);$', replace)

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
