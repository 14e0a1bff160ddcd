"""faults.py - builds the programs of this folder as a user does, and judges what becomes of each bug."""
from __future__ import annotations

import dataclasses
import os
import pathlib
import re
import resource
import signal
import subprocess
import sys
from collections.abc import Callable, Sequence

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
sys.path.insert(0, str(ROOT / 'tests' / 'source'))
import source_tree  # noqa: E402

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process

PATIENCE_S = 500
SOURCES = ('bugs.c', 'neighbour.c', 'unmarked.c')
AUDITED = 'libjansson.so.4'

# The beginning of a row of the table in containment.md -> the bugs of bugs.c that stand for it.
ROWS = {
    'a bad pointer in marked code': 'read_null write_wild write_constant call_null',
    'a division by zero': 'divide_by_zero',
    'a failed `assert()`, or `abort()`': 'assert_fails aborts assert_in_unmarked_file abort_in_unmarked_file',
    'a bad pointer passed to `strlen`': 'strlen_null memcpy_null atoi_null memset_in_a_tail_call',
    'a bad pointer passed to `snprintf`': 'snprintf_wild snprintf_to_null sprintf_to_constant sscanf_null sscanf_without_ampersand '
    'strdup_null strndup_wild strftime_null mktime_null inet_pton_null getenv_null readdir_null mutex_null',
    'a bad pointer passed to `printf`': 'puts_null puts_in_unmarked_file printf_wild printf_wild_format fprintf_wild_by_position '
    'fprintf_wild_wide fwprintf_wild dprintf_wild asprintf_wild warnx_wild syslog_wild fputs_wild fwrite_wild fgets_null '
    'fread_to_constant fscanf_without_ampersand getline_wild fopen_null_mode printf_in_a_tail_call',
    'a `FILE *` that is NULL': 'fclose_null fprintf_null_stream fgetc_null_stream fseek_wild_stream fputc_to_no_stream fclose_twice '
    'fputs_after_fclose',
    'a buffer that is too small': 'fortify_refuses',
    'an overrun of a local array': 'overrun_by_a_loop overrun_by_sprintf overrun_by_fgets overrun_to_the_guard',
    '`free()` or `realloc()` of a local variable': 'free_local free_local_like_a_block realloc_local',
    '`free()` of memory from `es_new()`': 'free_owned',
    'endless recursion': 'recursion recursion_with_fprintf recursion_with_snprintf recursion_with_malloc recursion_with_localtime '
    'recursion_with_library recursion_with_send recursion_with_yield recursion_with_call recursion_with_receive recursion_by_qsort '
    'recursion_by_large_qsort overflow_at_first_call',
    'a fault, `assert()` or `abort()` in a library that `es_contain()` names':
    'contained_library_faults contained_library_asserts contained_library_aborts',
    'a NULL pointer passed to an [audited library]': 'audited_library_null',
    'a fault in a library callback': 'fault_in_callback overrun_in_callback',
    'a fault with a `pthread_mutex_t` locked': 'fault_with_mutex',
    'the result of `strtok`': 'static_results',
    'any other fault or `assert()` in a library': 'library_faults library_asserts audited_library_wild',
    'a bad pointer passed to another libc function': 'setenv_wild strptime_null',
    'recursion within a library': 'recursion_in_library',
    'a second `free()`': 'free_twice',
    'a local array that is overrun inside an `es_par`': 'overrun_in_par overrun_to_the_guard_in_par',
    'a fault in code that the loader calls': 'fault_below_the_loader overrun_below_the_loader',
    'a fault in a thread outside the runtime': 'fault_in_thread misuse_in_thread',
    '`exit()`': 'exits library_exits',
    'a write past the end of a `malloc()` block': 'heap_overflow use_after_free',
    'a second `close()`': 'close_twice',
}
# The beginning of the row's second cell -> what one.c prints, or what else is seen.
FATES = {'the process crashes': 'process', 'the node crashes': 'node', 'the program exits': 'exit',
         'the bug is not detected': 'damage', 'no harm': 'nothing'}
