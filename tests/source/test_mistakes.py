"""test_mistakes.py - which mistakes with contracts and with given memory each compiler reports.

The programs are tests/compile/contract/*.c and tests/compile/ownership/*.c. Each opens with lines of this form, one for each way to compile it:

    // gcc: REGEX              plain `gcc -c` says this, as an error or a warning
    // clang --analyze: silent     it says nothing
    // all: silent             nor do gcc and clang with many warnings, at each level of optimization, and their analysers

Each is tried with the headers found by -I and by -isystem. A mistake that plain gcc or plain clang lets pass must be run by tests/contract/mistakes.c.

Most of a compiler's time goes into its start and the headers. So files with the same command are compiled as one: those that must be silent together,
and the others together. A file that does not get its result that way is compiled alone, and only that can be a fault.

The contracts of tests/compile/contract and examples/contracts are compiled first; what `engset contract` writes is silent everywhere, too.
Seeded: a wrong expectation of each kind must be found out.
"""
from __future__ import annotations

import pathlib
import re
import shutil
import tempfile

import source_tree

WARNINGS = '-Wall -Wextra -Wpedantic'
EVERYWHERE = (f'gcc -std=c17 -D_GNU_SOURCE -O0 {WARNINGS}', f'gcc -O3 {WARNINGS}', 'gcc -fanalyzer', f'clang -std=c17 -D_GNU_SOURCE -O2 {WARNINGS}', 'clang --analyze')
FOLDERS = ('tests/compile/contract', 'tests/compile/ownership')


class Trial:
    """One file, one way to compile it, and what is expected."""

    def __init__(self, file: pathlib.Path, command: str, expected: str, include: str) -> None:
        self.file, self.command, self.expected, self.include = file, command, expected, include

    def compile(self, file: pathlib.Path, root: pathlib.Path, written: pathlib.Path) -> str:
        """What the compiler says of `file`, which is or holds this trial's."""
        limit = ('-ferror-limit=0',) if self.command.startswith('clang') else ()
        _, said = source_tree.run(*self.command.split(), *limit, '-fno-diagnostics-color', self.include, root / 'include', self.include, written,
                                  '-iquote', self.file.parent, '-S', file, '-o', '/dev/null')
        return str(said)

    def is_in(self, said: str) -> bool:
        return bool(re.search(r'(error|warning): ' + self.expected, said))

    def fault(self, root: pathlib.Path, written: pathlib.Path) -> str:
        """What is wrong, or nothing."""
        said = self.compile(self.file, root, written)
        what = f'{self.file.name}: {self.command} ({self.include})'
        if self.expected == 'silent':
            return f'{what} should say nothing, but says:\n{said}' if said else ''
        return '' if self.is_in(said) else f'{what} does not say "{self.expected}", but: {said or "nothing"}'


def joined(files: list[pathlib.Path]) -> str:
    """One source for all, in which the functions and structs of each file have its number in their names.

    It holds their text: clang's analyser would skip a file that is included."""
    texts = [file.read_text() for file in files]
    lines = [line for text in texts for line in re.findall(r'^#include .*', text, re.M)]
    for number, (file, text) in enumerate(zip(files, texts)):
        is_written = 'Written by: engset contract' in text  # its other names are those of its contracts
        words = re.findall(r'^static [\w ]+ (\w+)(?:\(|;|\[\]| =)' if is_written else r'^(?:static \w+|struct) (\w+)(?:\(| {)', text, re.M)
        calls = [] if is_written else sorted(set(re.findall(r'^(?!static)\w+ (\w+)\(', text, re.M)))
        lines += [f'#define {name} {name}_{number}' for name in words] + [f'#define {name}(...) {name}_{number}(__VA_ARGS__)' for name in calls]
        lines += [f'#line 1 "{file}"', text] + [f'#undef {name}' for name in words + calls]
    return '\n'.join(lines) + '\n'


def not_shown_together(trials: list[Trial], root: pathlib.Path, written: pathlib.Path) -> list[Trial]:
    """Compiles the files of trials of one kind as one. Returns those that have not got their result."""
    with tempfile.NamedTemporaryFile('w', suffix='.c', dir=written.parent) as source:
        source.write(joined([trial.file for trial in trials]))
        source.flush()
        said = trials[0].compile(pathlib.Path(source.name), root, written)
    if trials[0].expected == 'silent':
        return trials if said else []
    reports = re.split(r'^(?=\S+: (?:error|warning): )', said, flags=re.M)  # each with its notes
    return [trial for trial in trials
            if not any(trial.is_in(report) and re.search(re.escape(str(trial.file)) + r':\d+:\d+: ', report) for report in reports)]


def faults_of_kind(trials: list[Trial], root: pathlib.Path, written: pathlib.Path) -> list[str]:
    """An error of an early pass keeps the later passes from running: the files that are left get another round."""
    while len(trials) > 1:
        left = not_shown_together(trials, root, written)
        if len(left) == len(trials):
            break
        trials = left
    return [fault for fault in (trial.fault(root, written) for trial in trials) if fault]


