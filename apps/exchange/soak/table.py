"""table.py - the figures of a run, as a Markdown table."""
from __future__ import annotations

import bisect
import itertools
import math
import statistics
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field

from calls import CAUSES, FORBIDDEN, REPEATED, SUPERVISORS, Call, Journal
from stage import Figures, Node

GOAL_DELAY_S, GOAL_BYTES = 0.05, 6 * 1024
GOAL_LONGEST_S, GOAL_GROWTH, GOAL_EMPTY_MB = 5, 0.1, 40
GOAL_LOST = 210_000 / (50_000 * 1200)  # as a share of the seconds of calls
NEAR_S = 2  # the goal for set-ups leaves out those so near to an outage


@dataclass
class Record:
    """What a run has seen. Times are those of time.time()."""
    nodes: list[Node]
    planned_s: float  # calls times seconds, as the options give them
    calls: dict[str, Call] = field(default_factory=dict)
    hurt: dict[str, str] = field(default_factory=dict)  # Call-ID -> cause
    journals: dict[str, list[Journal]] = field(default_factory=dict)  # by node
    figures: dict[str, list[Figures]] = field(default_factory=dict)  # by moment, one for each node
    full: float = 0  # all calls are up
    faults_begin: float = 0
    faults_end: float = 0
    closed: float = 0  # the callers begin to hang up
    up: list[int] = field(default_factory=list)  # during the faults, at even intervals
    resident_kb: list[tuple[float, int]] = field(default_factory=list)  # the same of the first node, with the time
    changes: list[tuple[float, Node, str]] = field(default_factory=list)  # when each change of a version began, and what it was
    good_trials: list[bool] = field(default_factory=list)  # of version 2, without a kill; True: the node fell back
    repeated_commands: int = 0

    def faults(self, kind: str) -> list[tuple[float, Node]]:
        return [(at, node) for node in self.nodes for journal in self.journals[node.name]
                for at, what in journal.faults if what == kind and at < self.faults_end]

    def all_journals(self) -> list[Journal]:
        return [journal for journals in self.journals.values() for journal in journals]

    def rejoins_s(self) -> list[float]:
        return [s for journal in self.all_journals() for s in journal.rejoins_s]

    def takeovers(self) -> Counter[str]:
        """By Call-ID."""
        return sum((journal.resumed for journal in self.all_journals()), Counter())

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


def percent(share: float) -> str:
    """Rounds down, so that 100 % means all."""
    return f'{math.floor(share * 100_000) / 1000:.3f} %'


def part_of(part: float, whole: float) -> str:
    return f'{part:,.0f} of {whole:,.0f}: {percent(part / whole)}' if whole else '-'


def verdict(is_met: bool) -> str:
    return 'met' if is_met else 'short'


def calm_rows(run: Record) -> Iterable[tuple[str, str]]:
    delays_s = [call.delay_s for call in run.begun_between(run.full, run.faults_begin - 0.7)]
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


def outages(node: Node) -> list[tuple[float, float]]:
    """From when until when it got no memory, and the moments at which it was killed."""
    return ([(begin, end) for what, begin, end in node.pressed if what == 'memory']
            + [(life.killed_at, life.killed_at) for life in node.lives if life.killed_at])


def set_up_goal_rows(run: Record) -> Iterable[tuple[str, str]]:
    """A set-up that is refused takes until its refusal, and never counts among the 99 %."""
    left_out = {node.name: outages(node) for node in run.nodes}
    calls = [call for call in run.begun_between(run.faults_begin, run.faults_end)
             if not any(begin - NEAR_S <= call.begun <= end + NEAR_S for begin, end in left_out[call.node.name])]
    yield f'**Set-ups not within {NEAR_S} s of refused memory or a kill** of their node', f'{len(calls):,}'
    if calls:
        times_s = [call.refused - call.begun if call.refused else call.delay_s for call in calls]
        quick = sum(call.delay_s < GOAL_DELAY_S for call in calls) / len(calls)
        yield 'answered within 50 ms; goal: 99 %', f'{percent(quick)}: {verdict(quick >= 0.99)}'
        yield (f'answered or refused, median / 99 % / largest; goal: none over {GOAL_LONGEST_S} s',
               f'{spread(times_s)}: {verdict(max(times_s) <= GOAL_LONGEST_S)}')


