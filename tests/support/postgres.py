"""postgres.py - a PostgreSQL of a test's own: in a temporary folder, at a port of loopback, with a random password.

    with Server() as primary, Standby(primary) as standby, Pooler(primary, 'transaction') as pooler:
        primary.require_standby()
        uri = primary.uri_of(ports=[primary.port, standby.port])
"""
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
PGBOUNCER = shutil.which('pgbouncer') or shutil.which('/usr/sbin/pgbouncer')
PGPOOL = shutil.which('pgpool') or shutil.which('/usr/sbin/pgpool')


class Server:
    """`options` go to postgres, after our own: ('-c', 'fsync=on'). As a context manager it is created, started and removed."""

    def __init__(self, options=(), port=None, password=None):
        self.options = options
        self.programs = pathlib.Path(INITDB).resolve().parent
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='postgres-'))
        self.port, self.process, self.frozen = port or reserve_port(), None, []
        self.password = password or secrets.token_hex(16)
        self.uri = self.uri_of()
        (self.folder / 'password').write_text(self.password)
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

    def uri_of(self, user='shop', ports=()):
        """With the password of this server, and one host for each of `ports`."""
        hosts = ','.join(f'127.0.0.1:{port}' for port in ports or [self.port])
        return f'postgresql://{user}:{self.password}@{hosts}/postgres'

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

    def command(self):
        return self.programs / 'postgres', '-D', 'data', '-F', '-h', '127.0.0.1', '-p', self.port, '-k', '', *self.options

    def start(self):
        self.process = Child(*self.command(), log=self.folder / 'log', **self.how)
        self.await_answer('SELECT 1', '1')

    def await_answer(self, sql, answer):
        self.process.soon(lambda: self.attempt(sql).stdout.strip() == answer, LIMIT_S)

    def require_standby(self, names='*'):
        """From now on a commit waits for a standby, also while there is none. '' ends that."""
        self.ask(f"ALTER SYSTEM SET synchronous_standby_names = '{names}'")
        self.ask('SELECT pg_reload_conf()')
        self.await_answer('SHOW synchronous_standby_names', names)
        if names:
            self.ask('CHECKPOINT')  # commits wait only once the checkpointer has read the setting
            self.await_answer("SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'async'", '0')

    def cancel_waiting_commits(self):
        """Ends each wait for a standby, as an operator may. Returns their number."""
        return int(self.ask("SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"))

    def stop(self, how=signal.SIGINT):
        """SIGQUIT is a crash: the next start recovers from the log."""
        with self.process:
            self.process.stop(how, LIMIT_S)

    def demote(self, primary):
        """Restarts it as a standby of `primary`."""
        self.ask(f"ALTER SYSTEM SET primary_conninfo = '{primary.uri}'")
        self.stop()
        marker = self.folder / 'data/standby.signal'
        marker.touch()
        shutil.chown(marker, marker.parent.stat().st_uid)
        self.start()

    def promote(self):
        """Returns when it accepts writes. A copy that was made after require_standby() waits for a standby of its own."""
        os_process.run(self.programs / 'pg_ctl', 'promote', '--no-wait', '--pgdata=data', **self.how)
        self.await_answer('SELECT pg_is_in_recovery()', 'f')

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
        if self.process and self.process.returncode is None:
            self.stop()
        shutil.rmtree(self.folder, ignore_errors=True)


class Standby(Server):
    """A streaming replica of `primary`. It is synchronous after primary.require_standby()."""

    def __init__(self, primary, port=None):
        super().__init__(primary.options, port, primary.password)
        self.primary = primary

    def __enter__(self):
        super().__enter__()
        try:
            self.primary.await_answer("SELECT count(*) > 0 FROM pg_stat_replication WHERE state = 'streaming'", 't')
        except BaseException:
            self.remove()
            raise
        return self

    def create(self):
        os_process.run(self.programs / 'pg_basebackup', '--no-sync', '--checkpoint=fast', '--write-recovery-conf', '--no-manifest',
                       '--pgdata=data', '--dbname', self.primary.uri, **self.how)


class Pooler(Server):
    """PgBouncer before `server`, with at most `size` connections to it. `mode` is 'session' or 'transaction'."""

    def __init__(self, server, mode, size=2):
        super().__init__(password=server.password)
        self.server, self.mode, self.size = server, mode, size

    def create(self):
        files = {'users': f'"shop" "{self.password}"\n',
                 'pgbouncer.ini': f'[databases]\npostgres = host=127.0.0.1 port={self.server.port}\n'
                                  f'[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {self.port}\nunix_socket_dir =\n'
                                  f'auth_type = plain\nauth_file = users\npool_mode = {self.mode}\ndefault_pool_size = {self.size}\n'
                                  'server_login_retry = 1\n'}  # seconds without a new attempt, after the server was down
        for name, text in files.items():
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(0o644)

    def command(self):
        return PGBOUNCER, 'pgbouncer.ini'

    def stop(self, how=signal.SIGKILL):
        """At other signals it may wait for its clients."""
        super().stop(how)


class Pgpool(Server):
    """Pgpool-II before `servers`, one of which is the primary. It sends all the reads that it may to `reader`."""

    def __init__(self, servers, reader):
        super().__init__(password=reader.password)
        self.servers, self.reader = servers, reader

    def create(self):
        settings = {'backend_clustering_mode': 'streaming_replication', 'listen_addresses': '127.0.0.1', 'port': self.port,
                    'num_init_children': 8, 'pcp_listen_addresses': '', 'pool_passwd': '', 'pid_file_name': self.folder / 'pid',
                    'sr_check_user': 'shop', 'sr_check_password': self.password, 'connect_timeout': 1000 * LIMIT_S,
                    'failover_on_backend_error': 'off'}
        # Version 4.4 has renamed socket_dir, and 4.7 logdir.
        settings |= dict.fromkeys(['socket_dir', 'unix_socket_directories', 'pcp_socket_dir', 'logdir', 'work_dir'], self.folder)
        for number, server in enumerate(self.servers):
            settings |= {f'backend_hostname{number}': '127.0.0.1', f'backend_port{number}': server.port,
                         f'backend_weight{number}': int(server is self.reader)}
        files = {'pgpool.conf': ''.join(f"{key} = '{value}'\n" for key, value in settings.items()), 'pcp.conf': ''}
        for name, text in files.items():
            (self.folder / name).write_text(text)
            (self.folder / name).chmod(0o644)

    def command(self):
        return PGPOOL, '-n', '-f', self.folder / 'pgpool.conf', '-F', self.folder / 'pcp.conf'