ONLY_ON_X86 = {'divide_by_zero', 'free_owned'}
# Any line of these functions is right: the protector finds an overrun at the return, and a stack runs out anywhere.
GUILTY_FUNCTIONS = {
    'overrun_by_a_loop': 'overrun', 'overrun_in_par': 'overrun', 'overrun_by_sprintf': 'overrun_by_sprintf_in',
    'overrun_by_fgets': 'overrun_by_fgets_in', 'overrun_in_callback': 'overrun', 'overrun_below_the_loader': 'overrun',
    'recursion_by_qsort': 'compare_by_sorting', 'recursion_by_large_qsort': 'compare_by_sorting_many',
}
# What else stderr must say.
WORDS = {
    'overrun_by_a_loop': 'stack protector', 'overrun_to_the_guard': "above the process's stack", 'free_local': 'local variable',
    'fclose_twice': 'no open stream', 'fclose_null': 'NULL pointer', 'recursion_with_fprintf': 'E0203', 'recursion_by_qsort': 'E0203',
    'recursion_in_library': 'stack overflow', 'overrun_in_par': 'other processes use', 'overrun_to_the_guard_in_par': 'other processes use',
    'fault_in_callback': 'in libfaults.so', 'overrun_in_callback': 'in libfaults.so',
    'library_faults': 'isolated child', 'library_asserts': 'isolated child', 'audited_library_wild': 'only a NULL pointer',
    'exits': '(crasher) called exit(3)', 'library_exits': 'in libfaults.so', 'contained_library_asserts': "assertion `condition' failed",
}


@dataclasses.dataclass(frozen=True)
class Build:
    """A way to compile and run programs."""
    compiler: str
    flags: Sequence[str]
    library: Sequence[str]  # what links the runtime
    folder: pathlib.Path
    runner: Sequence[str] = ()

    def compile(self, name: str, *arguments: object) -> pathlib.Path:
        self.folder.mkdir(exist_ok=True)
        status, said = source_tree.run(self.compiler, '-std=gnu2x', '-D_GNU_SOURCE', '-g', '-O2', '-w', '-U_FORTIFY_SOURCE', '-pthread',
                                       f'-I{ROOT}/include', *source_tree.consumer_cflags(ROOT), *self.flags, *arguments,
                                       '-o', self.folder / name, cwd=HERE)
        if status:
            sys.exit(said)
        return self.folder / name

    def program(self, source: str, *arguments: str) -> pathlib.Path:
        return self.compile(pathlib.Path(source).stem + ''.join(arguments), source, *arguments, *self.library)

    def stand_in(self, soname: str) -> pathlib.Path:
        return self.compile(soname, '-fPIC', '-shared', f'-Wl,-soname,{soname}', 'stand_in.c')

    def with_bugs(self, main: str) -> pathlib.Path:
        if not (self.folder / 'libfaults.so').exists():
            self.compile('libfaults.so', '-fPIC', '-shared', 'library.c')
            self.stand_in(AUDITED)
            for source in SOURCES:
                self.compile(source + '.o', '-c', source)
        return self.compile(pathlib.Path(main).stem, main, *(self.folder / (source + '.o') for source in SOURCES), *self.library,
                            f'-L{self.folder}', '-lfaults', self.folder / AUDITED, f'-Wl,-rpath,{self.folder}')

    def run(self, *command: object, before: Callable[[], None] | None = None, **variables: str) -> subprocess.CompletedProcess[str]:
        environment = {name: value for name, value in os.environ.items() if name != 'MALLOC_PERTURB_'}
        return os_process.run(*self.runner, *map(str, command), status=None, errors='replace', timeout=PATIENCE_S, stdin=subprocess.DEVNULL,
                              env=environment | {'ES_DUMP': '0', 'ES_SCHEDULERS': '2'} | variables, preexec_fn=before)


def shared(library: str) -> list[str]:
    path = pathlib.Path(library).resolve()
    return [str(path), f'-Wl,-rpath,{path.parent}']


def fates_in_the_manual() -> dict[str, str]:
    """Bug -> its fate. Each row of the table has bugs."""
    table = re.search(r'^\| bug \| effect \|\n\|[-|]+\|\n(.*?)\n\n', (ROOT / 'docs/crashes/containment.md').read_text(),
                      re.S | re.M)
    assert table, 'containment.md has no table of bugs'
    fates = {}
    for row in table[1].splitlines():
        bug, fate = (cell.strip() for cell in row.strip('|').split('|'))
        starts = [start for start in ROWS if bug.startswith(start)]
        assert len(starts) == 1, f'{len(starts)} entries of ROWS stand for the row "{bug}"'
        fates |= dict.fromkeys(ROWS[starts[0]].split(), next(seen for start, seen in FATES.items() if fate.startswith(start)))
    return fates


