"""test_examples.py ROOT BUILD [COMPILER...] - the examples compile without a warning, and run, with each compiler and set of flags.

The compiler builds the library, too, and must be silent there as well. Without a COMPILER: gcc, clang, and those that
ES_TEST_COMPILERS names. ES_TEST_FLAGS=fedora,lto chooses among the sets of flags.
"""
import functools
import os
import pathlib
import platform
import shutil
import sys
import tempfile

import source_tree
import user_build
from ports import reserve_port

CET = ' -fcf-protection' if platform.machine() == 'x86_64' else ' -mbranch-protection=standard'
HARDENING = '-O2 -g -fstack-protector-strong -fstack-clash-protection -Wformat -Werror=format-security' + CET
DEBIAN = HARDENING + ' -Werror=implicit-function-declaration -Wdate-time -D_FORTIFY_SOURCE=2'
FEDORA = (HARDENING + ' -flto=auto -fexceptions -Wall -Wp,-U_FORTIFY_SOURCE,-D_FORTIFY_SOURCE=3 -Wp,-D_GLIBCXX_ASSERTIONS'
          ' -fasynchronous-unwind-tables -fno-omit-frame-pointer -mno-omit-leaf-frame-pointer')
UBSAN = '-O1 -fsanitize=undefined -fno-sanitize=pointer-overflow -fno-sanitize-recover=all'
# name: flags of the library, flags of a program, flags of the linker
FLAGS = {
    'plain': ('-O3', '', ''),
    'lto': ('-O3', '-O2 -flto', ''),
    'debian': (DEBIAN, DEBIAN, '-Wl,-z,relro'),
    'fedora': (FEDORA, FEDORA, '-Wl,-z,relro -Wl,--as-needed -Wl,-z,now -Wl,--build-id=sha1'),
    'ubsan': (UBSAN, UBSAN, '-fsanitize=undefined'),
}
CONTRACTS = {'teller': 'contracts/teller', 'tcp_contract': 'contracts/visitors', 'contract': 'tickets/tickets'}
PACKAGES = {'embed_libuv': ['libuv'], 'https_hello': ['engset-tls']}


def is_clang(cc: str) -> bool:
    return 'clang' in source_tree.run(cc, '--version')[1]


def can_link(cc: str, header: str, library: str) -> bool:
    """A compiler with a system root of its own does not see the libraries of this machine."""
    program = f'#include <{header}>\nint main(void) {{}}\n'
    return not source_tree.run(cc, '-xc', '-', '-o', '/dev/null', library, input=program)[0]


@functools.cache
def can_link_bitcode(cc: str) -> bool:
    """conda-forge's lld may be older than its clang."""
    if is_clang(cc) and source_tree.run(cc, '-flto', '-fuse-ld=lld', '-xc', '-', '-o', '/dev/null', input='int main(void) {}')[0]:
        print(f'{cc}: its linker cannot read what -flto makes, so the compiler makes machine code of that in a second step')
        return False
    return True


def build_program(cc: str, flags: list[str], sources: list[pathlib.Path], libraries: list[str], temp: str) -> tuple[int, str]:
    if not {'-flto', '-flto=auto'} & set(flags) or can_link_bitcode(cc):
        return source_tree.run(cc, *flags, *sources, *libraries, '-o', f'{temp}/program')
    quiet = '-Wno-unused-command-line-argument'
    for i, source in enumerate(sources):
        status, said = source_tree.run(cc, *flags, quiet, '-c', source, *libraries, '-o', f'{temp}/{i}.bc')
        if status or said:
            return status, said
    return source_tree.run(cc, *flags, quiet, '-fno-lto', *pathlib.Path(temp).glob('*.bc'), *libraries, '-o', f'{temp}/program')


