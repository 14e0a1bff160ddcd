"""test_mistakes.py - which mistakes with contracts and with given memory each compiler reports.

The programs are tests/compile/contract/*.c and tests/compile/ownership/*.c; compilers.py chooses the compilers. Each
program opens with lines of these forms:

    // row: WORDS: REGEX          the row of docs/start/install.md that begins with WORDS says whether there is an
                                  error, a warning or nothing. REGEX is in the report
    // gcc -Wall: REGEX           with these flags there is such an error or warning
    // gcc -O2: warning: REGEX    there is such a warning, and the program compiles
    // gcc -Wall (-I): REGEX      not with -isystem
    // clang --analyze: silent    it says nothing
    // all: silent                nor do gcc and clang with many warnings, at each level of optimization, and their analysers

REGEX holds names, never a compiler's wording. The headers are found by -I and by -isystem. A report must be about the line
with /* here */. The file is enough for an analyser, and for gcc with -isystem or -flto: it then does not say where a macro is used.

A mistake that a compiler lets pass must be run by tests/contract/mistakes.c, which must expect what the row says.

Most of a compiler's time goes into its start and the headers. So files with the same command are compiled as one: those
that must be silent together, and the others together. A file that does not get its result that way is compiled alone,
and only that can be a fault.

The contracts of tests/compile/contract and examples/contracts are compiled first; what `engset contract` writes is silent everywhere, too.
Seeded: a wrong expectation of each kind must be found out.
"""
from __future__ import annotations

from dataclasses import dataclass
import pathlib
import re
import shutil
import tempfile

import compilers
import compilers_page
import source_tree

WARNINGS = '-Wall -Wextra -Wpedantic'
EVERYWHERE = {'gcc': (f'-std=c17 -D_GNU_SOURCE -O0 {WARNINGS}', f'-O3 {WARNINGS}', f'-O2 {compilers.FORTIFIED} {WARNINGS}', '-fanalyzer'),
              'clang': (f'-std=c17 -D_GNU_SOURCE -O2 {WARNINGS}', f'-O2 {compilers.FORTIFIED} {WARNINGS}', '--analyze')}
FOLDERS = ('tests/compile/contract', 'tests/compile/ownership')
RUNNER = 'tests/contract/mistakes.c'


@dataclass
class Trial:
    """One file, one way to compile it, and what is expected."""
    file: pathlib.Path
    compiler: compilers.Compiler
    flags: str
    include: str
    verdict: str  # error, warning, "error or warning", no
    names: str = ''

    def compile(self, file: pathlib.Path, root: pathlib.Path, written: pathlib.Path) -> tuple[int, str]:
        """What the compiler says of `file`, which is or holds this trial's."""
        is_linked = self.compiler.family == 'gcc' and '-flto' in self.flags  # some checks then run in the linker
        stage = ('-fPIC', '-shared', '-nostdlib') if is_linked else () if self.flags == '--analyze' else ('-S',)
        with tempfile.TemporaryDirectory(dir=written.parent) as folder:
            return self.compiler.run(*self.flags.split(), self.include, root / 'include', self.include, written, '-iquote', self.file.parent,
                                     *stage, file, '-o', f'{folder}/out')

    def is_shown(self, status: int, said: str) -> bool:
        if self.verdict == 'no':
            return not status and not said
        if self.verdict == 'warning' and status:
            return False
        is_macro_hidden = self.compiler.family == 'gcc' and (self.include == '-isystem' or '-flto' in self.flags)
        has_line = 'analyze' not in self.flags and not is_macro_hidden
        line = (compilers.marked_line(self.file.read_text()) or 0) if has_line else None
        return any(report.severity in self.verdict and report.is_at(self.file, line) and re.search(self.names, report.message)
                   for report in compilers.reports(said))

    def fault(self, root: pathlib.Path, written: pathlib.Path) -> str:
        """What is wrong, or nothing."""
        status, said = self.compile(self.file, root, written)
        if self.is_shown(status, said):
            return ''
        expected = 'say nothing' if self.verdict == 'no' else f'give the {self.verdict} "{self.names}" at the marked line'
        return f'{self.file.name}: {self.compiler} {self.flags} ({self.include}) should {expected}, but says:\n{said or "nothing"}'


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
        status, said = trials[0].compile(pathlib.Path(source.name), root, written)
    return [trial for trial in trials if not trial.is_shown(status, said)]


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
        kinds.setdefault((trial.compiler, trial.flags, trial.include, trial.verdict, trial.file.parent, has_own_header), []).append(trial)
    found = source_tree.in_parallel(lambda kind: faults_of_kind(kind, root, written), kinds.values())
    return [fault for faults in found for fault in faults]


def row_of(text: str, rows: list[compilers_page.Row]) -> compilers_page.Row | None:
    wanted = re.search(r'^// row: ([^:\n]*)', text, re.M)
    found = [row for row in rows if wanted and row.mistake.startswith(wanted[1])]
    assert not wanted or len(found) == 1, f'{len(found)} rows of {compilers_page.PAGE} begin with "{wanted[1]}"'
    return found[0] if found else None


def trials_of_row(file: pathlib.Path, compiler: compilers.Compiler, row: compilers_page.Row, names: str, cflags: str) -> list[Trial]:
    found = []
    for flags in compilers_page.FLAGS[compiler.family]:
        verdict = row.verdict(compiler, flags)
        if verdict is None:
            print(f'left out: {file.name} with {compiler} {flags}, of which the table says nothing')
            continue
        found += [Trial(file, compiler, f'{flags} {cflags}', include, verdict, names)
                  for include in (('-I',) if '-flto' in flags else ('-I', '-isystem'))]
    return found


