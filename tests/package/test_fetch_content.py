"""test_fetch_content.py ROOT - CMake's FetchContent takes Engset from a git URL, and gives the targets of find_package().

The repository is a new one with the files of the source tree as they are now.
"""
import os
import pathlib
import shutil
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner

ROOT = pathlib.Path(sys.argv[1])
PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(consumer C)
include(FetchContent)
FetchContent_Declare(engset GIT_REPOSITORY {url} GIT_TAG main)
FetchContent_MakeAvailable(engset)
add_executable(shared {root}/tests/source/consumer.c)
target_link_libraries(shared PRIVATE engset::engset)
add_executable(static {root}/examples/processes/hello.c)
target_link_libraries(static PRIVATE engset::static)
if(TARGET engset::tls)
  add_executable(secured {root}/tests/source/consumer_tls.c)
  target_link_libraries(secured PRIVATE engset::tls)
endif()
add_executable(guarded {root}/examples/processes/hello.c)
target_link_libraries(guarded PRIVATE engset::guarded)
add_library(counter MODULE {root}/examples/upgrade/counter_1.c)
target_link_libraries(counter PRIVATE engset::module)
add_executable(teller {root}/examples/contracts/teller.c)
engset_contract(teller {root}/examples/contracts/teller.contract)
target_link_libraries(teller PRIVATE engset::engset)
install(TARGETS shared)
"""


def must(*command: object, **variables: str) -> str:
    env = {k: v for k, v in os.environ.items() if k not in ('CFLAGS', 'LDFLAGS', 'DESTDIR', 'MAKEFLAGS') and not k.startswith('GIT_')}
    # CMake runs `meson setup`, which rewrites Ninja's log in its working directory. Other tests may be copying that log.
    return os_process.output(*command, env={**env, **variables}, cwd=tempfile.gettempdir(), timeout=None)


def make_repository(folder: pathlib.Path) -> None:
    shutil.copytree(ROOT, folder, symlinks=True,
                    ignore=lambda parent, names: [n for n in names if parent == str(ROOT) and n.startswith(('build', '.git'))])
    for command in ('init --initial-branch=main', 'add --all', '-c user.name=test -c user.email=test@example.org commit -m all'):
        must('git', '-C', folder, *command.split(), GIT_CONFIG_GLOBAL=os.devnull)


def main(temp: pathlib.Path) -> None:
    make_repository(temp / 'engset')
    has_tls = os_process.run('pkg-config', '--exists', 'openssl >= 3.0', status=None).returncode == 0
    (temp / 'CMakeLists.txt').write_text(PROJECT.format(url=(temp / 'engset').as_uri(), root=ROOT))
    build = temp / 'build'
    must('cmake', '-G', 'Ninja', '-S', temp, '-B', build, '-DCMAKE_BUILD_TYPE=Debug', '-DCMAKE_C_FLAGS=-g0 -DFROM_THE_PROJECT')
    assert '-DFROM_THE_PROJECT' in (build / '_deps/engset-build/meson/compile_commands.json').read_text()

    # One target alone builds what it needs. A packager's DESTDIR does not move what only the build uses.
    must('cmake', '--build', build, '--target', 'teller', DESTDIR=str(temp / 'elsewhere'))
    assert 'welcome, Ada' in must(build / 'teller')
    must('cmake', '--build', build)
    for program in ['shared', 'static', 'guarded'] + ['secured'] * has_tls:
        must(build / program)
    assert str(build) in must('ldd', build / 'shared') and 'libengset' not in must('ldd', build / 'static')
    assert 'SYMBOLIC' in must('readelf', '--dynamic', build / 'libcounter.so')

    # Configuring and building again compiles and links nothing.
    results = [*build.rglob('*.o'), build / 'teller', build / 'static']
    times = [file.stat().st_mtime_ns for file in results]
    must('cmake', build)
    must('cmake', '--build', build)
    assert times == [file.stat().st_mtime_ns for file in results]

    must('cmake', '--install', build, '--prefix', temp / 'installed')
    must('cmake', build, '-DENGSET_MESON_OPTIONS=-Dtls=disabled')
    assert 'secured' not in must('cmake', '--build', build, '--target', 'help')

    # What is installed needs no build folder.
    shutil.rmtree(build)
    must(temp / 'installed/bin/shared', LD_LIBRARY_PATH=str(next(temp.glob('installed/**/libengset.so.*')).parent))
    must(temp / 'installed/bin/engset', 'status', '--help')


if __name__ == '__main__':
    runner.need('cmake', 'git', 'meson', 'ninja', 'pkg-config')
    with tempfile.TemporaryDirectory() as name:
        main(pathlib.Path(name))
