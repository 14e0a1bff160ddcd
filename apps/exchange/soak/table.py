"""table.py - the figures of a run, as a Markdown table."""
from __future__ import annotations

import bisect
import itertools
import math
from collections.abc import Iterable
from dataclasses import dataclass, field

from calls import CAUSES, SUPERVISORS, UNRELATED, Call, Journal
from stage import Figures, Node

GOAL_DELAY_S, GOAL_BYTES = 0.05, 6 * 1024


@dataclass
class Record:
    """What a run has seen. Times are those of time.time()."""
    nodes: list[Node]
    calls: dict[str, Call] = field(default_factory=dict)
    hurt: dict[str, str] = field(default_factory=dict)  # Call-ID -> cause
    hanging: set[str] = field(default_factory=set)  # at the end
    journals: dict[str, list[Journal]] = field(default_factory=dict)  # by node
    figures: dict[str, list[Figures]] = field(default_factory=dict)  # by moment, one for each node
    full: float = 0  # all calls are up
    faults_begin: float = 0
    faults_end: float = 0
    closed: float = 0  # the exchanges begin to hang up
    up: list[int] = field(default_factory=list)  # during the faults, at even intervals
    changes: list[tuple[float, Node, str]] = field(default_factory=list)  # when each change of a version began, and what it was
    repeated_commands: int = 0

    def faults(self, kind: str) -> list[tuple[float, Node]]:
        return [(at, node) for node in self.nodes for journal in self.journals[node.name]
                for at, what in journal.faults if what == kind and at < self.faults_end]

    def rejoins_s(self) -> list[float]:
        return [s for journals in self.journals.values() for journal in journals for s in journal.rejoins_s]

    def begun_between(self, begin: float, end: float) -> list[Call]:
        return [call for call in self.calls.values() if begin <= call.begun < end]


def percentile(values: Iterable[float], share: float) -> float:
    ordered = sorted(values)
    return ordered[math.ceil(share * len(ordered)) - 1] if ordered else math.inf


def spread(times_s: list[float]) -> str:
    """The median, the 99th percentile and the largest."""
    def shown(ms: float) -> str:
        return 'never' if ms == math.inf else f'{ms:,.1f}' if ms < 100 else f'{ms:,.0f}'

    return ' / '.join(shown(1000 * percentile(times_s, share)) for share in (0.5, 0.99, 1)) + ' ms' if times_s else '-'


def verdict(is_met: bool) -> str:
    return 'met' if is_met else 'short'


def calm_rows(run: Record) -> Iterable[tuple[str, str]]:
    delays_s = [call.delay_s for call in run.begun_between(run.full, run.faults_begin - 0.5)]
    idle, before = run.figures['idle'], run.figures['before']
    calls = sum(node.calls for node in before)
    size = 1024 * sum(now.resident_kb - then.resident_kb for now, then in zip(before, idle)) / calls
    yield f'**Without faults**, {run.faults_begin - run.full:.0f} s', f'{calls:,} calls, {len(delays_s):,} set-ups'
    yield ('set-up answered, median / 99 % / largest; goal: 99 % under 50 ms',
           f'{spread(delays_s)}: {verdict(percentile(delays_s, 0.99) < GOAL_DELAY_S)}')
    yield 'memory a call; goal: at most 6 KB', f'{size / 1024:.1f} KB: {verdict(size <= GOAL_BYTES)}'


def set_up_rows(run: Record) -> Iterable[tuple[str, str]]:
    seconds = run.faults_end - run.faults_begin
    calls = run.begun_between(run.faults_begin, run.faults_end)
    delays_s = [call.delay_s for call in calls if call.answered]
    in_set_up = sum((call.answered or call.over or run.closed) - call.begun for call in calls) / seconds
    yield f'**With faults**, {seconds:,.0f} s', f'{len(calls):,} set-ups'
    yield 'calls up, mean / least', f'{sum(run.up) / len(run.up):,.0f} / {min(run.up):,}'
    yield 'calls in set-up, mean', f'{in_set_up:.0f}'
    yield 'set-up answered, median / 99 % / largest', spread(delays_s)
    yield 'set-ups refused or never answered', f'{len(calls) - len(delays_s):,}'
    yield 'set-ups late, by more than 50 ms / 1 s', ' / '.join(f'{sum(s > late_s for s in delays_s):,}' for late_s in (GOAL_DELAY_S, 1))


