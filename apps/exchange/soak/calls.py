"""calls.py - what became of each call as the telephones saw it, and which fault has hurt it. Times are those of time.time()."""
from __future__ import annotations

import math
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from stage import Life, Node

CRASH, SUPERVISOR, BAD_VERSION, NODE_KILL, PRESSURE, OVERLOAD, UNRELATED = CAUSES = (
    'a process of the call crashed', 'its supervisor was killed', 'it began in the bad version', 'its node was killed',
    'memory or descriptors were short', 'its node was overloaded, and never took it', 'no fault of its own')
SUPERVISORS = ('partition', 'front', 'farewells')
GIVE_UP_S, TRANSACTION_S = 30, 40  # a telephone gives up a request between these
# SIPp ends no line of its errors.
GIVEN_UP = re.compile(r"\t(\d+\.\d+): (?:Aborting call[^\t]*?(?:Call-I[dD] '|for call: )|Call-Id: )(?:b\.)?(\d+-\d+@127\.0\.0\.1)")


@dataclass(slots=True)
class Call:
    """None: that has not happened."""
    node: Node
    begun: float
    hold_s: float
    answered: float | None = None
    ended: float | None = None  # the caller has hung up, and has the answer
    cut: float | None = None  # the caller got a BYE
    failed: float | None = None  # the caller was refused, or has given up
    callee_failed: float | None = None
    rings: float | None = None
    ring_s: float = 0
    dialogs: int = 0  # that the callee has; an INVITE that is repeated after a crash begins another one

    @property
    def over(self) -> float | None:
        """When it ended for the caller."""
        return self.ended or self.cut or self.failed

    @property
    def delay_s(self) -> float:
        """From the INVITE to its 200, without the time that the callee has let it ring."""
        return self.answered - self.begun - self.ring_s if self.answered else math.inf

    @property
    def is_one_sided(self) -> bool:
        """One telephone has the call, and the other one has not."""
        return (self.dialogs > 0) != (self.over is None)

    @property
    def is_unsettled(self) -> bool:
        """It is being set up or released, or hangs."""
        return self.is_one_sided or not (self.answered or self.over)

    def has_failed_before(self, closed: float) -> bool:
        """SIPp also gives up a call that has ended, if the answer to a repeated BYE is another one."""
        return any(at and at < closed for at in (self.cut, not self.ended and self.failed, self.callee_failed))

    def was_signalling(self, begin: float, end: float) -> bool:
        """Whether it was being set up or released at some moment of that time. The 200 has an ACK behind it."""
        released = (self.answered or math.inf) + self.hold_s
        return (self.begun <= end and begin <= (self.answered or self.over or self.begun + TRANSACTION_S) + 1
                or released - 1 <= end and begin <= (self.over or released + TRANSACTION_S) + 1)


class Lines:
    """The lines of a file that grows, as words."""

    def __init__(self, path: Path) -> None:
        self.path, self.offset = path, 0

    def new(self) -> Iterator[list[str]]:
        with open(self.path, 'rb') as file:
            file.seek(self.offset)
            for line in file:
                if not line.endswith(b'\n'):
                    return
                self.offset += len(line)
                yield line.decode(errors='replace').split()


class Telephones:
    """Follows the logs of SIPp."""

    def __init__(self, folder: Path, nodes: list[Node]) -> None:
        self.folder = folder
        self.callers = [(node, Lines(folder / f'{node.name}.caller.log')) for node in nodes]
        self.callee = Lines(folder / 'callee.log')
        self.read_errors: dict[Path, int] = {}
        self.calls: dict[str, Call] = {}
        self.up = 0  # the calls that are answered, and not over

    def read(self) -> None:
        """A call is in the caller's log first, so that log is read last and applied first."""
        of_callee = list(self.callee.new())
        given_up = [(path.name == 'callee.err', found) for path in self.folder.glob('*calle[er].err') for found in self.new_errors(path)]
        for node, lines in self.callers:
            for what, call_id, *rest in lines.new():
                if what == 'begun':
                    self.calls[call_id] = Call(node, float(rest[-1]), float(rest[0]) / 1000)
                elif what in ('answered', 'ended', 'cut'):
                    self.note(self.calls[call_id], what, float(rest[-1]))
        for what, call_id, *rest in of_callee:
            self.note_of_callee(self.calls[call_id.removeprefix('b.')], what, float(rest[-1]))
        for is_callee, (at, call_id) in given_up:
            call = self.calls[call_id]
            call.dialogs -= is_callee and call.dialogs > 0
            self.note(call, 'callee_failed' if is_callee else 'failed', float(at))

    def new_errors(self, path: Path) -> list[tuple[str, str]]:
        with open(path, 'rb') as file:
            file.seek(self.read_errors.get(path, 0))
            found = list(GIVEN_UP.finditer(file.read().decode('latin-1')))
        self.read_errors[path] = self.read_errors.get(path, 0) + (found[-1].end() if found else 0)
        return [(one[1], one[2]) for one in found]

    def note(self, call: Call, what: str, at: float) -> None:
        self.up -= bool(call.answered and not call.over)
        setattr(call, what, getattr(call, what) or at)
        self.up += bool(call.answered and not call.over)

    @staticmethod
    def note_of_callee(call: Call, what: str, at: float) -> None:
        if what == 'rings':
            call.rings = at
            call.dialogs += 1
        elif what == 'answers' and call.rings and at < (call.answered or math.inf):
            call.ring_s = at - call.rings
        elif what == 'told':
            call.dialogs -= 1


