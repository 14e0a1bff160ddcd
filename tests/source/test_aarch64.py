"""test_aarch64.py - the runtime compiled for aarch64: its machine code is read as in test_thread_pointer.py. An emulator runs the bugs of
tests/faults and tests/guarded, the thread-locals of tests/affinity, and the node of tests/gdb.

Most files of the upper modules use no thread-local, so no compiler can keep the address of one there. A short run does not optimize
them, and takes each of their functions for one that waits. The long run reads their machine code, too.
"""
import os
import pathlib
import re
import shutil
import sys
import tempfile

import source_tree
from machine_code import Aarch64
from test_thread_pointer import flags_of_ours, look_at_runtime

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'faults'))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'guarded'))
import faults as fault_tests  # noqa: E402
import guarded as guarded_tests  # noqa: E402

TOOLS = 'aarch64-linux-gnu-'
COMPILER = TOOLS + 'gcc'
EMULATORS = ('qemu-aarch64', 'qemu-aarch64-static')
FLAGS = ('-DESI_RUNTIME', '-Wall', '-Wextra', '-Werror', '-fstack-clash-protection', '-mbranch-protection=bti', '-funwind-tables')
SMOKE_MODULES = ('base', 'platform')
FAULT_MODULES = (*SMOKE_MODULES, 'term', 'backtrace', 'proc', 'link', 'log', 'port', 'chan')
IN_ASSEMBLY, PORTABLE = ('context.c', 'context_aarch64.S'), ('context_ucontext.c',)
UPPER_MODULES = ('behaviour', 'supervise', 'cluster', 'isolate', 'upgrade')
THREAD_LOCAL = re.compile(r'TPOFF|TPREL|TLS[GLD]|errno|pthread_self')


def without_thread_locals(root: pathlib.Path, build: pathlib.Path) -> set[pathlib.Path]:
    """The sources of the upper modules whose objects in `build` use no thread-local."""
    found = set()
    for module in UPPER_MODULES if os.environ.get('ES_ROUNDS_DIVISOR', '1') != '1' else ():
        _, said = source_tree.run('readelf', '--relocs', '--wide', *(build / 'src' / f'libengset_{module}.a.p').glob('*.o'))
        plain = {pathlib.Path(part.split('\n')[0]).name for part in said.split('File: ')[1:] if not THREAD_LOCAL.search(part)}
        found |= {source for source in source_tree.sources(root, f'src/{module}', endings=('.c',))
                  if '_'.join(source.relative_to(root / 'src').parts) + '.o' in plain}
    return found


def stand_ins(root: pathlib.Path, folder: pathlib.Path, objects: list[pathlib.Path]) -> pathlib.Path:
    """An object with a function that waits for each of the runtime's names that `objects` use and do not define."""
    _, said = source_tree.run(TOOLS + 'nm', '--extern-only', *objects)
    missing = set(re.findall(r' U (esi?_\w+)', said)) - set(re.findall(r' [^U] (\w+)', said))
    text = 'void esi_yield(void *);\n' + ''.join(f'__attribute__((aligned(16))) long {name}(void) {{ esi_yield(0); return 0; }}\n' for name in missing)
    status, said = source_tree.run(COMPILER, *flags_of_ours(root), '-fno-ipa-icf', '-x', 'c', '-c', '-', '-o', folder / 'stand_ins.o', input=text)
    if status:
        sys.exit(said)
    return folder / 'stand_ins.o'


def runtime_sources(root: pathlib.Path) -> list[pathlib.Path]:
    """With both kinds of context switch."""
    sources = source_tree.sources(root, *(f'src/{module}' for module in source_tree.modules(root)), endings=('.c', '.S'))
    sources = [source for source in sources if root / 'src/contract/compiler' not in source.parents]  # a part of the command
    return [s for s in sources if s.suffix == '.c' or s.name in IN_ASSEMBLY]


def compiled(root: pathlib.Path, folder: pathlib.Path, sources: list[pathlib.Path], unoptimized: set[pathlib.Path],
             *flags: str) -> dict[pathlib.Path, pathlib.Path]:
    """Source -> object."""
    objects = {source: folder / f'{number}.o' for number, source in enumerate(sources)}

    def compile_one(source: pathlib.Path) -> str:
        level = ['-O0'] if source in unoptimized else []
        status, said = source_tree.run(COMPILER, *flags_of_ours(root), *FLAGS, *flags, *level, '-c', source, '-o', objects[source])
        return str(said) if status else ''

    faults = ''.join(source_tree.in_parallel(compile_one, sources))
    if faults:
        sys.exit(faults)
    return objects


def bugs(folder: pathlib.Path, objects: list[pathlib.Path], emulator: str) -> list[str]:
    """What is wrong with the tests of tests/faults. Their library signs its return addresses, as those of Debian 13 do."""
    library = folder / 'libengset-lower.so'
    status, said = source_tree.run(COMPILER, '-shared', '-pthread', '-Wl,-Bsymbolic-functions,-z,now,--defsym=esi_observe_is_wanted=0',
                                   *objects, '-o', library)
    if status:
        return [str(said)]
    build = fault_tests.Build(COMPILER, ['-mbranch-protection=pac-ret'], [str(library)], folder / 'faults',
                              [emulator, '-cpu', 'max,pauth-impdef=on', '-L', '/usr/aarch64-linux-gnu'])
    # With LD_BIND_NOT each call passes through the loader, so the stack also runs out at each place in there.
    return (fault_tests.check_bugs(build) + fault_tests.check_correct(build) + fault_tests.check_variants(build, ['none']) +
            fault_tests.check_storm(build, 5000) + fault_tests.check_storm(build, 1000, 'recursion_with_receive', LD_BIND_NOT='1'))


