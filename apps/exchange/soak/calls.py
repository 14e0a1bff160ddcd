"""calls.py - what became of each call as the telephones saw it, and which fault has hurt it. Times are those of time.time()."""
from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from stage import Life, Node

REPEATED, NODE_KILL, PRESSURE, OVERLOAD, BAD_VERSION, CRASH, SUPERVISOR, UNRELATED = CAUSES = (
    'injected crashes hit it three times', 'its node was killed', 'memory or descriptors were short',
    'its node was overloaded, and never took it', 'it met the bad version',
    'its process crashed, and that did not repeat', 'its supervisor was killed', 'no fault of its own')
FORBIDDEN = BAD_VERSION, CRASH, SUPERVISOR, UNRELATED  # these must hurt no call
SUPERVISORS = ('partition', 'front', 'farewells')
CRASHES_MAX = 3  # so many in a row end a call
TRANSACTION_S = 40  # a telephone has given up a request by then


@dataclass(slots=True)
class Call:
    """The times of its events, which ../scenarios/README.md lists. None: that has not happened."""
    node: Node
    begun: float
    hold_s: float
    # at the caller
    answered: float | None = None
    refused: float | None = None
    reinvites: float | None = None
    reinvite_answered: float | None = None
    hangs_up: float | None = None
    ended: float | None = None
    cut: float | None = None
    failed: float | None = None
    caller_tags: str = ''
    # at the callee
    rings: float | None = None
    accepts: float | None = None
    reinvited: float | None = None
    told: float | None = None
    cancelled: float | None = None
    callee_failed: float | None = None
    callee_tags: str = ''
    callee_cseq: int = 0

    @property
    def over(self) -> float | None:
        """When it ended for the caller."""
        return self.ended or self.refused or self.failed or self.cut

    @property
    def callee_over(self) -> float | None:
        return self.callee_failed or self.cancelled or self.told

    @property
    def is_up(self) -> bool:
        return bool(self.answered and not self.over)

    @property
    def dialogs(self) -> int:
        """How many the callee still has."""
        return int(bool(self.rings and not self.callee_over))

    @property
    def delay_s(self) -> float:
        """From the INVITE to its 200, without the time that the callee has let it ring."""
        ring_s = self.accepts - self.rings if self.accepts and self.rings else 0
        return self.answered - self.begun - ring_s if self.answered else math.inf

    @property
    def is_unsettled(self) -> bool:
        """A telephone still has the call."""
        return not self.over or self.dialogs > 0

    @property
    def is_untold(self) -> bool:
        """At the end of a run: a telephone still has the call, has found out by itself that it is over, or was told too late."""
        if not self.over or not self.callee_over:
            return self.is_unsettled
        has_found_out = self.callee_failed if self.over < self.callee_over else self.failed
        return bool(has_found_out) or abs(self.over - self.callee_over) > TRANSACTION_S

    @property
    def proven(self) -> float | None:
        """When its re-INVITE reached the callee, if the answer came back."""
        return self.reinvite_answered and self.reinvited

    def is_carried(self) -> bool:
        """Whether the caller's BYE has reached the callee and was answered, and so has its re-INVITE, if it sent one."""
        return bool(self.hangs_up and self.ended and self.told and self.told >= self.hangs_up
                    and (self.proven or not self.reinvites) and not (self.cut or self.callee_failed or self.is_untold))

    def is_hurt(self) -> bool:
        return not self.is_carried()

    def seconds_wanted(self, end: float, begin: float = 0) -> float:
        """How long the caller wanted to talk between those times."""
        talks_from = self.answered or self.begun
        return max(0, min(talks_from + self.hold_s, end) - max(talks_from, begin))

    def seconds_lost(self, end: float, begin: float = 0) -> float:
        """A call that is hurt loses all its time but that before a re-INVITE which reached the callee."""
        return 0 if self.is_carried() else self.seconds_wanted(end, max(begin, self.proven or 0))

    def has_failed_in(self, begin: float, end: float) -> bool:
        """Whether a request was under way at that time, and the call ended soon after. An ACK or a BYE follows each answer."""
        requests = (self.begun, self.answered), (self.reinvites, self.reinvite_answered), (self.hangs_up, self.ended)
        over = self.over or math.inf
        return over <= end + TRANSACTION_S and any(sent and sent <= end and begin <= (answered or over) + 1 for sent, answered in requests)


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


def tags_in(words: list[str]) -> str:
    """The tags of From and To, which identify a dialog, whichever side sends."""
    return ' '.join(sorted(word.partition(';tag=')[2] for word in words if ';tag=' in word))


