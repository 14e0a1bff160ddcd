"""test_linking.py - runs processes.c with exceptions.cpp, for each way in which a program gets its C++ runtime.

Usage: test_linking.py SOURCE_ROOT SHARED_LIBRARY STATIC_LIBRARY C_COMPILER_ID FLAG...
The project itself needs no C++ compiler, so Meson does not build these programs.
"""
import pathlib
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner

HERE = pathlib.Path(__file__).resolve().parent


def main() -> None:
    root, shared, static = (pathlib.Path(word).resolve() for word in sys.argv[1:4])
    cc, cxx = ('clang', 'clang++') if sys.argv[4] == 'clang' else ('gcc', 'g++')
    runner.need(cc, cxx)
    flags = [*sys.argv[5:], '-D_GNU_SOURCE', '-Wall', '-Werror', '-fPIC', '-I', root / 'include', '-c']
    engset = [str(shared), f'-Wl,-rpath,{shared.parent}']
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        in_c, marked, unmarked = folder / 'processes.o', folder / 'marked.o', folder / 'unmarked.o'
        program, module = folder / 'program', folder / 'module.so'
        os_process.run(cc, *flags, HERE / 'processes.c', '-o', in_c)
        os_process.run(cxx, *flags, '-std=c++2b', '-O2', HERE / 'exceptions.cpp', '-o', marked)
        os_process.run(cxx, *flags, '-std=c++2b', '-DUNMARKED', HERE / 'exceptions.cpp', '-o', unmarked)

        for linked in (engset, [str(static)], [*engset, '-static-libstdc++', '-static-libgcc'], [str(static), '-static']):
            print('linked with', *linked, flush=True)
            os_process.run(cxx, in_c, marked, *linked, '-o', program)
            os_process.run(program)

        # This program has no C++ runtime before it loads the module.
        os_process.run(cc, in_c, *engset, '-o', program)
        if 'libstdc++' in os_process.output('ldd', program):
            sys.exit('libengset links libstdc++')
        for code, options, arguments in ((marked, '', ''), (marked, '-static-libstdc++', ''),
                                         (marked, '-static-libstdc++ -static-libgcc', ''), (unmarked, '', 'unmarked')):
            print('module of', code.name, options, flush=True)
            os_process.run(cxx, '-shared', '-Wl,-Bsymbolic', code, *engset, *options.split(), '-o', module)
            os_process.run(program, module, *arguments.split())

        print('a program and a module with one runtime each', flush=True)
        os_process.run(cxx, in_c, marked, *engset, '-o', program)
        os_process.run(cxx, '-shared', '-Wl,-Bsymbolic', marked, *engset, '-static-libstdc++', '-o', module)
        os_process.run(program, module)


main()
