"""test_consumers.py - an installed Engset can be used the ways people use a library.

Installs this build into a folder of its own and builds tests/source/consumer there with plain cc and pkg-config,
shared and static, with CMake, and with Meson's dependency(). Each result must run. examples/processes/hello.c, once it is there,
is built the same ways; libengset-tls, -http, -sql and -fetch, if they were built, with pkg-config and CMake; both from the build alone, too. A program with a
contract is built with make, CMake and Meson, and so are the versions of a module, which the installed command runs,
and a guarded program.
The sources must also configure with every optional feature off; `scripts/test.sh minimal` builds them so, as a subproject.
"""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import source_tree

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
from ports import reserve_port

CMAKE = """
cmake_minimum_required(VERSION 4.4)
project(consumer C)
find_package(engset 0.1 REQUIRED)
add_executable(shared {source})
target_link_libraries(shared PRIVATE engset::engset)
add_executable(static {source})
target_link_libraries(static PRIVATE engset::static)
"""
CMAKE_BESIDE = """
cmake_minimum_required(VERSION 4.4)
project(consumer C)
find_package(engset 0.1 REQUIRED)
add_executable(program {source})
target_link_libraries(program PRIVATE engset::{name})
"""
MESON = """
project('consumer', 'c')
executable('consumer', '{source}', dependencies: dependency('engset'))
"""


CMAKE_CONTRACT = """
cmake_minimum_required(VERSION 4.4)
project(consumer C)
find_package(engset 0.1 REQUIRED)
add_executable(teller teller.c)
engset_contract(teller teller.contract)
target_link_libraries(teller PRIVATE engset::engset)
"""
MESON_CONTRACT = """
project('consumer', 'c')
contract = custom_target('teller', input: 'teller.contract', output: ['teller.h', 'teller.c'],
  command: [find_program('engset'), 'contract', '-o', '@OUTDIR@', '@INPUT@'])
executable('teller', 'bank.c', contract, dependencies: dependency('engset'))
"""
MAKE_CONTRACT = """
teller: bank.c teller.c teller.h
	cc $$(pkg-config --cflags engset) bank.c teller.c -o $@ $$(pkg-config --libs engset)
%.c %.h: %.contract
	$$(pkg-config --variable=engset engset) contract $<
"""
CMAKE_MODULE = """
cmake_minimum_required(VERSION 4.4)
project(consumer C)
find_package(engset 0.1 REQUIRED)
add_library(counter MODULE counter_2.c)
target_link_libraries(counter PRIVATE engset::module)
"""
MESON_MODULE = """
project('consumer', 'c')
shared_module('counter', 'counter_3.c', dependencies: dependency('engset-module'))
"""
CMAKE_GUARDED = """
cmake_minimum_required(VERSION 4.4)
project(consumer C)
find_package(engset 0.1 REQUIRED)
add_executable(overrun overrun.c)
target_link_libraries(overrun PRIVATE engset::guarded)
"""
MESON_GUARDED = """
project('consumer', 'c')
executable('overrun', 'overrun.c', dependencies: dependency('engset-guarded'))
"""
OVERRUN = """
#include <engset.h>
ES_MAIN(args)
{
    volatile char *block = malloc(20);
    block[19 + args.count] = 1;
}
"""


class Failed(Exception):
    pass


def must(what, *command, env=None, cwd=None):
    status, said = source_tree.run(*command, env=env, cwd=cwd)
    if status:
        raise Failed(f'{what}: {" ".join(map(str, command))}\n{said}')
    return said


def check_pkg_config(source, temp, env, libraries):
    for kind in ('', '--static'):
        flags = must('pkg-config', 'pkg-config', '--cflags', '--libs', *kind.split(), 'engset', env=env).split()
        program = temp / f'plain{kind}'
        linked = ['-static'] if kind else []
        must(f'plain cc {kind}', 'cc', '-Wall', '-Wextra', '-Werror', source, *linked, *flags, '-o', program, env=env)
        must(f'plain program {kind}', program, env=dict(env, LD_LIBRARY_PATH='' if kind else libraries))


