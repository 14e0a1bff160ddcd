"""memory.py - reads the program's memory, and the section that describes the runtime's data."""
import functools
import re
import struct

import gdb

WORD = 8


class Layout(dict[str, int]):
    def __missing__(self, name: str) -> int:
        raise gdb.GdbError(f'The library does not describe {name}. Load the engset-gdb.py that was installed with it.')


def output_of(command: str) -> str:
    return gdb.execute(command, to_string=True) or ''


def read(address: int, size: int) -> bytes:
    return bytes(gdb.selected_inferior().read_memory(address % 2**64, size)) if size else b''


def integer(address: int, size: int = WORD) -> int:
    return int.from_bytes(read(address, size), 'little')


def unpack(form: str, address: int) -> tuple[int, ...]:
    return struct.unpack('<' + form, read(address, struct.calcsize('<' + form)))


def string(address: int) -> str:
    return gdb.Value(address).cast(gdb.lookup_type('char').pointer()).string('utf-8', 'replace')


@functools.cache
def layout_of(inferior: int) -> Layout:
    """The number of the selected inferior is the key of the cache."""
    section = re.search(r'(0x\w+) - (0x\w+) is esi_layout\b', output_of('info files'))
    if not gdb.selected_thread():
        raise gdb.GdbError('The program does not run. Start it, attach to it, or open a core file.')
    if not section:
        raise gdb.GdbError('The program has not loaded Engset, or gdb has not found the library: see `info sharedlibrary`.')
    start, end = int(section[1], 16), int(section[2], 16)
    return Layout((name.rstrip(b'\0').decode(errors='replace'), value)
                  for name, value in struct.iter_unpack('<24sQ', read(start, end - start)))


def layout() -> Layout:
    return layout_of(gdb.selected_inferior().num)


def forget_layout(event: object) -> None:
    layout_of.cache_clear()


gdb.events.new_objfile.connect(forget_layout)
gdb.events.cont.connect(forget_layout)
gdb.events.exited.connect(forget_layout)
