"""test_symbols.py - the libraries keep to their names: those of files, of symbol versions and of global symbols.

The file of a shared library begins with its soname. A released symbol has the version that tests/released/X.Y/symbols.txt
gives it, and each other one the version of the coming release. An archive hides nothing from the linker, so each of its
global names has our prefix.
"""
import json
import pathlib
import re
import sys
import tempfile

import source_tree

# Ours, or made by the compiler: a name with a dot is none of C, and names with two underscores are reserved for it.
# libengset-preempt.a defines one of those, which the compiler calls.
ALLOWED = re.compile(r'esi?_|__|.*\.')


def output(*command: object) -> str:
    status, said = source_tree.run(*command)
    if status:
        sys.exit(said)
    return str(said)


def defined(library: pathlib.Path, *options: str) -> list[str]:
    text = output('nm', '--defined-only', '--extern-only', *options, library)
    return re.findall(r'^[0-9a-f]+ [^A] (\S+)$', text, re.M)


def file_faults(library: pathlib.Path) -> list[str]:
    soname = re.findall(r'SONAME +(\S+)', output('objdump', '-p', library))[0]
    file = library.resolve().name
    return [] if f'{file}.'.startswith(f'{soname}.') else [f'{soname} is the file {file}: it may replace that of another soname']


def version_faults(root: pathlib.Path, libraries: list[pathlib.Path], coming: str) -> list[str]:
    released = dict(line.split('@@') for file in root.glob('tests/released/*/symbols.txt') for line in file.read_text().split())
    assert released
    for optional in 'tls', 'sqlite', 'postgres', 'http', 'sql':
        if not any(library.name == f'libengset-{optional}.so' for library in libraries):
            prefix = 'esi?_(http|websocket)_' if optional == 'http' else f'esi?_{optional}_'
            released = {name: version for name, version in released.items() if not re.match(prefix, name)}
    today = dict(symbol.partition('@@')[::2] for library in libraries for symbol in defined(library, '--dynamic'))
    faults = [f'{name} was released, and is not exported any more' for name in released if name not in today]
    return faults + [f'{name} has the version "{version}", and should have {released.get(name, coming)}'
                     for name, version in today.items() if version != released.get(name, coming) and (name in released or version != 'ENGSET_PRIVATE')]


def script_faults(script: pathlib.Path, coming: str) -> list[str]:
    """Functions that nobody has entered in the version script get the coming version."""
    with tempfile.TemporaryDirectory() as folder:
        source, library = pathlib.Path(folder, 'new.c'), pathlib.Path(folder, 'new.so')
        source.write_text('void es_unlisted(void) {} void esi_unlisted(void) {} void foreign(void) {}\n')
        output('cc', '-shared', source, f'-Wl,--version-script={script}', '-o', library)
        shown = sorted(defined(library, '--dynamic'))
    return [] if shown == [f'es_unlisted@@{coming}', f'esi_unlisted@@{coming}'] else [f'{script.name} exports new functions as {shown}']


def abort_faults(archive: pathlib.Path) -> list[str]:
    """In a program with libengset.a, abort() ends only the calling process."""
    callers = re.findall(r'([^/:\s]+): +U abort$', output('nm', '--print-file-name', '--undefined-only', archive), re.M)
    return [f'{name} in {archive.name} calls abort(): call esi_abort_node()' for name in callers if name != 'base_abort.c.o']


def main() -> None:
    root, build = source_tree.arguments()
    source_tree.have('cc', 'nm', 'objdump')
    version = json.loads((build / 'meson-info/intro-projectinfo.json').read_text())['version']
    installed = [pathlib.Path(file) for file in json.loads((build / 'meson-info/intro-installed.json').read_text())]
    shared = sorted({file.with_name(file.name.split('.')[0] + '.so') for file in installed if re.search(r'\.so\.\d+\.[\d.]+$', file.name)})
    archives = [file for file in installed if file.suffix == '.a']
    assert shared and archives
    coming = 'ENGSET_' + version.rpartition('.')[0]
    # The names of libengset-guarded take the place of libc's and the sanitizer's, and with a version they would not.
    faults = version_faults(root, [library for library in shared if 'guarded' not in library.name], coming)
    for script in ('src/engset.map', 'src/tls/engset-tls.map', 'src/http/engset-http.map', 'src/fetch/engset-fetch.map'):
        faults += script_faults(root / script, coming)
    faults += script_faults(root / 'src/sql/engset-sql.map', coming)
    for library in shared:
        faults += file_faults(library)
    for archive in archives:
        faults += [f'{archive.name} defines {name}, which a program may define too: make it static, or begin it with esi_'
                   for name in defined(archive) if not ALLOWED.match(name)]
    faults += abort_faults(build / 'src/libengset.a')
    source_tree.verdict(faults, len(shared) + len(archives))


if __name__ == '__main__':
    main()
