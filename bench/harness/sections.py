"""sections.py - the rows of scripts/bench.sh that bench/README.md publishes: their tables, their order and their labels."""
from typing import NamedTuple

PEERS = ('erlang', 'go', 'tokio')
# The columns, with their headings. A column of figures is for all cores of the run, unless its name ends with 1.
COLUMNS = {'engset': 'Engset', 'guarded': 'guarded', 'erlang': 'Erlang', 'go': 'Go', 'tokio': 'Tokio',
           'engset ratio': 'ratio', 'guarded ratio': 'guarded ratio'}
SAVINA_COLUMNS = {'engset': 'es_receive', 'react': 'es_react', 'guarded': 'guarded', 'erlang': 'Erlang', 'go': 'Go', 'tokio': 'Tokio',
                  'engset ratio': 'es_receive ratio', 'react ratio': 'es_react ratio', 'guarded ratio': 'guarded ratio'}
SHAPE_COLUMNS = {'engset 1': 'Engset, 1 core', 'engset': 'Engset', 'engset speedup': 'Engset speedup', 'guarded': 'guarded',
                 'go 1': 'Go, 1 core', 'go': 'Go', 'go speedup': 'Go speedup', 'engset ratio': 'ratio', 'guarded ratio': 'guarded ratio'}
# The rows that are a further figure of another benchmark.
PRINTED_BY = {
    'late_200us_median': 'late_200us', 'late_50ms_median': 'late_50ms', 'late_50ms_preempt_median': 'late_50ms_preempt',
    'memory_burst_peak': 'memory_burst', 'idle_wakeups': 'idle', 'family_100k_memory': 'family_100k', 'family_100k_stop': 'family_100k',
}


class Section(NamedTuple):
    title: str
    labels: dict[str, str]  # by the names of the rows
    columns: dict[str, str] = COLUMNS
    rivals: tuple[str, ...] = PEERS  # a ratio compares with the best of these

    @property
    def mark(self) -> str:
        return f'bench {self.title.lower()}'


def named(**labels: str) -> dict[str, str]:
    """Each label ends with the name by which method.md and --only know its benchmark."""
    return {name: label if name in PRINTED_BY else f'{label} (`{name}`)' for name, label in labels.items()}


def benchmarks_of(names: list[str]) -> list[str]:
    return list(dict.fromkeys(PRINTED_BY.get(name, name) for name in names))


def rows_in(sections: tuple[Section, ...]) -> list[str]:
    return [name for section in sections for name in section.labels]


SAVINA = Section('Savina', {f'savina_{name}': label for name, label in {
    'pingpong': 'ping-pong', 'ring': 'ring', 'count': 'counting', 'chameneos': 'chameneos', 'dictionary': 'dictionary',
    'philosophers': 'philosophers', 'logmap': 'logistic map', 'bank': 'bank', 'radix': 'radix sort', 'bitonic': 'bitonic sort',
    'sieve': 'prime sieve', 'tree': 'tree'}.items()}, SAVINA_COLUMNS, ('erlang', 'go'))
SHAPES = {'pairs': 'pairs', 'pipeline': 'pipeline', 'farm': 'worker pool', 'phases': 'phases', 'channels': 'channel pipeline',
          'par': 'fork and join'}
# `make bench` measures these, in the guarded build too.
MAIN = (
    Section('Processes', named(
        spawn_seq='start a process and receive its message',
        skynet='a leaf in a tree of a million processes',
        big='a message among 200 processes',
        broadcast='a broadcast, for each of 10,000 subscribers',
        call='call a server, with a timeout',
        timers='start and cancel a timer',
        crash_restart='replace a process after `abort()`',
        fault_restart='the same after a segmentation fault',
        monitor_restart='the same after an ordinary exit')),
    Section('Memory', named(
        memory='an idle process with a stack',
        memory_hibernated='a hibernated process',
        server_memory='an idle server',
        memory_burst_peak='the node with 400,000 processes',
        memory_burst='the node 15 s after nearly all have exited')),
    Section('Lateness', named(
        late_200us='beside 0.2 ms computations: 99th percentile',
        late_200us_median='beside 0.2 ms computations: median',
        late_50ms='beside 50 ms computations: 99th percentile',
        late_50ms_median='beside 50 ms computations: median',
        late_50ms_preempt='the same with preemption: 99th percentile',
        late_50ms_preempt_median='the same with preemption: median')),
    SAVINA,
    Section('Shapes', {f'shape_{name}_{us}us': f'{label}, {us} µs' for name, label in SHAPES.items() for us in (1, 10)}, SHAPE_COLUMNS),
)
OTHERS = (
    Section('More about processes', named(
        ring100k='a hop in a ring of 100,000 processes',
        spawn='start one of a million processes',
        selective10k='receive a reply that is behind 10,000 messages',
        echo='echo a message on one of 1,000 TCP connections',
        idle='an idle node: share of a core',
        idle_wakeups='an idle node: thread wake-ups')),
    Section('Behaviours', named(
        server_call='call a server',
        server_cast='cast to a server',
        statem_functions='an event of a state machine',
        family_restart500='restart a child',
        family_100k='start one of 100,000 children',
        family_100k_stop='stop such a child',
        family_100k_memory='the memory of such a child')),
    Section('Channels', named(
        rendezvous='a round trip through unbuffered channels',
        channel_call='the same with a capacity of one',
        commstime='a number through four channels',
        choice8='choose among eight channels')),
    Section('Tables', named(
        table_lookup='look up one of 10,000 keys',
        table_lookup_1m='look up one of a million keys',
        table_overwrite='overwrite an entry',
        table_insert='insert an entry',
        table_scan='scan an entry in a select that rarely matches',
        table_select_all='the same if all entries match',
        table_memory='the memory of an entry')),
    Section('Clusters', named(
        terms_encode='encode a term of 300 bytes',
        terms_decode='decode that term',
        far_send='send to another node',
        far_call='call a server on another node')),
)
SECTIONS = (*MAIN, *OTHERS)
