"""test_linking.py - runs processes.c with exceptions.cpp, for each way in which a program gets its C++ runtime.

Usage: test_linking.py SOURCE_ROOT SHARED_LIBRARY STATIC_LIBRARY C_COMPILER_ID FLAG...
The project itself needs no C++ compiler, so Meson does not build these programs.
"""
import pathlib
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent


def must(*command: object) -> None:
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors='replace', timeout=100, check=False)
    if done.returncode:
        sys.exit(f'{" ".join(map(str, command))}: status {done.returncode}\n{done.stdout}')


def main() -> None:
    root, shared, static = (pathlib.Path(word).resolve() for word in sys.argv[1:4])
    cc, cxx = ('clang', 'clang++') if sys.argv[4] == 'clang' else ('gcc', 'g++')
    if not shutil.which(cc) or not shutil.which(cxx):
        print(f'{cxx} is not installed')
        sys.exit(77)
    flags = [*sys.argv[5:], '-D_GNU_SOURCE', '-Wall', '-Werror', '-fPIC', '-I', root / 'include', '-c']
    engset = [str(shared), f'-Wl,-rpath,{shared.parent}']
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        in_c, marked, unmarked = folder / 'processes.o', folder / 'marked.o', folder / 'unmarked.o'
        program, module = folder / 'program', folder / 'module.so'
        must(cc, *flags, HERE / 'processes.c', '-o', in_c)
        must(cxx, *flags, '-std=c++17', '-O2', HERE / 'exceptions.cpp', '-o', marked)
        must(cxx, *flags, '-std=c++17', '-DUNMARKED', HERE / 'exceptions.cpp', '-o', unmarked)

        for linked in (engset, [str(static)], [*engset, '-static-libstdc++', '-static-libgcc'], [str(static), '-static']):
            print('linked with', *linked, flush=True)
            must(cxx, in_c, marked, *linked, '-o', program)
            must(program)

        # This program has no C++ runtime before it loads the module.
        must(cc, in_c, *engset, '-o', program)
        if b'libstdc++' in subprocess.check_output(['ldd', program]):
            sys.exit('libengset links libstdc++')
        for code, options, arguments in ((marked, '', ''), (marked, '-static-libstdc++', ''), (unmarked, '', 'unmarked')):
            print('module of', code.name, options, flush=True)
            must(cxx, '-shared', '-Wl,-Bsymbolic', code, *engset, *options.split(), '-o', module)
            must(program, module, *arguments.split())

        print('a program and a module with one runtime each', flush=True)
        must(cxx, in_c, marked, *engset, '-o', program)
        must(cxx, '-shared', '-Wl,-Bsymbolic', marked, *engset, '-static-libstdc++', '-o', module)
        must(program, module)


main()
