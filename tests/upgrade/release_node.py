"""release_node.py - a node of `engset run`, for tests that use it as an operator does. Their first argument is the build folder."""
import ctypes
import functools
import os
import pathlib
import re
import shlex
import signal
import sys
import tempfile
from typing import Optional

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner
from nodes import NodeCase, put_version
from os_process import Child
from waiting import PATIENCE_S

FIXTURES = pathlib.Path(__file__).resolve().parent / 'fixtures'
BUILD = pathlib.Path(sys.argv[1]).resolve()
ENGSET = str(BUILD / 'src/cli/engset')
SCRATCH = tempfile.TemporaryDirectory()
PR_SET_CHILD_SUBREAPER = 36


@functools.cache
def flags_of(package: str) -> list[str]:
    return shlex.split(os_process.run('pkg-config', '--cflags', '--libs', package,
                                      env={**os.environ, 'PKG_CONFIG_PATH': str(BUILD / 'meson-uninstalled')}).stdout)


@functools.cache
def compiled(source: str, *flags: str, package: str = 'engset-module', compiler: str = 'cc') -> str:
    """Compiles a file of this folder as the manual says, once for all tests. Returns the path of the result."""
    out = f'{tempfile.mkdtemp(dir=SCRATCH.name)}/{pathlib.Path(source).stem}'
    os_process.run(compiler, '-o', out, FIXTURES / source, *flags_of(package), f'-Wl,-rpath,{BUILD}/src', *flags)
    return out


class Node(NodeCase):
    """A release folder `app`, and the node that runs it."""
    ENGSET = ENGSET
    modules: list[str] = []

    def setUp(self) -> None:
        super().setUp()
        self.node: Optional[Child] = None
        self.addCleanup(self.kill)
        for version, module in enumerate(self.modules, 1):
            self.put(version, module)

    def put(self, version: object, module: str) -> None:
        put_version(self.home / 'app' / str(version), module)

    def build(self, version: object, source: str, *flags: str, compiler: str = 'cc') -> None:
        """Puts `source` into the release folder as `version`, whose name it gets as the macro VERSION."""
        self.put(version, compiled(source, f'-DVERSION="{version}"', *flags, compiler=compiler))

    def ask(self, server: str, request: str, timeout_ms: int = 1000 * PATIENCE_S, node: str = 'app') -> str:
        """Calls a server of the node. Returns the answer, or `failed: CAUSE`."""
        return os_process.run(compiled('ask.c', package='engset'), f'{node}@127.0.0.1', server, request, timeout_ms, env=self.env).stdout.strip()

    def kill(self) -> None:
        if self.node:
            self.node.kill()
            self.node.wait()

    def start(self, *arguments: str, **options: object) -> None:
        (self.home / 'log').write_text('')
        self.node = self.run_release('app', *arguments, **options)

    def upgrade_by_restart(self, node: str, version: object) -> int:
        """Returns the new OS process, which ends with the test."""
        [pid] = map(int, re.findall(r'runs in the OS process (\d+)', self.engset('upgrade', node, version, '--restart')))
        self.addCleanup(os.kill, pid, signal.SIGKILL)
        return pid


def main(tests: Optional[list[str]] = None) -> None:
    """Runs the named tests, or all. The successor of a restart becomes a child of this process."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    runner.main(sys.argv[2:] if tests is None else tests)
