"""systemd.py - a machine with a real systemd and journald. It needs root.

systemd is PID 1 of a user namespace whose root is an unprivileged user of the host, so it cannot affect the host. Its files are a
temporary directory with the host's /usr, and it gets a new cgroup below that of the test. It shares the test's network."""
import contextlib
import os
import pathlib
import secrets
import shutil
import subprocess
import tempfile
import unittest

import os_process
import procfs
from os_process import Child
from waiting import PATIENCE_S, soon

SYSTEMD = pathlib.Path('/usr/lib/systemd')
FIRST_ID = 2_000_000  # the host's number for the machine's root
FILES = {
    'etc/passwd': 'root:x:0:0::/root:/bin/sh\n',
    'etc/group': 'root:x:0:\n',
    'etc/hosts': '127.0.0.1 localhost\n',
    'etc/nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files\n',
    'etc/os-release': 'ID=test\n',
    'etc/systemd/system/multi-user.target': '[Unit]\nWants=systemd-journald.service\nAllowIsolate=yes\n',
    **{f'etc/systemd/system/{name}.target': '[Unit]\nDefaultDependencies=no\n' for name in ('sysinit', 'basic', 'sockets', 'shutdown')},
}
# It runs in the machine's directory, and in its namespaces.
BOOT = f'''set -e
mount --rbind "$PWD" "$PWD"
cd "$PWD"
mount --rbind /usr usr
mount --bind local usr/local
mount -t proc proc proc
for directory in dev run sys; do mount -t tmpfs -o mode=755 tmpfs $directory; done
mkdir -p dev/pts dev/shm sys/fs/cgroup
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
for device in full null random tty urandom zero; do : >dev/$device; mount --bind /dev/$device dev/$device; done
pivot_root . host
umount --lazy /host
mount --make-rshared /
ldconfig
echo ready
exec env -i container=test SYSTEMD_UNIT_PATH=/etc/systemd/system SYSTEMD_GENERATOR_PATH=/none {SYSTEMD}/systemd --unit=multi-user.target >&2'''
ENVIRONMENT = {'PATH': '/usr/local/bin:/usr/sbin:/usr/bin', 'HOME': '/root'}


def make_cgroup():
    mounts = os_process.run('findmnt', '--noheadings', '--types', 'cgroup2', '--output', 'TARGET', status=None).stdout.split()
    own = [line[3:] for line in procfs.read('self', 'cgroup').splitlines() if line.startswith('0::')]
    if not mounts or not own:
        raise unittest.SkipTest('cgroup2 is not mounted')
    cgroup = pathlib.Path(mounts[0] + own[0], f'engset-test-{secrets.token_hex(8)}')
    try:
        cgroup.mkdir()
    except OSError as error:
        raise unittest.SkipTest(f'the test may not make a cgroup: {error}')
    os_process.run('chown', '-R', FIRST_ID, cgroup)
    return cgroup


def remove_cgroup(cgroup):
    soon(lambda: 'populated 0' in (cgroup / 'cgroup.events').read_text())
    for directory, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(directory)


class Machine(contextlib.ExitStack):
    """`prefix` becomes its /usr/local, and `libraries` is the directory of Engset's libraries in there."""

    def boot(self, prefix, libraries):
        self.root = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.make_files(prefix, libraries)
        cgroup = make_cgroup()
        self.callback(remove_cgroup, cgroup)
        enter = 'echo unmapped; read _; exec nsenter --setuid 0 --setgid 0 unshare --mount --pid --cgroup --uts --ipc --fork --kill-child sh -c "$0"'
        holder = self.enter_context(Child('unshare', '--user', '--keep-caps', 'sh', '-c', enter, BOOT, cwd=self.root, env=ENVIRONMENT,
                                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, log=True))
        try:
            holder.await_line('unmapped')
            for name in 'uid_map', 'gid_map':
                procfs.path(holder.pid, name).write_text(f'0 {FIRST_ID} 65536\n')
            (cgroup / 'cgroup.procs').write_text(str(holder.pid))
            print(file=holder.stdin, flush=True)
            holder.await_line()
        except (AssertionError, OSError) as error:
            raise unittest.SkipTest(f'the test may not make namespaces and mounts: {holder.log() or error}')
        [self.pid] = procfs.children(holder.pid)
        holder.soon(lambda: self.run('systemctl is-active systemd-journald', status=None) == 'active')

    def make_files(self, prefix, libraries):
        for name in 'dev', 'etc/default', 'etc/systemd/system', 'home', 'host', 'proc', 'root', 'run', 'sys', 'tmp', 'usr', 'var/lib', 'var/tmp':
            (self.root / name).mkdir(parents=True)
        for name in 'bin', 'lib', 'lib64', 'sbin':
            (self.root / name).symlink_to(f'usr/{name}')
        files = {**FILES, 'etc/machine-id': secrets.token_hex(16) + '\n', 'etc/ld.so.conf': f'/usr/local/{libraries.relative_to(prefix)}\n'}
        for name, text in files.items():
            (self.root / name).write_text(text)
        for name in 'systemd-journald.service', 'systemd-journald.socket', 'systemd-journald-dev-log.socket':
            shutil.copy(SYSTEMD / 'system' / name, self.root / 'etc/systemd/system')
        shutil.copytree(prefix, self.root / 'local', symlinks=True, ignore=shutil.ignore_patterns('*.a', 'include', 'share'))
        self.give(self.root)

    @staticmethod
    def give(path):
        """Gives files to the machine's root."""
        os_process.run('chmod', '-R', 'a+rX', path)
        os_process.run('chown', '-hR', f'{FIRST_ID}:{FIRST_ID}', path)

    def run(self, command, status=0):
        """Runs a shell command as the machine's root, and returns its output."""
        return os_process.output('nsenter', '--target', self.pid, '--user', '--mount', '--pid', '--uts', '--ipc', '--root', '--wd',
                                 'sh', '-ec', command, env=ENVIRONMENT, status=status, timeout=4 * PATIENCE_S).strip()