def check_cmake(source, temp, env, libraries):
    folder = temp / 'cmake'
    folder.mkdir()
    (folder / 'CMakeLists.txt').write_text(CMAKE.format(source=source))
    where = [f'-DCMAKE_PREFIX_PATH={temp}/root/usr/local']
    if libraries.endswith('lib64'):  # Debian's CMake does not look there
        where = [f'-Dengset_DIR={libraries}/cmake/engset']
    must('CMake', 'cmake', '-G', 'Ninja', '-S', folder, '-B', folder / 'b', *where, env=env)
    must('CMake', 'cmake', '--build', folder / 'b', env=env)
    for program in ('shared', 'static'):
        must(f'CMake {program}', folder / 'b' / program, env=dict(env, LD_LIBRARY_PATH=libraries))
    if 'libengset.so.4' not in must('ldd', 'ldd', folder / 'b' / 'shared') or \
            'libengset' in must('ldd', 'ldd', folder / 'b' / 'static'):
        raise Failed('CMake: engset::engset should be the shared library and engset::static the other')


def check_meson(source, temp, env, libraries):
    folder = temp / 'dependency'
    folder.mkdir()
    shutil.copy(source, folder / source.name)
    (folder / 'meson.build').write_text(MESON.format(source=source.name))
    must('Meson', 'meson', 'setup', folder / 'b', folder, env=env)
    must('Meson', 'ninja', '-C', folder / 'b', env=env)
    must('Meson', folder / 'b' / 'consumer', env=dict(env, LD_LIBRARY_PATH=libraries))


def check_beside(name, source, temp, env, libraries):
    """libengset-NAME by pkg-config, and by CMake beside engset::engset."""
    flags = must(f'pkg-config engset-{name}', 'pkg-config', '--cflags', '--libs', f'engset-{name}', env=env).split()
    program = temp / f'plain-{name}'
    must(f'plain cc with engset-{name}', 'cc', '-Wall', '-Wextra', '-Werror', source, *flags, '-o', program, env=env)
    must(f'program with engset-{name}', program, env=dict(env, LD_LIBRARY_PATH=libraries))
    folder = temp / f'cmake-{name}'
    folder.mkdir()
    (folder / 'CMakeLists.txt').write_text(CMAKE_BESIDE.format(source=source, name=name))
    where = f'-Dengset_DIR={libraries}/cmake/engset'
    must('CMake', 'cmake', '-G', 'Ninja', '-S', folder, '-B', folder / 'b', where, env=env)
    must('CMake', 'cmake', '--build', folder / 'b', env=env)
    must(f'CMake engset::{name}', folder / 'b' / 'program', env=dict(env, LD_LIBRARY_PATH=libraries))


def check_contracts(root, temp, env, libraries):
    """Programs with a contract, by each of the three ways."""
    env = dict(env, PATH=f'{temp}/root/usr/local/bin:{env["PATH"]}', LD_LIBRARY_PATH=libraries)
    for way, name, text in (('make', 'Makefile', MAKE_CONTRACT), ('CMake', 'CMakeLists.txt', CMAKE_CONTRACT), ('Meson', 'meson.build', MESON_CONTRACT)):
        folder = temp / f'contract-{way}'
        folder.mkdir()
        (folder / name).write_text(text)
        shutil.copy(root / 'examples/contracts/teller.contract', folder)
        shutil.copy(root / 'examples/contracts/teller.c', folder / ('teller.c' if way == 'CMake' else 'bank.c'))
        if way == 'make':
            must('make with a contract', 'make', '-C', folder, env=env)
        elif way == 'CMake':
            must('CMake with a contract', 'cmake', '-G', 'Ninja', '-S', folder, '-B', folder, f'-Dengset_DIR={libraries}/cmake/engset', env=env)
            must('CMake with a contract', 'cmake', '--build', folder, env=env)
        else:
            must('Meson with a contract', 'meson', 'setup', folder / 'b', folder, env=env)
            must('Meson with a contract', 'ninja', '-C', folder / 'b', env=env)
        program = folder / 'b/teller' if way == 'Meson' else folder / 'teller'
        if 'welcome, Ada' not in must(f'program with a contract, by {way}', program, env=env):
            raise Failed(f'the program with a contract, by {way}, does not print what it should')


