"""test_guarded.py BUILD COMPILER WAY - a guarded build finds the bugs and ends no correct code, and says when it cannot start.

The flags are those of BUILD's engset-guarded.pc.
"""
import os
import pathlib
import re
import resource
import shutil
import subprocess
import sys
import tempfile

import guarded
from guarded import faults, source_tree
import runner

IN_EACH_WAY = 'bugs', 'loans', 'correct', 'cooperating'
ALONE = ('exceptions',)  # a way of its own, since it may be skipped; the way `surroundings` runs all others
WAYS = {
    'optimised': [],
    'unoptimised': ['-O0', '-fno-pie', '-no-pie'],
    'packaged': ['-D_FORTIFY_SOURCE=2', '-flto', '-Wl,-z,relro,-z,now'],
}


def limit(kind, gib):
    return lambda: resource.setrlimit(kind, (gib << 30, gib << 30))


def compile_with_library_alone(build):
    """Runs the command of the page."""
    page = (faults.ROOT / 'docs/crashes/guarded.md').read_text()
    arguments = re.search(r'## The library alone\n.*?\ncc (.*?)\n', page, re.S)[1]
    subprocess.run(f'{build.compiler} {arguments} -Wl,-rpath,{top}/src', shell=True, check=True, cwd=build.folder,
                   env=os.environ | {'PKG_CONFIG_PATH': f'{top}/meson-uninstalled'})
    return build.folder / 'greeter'


def test_start(build):
    plain = faults.Build(build.compiler, [], [], build.folder)
    bugs = guarded.program(build, 'bugs.c', 'main.c')
    wrong = []

    def expect(done, status, text):
        if done.returncode != status or text not in done.stdout + done.stderr:
            wrong.append(f'not status {status} with "{text}": {done}')

    def source(name, text):
        (build.folder / name).write_text(text)
        return build.folder / name

    expect(build.run(bugs, 'write_behind', before=limit(resource.RLIMIT_AS, 8)), 1, '`ulimit -v` allows less')
    expect(build.run(bugs, 'write_behind', before=limit(resource.RLIMIT_DATA, 2)), 0, 'ended')
    expect(build.run(bugs, 'write_behind', ES_QUARANTINE_MB='1k'), 1, 'ES_QUARANTINE_MB must be')
    allocator = source('other.c', 'void *__libc_malloc(unsigned long); void *malloc(unsigned long n) { return __libc_malloc(n); }')
    other = plain.compile('libother.so', '-fPIC', '-shared', '-fno-builtin', allocator)
    expect(build.run(bugs, 'write_behind', LD_PRELOAD=str(other)), 1, 'libother.so has another')
    empty = source('empty.c', '#include <engset.h>\nES_MAIN() { free(strdup("")); }')
    expect(build.run(build.compile('behind', empty, *build.library, '-Wl,--no-as-needed', other)), 1, 'libother.so has another')
    expect(build.run(plain.compile('unchecked', empty, '-Wl,--no-as-needed', *(flag for flag in build.library if 'specs' not in flag))), 0,
           'none of its code has the checks')
    source('greeter.c', '#include <engset.h>\nstatic void frees(void) { char *volatile p = malloc(1); free(p); free(p); }\n'
           'ES_MAIN() { es_ref r; es_spawn_monitor(&r, frees); es_receive { es_case(ES_ANY) {} } }')
    alone = build.run(compile_with_library_alone(build), ES_REPORTS='1')
    expect(alone, 0, 'double free')
    expect(alone, 0, 'none of its code has the checks')
    module = build.compile('module.so', '-fPIC', '-shared', guarded.HERE / 'module.c', *build.library)
    loader = source('loader.c', '#include <dlfcn.h>\n#include <stdio.h>\nint main(int c, char **v) { dlopen(v[1], RTLD_NOW); puts(dlerror()); }')
    expect(build.run(plain.compile('loader', loader), module), 0, 'libengset-guarded.so')
    shutil.copy(faults.ROOT / 'src/guarded/static.ld', build.folder / 'libengset-guarded.a')
    status, said = source_tree.run(build.compiler, '-static', loader, f'-L{build.folder}', '-lengset-guarded', '-o', build.folder / 'static')
    if status == 0 or 'cannot be linked statically' not in said:
        wrong.append(f'-static: {said}')
    return wrong


def test_exceptions(build):
    runner.need({'gcc': 'g++', 'clang': 'clang++'}[build.compiler])
    done = build.run(guarded.program(faults.Build(build.compiler, [*build.flags, '-std=gnu++2b'], [*build.library, '-lstdc++'], build.folder), 'throws.cc'))
    return [f'throws.cc: {done}'] if done.returncode else []


def test_simulated(build):
    return guarded.check_bugs(build, ['write_behind_local', 'read_after_free', 'read_after_receive', 'write_after_give'], 'simulated')


if __name__ == '__main__':
    top, compiler, way = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2], sys.argv[3]
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        build = faults.Build(compiler, guarded.package(top, '--cflags', 'engset-guarded') + WAYS.get(way, []),
                             [*guarded.package(top, '--libs', 'engset-guarded'), f'-Wl,-rpath,{top}/src'], folder)
        tests = runner.functions() | {name.removeprefix('check_'): test for name, test in vars(guarded).items() if name.startswith('check_')}
        if way in WAYS:
            names = runner.chosen(IN_EACH_WAY)
        elif way in ALONE:
            names = runner.chosen([way])
        else:
            names = runner.chosen([name for name in tests if name not in IN_EACH_WAY + ALONE])
        source_tree.verdict([fault for name in names for fault in tests[name](build)], len(names))
