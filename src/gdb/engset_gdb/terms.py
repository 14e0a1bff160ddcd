"""terms.py - prints terms (engset/term.h) and typed messages (engset/struct.h) as src/term/print.c does."""
import codecs
import decimal
import math
import re
import struct
from collections.abc import Callable, Iterable
from typing import TypeVar

import gdb

from .memory import WORD, integer, layout, read, string, unpack

TAG_BOX, TAG_INT, TAG_ATOM, TAG_PID, TAG_CONS, TAG_BINDER, TAG_CONST, TAG_HEADER = range(8)
(TUPLE, MAP, MAP_LITERAL, FLOAT, BIG_PLUS, BIG_MINUS, BIN, BIN_LENT, BIN_SHARED, BIN_SEGMENTS,
 PID, REF, PORT, FUN, EXPORT, RECORD) = range(16)
NIL, FREED = TAG_CONST, 0xffffffffdeadbeef
INDEX_BITS = 28

FIELD_U8, FIELD_CHAR, FIELD_ARRAY = 5, 9, 32
FIELD_BOOL, FIELD_FLOAT, FIELD_DOUBLE, FIELD_ATOM, FIELD_PID, FIELD_REF, FIELD_TERM = range(10, 17)
FIELD_FORMATS = dict(enumerate('b h i q B H I Q b ? f d Q QII QQIIII Q'.split(), 1))
DESCRIPTOR_FORMAT, FIELD_FORMAT = 'QQI4xQ', 'QIII4xQ32x'

# An uninitialised variable may look like an endless term, so these hold also where gdb's limits are off.
ELEMENTS_MAX, DEPTH_MAX, BIG_WORDS_MAX = 100_000, 100, 200

RESERVED = ('after and andalso band begin bnot bor bsl bsr bxor case catch cond div end fun if let not of or orelse '
            'receive rem try when xor').split()
PLAIN_ATOM = re.compile('[a-zß-öø-ÿ][a-zA-Z0-9_@À-ÖØ-öø-ÿ]*')
PRINTABLE = re.compile('[\b-\r\x1b -~\xa0-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]+')
ESCAPES = dict(zip('\b\t\n\v\f\r\x1b\x7f\\', 'btnvfred\\'))

Item = TypeVar('Item')


def quoted(text: str, quote: str) -> str:
    def escaped(c: str) -> str:
        if c == quote or c in ESCAPES:
            return '\\' + ESCAPES.get(c, c)
        if PRINTABLE.match(c) and (c.isascii() or gdb.host_charset() == 'UTF-8'):
            return c
        return f'\\{ord(c):03o}' if ord(c) < 0xa0 else f'\\x{{{ord(c):X}}}'

    return quote + ''.join(map(escaped, text)) + quote


def atom_name(word: int) -> str:
    at, index = layout(), word >> 3
    if index >= integer(at['atom.count'], 4):
        raise gdb.MemoryError(f'There is no atom {index}')
    if index < at['atom.predefined_count']:
        text, length = unpack('QQ', at['atom.predefined'] + index * 2 * WORD)
    else:
        segment, slot = divmod(index, at['atom.per_segment'])
        entry = integer(integer(at['atom.segments'] + segment * WORD) + slot * WORD)
        text, length = entry + at['atom.text'], integer(entry, 2)
    return read(text, length).decode(errors='replace')


def atom_text(name: str) -> str:
    text = quoted(name, "'")
    return name if PLAIN_ATOM.fullmatch(text[1:-1]) and name not in RESERVED else text


def pid_text(identifier: int, node: int = 0) -> str:
    serial, number = divmod(identifier, 1 << (32 if node else INDEX_BITS))
    return f'<{node}.{number}.{serial}>'


def ref_text(identifier: int, pid: int, node: int, first: int, count: int) -> str:
    words = [first, identifier % 2**32, identifier >> 32, pid % 2**32, pid >> 32]
    used = words[:count if 1 <= count <= 5 else 5 if pid else 3]
    return f'#Ref<{node}.{".".join(map(str, reversed(used)))}>'


def float_text(value: float) -> str:
    if not math.isfinite(value):
        return repr(value)
    shortest = decimal.Decimal(repr(value)).normalize()
    plain, scientific = (re.sub(r'^(-?\d+)(?=e|$)', r'\1.0', format(shortest, form)).replace('+', '') for form in 'fe')
    return plain if len(plain) <= len(scientific) and abs(value) < 2**53 else scientific


def setting(name: str, limit: int) -> int:
    value = gdb.parameter(name)
    return value if isinstance(value, int) and 0 <= value < limit else limit


