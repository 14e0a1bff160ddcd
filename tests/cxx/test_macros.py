"""test_macros.py - runs programs whose processes are written in C++: tests of C, features.cpp, and the how-to's example.

Usage: test_macros.py SOURCE_ROOT BUILD_ROOT STATIC_LIBRARY gcc|clang
It uses the newest compiler of that family. The project itself needs no C++ compiler, so Meson does not build these programs.
"""
import pathlib
import re
import sys
import tempfile

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / folder) for folder in ('support', 'source')]
import compilers
import os_process
import runner
import source_tree

HERE = pathlib.Path(__file__).resolve().parent
# These files must stay valid C++.
TESTS_OF_C = ('term/match', 'story/terms', 'story/binary', 'story/receive', 'story/server_start', 'story/server_call', 'story/server_end')
STRICT = ('-std=c++20', '-Wall', '-Wextra', '-Wpedantic', '-Werror')


def main() -> None:
    root, build = source_tree.arguments()
    library, family = sys.argv[3:5]
    found = [compiler for compiler in compilers.chosen(build) if compiler.family == family and compiler.has_cplusplus]
    if not found:
        runner.skip(f'{family} has no C++ compiler')
    compiler = max(found, key=lambda candidate: candidate.version)
    print('C++ by', compiler, flush=True)
    cc = [*compiler.command, *source_tree.consumer_cflags(root), '-D_GNU_SOURCE', f'-I{root}/include']
    private = [f'-I{root}/src', f'-I{root}/tests/support']

    with tempfile.TemporaryDirectory() as folder:
        def output_of(source: pathlib.Path, *flags: str) -> str:
            os_process.run(*cc, source, *flags, library, '-lstdc++', '-lm', '-o', f'{folder}/program', timeout=600)
            return os_process.run(f'{folder}/program', cwd=folder, timeout=600).stdout

        page = (root / 'docs/crashes/cxx.md').read_text()
        code, expected = re.findall(r'```cpp\n(.*?)```.*?```text\n(.*?)```', page, re.S)[0]
        example = pathlib.Path(folder, 'words.cpp')
        example.write_text(code)
        assert output_of(example, *STRICT) == expected

        # An optimizer reuses the memory of a temporary that has ended.
        verdict = output_of(HERE / 'features.cpp', *STRICT, '-O1')
        assert verdict == 'passed\n', verdict

        support = [f'{folder}/case.o', f'{folder}/quiet.o']
        os_process.run(*cc, *private, '-std=gnu2x', '-c', root / 'tests/support/case.c', HERE / 'quiet.c', cwd=folder)
        for name in TESTS_OF_C:
            print(name, flush=True)
            output_of(HERE / 'as_cxx.cpp', *private, '-std=c++2b', '-w', f'-DTEST_FILE="{root}/tests/{name}.c"', *support, '-lcmocka')


main()
