"""test_aarch64_switch.py - the code that depends on the processor compiles for aarch64, and the context switch runs in an emulator, in
assembly and with ucontext."""
import pathlib
import re
import shutil
import tempfile

import source_tree
from test_aarch64 import COMPILER, EMULATORS, FLAGS, IN_ASSEMBLY, PORTABLE, SMOKE_MODULES, compiled, runtime_sources
from test_thread_pointer import flags_of_ours

PROCESSOR = re.compile(r'__aarch64__|__x86_64__')


def smoke(root: pathlib.Path, folder: pathlib.Path, objects: list[pathlib.Path], emulator: str) -> str:
    """What is wrong with the context switch among `objects`."""
    program = folder / 'smoke'
    source = root / 'tests' / 'platform' / 'smoke_other_machine.c'
    status, said = source_tree.run(COMPILER, *flags_of_ours(root), *FLAGS, '-static', source, *objects, '-lm', '-o', program)
    if not status:
        status, said = source_tree.run(emulator, program)
    return str(said) if status else ''


def depends_on_processor(source, headers):
    text = source.read_text()
    return PROCESSOR.search(text) or any(f'/{header.name}"' in text for header in headers)


def main():
    root, _ = source_tree.arguments()
    source_tree.have(COMPILER)
    emulator = next((e for e in EMULATORS if shutil.which(e)), None)
    if not emulator:
        print('no qemu-aarch64: the context switch is not tried')
    headers = [header for header in source_tree.sources(root, 'src', endings=('.h',)) if PROCESSOR.search(header.read_text())]
    sources = runtime_sources(root)
    lowest = [source for source in sources if source.relative_to(root / 'src').parts[0] in SMOKE_MODULES]
    others = [source for source in sources if source not in lowest and depends_on_processor(source, headers)]
    faults = []
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        objects = compiled(root, folder, lowest + others, set(others))
        for other_kind in (PORTABLE, IN_ASSEMBLY) if emulator else ():
            fault = smoke(root, folder, [objects[source] for source in lowest if source.name not in other_kind], emulator)
            faults += [f'the context switch without {" and ".join(other_kind)}:\n{fault}'] if fault else []
    source_tree.verdict(faults, len(objects))


if __name__ == '__main__':
    main()
