"""test_compile.py - what must not compile does not, and the compiler names the line and the cause.

Every tests/compile/*/*.c opens with lines of these forms and is tried with each compiler of compilers.py:

    // expect: REGEX           it fails, and an error matches
    // expect: warning: REGEX  it compiles, and a warning matches
    // expect: clean           it compiles without a word
    // expect-gcc: REGEX       the same for one compiler, which then overrides `expect`
    // expect-clang: clean
    // flags: -O2 ...          added for both; also flags-gcc, flags-clang
    // lines: 12               it is the first error, of at most so many lines in all with the source quoted; also lines-gcc
    // errors: 2               there are exactly so many errors; also errors-gcc

The error or warning must be about the line with /* here */. REGEX holds names, never a compiler's wording.

Flags are those of a consumer with -O1 -Wall -Wextra -Werror, so a warning is a failure. Seeded: a right program
that is expected to fail, a wrong one that is expected to compile, a wrong name and a wrong line must be found out.
"""
from __future__ import annotations

import pathlib
import re
import shlex
import tempfile

import compilers
import source_tree


def expectations(text: str) -> dict[str, str]:
    found = {}
    for line in text.splitlines():
        said = re.match(r'// (expect|flags|lines|errors)(-gcc|-clang)?: *(.*?) *$', line)
        if said:
            found[said.group(1) + (said.group(2) or '')] = said.group(3)
        elif not line.startswith('//'):
            break
    return found


def fault_of(root: pathlib.Path, file: pathlib.Path, compiler: compilers.Compiler) -> str:
    """What is wrong, or nothing."""
    text = file.read_text()
    wanted, line = expectations(text), compilers.marked_line(text)
    expect = wanted.get(f'expect-{compiler.family}', wanted.get('expect'))
    if expect is None:
        return f'{file}: says nowhere what to expect of {compiler.family}'
    flags = shlex.split(wanted.get('flags', '')) + shlex.split(wanted.get(f'flags-{compiler.family}', ''))
    lines = wanted.get(f'lines-{compiler.family}', wanted.get('lines'))
    if lines:
        flags.append('-fdiagnostics-show-caret' if compiler.family == 'gcc' else '-fcaret-diagnostics')
    standard = [] if 'c++' in flags else ['-std=gnu17']
    status, said = compiler.run(*standard, '-O1', '-Wall', '-Wextra', '-Werror', *source_tree.consumer_cflags(root), *flags,
                                '-I', root / 'include', '-S', file, '-o', '/dev/null')
    if expect == 'clean':
        return f'{file}: {compiler} should compile it without a word, but says:\n{said}' if status or said else ''
    if line is None:
        return f'{file}: no line has {compilers.MARK}'
    if lines and len(said.splitlines()) > int(lines):
        return f'{file}: {compiler} should say at most {lines} lines, but says:\n{said}'
    errors = wanted.get(f'errors-{compiler.family}', wanted.get('errors'))
    if errors and sum(report.severity == 'error' for report in compilers.reports(said)) != int(errors):
        return f'{file}: {compiler} should give {errors} errors, but says:\n{said}'
    severity = 'warning' if expect.startswith('warning: ') else 'error'
    names = expect.removeprefix('warning: ')
    if bool(status) == (severity == 'error') and any(
            report.severity == severity and report.is_at(file, line) and re.search(names, report.message)
            for report in compilers.reports(said)[:1 if lines else None]):
        return ''
    return f'{file}:{line}: {compiler} should give the {severity} "{names}", but says:\n{said or "nothing"}'


def seeded(root: pathlib.Path, compiler: compilers.Compiler) -> list[str]:
    right = 'int main(void)\n{\n    return 0; /* here */\n}\n'
    wrong = right.replace('0', 'missing')
    trials = [
        ('// expect: clean\n' + right, False), ('// expect: missing\n' + wrong, False),
        ('// expect: clean\n' + wrong, True), ('// expect: missing\n' + right, True), ('// expect: banana\n' + wrong, True),
        (right, True), (f'// expect: clean\n// expect-{compiler.family}: missing\n' + right, True),
        ('// expect: missing\n/* here */\n' + wrong, True), ('// expect: warning: missing\n' + wrong, True),
        ('// expect: missing\n' + wrong.replace(compilers.MARK, ''), True), ('// expect: missing\n// lines: 1\n' + wrong, True),
        ('// expect: missing\n// errors: 2\n' + wrong, True),
    ]
    faults = []
    for text, is_fault in trials:
        with tempfile.TemporaryDirectory() as folder:
            file = pathlib.Path(folder, 'a.c')
            file.write_text(text)
            fault = fault_of(root, file, compiler)
        if bool(fault) != is_fault:
            faults.append(f'{compiler}: {fault or "no fault"} in the seeded\n{text}')
    return faults


def main() -> None:
    root, build = source_tree.arguments()
    tried = compilers.chosen(build)
    # Those two folders belong to test_mistakes.py.
    files = [f for f in sorted(root.glob('tests/compile/*/*.c')) if f.parent.name not in ('contract', 'ownership')]
    jobs = [(root, file, compiler) for compiler in tried for file in files if file.parent.name != 'cplusplus' or compiler.has_cplusplus]
    faults = [fault for fault in source_tree.in_parallel(lambda job: fault_of(*job), jobs) if fault]
    source_tree.verdict(faults + [fault for compiler in tried for fault in seeded(root, compiler)], len(jobs))


if __name__ == '__main__':
    main()