def seconds_lost(call: Call, end: float) -> float:
    """The time that the caller would still have talked before `end`."""
    talks_from = call.answered or call.begun
    lost_from = (call.over or call.callee_failed or end) if call.answered else call.begun
    return max(0, min(talks_from + call.hold_s, end) - lost_from)


def loss_rows(run: Record) -> Iterable[tuple[str, str]]:
    carried_s = sum(max(0, min(call.over or math.inf, run.faults_end) - max(call.answered, run.faults_begin))
                    for call in run.calls.values() if call.answered)
    yield '**Calls hurt, and seconds of calls lost**', f'{carried_s:,.0f} s were carried'
    for cause in CAUSES:
        calls = [run.calls[call_id] for call_id, why in run.hurt.items() if why == cause]
        yield (f'**{cause}**' if cause == UNRELATED else cause,
               f'{len(calls):,} calls, {sum(seconds_lost(call, run.faults_end) for call in calls):,.0f} s')
    yield 'of all these: one telephone was not told of the end', f'{len(run.hanging):,} calls'


def recovery_rows(run: Record) -> Iterable[tuple[str, str]]:
    begun, answers = {}, {}
    for node in run.nodes:
        calls = sorted((call.begun, call.begun + call.delay_s) for call in run.calls.values() if call.node is node)
        begun[node.name] = [at for at, _ in calls]
        answers[node.name] = list(itertools.accumulate((at for _, at in reversed(calls)), min, initial=math.inf))[::-1]

    def row(what: str, faults: list[tuple[float, Node]]) -> tuple[str, str]:
        return f'{what}: {len(faults):,}', spread([answers[node.name][bisect.bisect(begun[node.name], at)] - at
                                                   for at, node in faults])

    yield '**Faults, and the time to the next answer**', 'median / 99 % / largest'
    yield row('a process of a call crashes', run.faults('crash'))
    for kind in SUPERVISORS:
        yield row('a partition is killed' if kind == 'partition' else f'the supervisor `{kind}` is killed', run.faults(kind))
    yield f'a connection is cut: {len(run.rejoins_s())}', spread(run.rejoins_s())
    for short in ('memory', 'descriptors'):
        yield row(f'the kernel refuses {short}', [(at, node) for node in run.nodes for what, at, _ in node.pressed if what == short])
    yield row('a node is killed', [(life.killed_at, node) for node in run.nodes for life in node.lives if life.killed_at])
    for change in dict.fromkeys(what for _, _, what in run.changes):
        yield row(change, [(at, node) for at, node, what in run.changes if what == change])
    yield 'commands that failed, and were given again', str(run.repeated_commands)


def growth_rows(run: Record) -> Iterable[tuple[str, str]]:
    yield '**Growth** of the node that is never killed', ' / '.join(run.figures)
    for title, name, unit in (('calls', 'calls', 1), ('memory, MB', 'resident_kb', 1024), ('processes', 'processes', 1),
                              ('descriptors', 'descriptors', 1), ('timers', 'timers', 1), ('atoms', 'atoms', 1)):
        yield title, ' / '.join(f'{getattr(nodes[0], name) / unit:,.0f}' for nodes in run.figures.values())


def table(run: Record) -> str:
    rows = [row for part in (calm_rows, set_up_rows, loss_rows, recovery_rows, growth_rows) for row in part(run)]
    return '| what | measured |\n|---|---:|\n' + ''.join(f'| {what} | {figure} |\n' for what, figure in rows)