def check_modules(root: pathlib.Path, temp: pathlib.Path, env: dict[str, str], libraries: str) -> None:
    """Version 1 by pkg-config, 2 by CMake and 3 by Meson. The command finds the library without help."""
    folder = shutil.copytree(root / 'examples/upgrade', temp / 'module')
    (folder / 'CMakeLists.txt').write_text(CMAKE_MODULE)
    (folder / 'meson.build').write_text(MESON_MODULE)
    flags = must('pkg-config engset-module', 'pkg-config', '--cflags', '--libs', 'engset-module', env=env).split()
    (folder / '1').mkdir()
    must('a module by pkg-config', 'cc', '-o', folder / '1/libcounter.so', folder / 'counter_1.c', *flags, env=env)
    must('a module by CMake', 'cmake', '-G', 'Ninja', '-S', folder, '-B', folder / '2', f'-Dengset_DIR={libraries}/cmake/engset', env=env)
    must('a module by Meson', 'meson', 'setup', folder / '3', folder, env=env)
    for version in '123':
        if version != '1':
            must('a module', 'ninja', '-C', folder / version, env=env)
        (folder / version / 'SHA256SUMS').write_text(must('sha256sum', 'sha256sum', 'libcounter.so', cwd=folder / version))
    env = dict(env, HOME=str(temp), ERL_EPMD_PORT=str(reserve_port()), LD_LIBRARY_PATH='')
    engset = temp / 'root/usr/local/bin/engset'
    command = [engset, 'run', folder, '--version', '1', '--insecure-files']  # whatever the umask is
    with subprocess.Popen(command, env=env, stderr=subprocess.PIPE, text=True) as node:
        try:
            said = ''
            while 'takes commands' not in said and (line := node.stderr.readline()):
                said += line
            for version in '23':
                must(f'{said}the installed command', engset, 'load', 'module', version, env=env)
        finally:
            node.kill()


def check_guarded(root: pathlib.Path, temp: pathlib.Path, env: dict[str, str], libraries: str) -> None:
    """By each of the three ways, a guarded program finds its heap overflow."""
    folder = temp / 'guarded'
    (folder / 'cc').mkdir(parents=True)
    for name, text in ('overrun.c', OVERRUN), ('CMakeLists.txt', CMAKE_GUARDED), ('meson.build', MESON_GUARDED):
        (folder / name).write_text(text)
    flags = must('pkg-config engset-guarded', 'pkg-config', '--cflags', '--libs', 'engset-guarded', env=env).split()
    must('guarded by pkg-config', 'cc', '-o', folder / 'cc/overrun', folder / 'overrun.c', *flags, env=env)
    said = must('a guarded warning', 'cc', '-fsyntax-only', '-Wpadded',
                folder / 'overrun.c', *flags, env=env)
    if 'warning' not in said or 'unrecognized' in said:
        raise Failed(f'after a warning, the compiler mentions a flag of engset-guarded\n{said}')
    must('guarded by CMake', 'cmake', '-G', 'Ninja', '-S', folder, '-B', folder / 'cmake', f'-Dengset_DIR={libraries}/cmake/engset', env=env)
    must('guarded by Meson', 'meson', 'setup', folder / 'meson', folder, env=env)
    for way in 'cc', 'cmake', 'meson':
        if way != 'cc':
            must(f'guarded by {way}', 'ninja', '-C', folder / way, env=env)
        status, said = source_tree.run(folder / way / 'overrun', env=dict(env, LD_LIBRARY_PATH=libraries), cwd=folder)
        if not status or 'heap buffer overflow' not in said:
            raise Failed(f'the guarded program by {way} does not report its heap overflow\n{said}')


def check_versions(root: pathlib.Path, temp: pathlib.Path, env: dict[str, str], libraries: str) -> None:
    """find_package() accepts this version and each earlier one, unless a range or EXACT excludes it."""
    version = must('pkg-config', 'pkg-config', '--modversion', 'engset', env=env).strip()
    requests = {'': 1, '0.1': 1, '0.1.0': 1, version: 1, f'{version} EXACT': 1, f'0.1...{version}': 1, '0.1...<99': 1,
                '99': 0, f'{version}.1': 0, '0.1.0 EXACT': 0, '0.1...0.1.9': 0, f'0.1...<{version}': 0}
    folder = temp / 'versions'
    folder.mkdir()
    (folder / 'CMakeLists.txt').write_text('cmake_minimum_required(VERSION 4.4)\nproject(consumer C)\n' + ''.join(
        f'find_package(engset {request} QUIET NO_DEFAULT_PATH PATHS {libraries}/cmake/engset)\n'
        f'message("[{request}] ${{engset_FOUND}}")\n' for request in requests))
    said = must('CMake', 'cmake', '-G', 'Ninja', '-S', folder, '-B', folder / 'b', env=env)
    wrong = [request for request, is_found in requests.items() if f'[{request}] {is_found}' not in said]
    if wrong:
        raise Failed(f'find_package(engset) gives the wrong answer for {wrong}\n{said}')


