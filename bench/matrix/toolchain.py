"""toolchain.py - compiles the programs against one build or installation of Engset, and compiles their peers."""
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
from typing import NamedTuple

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
GO_PATH = '/usr/share/gocode'
GO_RECENT = (1, 22)  # has log/slog, and patterns in routes
PACKAGE_OF_SIDE = {'plain': ('engset',), 'guarded': ('engset-guarded',), 'peer': ()}


class Program(NamedTuple):
    """A C program. Its name is also that of the same work in the Go or Erlang peer."""
    name: str
    packages: tuple[str, ...] = ()  # of pkg-config, besides Engset itself
    directory: str = 'programs'
    options: tuple[str, ...] = ()
    suffix: str = ''  # distinguishes two builds of one source


def output_of(*command: object, **variables: str) -> str:
    words = [str(word) for word in command]
    done = subprocess.run(words, env=os.environ | variables, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        sys.exit(f'{done.stdout}bench-matrix: {shlex.join(words)} failed with status {done.returncode}')
    return done.stdout.strip()


def rebuild(build: pathlib.Path) -> None:
    """Builds only the libraries and the commands."""
    if not (build / 'build.ninja').exists():
        output_of('meson', 'setup', build, ROOT, '--buildtype=release', '-Db_ndebug=false', '-Dtests=disabled')
    output_of('ninja', '-C', build, 'build.ninja')
    libraries = re.findall(r'^(src/(?:\w+/)?libengset[-\w]*\.so[.\d]*): c_LINKER', output_of('ninja', '-C', build, '-t', 'targets', 'all'), re.M)
    output_of('ninja', '-C', build, 'commands', *libraries)


def go_version() -> tuple[int, ...]:
    """Empty without Go."""
    if not shutil.which('go'):
        return ()
    return tuple(map(int, re.findall(r'\d+', output_of('go', 'env', 'GOVERSION').split()[0])[:3]))


class Toolchain:
    """`engset` is a build directory, or the prefix of an installation. All output goes to the current directory."""

    def __init__(self, engset: pathlib.Path, optimization: str) -> None:
        patterns = ('meson-uninstalled/engset-uninstalled.pc', 'lib*/pkgconfig/engset.pc', 'lib*/*/pkgconfig/engset.pc')
        found = [file for pattern in patterns for file in engset.glob(pattern)]
        if not found:
            sys.exit(f'bench-matrix: {engset} is neither a build directory nor an installation of Engset')
        self.engset, self.optimization = engset, optimization
        self.search_path = f'{found[0].parent}:{os.environ.get("PKG_CONFIG_PATH", "")}'
        self.compiler = shlex.split(os.environ.get('CC', 'cc'))
        self.command = self.pkg_config('--variable=engset', 'engset')

    def pkg_config(self, *arguments: str) -> str:
        return output_of('pkg-config', *arguments, PKG_CONFIG_PATH=self.search_path)

    def has_package(self, package: str) -> bool:
        environment = os.environ | {'PKG_CONFIG_PATH': self.search_path}
        return subprocess.run(['pkg-config', '--exists', package], env=environment, check=False).returncode == 0

    def title(self) -> str:
        options = self.engset / 'meson-info/intro-buildoptions.json'
        kind = 'installed'
        if options.exists():
            kind = next(option['value'] for option in json.loads(options.read_text()) if option['name'] == 'buildtype') + ' build'
        return f'Engset {self.pkg_config("--modversion", "engset")}, {kind}'

    def flags(self, side: str, packages: tuple[str, ...] = ()) -> list[str]:
        flags = shlex.split(self.pkg_config('--cflags', '--libs', *PACKAGE_OF_SIDE[side], *packages))
        return flags + [f'-Wl,-rpath,{flag[2:]}' for flag in flags if flag.startswith('-L')]

    def compile_c(self, program: Program, side: str) -> None:
        output_of(*self.compiler, '-std=gnu2x', self.optimization, '-g', '-Wall', '-Wextra', '-I.', HERE / program.directory / f'{program.name}.c',
                  *program.options, *self.flags(side, program.packages), '-o', path_of(program, side))

    def compile_contract(self) -> None:
        output_of(self.command, 'contract', '-o', '.', HERE.parent / 'runtime/question.contract')


def path_of(program: Program, side: str) -> str:
    return f'./{program.name}{program.suffix}-{side}'


def compile_go() -> None:
    output_of('go', 'build', '-o', 'go-peer', os.path.relpath(HERE / 'peers/go'),
              CGO_ENABLED='0', GO111MODULE='off', GOFLAGS='', GOTOOLCHAIN='local', GOPATH=GO_PATH)


def compile_erlang() -> None:
    output_of('erlc', HERE / 'peers/matrix.erl')