def faults_of(trials: list[Trial], root: pathlib.Path, written: pathlib.Path) -> list[str]:
    kinds: dict[tuple[object, ...], list[Trial]] = {}
    for trial in trials:
        has_own_header = '#include "' in trial.file.read_text()  # which may have pragmas
        kinds.setdefault((trial.command, trial.include, trial.expected == 'silent', trial.file.parent, has_own_header), []).append(trial)
    found = source_tree.in_parallel(lambda kind: faults_of_kind(kind, root, written), kinds.values())
    return [fault for faults in found for fault in faults]


def must_run(file: pathlib.Path, trials: list[Trial]) -> bool:
    """Is it a mistake that one of the plain compilers lets pass? Of ownership plain clang knows nothing."""
    plain = [trial.expected for trial in trials if trial.command in ('gcc', 'clang') and trial.include == '-I']
    is_mistake = any(trial.expected != 'silent' for trial in trials)
    return is_mistake and ('silent' in plain or file.parent.name == 'ownership')


def trials_of(file: pathlib.Path, text: str) -> list[Trial]:
    found = []
    for line in text.splitlines():
        wanted = re.match(r'// (gcc|clang|all)([^:]*): *(.*?) *$', line)
        if not wanted:
            break
        commands = EVERYWHERE if wanted[1] == 'all' else (wanted[1] + wanted[2],)
        found += [Trial(file, command, wanted[3], include) for command in commands for include in ('-I', '-isystem')]
    return found


def write_contracts(root: pathlib.Path, engset: pathlib.Path, written: pathlib.Path) -> list[str]:
    """The C files of all contracts, and the headers that they include."""
    faults = []
    for folder in (root / 'tests/compile/contract', root / 'examples/contracts'):
        target = written / folder.parent.name
        target.mkdir()
        for header in folder.glob('*.h'):
            shutil.copy(header, target)
        status, said = source_tree.run(engset, 'contract', '-o', target, *sorted(folder.glob('*.contract')))
        faults += [f'engset contract: {said}'] if status or said else []
    return faults


def marker_faults(root: pathlib.Path) -> list[str]:
    """gcc's messages show the true line of ESI_WATCHED only if the line marker before it names the next line."""
    lines = (root / 'include/engset/strict.h').read_text().splitlines()
    return [f'strict.h:{number}: the line marker must say {number + 1}' for number, line in enumerate(lines, 1)
            if re.match(r'# *\d', line) and line != f'# {number + 1} __FILE__']


def seeded(root: pathlib.Path, written: pathlib.Path) -> list[str]:
    right, wrong = 'int f(void);\nint f(void)\n{\n    return 0;\n}\n', 'int f(void)\n{\n    return missing;\n}\n'
    cases = [('// gcc: silent\n' + right, 0), ('// clang: .*undeclared\n' + wrong, 0), ('// gcc: silent\n' + wrong, 1), ('// gcc: .*undeclared\n' + right, 1),
             ('// clang --analyze: banana\n' + wrong, 1), ('// gcc: .*undeclared\n' + wrong, 0), (right, 0),
             ('// clang --analyze: silent\n' + right, 0), ('// clang --analyze: silent\n' + right.replace('0;', '*(volatile int *)0;'), 1)]
    trials = []
    folder = written.parent / 'seeded'
    folder.mkdir()
    for number, (text, _) in enumerate(cases):
        file = folder / f'seeded_{number}.c'
        file.write_text(text)
        trials += trials_of(file, text)[:1]
    found = faults_of(trials, root, written)
    counts = [sum(fault.startswith(f'seeded_{number}.c:') for fault in found) for number in range(len(cases))]
    return [f'{got} faults instead of {count} in the seeded\n{text}' for (text, count), got in zip(cases, counts) if got != count]


def main() -> None:
    root, build = source_tree.arguments()
    source_tree.have('gcc', 'clang')
    with tempfile.TemporaryDirectory() as folder:
        written = pathlib.Path(folder)
        faults = write_contracts(root, build / 'src/cli/engset', written)
        mine = written / 'compile'
        runner = (root / 'tests/contract/mistakes.c').read_text()
        trials = []
        for file in source_tree.sources(root, *FOLDERS, endings=('.c',)):
            expected = trials_of(file, file.read_text())
            faults += [] if expected else [f'{file.name}: does not say what to expect']
            if must_run(file, expected) and f'/{file.name}"' not in runner:
                faults.append(f'{file.name}: a compiler lets it pass, but tests/contract/mistakes.c does not run it')
            trials += expected
        for file in sorted(written.glob('*/*.c')):
            trials += [Trial(file, command, 'silent', '-I') for command in EVERYWHERE]
        faults += faults_of(trials, root, mine) + marker_faults(root) + seeded(root, mine)
    source_tree.verdict(faults, len(trials))


if __name__ == '__main__':
    main()
