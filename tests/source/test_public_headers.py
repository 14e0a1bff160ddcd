"""test_public_headers.py - the public headers and their macros compile without a warning.

Each compiler of compilers.py gets -Wall -Wextra -Wpedantic, and compiles

  - all headers, from the first to the last and back, before and after <errno.h> and <pthread.h>, as C11, C17, C23,
    C++17 and C++23. These two matter because engset.h gives errno and pthread_self() another meaning, whatever comes first;
  - tests/compile/every_macro.c, and all headers as C++, at -O0 and -O2, with and without _FORTIFY_SOURCE;
  - every_macro.c as C++20 and C++23.

What a header lacks depends on the language alone, so each is tried by itself once as C and once as C++, with no other one before it.
"""
from __future__ import annotations

import pathlib
import re

import compilers
import source_tree

STANDARDS = {'c': ('c11', 'c17', 'c2x'), 'c++': ('c++17', 'c++2b')}
LEVELS = ('-O0', '-O2', f'-O0 {compilers.FORTIFIED}', f'-O2 {compilers.FORTIFIED}')
MACROS = 'tests/compile/every_macro.c'
C_ONLY = 'include/engset/c_only.h'
OF_CONTRACTS = {'ES_ON'}  # needs what `engset contract` writes: test_mistakes.py compiles it

OTHERS = {'c': '#include <errno.h>\n#include <pthread.h>\n',
          'c++': '#include <cerrno>\n#include <errno.h>\n#include <pthread.h>\n'}
ALL_OTHERS = {'c': OTHERS['c'], 'c++': OTHERS['c++'] + '#include <thread>\n'}
USE = 'int engset_use(void);\nint engset_use(void) { return errno; }\n' \
      'int engset_here(pthread_t thread);\n' \
      'int engset_here(pthread_t thread) { return pthread_equal(thread, pthread_self()); }\n'
# Where pthread_self is to be another function, it is one: this does not compile with the one of <pthread.h>.
TURNED_ASIDE = '#ifndef pthread_self\n#error "pthread_self is as it was"\n#endif\n'
TURN_IT_ASIDE = {'engset.h', 'engset/mark.h'}

# A compiler, its flags, the source, and what that is.
Job = tuple[compilers.Compiler, str, str, str]


def header_job(compiler: compilers.Compiler, language: str, flags: str, names: list[str], others_first: bool) -> Job:
    others = (OTHERS if len(names) == 1 else ALL_OTHERS)[language]
    lines = [others, ''.join(f'#include <{name}>\n' for name in names)]
    text = ''.join(lines if others_first else reversed(lines)) + USE
    if TURN_IT_ASIDE & set(names):
        text += TURNED_ASIDE
    what = f'<{names[0]}>' if len(names) == 1 else f'all headers from <{names[0]}> to <{names[-1]}>'
    return compiler, f'-x {language} {flags} -fsyntax-only', text, f'{what} {"after" if others_first else "before"} the others'


def header_jobs(tried: list[compilers.Compiler], language: str, headers: list[str]) -> list[Job]:
    jobs = [header_job(compiler, language, f'-std={standard}', names, first)
            for compiler in tried for standard in STANDARDS[language] for names in (headers, headers[::-1]) for first in (False, True)]
    if language == 'c':
        jobs += [header_job(compiler, language, '-Wredundant-decls', headers, False) for compiler in tried]
        return jobs + [header_job(tried[0], language, '-std=c17', [header], False) for header in headers]
    jobs += [header_job(compiler, language, level, headers, False) for compiler in tried for level in LEVELS]
    return jobs + [header_job(compiler, language, '-std=c++17', [header], False) for compiler in tried[-1:] for header in headers]


def macro_jobs(tried: list[compilers.Compiler], root: pathlib.Path) -> list[Job]:
    """gcc finds some things only while it makes code. -fsyntax-only is enough for the other standards."""
    ways = [f'{level} -S -o /dev/null' for level in LEVELS] + [f'-std={standard} -fsyntax-only' for standard in STANDARDS['c']]
    return [(compiler, f'-x c {way}', (root / MACROS).read_text(), MACROS) for compiler in tried for way in ways]


def cplusplus_macro_jobs(tried: list[compilers.Compiler], root: pathlib.Path) -> list[Job]:
    ways = ['-std=c++20 -O1 -S -o /dev/null', '-std=c++2b -fsyntax-only']
    return [(compiler, f'-x c++ {way}', (root / MACROS).read_text(), MACROS) for compiler in tried if compiler.has_cplusplus for way in ways]


def fault_of(root: pathlib.Path, job: Job) -> str:
    """What is wrong, or nothing."""
    compiler, flags, text, what = job
    status, said = compiler.run(*flags.split(), '-Wall', '-Wextra', '-Wpedantic', *source_tree.consumer_cflags(root),
                                '-I', root / 'include', '-', text=text)
    # Some versions of glibc warn that _FORTIFY_SOURCE needs optimization.
    is_ours = any('/features.h:' not in report.text for report in compilers.reports(said))
    return f'{compiler} {flags}: {what}:\n{said}' if status or is_ours else ''


def unused_macros(root: pathlib.Path, headers: list[str]) -> list[str]:
    """The public macros with parameters that every_macro.c does not use."""
    text = ''.join((root / 'include' / header).read_text() for header in headers)
    used = set(re.findall(r'\w+', source_tree.without_comments((root / MACROS).read_text())))
    public = set(re.findall(r'^#define ((?:es|ES)_\w+)\(', text, re.M))
    return [f'{MACROS} does not use {name}()' for name in sorted(public - used - OF_CONTRACTS)]


def silent_macros(root: pathlib.Path, headers: list[str], compiler: compilers.Compiler) -> list[str]:
    """The public macros of C whose name C++ neither knows nor explains."""
    def preprocessed(language: str, option: str) -> str:
        return compiler.run('-x', language, '-E', option, '-I', root / 'include', '-', text=includes)[1]

    includes = ''.join(f'#include <{name}>\n' for name in headers)
    in_c, in_cplusplus = (set(re.findall(r'^#define ((?:es|ES)_\w+)', preprocessed(language, '-dM'), re.M)) for language in ('c', 'c++'))
    declared = set(re.findall(r'\w+', preprocessed('c++', '-P')))
    listed = set(re.findall(r'^#define (\w+)\S* +ESI_C_ONLY\(\1\)', (root / C_ONLY).read_text(), re.M))
    return [f'{name} works only in C: add it to {C_ONLY}' for name in sorted(in_c - in_cplusplus - declared)] + [
        f'{C_ONLY} has {name}, which is no macro of C' for name in sorted(listed - in_c)]


def main() -> None:
    root, build = source_tree.arguments()
    tried = compilers.chosen(build)
    headers = [str(header.relative_to(root / 'include')) for header in source_tree.sources(root, 'include', endings=('.h',))]
    jobs = macro_jobs(tried, root) + cplusplus_macro_jobs(tried, root) + header_jobs(tried, 'c', headers)
    jobs += header_jobs([compiler for compiler in tried if compiler.has_cplusplus], 'c++', headers)
    faults = [fault for fault in source_tree.in_parallel(lambda job: fault_of(root, job), jobs) if fault]
    for compiler in [compiler for compiler in tried if compiler.has_cplusplus][:1]:
        faults += silent_macros(root, headers, compiler)
    source_tree.verdict(faults + unused_macros(root, headers), len(jobs))


if __name__ == '__main__':
    main()