def loss_rows(run: Record) -> Iterable[tuple[str, str]]:
    lost_s = {call_id: run.calls[call_id].seconds_lost(run.faults_end, run.faults_begin) for call_id in run.hurt}
    calls = [call for call_id, call in run.calls.items()
             if call_id in run.hurt or call.begun < run.faults_end and (call.over or math.inf) > run.faults_begin]
    wanted_s = sum(call.seconds_wanted(run.faults_end, run.faults_begin) for call in calls)
    all_lost_s, goal_s, takeovers = sum(lost_s.values()), GOAL_LOST * run.planned_s, run.takeovers()
    yield '**Calls carried**: the BYE reached the other telephone', part_of(len(calls) - len(run.hurt), len(calls))
    yield 'defects per million calls', f'{1e6 * len(run.hurt) / len(calls):,.0f}' if calls else '-'
    yield 'seconds of calls carried', part_of(wanted_s - all_lost_s, wanted_s)
    yield ('re-INVITEs that reached the other telephone',
           part_of(sum(bool(call.proven) for call in calls), sum(bool(call.reinvites) for call in calls)))
    yield ('from the BYE to the other telephone, median / 99 % / largest',
           spread([call.told - call.hangs_up for call in calls if call.told and call.hangs_up and call.is_carried()]))
    yield 'calls taken over by a new process / takeovers', f'{len(takeovers):,} / {sum(takeovers.values()):,}'
    yield (f'**Calls hurt, and seconds of calls lost**; goal: under {goal_s:,.0f} s',
           f'{len(run.hurt):,} calls, {all_lost_s:,.0f} s: {verdict(all_lost_s < goal_s)}')
    made_to_repeat = {call_id for journal in run.all_journals() for call_id in journal.repeats}
    repeated = {call_id for call_id, cause in run.hurt.items() if cause == REPEATED}
    groups = {'its crash was made to repeat': repeated & made_to_repeat, 'three unrelated crashes hit it': repeated - made_to_repeat}
    for cause in CAUSES:
        if cause != REPEATED:
            groups[f'{cause}; must be 0' if cause in FORBIDDEN else cause] = {call_id for call_id, its in run.hurt.items() if its == cause}
    for title, call_ids in groups.items():
        yield title, f'{len(call_ids):,} calls, {sum(lost_s[call_id] for call_id in call_ids):,.0f} s'
    yield ('of all these: ended before the first fault',
           f'{sum((run.calls[call_id].over or math.inf) < run.faults_begin for call_id in run.hurt):,} calls')
    yield 'of all these: a telephone was left untold; must be 0', f'{sum(call.is_untold for call in calls):,} calls'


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
    yield row('a crash repeats', run.faults('repeats'))
    for kind in SUPERVISORS:
        yield row('a partition is killed' if kind == 'partition' else f'the supervisor `{kind}` is killed', run.faults(kind))
    yield f'a connection is cut: {len(run.rejoins_s())}', spread(run.rejoins_s())
    for short in ('memory', 'descriptors'):
        yield row(f'the kernel refuses {short}', [(at, node) for node in run.nodes for what, at, _ in node.pressed if what == short])
    yield row('a node is killed', [(life.killed_at, node) for node in run.nodes for life in node.lives if life.killed_at])
    for change in dict.fromkeys(what for _, _, what in run.changes):
        yield row(change, [(at, node) for at, node, what in run.changes if what == change])
    yield 'false rollbacks, in the trials of version 2', f'{sum(run.good_trials)} of {len(run.good_trials)}'
    yield 'commands that failed, and were given again', str(run.repeated_commands)


def growth_rows(run: Record) -> Iterable[tuple[str, str]]:
    yield '**Growth** of the node that is never killed', ' / '.join(run.figures)
    for title, name, unit in (('calls', 'calls', 1), ('memory, MB', 'resident_kb', 1024), ('processes', 'processes', 1),
                              ('descriptors', 'descriptors', 1), ('timers', 'timers', 1), ('atoms', 'atoms', 1)):
        yield title, ' / '.join(f'{getattr(nodes[0], name) / unit:,.0f}' for nodes in run.figures.values())


def memory_rows(run: Record) -> Iterable[tuple[str, str]]:
    """A quarter of the whole run is five minutes."""
    quarter_s = (run.faults_end - run.faults_begin) / 4
    before, last = ([kb / 1024 for at, kb in run.resident_kb if end - quarter_s < at <= end]
                    for end in (run.faults_end - quarter_s, run.faults_end))
    if before and last:
        growth = statistics.fmean(last) / statistics.fmean(before) - 1
        yield (f'mean memory in the last {quarter_s:.0f} s of faults / in those before; goal: within 10 %',
               f'{statistics.fmean(last):.0f} / {statistics.fmean(before):.0f} MB, {100 * growth:+.1f} %: {verdict(abs(growth) <= GOAL_GROWTH)}')
        yield 'largest memory in the same times', f'{max(last):.0f} / {max(before):.0f} MB'
    if empty_mb := [node.resident_kb / 1024 for node in run.figures.get('empty', [])]:
        yield (f'memory of the empty node / of the other one; goal: under {GOAL_EMPTY_MB} MB',
               f'{empty_mb[0]:.0f} / {empty_mb[1]:.0f} MB: {verdict(max(empty_mb) < GOAL_EMPTY_MB)}')


def table(run: Record) -> str:
    parts = calm_rows, set_up_rows, set_up_goal_rows, loss_rows, recovery_rows, growth_rows, memory_rows
    rows = [row for part in parts for row in part(run)]
    return '| what | measured |\n|---|---:|\n' + ''.join(f'| {what} | {figure} |\n' for what, figure in rows)
