"""releases.py - finds the releases in CHANGELOG.md, and installs one from git.

ES_RELEASES_DIR names a directory of installations to use instead: DIR/0.5.0, with the libraries in lib/."""
import fcntl
import os
import pathlib
import re
import shutil
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / 'tests/support'))
import os_process
import runner

BUILD_S = 3000
FIRST_WITH_STABLE_ABI = '0.4.0'


def number(version):
    return tuple(map(int, version.split('.')))


def commits():
    """{version: commit} of the releases whose binaries must still run, the newest first."""
    text = (ROOT / 'CHANGELOG.md').read_text() + (ROOT / 'docs/old-releases.md').read_text()
    found = re.findall(r'^## ([\d.]+)\n\nCommit `(\w+)`', text, re.M)
    return {version: commit for version, commit in found if number(version) >= number(FIRST_WITH_STABLE_ABI)}


def extract(version, directory, *paths):
    """Writes the release's files. Skips the test without the history."""
    runner.need('git')
    commit = commits()[version]
    with tempfile.NamedTemporaryFile() as archive:
        if os_process.run('git', '-C', ROOT, 'archive', '-o', archive.name, commit, *paths, status=None).returncode:
            runner.skip(f'the commit {commit} is not here')
        directory.mkdir(parents=True, exist_ok=True)
        os_process.run('tar', '-xf', archive.name, cwd=directory)


def install(version, build, buildtype='plain'):
    """Returns the prefix. The libraries and the command are built once for a build directory, by default without optimization."""
    if given := os.environ.get('ES_RELEASES_DIR'):
        return pathlib.Path(given, version).resolve(strict=True)
    prefix = build / 'releases' / (version if buildtype == 'plain' else f'{version}-{buildtype}')
    work = prefix.with_name(f'{prefix.name}.work')
    prefix.parent.mkdir(exist_ok=True)
    with open(prefix.with_name(f'{prefix.name}.lock'), 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / 'complete').exists():
            shutil.rmtree(work, ignore_errors=True)
            extract(version, work)
            os_process.run('meson', 'setup', 'build', f'--buildtype={buildtype}', '-Dc_args=-w', '-Dlibdir=lib', f'--prefix={prefix}',
                           '-Dtests=disabled', '-Dexamples=disabled', '-Dhouse=disabled', cwd=work, timeout=BUILD_S)
            os_process.run('meson', 'install', '-C', 'build', cwd=work, timeout=BUILD_S)
            shutil.rmtree(work)
            (prefix / 'complete').touch()
    return prefix


class Engset:
    """An installation, or a build directory."""

    def __init__(self, command, packages, libraries):
        self.command, self.libraries = command, libraries
        self.env = {'PKG_CONFIG_PATH': str(packages), 'LD_LIBRARY_PATH': ':'.join(map(str, libraries))}

    @classmethod
    def installed(cls, prefix):
        return cls(prefix / 'bin/engset', prefix / 'lib/pkgconfig', [prefix / 'lib'])

    @classmethod
    def built(cls, build):
        return cls(build / 'src/cli/engset', build / 'meson-uninstalled', [build / 'src' / part for part in ('', 'http', 'sql', 'tls')])

    def flags(self, packages):
        """None: a package is missing."""
        done = os_process.run('pkg-config', '--cflags', '--libs', *packages, env=os.environ | self.env, status=None)
        return None if done.returncode else done.stdout.split()
