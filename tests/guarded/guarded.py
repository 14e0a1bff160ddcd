"""guarded.py - builds the programs of this folder as guarded ones, runs them, and says what is wrong."""
import os
import pathlib
import re
import shlex
import sys
from typing import Sequence

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / 'faults'))
import faults  # noqa: E402
import os_process

source_tree = faults.source_tree


def package(build: pathlib.Path, *arguments: str) -> list[str]:
    """The answer of pkg-config for the libraries in that build folder."""
    return shlex.split(os_process.run('pkg-config', *arguments, env=os.environ | {'PKG_CONFIG_PATH': f'{build}/meson-uninstalled'}).stdout)


def line_of(source: str, text: str) -> int:
    return next(number for number, line in enumerate((HERE / source).read_text().splitlines(), 1) if text in line)


def event(name: str, label: str, source: str) -> str:
    """The line of a report for the call that has this comment."""
    return rf'{name} by process <[0-9.]+> \({label}\) at [^|]*?{source}:{line_of(source, f"/* {name} */")}\)'


def program(build: faults.Build, *sources: str) -> pathlib.Path:
    plain = build.folder / 'libplain.so'
    if not plain.exists():
        faults.Build(build.compiler, [], [], build.folder).compile(plain.name, '-fPIC', '-shared', HERE / 'plain.c')
    return build.compile(pathlib.Path(sources[0]).stem, *(HERE / source for source in sources), *build.library, *faults.shared(str(plain)))


def unreported(build: faults.Build, source: str, events: dict[str, str], names: Sequence[str], *arguments: str) -> list[str]:
    """The bugs of that file whose reports do not match. Each key of `events` stands for its value in a pattern."""
    bugs = program(build, source, 'main.c')
    patterns = dict(re.findall(r'^BUG\((\w+), "(.*?)", ', (HERE / source).read_text(), re.M))
    assert len(patterns) > 40

    def check(name: str) -> str:
        done = build.run(bugs, name, *arguments, ES_REPORTS='1')
        report = ' | '.join(' '.join(line.split()) for line in done.stderr.split('error[E0101]')[1:2] for line in line.splitlines())
        pattern = re.sub('|'.join(events), lambda word: events[word[0]], patterns[name])
        place = rf'\| (at|called by) [^|]*{source}:{line_of(source, f"BUG({name},")}\)'
        if done.stdout == 'ended\n' and re.search(pattern, report) and re.search(place, report):
            return ''
        return f'{name}: not "ended", with {pattern} and {place}:\n{done.stdout}{done.stderr[:1500]}'

    return [fault for fault in source_tree.in_parallel(check, list(names or patterns)) if fault]


def check_bugs(build: faults.Build, names: Sequence[str] = (), *arguments: str) -> list[str]:
    events = {name.upper(): event(name, 'case', 'bugs.c') for name in ('allocated', 'freed', 'given', 'closed')}
    events['OPENED'] = event('opened', 'neighbour', 'main.c')
    return unreported(build, 'bugs.c', events, names, *arguments)


def check_loans(build: faults.Build, names: Sequence[str] = ()) -> list[str]:
    allocated = rf'allocated by process [^|]*? at post[^|]*?loans\.c:{line_of("loans.c", "/* allocated */")}\)'
    # A call site has two frames. Without optimisation, clang spends one on the function behind es_send().
    has_wrapper = 'clang' in build.compiler and '-O0' in build.flags
    events = {'ALLOCATED': allocated, 'STALE': 'use after free.*a message.*' + allocated,
              'SENDERS_CALLER': '' if has_wrapper else 'called by whole_tuple'}
    return unreported(build, 'loans.c', events, names)


def check_correct(build: faults.Build) -> list[str]:
    correct = program(build, 'correct.c', 'main.c')
    module = build.compile('module.so', '-fPIC', '-shared', HERE / 'module.c', *build.library)
    plain = faults.Build(build.compiler, [], [], build.folder)  # the guarded flags would link the library's allocator
    plugin = plain.compile('plugin.so', '-fPIC', '-shared', HERE / 'plugin.c')
    allocator = plain.compile('allocator.so', '-fPIC', '-shared', HERE / 'plugin_allocator.c')
    private = plain.compile('private.so', '-fPIC', '-shared', HERE / 'plugin.c', allocator)
    names = build.run(correct).stdout.split()
    assert len(names) > 15

    def check(name: str) -> str:
        done = build.run(correct, name, MODULE=str(module), PLUGIN=str(plugin), PRIVATE_PLUGIN=str(private), ES_REPORTS='1')
        is_reported = re.search(r'^  error ', done.stderr, re.M) and not name.startswith('after_an_overflow')
        return f'{name}: {done.stdout}{done.stderr[:1500]}' if done.stdout != 'returned\n' or is_reported else ''

    return [fault for fault in source_tree.in_parallel(check, names) if fault]


def check_concurrent(build: faults.Build) -> list[str]:
    """The cases run one after the other, since each needs all processors."""
    concurrent = program(build, 'concurrent.c', 'main.c')
    runs = {name: build.run(concurrent, name) for name in build.run(concurrent).stdout.split()}
    assert runs
    return [f'{name}: {done.stdout}{done.stderr[-1500:]}' for name, done in runs.items() if done.stdout != 'returned\n']


def check_cooperating(build: faults.Build) -> list[str]:
    library = build.compile('libreader.so', '-fPIC', '-shared', HERE / 'reader.c', *build.library)
    cooperating = build.compile('cooperating', HERE / 'cooperating.c', HERE / 'main.c', *build.library, *faults.shared(str(library)))
    names = build.run(cooperating).stdout.split()
    assert names

    def check(name: str) -> str:
        done = build.run(cooperating, name, ES_REPORTS='1')
        if name.startswith('overflow'):
            is_right = done.stdout == 'ended\n' and bool(re.search(r'heap buffer overflow.*write of 11 bytes', done.stderr, re.S))
        else:
            is_right = done.stdout == 'returned\n'
        return '' if is_right else f'{name}: {done.stdout}{done.stderr[:1500]}'

    return [fault for fault in source_tree.in_parallel(check, names) if fault]


def check_fatal(build: faults.Build) -> list[str]:
    fatal = program(build, 'fatal.c', 'main.c')
    patterns = {'in_a_thread': rf'heap buffer overflow: write of 1 byte.*allocated.*the node ends.*fatal\.c:{line_of("fatal.c", "/* in a thread")}\)',
                'in_a_library': r'double free.*allocated by process.*freed by process.*the node ends.*rule 7'}
    runs = {name: build.run(fatal, name) for name in patterns}
    wrong = [f'{name}: {done.stdout}{done.stderr}' for name, done in runs.items()
             if done.returncode == 0 or not re.search(patterns[name], done.stderr, re.S)]
    late = build.run(fatal, 'long_after_the_free', ES_QUARANTINE_MB='64')
    return wrong + ([] if late.stdout == 'ended\n' and 'of malloc(), 10 bytes' in late.stderr else [f'long_after_the_free: {late}'])
