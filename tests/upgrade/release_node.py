"""release_node.py - a node of `engset run`, for tests that use it as an operator does. Their first argument is the build folder."""
import ctypes
import functools
import os
import pathlib
import shlex
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from typing import Callable, Optional

FIXTURES = pathlib.Path(__file__).resolve().parent / 'fixtures'
BUILD = pathlib.Path(sys.argv[1]).resolve()
ENGSET = str(BUILD / 'src/cli/engset')
SCRATCH = tempfile.TemporaryDirectory()
PATIENCE_S = 60
PR_SET_CHILD_SUBREAPER = 36


@functools.cache
def flags_of(package: str) -> list[str]:
    return shlex.split(subprocess.run(['pkg-config', '--cflags', '--libs', package], stdout=subprocess.PIPE, text=True, check=True,
                                      env={**os.environ, 'PKG_CONFIG_PATH': str(BUILD / 'meson-uninstalled')}).stdout)


@functools.cache
def compiled(source: str, *flags: str, package: str = 'engset-module', compiler: str = 'cc') -> str:
    """Compiles a file of this folder as the manual says, once for all tests. Returns the path of the result."""
    out = f'{tempfile.mkdtemp(dir=SCRATCH.name)}/{pathlib.Path(source).stem}'
    subprocess.run([compiler, '-o', out, FIXTURES / source, *flags_of(package), f'-Wl,-rpath,{BUILD}/src', *flags], check=True)
    return out


class Node(unittest.TestCase):
    """A release folder `app`, and the node that runs it."""
    modules: list[str] = []

    def setUp(self) -> None:
        self.home = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.home)
        holder = socket.socket()  # keeps the port from other programs; it does not listen, so the node can
        self.addCleanup(holder.close)
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(('127.0.0.1', 0))
        self.env = {**os.environ, 'HOME': str(self.home), 'ERL_EPMD_PORT': str(holder.getsockname()[1])}
        self.node: Optional[subprocess.Popen[bytes]] = None
        self.addCleanup(self.kill)
        os.umask(0o022)
        for version, module in enumerate(self.modules, 1):
            self.put(version, module)

    def put(self, version: object, module: str) -> None:
        folder = self.home / 'app' / str(version)
        folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(module, folder / 'app.so')
        subprocess.run('sha256sum app.so > SHA256SUMS', shell=True, cwd=folder, check=True)

    def build(self, version: object, source: str, *flags: str, compiler: str = 'cc') -> None:
        """Puts `source` into the release folder as `version`, whose name it gets as the macro VERSION."""
        self.put(version, compiled(source, f'-DVERSION="{version}"', *flags, compiler=compiler))

    def ask(self, server: str, request: str, timeout_ms: int = 1000 * PATIENCE_S) -> str:
        """Calls a server of the node. Returns the answer, or `failed: CAUSE`."""
        return subprocess.run([compiled('ask.c', package='engset'), 'app@127.0.0.1', server, request, str(timeout_ms)], env=self.env,
                              stdout=subprocess.PIPE, text=True, timeout=2 * PATIENCE_S, check=True).stdout.strip()

    def kill(self) -> None:
        if self.node:
            self.node.kill()
            self.node.wait()

    def engset(self, *arguments: str, status: Optional[int] = 0) -> str:
        done = subprocess.run([ENGSET, *arguments], cwd=self.home, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=PATIENCE_S, check=False)
        if status is not None:
            self.assertEqual(done.returncode, status, done.stdout + self.log())
        return done.stdout

    def log(self) -> str:
        return (self.home / 'log').read_text(errors='replace') if (self.home / 'log').exists() else ''

    def soon(self, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while not condition():
            self.assertLess(time.monotonic(), deadline, self.log())
            time.sleep(0.005)

    def start(self, *options: str, version: object = 1, within: tuple[str, ...] = ()) -> None:
        with open(self.home / 'log', 'w') as log:
            self.node = subprocess.Popen([*within, ENGSET, 'run', 'app', '--version', str(version), *options], cwd=self.home, env=self.env, stderr=log)
        self.soon(lambda: 'takes commands' in self.log() and (self.home / 'app/record').exists())


def main(tests: Optional[list[str]] = None) -> None:
    """Runs the named tests, or all. The successor of a restart becomes a child of this process."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    unittest.main(argv=[sys.argv[0], '-k', '*.' + (os.environ.get('ES_TEST_ONLY') or '*'), *(sys.argv[2:] if tests is None else tests)])
