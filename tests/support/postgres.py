"""postgres.py - a PostgreSQL of a test's own: in a temporary folder, at a port of loopback, with a random password."""
import glob
import os
import pathlib
import pwd
import secrets
import shutil
import signal
import subprocess
import tempfile

import os_process
import procfs
from os_process import Child
from ports import reserve_port

LIMIT_S = 120
# Debian keeps the server's programs out of PATH, in a folder for each version.
INITDB = shutil.which('initdb') or max(glob.glob('/usr/lib/postgresql/*/bin/initdb'), default=None)


class Server:
    """`options` go to postgres, after our own: ('-c', 'fsync=on'). As a context manager it is created, started and removed."""

    def __init__(self, options=()):
        port = reserve_port()
        self.options = options
        self.programs = pathlib.Path(INITDB).resolve().parent
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='postgres-'))
        self.port, self.process, self.frozen = port, None, []
        password = secrets.token_hex(16)
        self.uri = f'postgresql://shop:{password}@127.0.0.1:{port}/postgres'
        (self.folder / 'password').write_text(password)
        self.how = {'cwd': self.folder, 'env': {'LC_ALL': 'C'}, 'stdin': subprocess.DEVNULL}
        if os.geteuid() == 0:  # the server refuses to run as root
            nobody = pwd.getpwnam('nobody')
            self.how |= {'user': nobody.pw_uid, 'group': nobody.pw_gid, 'extra_groups': []}
            for path in self.folder, self.folder / 'password':
                os.chown(path, nobody.pw_uid, nobody.pw_gid)

    def __enter__(self):
        try:
            self.create()
            self.start()
        except BaseException:
            self.remove()
            raise
        return self

    def __exit__(self, *error):
        self.remove()

    def create(self):
        """Without SCRAM: on a busy machine a client computes that for so long that a kill strands it."""
        os_process.run(self.programs / 'initdb', '--no-sync', '--encoding=UTF8', '--username=shop', '--pwfile=password', '--auth=password', 'data',
                       **self.how)

    def attempt(self, sql):
        return os_process.run(self.programs / 'psql', '-XAtc', sql, self.uri, status=None, **self.how)

    def ask(self, sql):
        result = self.attempt(sql)
        assert result.returncode == 0, result.stderr
        return result.stdout.strip()

    def start(self):
        command = self.programs / 'postgres', '-D', 'data', '-F', '-h', '127.0.0.1', '-p', self.port, '-k', '', *self.options
        self.process = Child(*command, log=self.folder / 'log', **self.how)
        self.process.soon(lambda: self.attempt('SELECT 1').returncode == 0, LIMIT_S)

    def stop(self, how=signal.SIGINT):
        """SIGQUIT is a crash: the next start recovers from the log."""
        with self.process:
            self.process.stop(how, LIMIT_S)

    def freeze(self):
        """Stops the server and its children, each of which has a process group of its own."""
        self.frozen = [self.process.pid]
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)  # from here on it neither starts nor reaps a child
        for child in procfs.children(self.process.pid):
            self.frozen.append(child)
            os.kill(child, signal.SIGSTOP)

    def thaw(self):
        while self.frozen:
            os.kill(self.frozen.pop(), signal.SIGCONT)

    def remove(self):
        self.thaw()
        if self.process:
            self.stop()
        shutil.rmtree(self.folder)