@dataclass
class Journal:
    """What one OS process of an exchange has noted: see ../store/journal.c."""
    life: Life
    faults: list[tuple[float, str]] = field(default_factory=list)  # `crash`, or one of SUPERVISORS
    rejoins_s: list[float] = field(default_factory=list)  # for each connection that was cut; inf: never
    hits: dict[str, tuple[float, str]] = field(default_factory=dict)  # by Call-ID: ms and kind of its first fault
    taken: dict[str, float] = field(default_factory=dict)  # the calls that it has begun, and at which ms
    over: dict[str, float] = field(default_factory=dict)
    crashed: dict[str, float] = field(default_factory=dict)

    def __post_init__(self) -> None:
        text = self.life.journal.read_text()
        clock = re.search(r'([\d.]+) wall_us (\d+)\n', text)  # by node.c; without it, times count from the start
        offset = int(clock[2]) / 1e6 - float(clock[1]) / 1e3 if clock else 0
        killed = {pid: (float(ms), what)
                  for ms, pid, what in reversed(re.findall(r'^(\S+) killed (\S+) (\w+)\n', text, re.MULTILINE))}
        hits: list[tuple[float, str, str]] = []
        cuts: dict[str, float] = {}
        for ms, what, *about in (line.split() for line in text.split('\n')[:-1]):
            at = offset + float(ms) / 1e3
            if what == 'begun':
                call_id = about[1].removeprefix('b.')
                if about[0] == 'call':
                    self.taken.setdefault(call_id, float(ms))
                hits += [(*killed[pid], call_id) for pid in (about[2], *about[3][1:-1].split(',')) if pid in killed]
            elif what == 'over':
                self.over[about[0]] = float(ms)
            elif what == 'crashed':
                self.crashed[about[1]] = at
            elif what == 'doomed':
                hits.append((float(ms), what, about[0]))
            elif what == 'killed':
                self.faults.append((at, about[1] if about[1] in SUPERVISORS else 'crash'))
            elif what == 'cut':
                cuts[about[1]] = at
            elif what == 'joined' and about[1] in cuts:
                self.rejoins_s.append(at - cuts.pop(about[1]))
        self.rejoins_s += [math.inf] * len(cuts) if not self.life.killed_at else []
        for at_ms, kind, call_id in sorted(hits, reverse=True):  # the first hit stays
            if at_ms <= self.over.get(call_id, math.inf):
                self.hits[call_id] = at_ms, kind

    def was_lost_with_node(self, call_id: str, call: Call) -> bool:
        """A call outlives its node if it is up, and the disk has both of its dialogs."""
        killed = self.life.killed_at
        if not killed:
            return False
        is_saved = {call_id, f'b.{call_id}'} <= self.life.saved
        was_open = call_id in self.taken and call_id not in self.over and (call.over or math.inf) > killed - TRANSACTION_S
        return was_open and not is_saved or call.was_signalling(killed, killed)


def cause_of(call_id: str, call: Call, journals: list[Journal]) -> str:
    """The fault that explains why the call was hurt. `journals` are those of its node."""
    for journal in journals:
        if call_id in journal.hits:
            _, kind = journal.hits[call_id]
            return BAD_VERSION if kind == 'doomed' else SUPERVISOR if kind in SUPERVISORS else CRASH
    if any(journal.was_lost_with_node(call_id, call) for journal in journals):
        return NODE_KILL
    crashes = [journal.crashed[call_id] for journal in journals if call_id in journal.crashed]
    for _, begin, end in call.node.pressed:
        if call.was_signalling(begin, end) or any(begin <= at <= end + 1 for at in crashes):
            return PRESSURE
    has_waited_in_vain = call.failed and call.failed > call.begun + GIVE_UP_S and not any(call_id in journal.taken for journal in journals)
    return OVERLOAD if has_waited_in_vain else UNRELATED