def trials_of(file: pathlib.Path, compiler: compilers.Compiler, row: compilers_page.Row | None, cflags: str) -> list[Trial]:
    found = []
    for who, flags, expected in re.findall(r'^// (row|gcc|clang|all) ?([^:]*): *(.*?) *$', file.read_text(), re.M):
        if who == 'row' and row:
            found += trials_of_row(file, compiler, row, expected.partition(': ')[2], cflags)
        elif who in ('all', compiler.family):
            verdict = 'no' if expected == 'silent' else 'warning' if expected.startswith('warning: ') else 'error or warning'
            found += [Trial(file, compiler, each, include, verdict, expected.removeprefix('warning: '))
                      for each in (EVERYWHERE[compiler.family] if who == 'all' else (flags.removesuffix(' (-I)'),))
                      for include in (('-I',) if flags.endswith('(-I)') else ('-I', '-isystem'))]
    return found


def run_time_fault(file: pathlib.Path, row: compilers_page.Row | None, runner: str) -> str:
    """Does the runner run a mistake that may compile, and expect the reason that its row gives?"""
    run = re.search(rf'X\({file.stem}, [^"]*?\),[\s\\]*(STALE|TOUCHED|".*?")\)', runner)
    if row is None:
        text = file.read_text()
        is_passed = re.search(r'^// (gcc|clang): silent', text, re.M) and compilers.MARK in text
        return f'{file.name}: a compiler lets it pass, but {RUNNER} does not run it' if is_passed and not run else ''
    if row.is_always_refused() or row.at_run_time == 'not found':
        return ''
    if not run:
        return f'{file.name}: a compiler lets it pass, but {RUNNER} does not run it'
    reason = re.search(rf'#define {run[1]} +(".*?")', runner) if run[1].isupper() else None
    begin = re.match(r'"(normal|\{signal,\w+|\{\w+)', reason[1] if reason else run[1])
    assert begin, f'{RUNNER}: {run[1]} is no exit reason'
    cell = 'released when the process exits' if begin[1] == 'normal' else f'`{begin[1].replace(",", ", ")}, …}}`'
    cell = f'with `ES_POISON=1` {cell}' if run[1] == 'TOUCHED' else cell
    return '' if cell == row.at_run_time else f'{file.name}: {RUNNER} expects "{cell}", but the table says "{row.at_run_time}"'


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


def seeded(root: pathlib.Path, written: pathlib.Path, compiler: compilers.Compiler) -> list[str]:
    right = 'int f(void);\nint f(void)\n{\n    return 0; /* here */\n}\n'
    wrong, crashes = right.replace('0', 'missing'), right.replace('0', '*(volatile int *)0')
    analyser = EVERYWHERE[compiler.family][-1]
    cases = [('', 'no', '', right, 0), ('', 'error', 'missing', wrong, 0), ('', 'no', '', wrong, 1), ('', 'error', 'missing', right, 1),
             ('', 'error', 'banana', wrong, 1), ('', 'warning', 'missing', wrong, 1), ('', 'error', 'missing', '/* here */\n' + wrong, 1),
             ('-Wall', 'warning', '-Wunused', right.replace('return', 'int n; return'), 0),
             ('-Wall', 'error', '-Wunused', right.replace('return', 'int n; return'), 1),
             (analyser, 'error', 'banana', wrong, 1), (analyser, 'no', '', right, 0), (analyser, 'no', '', crashes, 1)]
    with tempfile.TemporaryDirectory() as folder:
        trials = []
        for number, (flags, verdict, names, text, _) in enumerate(cases):
            file = pathlib.Path(folder, f'seeded_{number}.c')
            file.write_text(text)
            trials.append(Trial(file, compiler, flags, '-I', verdict, names))
        found = faults_of(trials, root, written)
    counts = [sum(fault.startswith(f'seeded_{number}.c:') for fault in found) for number in range(len(cases))]
    return [f'{compiler}: {got} faults in the seeded {case}' for case, got in zip(cases, counts) if got != case[-1]]


def main() -> None:
    root, build = source_tree.arguments()
    tried, rows = compilers.chosen(build), compilers_page.rows(root)
    cflags = ' '.join(source_tree.consumer_cflags(root))
    runner = (root / RUNNER).read_text()
    programs = {file: row_of(file.read_text(), rows) for file in source_tree.sources(root, *FOLDERS, endings=('.c',))}
    faults = [f'{compilers_page.PAGE}: no program names the row "{row.mistake}"' for row in rows if row not in programs.values()]
    faults += [f'{file.name}: does not say what to expect' for file in programs if not re.match(r'// (row|gcc|clang|all)', file.read_text())]
    faults += [fault for fault in (run_time_fault(file, row, runner) for file, row in programs.items()) if fault]
    with tempfile.TemporaryDirectory() as folder:
        written = pathlib.Path(folder)
        faults += write_contracts(root, build / 'src/cli/engset', written)
        mine = written / 'compile'
        trials = [trial for compiler in tried for file, row in programs.items() for trial in trials_of(file, compiler, row, cflags)]
        trials += [Trial(file, compiler, flags, '-I', 'no')
                   for compiler in tried for file in sorted(written.glob('*/*.c')) for flags in EVERYWHERE[compiler.family]]
        faults += faults_of(trials, root, mine) + marker_faults(root)
        faults += [fault for compiler in tried for fault in seeded(root, mine, compiler)]
    source_tree.verdict(faults, len(trials))


if __name__ == '__main__':
    main()
