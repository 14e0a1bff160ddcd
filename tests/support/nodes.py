"""nodes.py - the base class of tests that start nodes. Each test has a folder, a cookie and a port mapper of its own."""
import os
import pathlib
import secrets
import shutil
import tempfile
import unittest
from subprocess import PIPE, STDOUT

import os_process
from ports import reserve_port
from waiting import PATIENCE_S, soon


def environment_of(home):
    """Nodes with this environment see no other node, so their names need not be unique."""
    return {**os.environ, 'HOME': str(home), 'ERL_EPMD_PORT': str(reserve_port())}


def write_cookie(home):
    cookie = pathlib.Path(home, '.erlang.cookie')
    cookie.write_text(secrets.token_hex(16))
    cookie.chmod(0o400)


def put_version(folder, module, name='app.so'):
    """Makes `folder` a version of a release."""
    folder.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(module, folder / name)
    (folder / 'SHA256SUMS').write_text(os_process.output('sha256sum', name, cwd=folder))


class NodeCase(unittest.TestCase):
    ENGSET = 'engset'  # the path of the command
    patience_s = PATIENCE_S

    def setUp(self):
        os.umask(0o022)
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.env = environment_of(self.home)
        (self.home / 'log').touch()

    def spawn(self, *command, **options):
        """Starts a program that writes to log(), and ends with the test."""
        return self.enterContext(os_process.Child(*command, **{'cwd': self.home, 'env': self.env, 'log': self.home / 'log', **options}))

    def background(self, *command, **options):
        """As spawn(), with both outputs in one pipe."""
        return self.spawn(*command, **{'stdout': PIPE, 'stderr': STDOUT, **options})

    def run_release(self, folder, *arguments, version=1, within=(), **options):
        """Returns the node of `engset run` when it takes commands. If the folder had a record, its application may still start."""
        node = self.spawn(*within, self.ENGSET, 'run', folder, '--version', version, *arguments, **options)
        record = options.get('cwd', self.home) / folder / 'record'
        node.soon(lambda: 'takes commands' in node.log() and record.exists(), self.patience_s)
        return node

    def engset(self, *arguments, status=0):
        done = os_process.run(self.ENGSET, *arguments, status=None, cwd=self.home, env=self.env, stderr=STDOUT, timeout=self.patience_s)
        if status is not None:
            self.assertEqual(done.returncode, status, done.stdout + self.log())
        return done.stdout

    def log(self):
        return (self.home / 'log').read_text(errors='replace')

    def soon(self, probe):
        return soon(probe, self.log, patience_s=self.patience_s)
