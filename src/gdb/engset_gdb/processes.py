"""processes.py - reads the table of processes, and their mailboxes."""
import functools
import re
from collections.abc import Iterator

import gdb

from .memory import WORD, integer, layout, read
from .terms import INDEX_BITS, Formatter, atom_name, pid_text

STATES = dict(enumerate('running runnable waiting suspended hibernated exiting stranded'.split(), 1))
BLOCKS_PER_READ = 256


class Process:
    """A copy of a control block."""

    def __init__(self, address: int, block: bytes) -> None:
        self.at = layout()
        self.address, self.block = address, block
        self.id = self.field('id')

    def __str__(self) -> str:
        return pid_text(self.id)

    def field(self, name: str, size: int = WORD) -> int:
        offset = self.at['process.' + name]
        return int.from_bytes(self.block[offset:offset + size], 'little')

    def is_hibernated(self) -> bool:
        return self.field('is_hibernated', 1) == self.at['hibernated']

    def is_sensitive(self) -> bool:
        return bool(self.field('flags', 4) & self.at['flag.sensitive'])

    def state(self) -> str:
        state = STATES.get(self.field('state', 1), 'unknown')
        return 'hibernated' if state == 'waiting' and self.is_hibernated() else state

    def function(self) -> int:
        """The handler of es_react(), or the function that the process was spawned with."""
        handler = 0 if self.field('has_behaviour', 1) else self.field('react')
        return handler or self.field('function')

    def name(self) -> str | None:
        word = self.field('name', 4)
        return atom_name(word) if word else None

    def label(self) -> str:
        number, slot = divmod(self.id % 2**INDEX_BITS, self.at['label.per_part'])
        part = integer(self.at['label.parts'] + number * WORD)
        entry = part + slot * self.at['label.size']
        if not part or integer(entry) != self.id:
            return ''
        return read(entry, self.at['label.size'])[self.at['label.text']:].partition(b'\0')[0].decode(errors='replace')

    def chain(self, block: int, end: int = 0) -> Iterator[int]:
        """The program may have stopped in the middle of a change, or have damaged the chain."""
        seen = {end}
        while block > self.at['inbox.waiting'] and block not in seen:
            seen.add(block)
            try:
                following = integer(block + self.at['message.next'])
            except gdb.MemoryError:
                gdb.write(f'warning: the messages of {self} are unreadable from {block:#x}\n', gdb.STDERR)
                return
            yield block
            block = following

    @functools.cached_property
    def pending(self) -> list[int]:
        """The messages that are not in the mailbox yet, oldest first. The chains also hold other signals."""
        turning, taken, inbox = (list(self.chain(self.field(name))) for name in ('turning', 'taken', 'inbox'))
        return [block for block in turning[::-1] + taken + inbox[::-1]
                if integer(block + self.at['message.to']) == self.id
                and integer(block + self.at['message.kind']) in (0, self.at['kind.call'])]

    def message_count(self) -> int:
        return self.field('mailbox.count') + len(self.pending)

    def messages(self) -> Iterator[int]:
        yield from self.chain(self.field('messages'), self.address + self.at['process.messages'])
        yield from self.pending


def message_text(block: int) -> str:
    at = layout()
    if integer(block + at['message.is_typed'], 1):
        return Formatter().typed(integer(block + at['message.type']), block + at['message.words'])
    return Formatter().term(integer(block + at['message.term']))


def processes(start: int = 0, end: int = 2**INDEX_BITS) -> Iterator[Process]:
    """The processes in a range of the table's slots."""
    at = layout()
    base, size = integer(at['table.base']), at['process.size']
    end = min(end, integer(at['table.capacity']))
    for first in range(start, end, BLOCKS_PER_READ):
        address = base + first * size
        blocks = read(address, min(BLOCKS_PER_READ, end - first) * size)
        for offset in range(0, len(blocks), size):
            if not blocks.startswith(bytes(WORD), offset + at['process.id']):
                yield Process(address + offset, blocks[offset:offset + size])


def process_of_pid(identifier: int, node: int) -> Process:
    if node:
        raise gdb.GdbError('That process belongs to another node.')
    index = identifier % 2**INDEX_BITS
    for process in processes(index, index + 1):
        if process.id == identifier:
            return process
    raise gdb.GdbError(f'There is no process {pid_text(identifier)}: see `engset processes`.')


def find_process(text: str) -> Process:
    if pid := re.fullmatch(r'<?(\d+)\.(\d+)\.(\d+)>?', text):
        return process_of_pid(int(pid[2]) + (int(pid[3]) << INDEX_BITS), int(pid[1]))
    for process in processes():
        if process.name() == text:
            return process
    try:
        value = gdb.parse_and_eval(text)
        if value.type.strip_typedefs().tag == 'es_pid':
            return process_of_pid(int(value['id']), int(value['node']))
        reason = f'Its type is {value.type}.'
    except gdb.error as error:
        reason = str(error)
    raise gdb.GdbError(f'"{text}" is not a pid, a registered name or an es_pid: see `engset processes`. {reason}')