class Formatter:
    """Makes the text of one term. All its parts count against `print elements` together."""

    def __init__(self) -> None:
        self.elements_left = setting('print elements', ELEMENTS_MAX)
        self.depth_left = setting('print max-depth', DEPTH_MAX)

    def join(self, text_of: Callable[[Item], str], items: Iterable[Item]) -> str:
        texts = []
        self.depth_left -= 1
        try:
            for item in items:
                if self.elements_left <= 0 or self.depth_left < 0:
                    texts.append('...')
                    break
                self.elements_left -= 1
                texts.append(text_of(item))
        finally:
            self.depth_left += 1
        return ','.join(texts)

    def term(self, word: int) -> str:
        try:
            text = self.by_tag(word)
        except gdb.MemoryError:
            text = None
        return text or f'<invalid term {word:#x}>'

    def by_tag(self, word: int) -> str | None:
        tag = word & 7
        if tag == TAG_INT:
            return str((word - (word >> 63 << 64)) >> 3)
        if tag == TAG_ATOM:
            return atom_text(atom_name(word))
        if tag == TAG_PID:
            return pid_text(word >> 3)
        if tag in (TAG_CONST, TAG_BINDER):
            return '[]' if word == NIL else '_'
        if tag == TAG_HEADER:
            return '<freed>' if word == FREED else None
        if word == 0:
            return '<none>'
        if integer(word - tag) == FREED:
            return '<freed>'
        return self.box(word) if tag == TAG_BOX else f'[{self.join(self.cell, self.cells(word))}]'

    @staticmethod
    def cells(word: int) -> Iterable[tuple[int, int]]:
        while word & 7 == TAG_CONS:
            head, word = unpack('QQ', word - TAG_CONS)
            yield head, word

    def cell(self, cell: tuple[int, int]) -> str:
        head, tail = cell
        return self.term(head) + ('' if tail == NIL or tail & 7 == TAG_CONS else '|' + self.term(tail))

    def box(self, address: int) -> str | None:
        header, body = integer(address), address + WORD
        kind, count = header >> 3 & 31, header >> 8

        def element(index: int) -> str:
            return self.term(integer(body + index * WORD))

        def leaf(index: int) -> str:
            return self.join(element, [index])

        def pairs(first: int, length: int, sign: str) -> str:
            return self.join(lambda i: f'{element(i)} {sign} {element(i + length)}', range(first, first + length))

        if header & 7 != TAG_HEADER:
            return None
        if kind == TUPLE:
            return f'{{{self.join(element, range(count))}}}'
        if kind in (MAP, MAP_LITERAL):
            return f'#{{{pairs(0, count, "=>")}}}'
        if kind == RECORD:
            return f'#{leaf(1)}:{leaf(2)}{{{pairs(3, (count - 3) // 2, "=")}}}'
        if kind == FLOAT:
            return float_text(*unpack('d', body))
        if kind in (BIG_PLUS, BIG_MINUS):
            magnitude = integer(body, count * WORD) if count <= BIG_WORDS_MAX else f'<integer of {count} words>'
            return f'{"-" if kind == BIG_MINUS else ""}{magnitude}'
        if kind in (BIN, BIN_LENT, BIN_SHARED):
            return self.bitstring(body + WORD if kind == BIN else integer(body + WORD), integer(body))
        if kind == BIN_SEGMENTS:
            return f'<ES_BINARY of {integer(body) // 8} bytes>'
        if kind == PID:
            return pid_text(*unpack('QI', body))
        if kind == REF:
            identifier, pid, node = unpack('QQI', body)
            return ref_text(identifier, pid, node, count % 2**32, count >> 32)
        if kind == PORT:
            return '#Port<{1}.{0}>'.format(*unpack('QI', body))
        if kind == FUN:
            return f'#Fun<{leaf(3)}.{leaf(4)}.{leaf(5)}>'
        return f'fun {leaf(0)}:{leaf(1)}/{leaf(2)}' if kind == EXPORT else None

    def bitstring(self, address: int, bit_count: int) -> str:
        size, rest = divmod(bit_count, 8)
        data = read(address, min(size, self.elements_left))
        self.elements_left -= len(data)
        is_cut = len(data) < size
        text = codecs.getincrementaldecoder('utf-8')('surrogateescape').decode(data, final=not is_cut)
        if PRINTABLE.fullmatch(text) and not rest:
            parts = [quoted(text, '"') + ('' if text.isascii() else '/utf8')]
        else:
            parts = [str(byte) for byte in data]
        if is_cut:
            parts.append('...')
        elif rest:
            parts.append(f'{integer(address + size, 1) >> (8 - rest)}:{rest}')
        return f'<<{",".join(parts)}>>'

    def typed(self, descriptor: int, address: int) -> str:
        """The tuple form of the struct at `address`."""
        name, _, count, first = unpack(DESCRIPTOR_FORMAT, descriptor)
        fields = self.join(lambda i: self.field(first + i * struct.calcsize(FIELD_FORMAT), address), range(count))
        return f'{{{atom_text(string(name))},{fields}}}'

    def field(self, field: int, base: int) -> str:
        _, offset, size, kind, nested = unpack(FIELD_FORMAT, field)
        is_array, kind = divmod(kind, FIELD_ARRAY)
        start = base + offset

        def element(address: int) -> str:
            return self.typed(nested, address) if nested else self.scalar(kind, address)

        if not is_array:
            return element(start)
        if kind in (FIELD_U8, FIELD_CHAR):
            return self.bitstring(start, 8 * (size if kind == FIELD_U8 else len(read(start, size).partition(b'\0')[0])))
        stride = unpack(DESCRIPTOR_FORMAT, nested)[1] if nested else struct.calcsize(FIELD_FORMATS[kind])
        return f'[{self.join(element, range(start, start + size, stride))}]'

    def scalar(self, kind: int, address: int) -> str:
        value, *more = unpack(FIELD_FORMATS[kind], address)
        if kind in (FIELD_ATOM, FIELD_TERM):
            return self.term(value) if value else 'undefined'
        if kind == FIELD_PID:
            return pid_text(value, more[0]) if value or more[0] else 'none'
        if kind == FIELD_REF:
            pid, node, _, first, count = more
            return ref_text(value, pid, node, first, count) if value or node else 'undefined'
        if kind in (FIELD_FLOAT, FIELD_DOUBLE):
            return {math.inf: 'infinity', -math.inf: 'neg_infinity'}.get(value) or float_text(value)
        return str(value).lower()