def build_library(root: pathlib.Path, build: pathlib.Path, cc: str, cflags: str, ldflags: str) -> str:
    """What is wrong, or ''."""
    tls = 'enabled' if can_link(cc, 'openssl/ssl.h', '-lssl') else 'disabled'
    cflags = cflags if can_link_bitcode(cc) else cflags.replace(' -flto=auto', '')
    env = user_build.environment(CC=cc, CFLAGS=cflags, LDFLAGS=ldflags)
    status, said = source_tree.run('meson', 'setup', build, root, '--buildtype=plain', '-Dauto_features=disabled', f'-Dtls={tls}',
                                   '-Db_lundef=false', env=env)
    if status == 0:
        status, said = source_tree.run('ninja', '-C', build, env=env)
    is_wrong = status or 'warning:' in said
    return '\n'.join(line for line in said.splitlines() if not line.startswith('[')) if is_wrong else ''


def try_example(root: pathlib.Path, build: pathlib.Path, cc: str, flags: list[str], source: pathlib.Path) -> str:
    """What is wrong, or ''. An example that says what it prints is run, too."""
    is_module = source.parent.name == 'upgrade'
    libraries = user_build.flags_of(build, 'engset-module' if is_module else 'engset', *PACKAGES.get(source.stem, []))
    if libraries is None or (source.stem == 'embed_libuv' and not can_link(cc, 'uv.h', '-luv')):
        print(f'left out with {cc}: {source.name}, which needs {PACKAGES[source.stem][0]}')
        return ''
    with tempfile.TemporaryDirectory() as temp:
        sources = [source]
        if source.stem in CONTRACTS:
            source_tree.run(build / 'src/cli/engset', 'contract', '-o', temp, root / f'examples/{CONTRACTS[source.stem]}.contract')
            sources += pathlib.Path(temp).glob('*.c')
        status, said = build_program(cc, ['-Wall', '-Wextra', *flags, f'-I{temp}'], sources, libraries, temp)
        if status == 0 and not said and '/* Prints' in source.read_text():
            env = user_build.environment_for(build, HOME=temp, ERL_EPMD_PORT=str(reserve_port()))
            status, said = source_tree.run('timeout', '300', root / 'examples/check.sh', f'{temp}/program', source, env=env)
            said = said if status else ''
        return f'{source.name}: status {status}\n{said}' if status or said else ''


def try_compiler(root: pathlib.Path, cc: str, names: list[str], temp: pathlib.Path) -> list[str]:
    sources = sorted((root / 'examples').glob('*/*.c'))
    linker = ' -fuse-ld=lld' if is_clang(cc) else ''  # GNU's linker needs a plugin for clang's LTO
    builds: dict[str, pathlib.Path] = {}
    faults = []
    for name in names:
        cflags, program_flags, ldflags = FLAGS[name]
        found = []
        if cflags not in builds:
            builds[cflags] = temp / name
            found = [build_library(root, temp / name, cc, cflags, ldflags + linker)]
        flags = f'{program_flags} {ldflags}{linker}'.split()
        found += source_tree.in_parallel(lambda source: try_example(root, builds[cflags], cc, flags, source), sources)
        found = [f'{cc}, {name}: {fault}' for fault in found if fault]
        print(f'{source_tree.run(cc, "--version")[1].splitlines()[0]}, {name}: {len(sources)} examples, {len(found)} faults', flush=True)
        print(*found, sep='\n', end='\n' if found else '', flush=True)  # the whole run is long
        faults += found
    return faults


def main() -> None:
    root, _ = source_tree.arguments()
    named = [word for word in os.environ.get('ES_TEST_COMPILERS', '').split() if word not in ('own', 'found')]
    compilers = sys.argv[3:] or [*filter(shutil.which, ['gcc', 'clang']), *named]
    faults = []
    for cc in compilers:
        usual = [name for name in FLAGS if name != 'ubsan' or is_clang(cc)]  # only clang checks calls through pointers
        with tempfile.TemporaryDirectory() as temp:
            faults += try_compiler(root, cc, os.environ.get('ES_TEST_FLAGS', ','.join(usual)).split(','), pathlib.Path(temp))
    source_tree.verdict(faults, len(compilers))


if __name__ == '__main__':
    main()
