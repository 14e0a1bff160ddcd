"""releases.py - installs the last release from git. CHANGELOG.md names its commit.

ES_RELEASE_PREFIX names an installation of it to use instead, with the libraries in lib/."""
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
VERSION, COMMIT = re.search(r'^## ([\d.]+)\n\nCommit `(\w+)`', (ROOT / 'CHANGELOG.md').read_text(), re.M).groups()


def extract(directory, *paths):
    """Writes the release's files. Skips the test without the history."""
    runner.need('git')
    with tempfile.NamedTemporaryFile() as archive:
        if os_process.run('git', '-C', ROOT, 'archive', '-o', archive.name, COMMIT, *paths, status=None).returncode:
            runner.skip(f'the commit {COMMIT} is not here')
        directory.mkdir(parents=True, exist_ok=True)
        os_process.run('tar', '-xf', archive.name, cwd=directory)


def install(build, buildtype='plain'):
    """Returns the prefix. The libraries and the command are built once for a build directory, by default without optimization."""
    if given := os.environ.get('ES_RELEASE_PREFIX'):
        return pathlib.Path(given).resolve(strict=True)
    prefix = build / 'releases' / (VERSION if buildtype == 'plain' else f'{VERSION}-{buildtype}')
    work = prefix.with_name(f'{prefix.name}.work')
    prefix.parent.mkdir(exist_ok=True)
    with open(prefix.with_name(f'{prefix.name}.lock'), 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / 'complete').exists():
            shutil.rmtree(work, ignore_errors=True)
            extract(work)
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
    def installed_from(cls, build, directory):
        """Installs a build directory below `directory`, and makes its pkg-config files point there."""
        os_process.run('meson', 'install', '-C', build, '--no-rebuild', '--quiet', '--destdir', directory, timeout=BUILD_S)
        packages = next(directory.rglob('engset.pc')).parent
        for file in packages.glob('*.pc'):
            file.write_text(file.read_text().replace('prefix=/', f'prefix={directory}/', 1))
        return cls(next(directory.rglob('bin/engset')), packages, [packages.parent])

    @classmethod
    def built(cls, build):
        return cls(build / 'src/cli/engset', build / 'meson-uninstalled', [build / 'src' / part for part in ('', 'fetch', 'http', 'sql', 'tls')])

    def flags(self, packages):
        """None: a package is missing."""
        done = os_process.run('pkg-config', '--cflags', '--libs', *packages, env=os.environ | self.env, status=None)
        return None if done.returncode else done.stdout.split()