def check_uninstalled(root, build, temp, env):
    """From the build, without installing: pkg-config takes NAME-uninstalled.pc by itself."""
    env = {k: v for k, v in env.items() if k != 'PKG_CONFIG_SYSROOT_DIR'}
    env.update(PKG_CONFIG_PATH=str(build / 'meson-uninstalled'))
    libraries = f'{build}/src:{build}/src/tls:{build}/src/http:{build}/src/sql:{build}/src/fetch'
    for name, source in (('engset', 'consumer.c'), ('engset-tls', 'consumer_tls.c'), ('engset-http', 'consumer_http.c'),
                         ('engset-sql', 'consumer_sql.c'), ('engset-fetch', 'consumer_fetch.c')):
        if not (build / 'meson-uninstalled' / f'{name}-uninstalled.pc').exists():
            continue
        flags = must(f'pkg-config {name}', 'pkg-config', '--cflags', '--libs', name, env=env).split()
        program = temp / f'uninstalled-{name}'
        must(f'plain cc with {name}, uninstalled', 'cc', '-Wall', '-Wextra', '-Werror', root / 'tests' / 'source' / source,
             *flags, '-o', program, env=env)
        must(f'program with {name}, uninstalled', program, env=dict(env, LD_LIBRARY_PATH=libraries))


def main():
    root, build = source_tree.arguments()
    source_tree.have('cc', 'pkg-config', 'cmake', 'meson', 'ninja')
    faults, looked_at = [], 0
    env = {k: v for k, v in os.environ.items() if k not in ('CFLAGS', 'LDFLAGS', 'CC', 'DESTDIR', 'MAKEFLAGS')}
    with tempfile.TemporaryDirectory() as name:
        temp = pathlib.Path(name)
        prefix = temp / 'root' / 'usr' / 'local'
        status, said = source_tree.run('meson', 'install', '-C', build, '--no-rebuild', '--destdir', temp / 'root', env=env)
        found = list((temp / 'root').rglob('engset.pc'))
        if status or len(found) != 1:
            sys.exit(f'meson install\n{said}')
        if not (prefix / 'include' / 'engset.h').exists():
            sys.exit('configure this build with --prefix /usr/local')
        libraries = str(found[0].parent.parent)
        env.update(PKG_CONFIG_PATH=str(found[0].parent), PKG_CONFIG_SYSROOT_DIR=str(temp / 'root'))
        programs = [root / 'tests' / 'source' / 'consumer.c']
        hello = root / 'examples/processes/hello.c'
        programs += [hello] if hello.exists() else []
        for source in programs:
            work = temp / source.stem
            work.mkdir()
            (work / 'root').symlink_to(temp / 'root')
            for check in (check_pkg_config, check_cmake, check_meson):
                looked_at += 1
                try:
                    check(source, work, env, libraries)
                except Failed as fault:
                    faults.append(str(fault))
        for beside in (each for each in ('tls', 'http', 'sql', 'fetch') if (found[0].parent / f'engset-{each}.pc').exists()):
            looked_at += 1
            try:
                check_beside(beside, root / 'tests' / 'source' / f'consumer_{beside}.c', temp, env, libraries)
            except Failed as fault:
                faults.append(str(fault))
        has_guarded = (found[0].parent / 'engset-guarded.pc').exists()
        for check in [check_contracts, check_modules, check_versions] + [check_guarded] * has_guarded:
            looked_at += 1
            try:
                check(root, temp, env, libraries)
            except Failed as fault:
                faults.append(str(fault))
        looked_at += 1
        try:
            check_uninstalled(root, build, temp, env)
        except Failed as fault:
            faults.append(str(fault))
        looked_at += 1
        try:
            must('all features off', 'meson', 'setup', temp / 'minimal', root, '-Dauto_features=disabled', env=env)
        except Failed as fault:
            faults.append(str(fault))
    source_tree.verdict(faults, looked_at)


if __name__ == '__main__':
    main()