def guarded_bugs(root: pathlib.Path, build: pathlib.Path, folder: pathlib.Path, emulator: str) -> list[str]:
    """What is wrong with the tests of tests/guarded. It follows bugs(), whose library it uses."""
    runtime, library = folder / 'libengset-lower.so', folder / 'libengset-guarded.so'
    status, said = source_tree.run(COMPILER, *flags_of_ours(root), *FLAGS, '-fPIC', '-shared', '-pthread', '-Wl,-Bsymbolic-functions,-z,now',
                                   f'-Wl,--version-script={root}/src/guarded/unversioned.map',
                                   *source_tree.sources(root, 'src/guarded', endings=('.c',)), root / 'src/platform/dso.c',
                                   root / 'src/platform/imports.c', root / 'src/platform/spin.c', runtime, '-o', library)
    if status:
        return [str(said)]
    # The flags also link the library of this machine.
    flags = [flag for flag in guarded_tests.package(build, '--cflags', 'engset-guarded') if not flag.startswith('-Wl,')]
    # The emulator's own addresses would leave no room for the shadow.
    programs = fault_tests.Build(COMPILER, flags, [str(library), str(runtime)],
                                 folder / 'guarded', [emulator, '-R', '512G', '-L', '/usr/aarch64-linux-gnu'])
    # It takes seconds to map the shadow, so the short run has a bug of each kind.
    is_short = os.environ.get('ES_ROUNDS_DIVISOR', '1') != '1'
    names = ('write_behind write_behind_local write_behind_alloca write_behind_global index_in_struct read_after_free read_after_receive '
             'write_after_give free_twice by_memcpy by_snprintf by_sscanf close_twice').split() if is_short else []
    return guarded_tests.check_bugs(programs, names) + guarded_tests.check_correct(programs)


def thread_locals(root: pathlib.Path, folder: pathlib.Path, emulator: str) -> list[str]:
    """What is wrong with a library's thread-locals in each model. It follows bugs(), whose library it uses."""
    here = root / 'tests/affinity'
    build = fault_tests.Build(COMPILER, [], [str(folder / 'libengset-lower.so')], folder / 'affinity', [emulator, '-L', '/usr/aarch64-linux-gnu'])
    program = build.compile('thread_locals', here / 'thread_locals.c', '-rdynamic', *build.library)
    faults = []
    for number, flag in enumerate(['-mtls-dialect=desc', '-mtls-dialect=trad', '-ftls-model=initial-exec', '-DKEPT_BY_KEY', '-DKEPT_IN_ERRNO']):
        result = build.run(program, build.compile(f'lib{number}.so', '-fPIC', '-shared', flag, here / 'library.c'))
        if result.returncode:
            faults.append(f'thread-locals with {flag}: status {result.returncode}\n{result.stderr}')
    return faults


def debugged(root: pathlib.Path, build: pathlib.Path, folder: pathlib.Path, objects: list[pathlib.Path]) -> list[str]:
    """What is wrong with the commands for gdb."""
    library = folder / 'libengset.so'
    status, said = source_tree.run(COMPILER, '-shared', '-s', *objects, '-o', library)
    if not status:
        env = dict(os.environ, PYTHONPATH=str(root / 'tests/source'), AARCH64_LIBRARY=str(library))
        status, said = source_tree.run(sys.executable, root / 'tests/gdb/test_gdb.py', build, 'Aarch64', env=env)
    if status == source_tree.SKIPPED:
        print('left out:', said)
        return []
    return [str(said)] if status else []


def main() -> None:
    root, build = source_tree.arguments()
    source_tree.have(COMPILER, TOOLS + 'objdump', TOOLS + 'readelf', TOOLS + 'nm', 'readelf')
    emulator = next((e for e in EMULATORS if shutil.which(e)), None)
    if not emulator:
        print('no qemu-aarch64: nothing is run')
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        plain = without_thread_locals(root, build)
        objects = compiled(root, folder, runtime_sources(root), plain, f'-I{build}/src')  # for generated headers
        runtime = [o for s, o in objects.items() if s.name not in PORTABLE and s not in plain]
        faults, looked_at = look_at_runtime(root, COMPILER, Aarch64(), TOOLS, *runtime, stand_ins(root, folder, runtime))
        if emulator:
            lower = [o for s, o in objects.items() if s.relative_to(root / 'src').parts[0] in FAULT_MODULES and s.name not in PORTABLE]
            faults += bugs(folder, lower, str(emulator))
            faults += thread_locals(root, folder, str(emulator))
            faults += guarded_bugs(root, build, folder, str(emulator))
            faults += debugged(root, build, folder, [o for s, o in objects.items() if s.name not in PORTABLE])
    source_tree.verdict(faults, looked_at)


if __name__ == '__main__':
    main()