class Telephones:
    """Follows the logs of SIPp. SIPp checks only the Call-ID, so a request with wrong tags or an old CSeq is left out here."""

    def __init__(self, folder: Path, nodes: list[Node]) -> None:
        self.callers = [(node, Lines(folder / f'{node.name}.caller.log')) for node in nodes]
        self.callee = Lines(folder / 'callee.log')
        self.calls: dict[str, Call] = {}
        self.up = 0  # the calls that are answered, and not over

    def read(self) -> None:
        """A call is in the caller's log first, so that log is read last and applied first."""
        of_callee = list(self.callee.new())
        for node, lines in self.callers:
            for what, call_id, _, _, at, *more in lines.new():
                if what == 'begun':
                    self.calls[call_id] = Call(node, float(at), float(more[0]) / 1000)
                else:
                    self.note_of_caller(self.calls[call_id], what, float(at), more)
        for what, call_id, _, _, at, *more in of_callee:
            self.note_of_callee(self.calls[call_id.removeprefix('b.')], what, float(at), more)

    def note_of_caller(self, call: Call, what: str, at: float, more: list[str]) -> None:
        if what == 'answered':
            call.caller_tags = tags_in(more)
        elif what == 'cut' and call.answered and tags_in(more) != call.caller_tags:
            return
        self.up -= call.is_up
        setattr(call, what, getattr(call, what) or at)
        self.up += call.is_up

    @staticmethod
    def note_of_callee(call: Call, what: str, at: float, more: list[str]) -> None:
        if what == 'accepts' and call.accepts:
            what = 'reinvited'
        if what == 'rings':
            call.callee_tags, call.callee_cseq = tags_in(more), int(more[0])
            call.told = call.cancelled = None  # if it rings again, it must be told again
        elif what in ('reinvited', 'told'):
            if tags_in(more) != call.callee_tags or int(more[0]) <= call.callee_cseq:
                return
            call.callee_cseq = int(more[0])
        setattr(call, what, getattr(call, what) or at)


@dataclass
class Journal:
    """What one OS process of an exchange has noted: see ../store/journal.c. Keys are Call-IDs."""
    life: Life
    started: float = 0  # its ms count from this time
    faults: list[tuple[float, str]] = field(default_factory=list)  # `crash`, `repeats`, or one of SUPERVISORS
    rejoins_s: list[float] = field(default_factory=list)  # for each connection that was cut; inf: never
    hits: dict[str, tuple[float, str]] = field(default_factory=dict)  # ms and kind of the first fault in its process, or above
    injected: Counter[str] = field(default_factory=Counter)  # how many of its processes were made to crash
    doomed: set[str] = field(default_factory=set)  # it has met the bad version
    repeats: set[str] = field(default_factory=set)  # it got a crash that repeats
    survives: set[str] = field(default_factory=set)  # and that did not end it
    taken: dict[str, float] = field(default_factory=dict)  # the calls that it has begun, and at which ms
    resumed: Counter[str] = field(default_factory=Counter)  # how often a new process took it over
    crashes: dict[str, list[float]] = field(default_factory=dict)
    lost: dict[str, str] = field(default_factory=dict)  # the reason
    over: dict[str, float] = field(default_factory=dict)

    def __post_init__(self) -> None:
        text = self.life.journal.read_text()
        clock = re.search(r'^(\S+) wall_us (\d+)\n', text, re.MULTILINE)  # by node.c; without it, times count from the start
        self.started = int(clock[2]) / 1e6 - float(clock[1]) / 1e3 if clock else 0
        killed = {pid: (float(ms), what)
                  for ms, pid, what in reversed(re.findall(r'^(\S+) killed (\S+) (\w+)\n', text, re.MULTILINE))}
        hits: list[tuple[float, str, str]] = []
        cuts: dict[str, float] = {}
        for ms, what, *about in (line.split() for line in dict.fromkeys(text.split('\n')[:-1])):  # a line may be there twice
            at = self.started + float(ms) / 1e3
            if what in ('begun', 'resumed'):
                _, call_id, pid, ancestors = about
                if what == 'begun':
                    self.taken.setdefault(call_id, float(ms))
                else:
                    self.resumed[call_id] += 1
                if pid in killed:
                    self.injected[call_id] += 1
                hits += [(*killed[one], call_id) for one in (pid, *ancestors[1:-1].split(',')) if one in killed]
            elif what == 'over':
                self.over[about[0]] = float(ms)
            elif what == 'crashed':
                self.crashes.setdefault(about[1], []).append(at)
            elif what == 'lost':
                self.lost.setdefault(about[0], ' '.join(about[1:]))
            elif what in ('doomed', 'survives'):
                getattr(self, what).add(about[0])
            elif what == 'repeats':
                self.repeats.add(about[0])
                self.faults.append((at, what))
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


def cause_of(call_id: str, call: Call, journals: list[Journal]) -> str:
    """The fault that explains why the call was hurt. `journals` are those of its node."""
    is_given_up = any(journal.lost.get(call_id) == 'crashed' for journal in journals)
    # A crash that repeats may hit a successor before that is in the journal.
    count = sum(len(journal.crashes.get(call_id, [])) if call_id in journal.repeats else journal.injected[call_id] for journal in journals)
    if is_given_up and count >= CRASHES_MAX:
        return REPEATED
    if any(call_id in journal.doomed for journal in journals) and (is_given_up or not call.answered):
        return BAD_VERSION
    if is_given_up:
        return CRASH
    if any(life.killed_at and call.has_failed_in(life.killed_at, life.killed_at) for life in call.node.lives):
        return NODE_KILL
    if any(call.has_failed_in(begin, end) for _, begin, end in call.node.pressed):
        return PRESSURE
    for journal in journals:
        ms, kind = journal.hits.get(call_id, (math.inf, ''))
        if journal.started + ms / 1e3 < (call.over or math.inf):
            return SUPERVISOR if kind in SUPERVISORS else CRASH
    has_waited_in_vain = call.failed and not call.answered and not any(call_id in journal.taken for journal in journals)
    return OVERLOAD if has_waited_in_vain else UNRELATED