def guilty_places(bug: str) -> list[str]:
    places = []
    for source in SOURCES:
        for number, line in enumerate((HERE / source).read_text().splitlines(), 1):
            if re.search(rf'here:.* {bug} ', line) or (re.match(rf'(BUG|RECURSION)\({bug},', line) and (not places or 'recursion' in bug)):
                places.append(f'{source}:{number}')
    return [place for place in places if place.startswith('unmarked')] or places


def fault_in_place(bug: str, said: str) -> str:
    """The first place of the program on stderr must be the guilty one."""
    first = re.search(r'(\w+)[.\w]*\+0x\w+ in \w+ \(\S*?((?:bugs|unmarked)\.c:\d+)\)', said)
    if not first:
        return 'no line of the program is named'
    if bug in GUILTY_FUNCTIONS:
        return '' if first[1] == GUILTY_FUNCTIONS[bug] else f'{first[1]} is named, not {GUILTY_FUNCTIONS[bug]}'
    return '' if first[2] in guilty_places(bug) else f'{first[2]} is named, not {guilty_places(bug)}'


def fault_of(build: Build, program: pathlib.Path, bug: str, wanted: str, before: Callable[[], None] | None) -> str:
    # With one thread the neighbour gets the block that was freed last.
    done = build.run(program, bug, before=before, ES_SCHEDULERS='1' if wanted == 'damage' else '2')
    if done.returncode in (-signal.SIGSEGV, -signal.SIGABRT) and 'engset: the node ends: ' in done.stderr:
        fate = 'node'
    else:
        fate = {0: done.stdout.strip(), 3: 'exit'}.get(done.returncode, f'status {done.returncode}')
    fault = f'{fate}, not {wanted}' if fate != wanted else ''
    if not fault and fate in ('process', 'node', 'exit'):
        fault = fault_in_place(bug, done.stderr)
    if not fault and WORDS.get(bug, '') not in done.stderr:
        fault = f'"{WORDS[bug]}" is not said'
    return fault and f'{bug}: {fault}\n{done.stderr}'


def check_bugs(build: Build, before: Callable[[], None] | None = None, left_out: Sequence[str] = ()) -> list[str]:
    program, fates = build.with_bugs('one.c'), fates_in_the_manual()
    bugs = build.run(program).stdout.split()
    assert set(bugs) | ONLY_ON_X86 == set(fates), f'not both in bugs.c and in the table: {set(bugs) ^ set(fates)}'
    return [fault for bug in bugs if bug not in left_out and (fault := fault_of(build, program, bug, fates[bug], before))]


def check_correct(build: Build) -> list[str]:
    # With _FORTIFY_SOURCE, glibc itself refuses some of these calls.
    plain, checked = (build.run(build.program('correct.c', '-U_FORTIFY_SOURCE', *flags)) for flags in (['-DES_NO_MARK'], []))
    if plain.returncode or checked.returncode or checked.stdout != plain.stdout or 'engset' in checked.stderr:
        return [f'correct.c prints\n{checked.stdout}{checked.stderr}and without checks\n{plain.stdout}{plain.stderr}']
    return []


def check_variants(build: Build, features_off: Sequence[str]) -> list[str]:
    program = build.program('variants.c', '-fno-builtin')
    runs = {off: build.run(program, ES_REPORTS='0', GLIBC_TUNABLES=f'glibc.cpu.hwcaps={off}') for off in features_off}
    return [f'variants.c with {off}: {done.stderr}' for off, done in runs.items() if done.returncode or 'faults' not in done.stdout]


def check_storm(build: Build, count: int, *bug: str, **variables: str) -> list[str]:
    done = build.run(build.with_bugs('storm.c'), count, *bug, **variables)
    print(done.stdout, end='')
    return [f'storm.c: status {done.returncode}\n{done.stderr[-3000:]}'] if done.returncode else []


resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
