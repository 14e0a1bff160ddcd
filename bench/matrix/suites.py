"""suites.py - lists the suites of the matrix: their programs, peers, sizes and rows."""
import functools
import sys
from typing import Callable, NamedTuple

from matrix import runs
from matrix.toolchain import Program


class Row(NamedTuple):
    operation: str  # what its time is for
    is_per_element: bool  # the work has as many operations as the size says, so a constant time means linear growth
    has_peer: bool
    size: int = 0  # replaces those of its suite. Rows whose names differ only after the last _ are then the same work


class Suite(NamedTuple):
    unit: str  # of the size
    sizes: tuple[int, ...]
    programs: tuple[Program, ...]  # the first is the one that runs
    peer: Program | str  # 'Erlang', 'Go', 'Python' or ''
    rows: dict[str, Row]
    measure: Callable[[runs.Run], runs.Figures] = runs.measure_program
    needs: tuple[str, ...] = ()  # for each side: 'Go' or 'PostgreSQL'
    quick_size: int = 3
    runs_max: int = sys.maxsize  # for a suite whose runs take seconds, and vary little


def each(operation: str, has_peer: bool = True) -> Row:
    return Row(operation, True, has_peer)


def one(operation: str, has_peer: bool = True, size: int = 0) -> Row:
    return Row(operation, False, has_peer, size)


def program(name: str, *packages: str) -> tuple[Program]:
    return (Program(name, packages),)


MB, MIB_16 = 1_000_000, 16 << 20
BYTES, CLUSTER, TELEMETRY = program('bytes', 'engset-tls'), program('cluster', 'engset-tls'), program('telemetry')
LIBPQ, SQLITE = Program('libpq', ('libpq',), 'peers'), Program('sqlite', ('sqlite3',), 'peers')
CROWD = tuple(Program('crowd', ('engset-module',), options=(f'-DVERSION="{version}"',), suffix=version) for version in '12')
PEERS_THAT_NEED_RECENT_GO = ('telemetry', 'web')

GLOBAL_ROWS = {
    'global_register': each('start a process that registers a global name'),
    'global_whereis': each('look up a global name'),
    'global_exit': each('such a process exits'),
}
CALL_ROWS = {
    'call_binary': one('a call with a binary'),
    'call_list': one('a call with a list of tuples'),
}
SQL_ROWS = {
    'insert': each('insert a row in one transaction'),
    'select_all': each('read a row of a result'),
    'select_key': one('read a row by its key'),
    'json_parameter': each('pass an object of a JSON array', has_peer=False),
    'text_parameter': each('pass the same bytes as a string', has_peer=False),
}


def entity_rows(has_peer: bool) -> dict[str, Row]:
    return {
        'entity_create': each('create an entity, with 50 callers', has_peer),
        'entity_write': each('change an entity', has_peer),
        'entity_read': each('a call that changes nothing', has_peer=False),
        'entity_read_large': one('the same, if the state has that many elements', has_peer=False),
    }


SUITES = {
    'terms': Suite('elements', (10, 100_000), program('terms'), 'Erlang', {
        'build_list': each('add a tuple to a list', has_peer=False),
        'build_map': each('add a key to a map'),
        'map_get': each('look up an integer in a map'),
        'compare': each('compare a tuple of two equal lists'),
        'copy': each('copy a tuple of a list'),
        'encode': each('encode it in the external format'),
        'decode': each('decode it'),
        'decode_map': each('decode a key of an unsorted map'),
        'print_floats': each('print a float'),
        'print': each('print a tuple of a list'),
        'parse': each('parse it'),
        'bit_syntax': each('pack and match a packet of five fields'),
    }),
    'json': Suite('elements', (10, 100_000), program('json', 'engset-sql'), 'Go', {
        'json_ints': each('write an integer'),
        'json_floats': each('write a float of 17 digits'),
        'json_prices': each('write a float with two decimals'),
        'json_times': each('write a timestamp'),
        'json_rows': each('write an object with two floats'),
        'json_cyrillic': each('write a byte of a Cyrillic string'),
        'json_blob': each('write a byte of a blob'),
    }),
    'tables': Suite('entries', (100, 100_000), program('tables'), 'Erlang', {
        'ordered_insert': each('insert into an ordered set'),
        'ordered_lookup': each('look up a key there'),
        'ordered_each': each('visit an entry there'),
        'ordered_pop': one('replace the first entry by a last one'),
        'bag_insert': each('insert into a bag, with ten values per key'),
        'set_each': each('visit an entry of a set'),
        'set_increment': each('increment a value'),
        'set_expire': each('insert an entry, and delete it by a pattern'),
        'large_lookup': each('copy an element of a large value'),
        'large_field_read': one('read a field beside that many elements'),
        'large_field_increment': one('increment that field'),
        'large_field_update': one('replace that field'),
    }),
    'counters': Suite('counters', (1, 1000), program('tables'), 'Erlang', {
        'two_cores': one('increment a value in a table, from two cores'),
    }, runs.measure_two_cores),
    'behaviours': Suite('items', (100, 3000), program('behaviours'), 'Erlang', {
        'receive_by_value': each('a message that 20 selective receives skip'),
        'monitor': each('create and remove a monitor'),
        'task': one('start and await a task'),
        'task_each': each('a task among concurrent ones'),
        'pool_call': one('a call through a pool'),
        'requests': each('a request in a set of requests'),
        'statem_postpone': each('postpone an event, and handle it'),
        'statem_timeouts': each('start a named timeout'),
        'event_add': each('add an event handler'),
        'event_notify': each('an event, for each handler'),
        'event_delete': each('delete an event handler'),
    }),
    'supervisors': Suite('children', (100, 3000, 100_000), program('supervisors'), 'Erlang', {
        'sup_start': each('start a dynamic child'),
        'sup_list': each('list a child'),
        'sup_terminate': each('terminate a child'),
        'sup_add_named': each('add a child with an id'),
        'sup_stop_named': each('stop the supervisor, for each such child'),
    }),
    'contracts': Suite('conversations or slots', (100, 10_000), (Program('contracts', options=('question.c',)),), 'Go', {
        'contract_open': each('a conversation with one round trip, and its process'),
        'contract_call': each('a round trip in one of the conversations'),
        'channel': each('a value through a buffered channel'),
    }),
    'groups': Suite('members', (100, 3000), CLUSTER, 'Erlang', {
        'registry_join': each('start a process that joins a registry', has_peer=False),
        'registry_members': each('list a member', has_peer=False),
        'registry_exit': each('a member exits', has_peer=False),
        'pg_join': each('start a process that joins a process group'),
        'pg_members': each('list a member'),
        'pg_exit': each('a member exits'),
        **GLOBAL_ROWS,
    }, runs.measure_one_node),
    'global': Suite('names, on two nodes', (100, 1000), CLUSTER, 'Erlang', GLOBAL_ROWS, runs.measure_two_nodes),
    'cluster': Suite('bytes', (100, MB), CLUSTER, 'Erlang', CALL_ROWS, runs.measure_two_nodes, quick_size=100),
    'cluster_tls': Suite('bytes', (100, MB), CLUSTER, 'Erlang', CALL_ROWS, functools.partial(runs.measure_two_nodes, is_encrypted=True),
                         quick_size=100),
    'log': Suite('bytes', (20, 1000), TELEMETRY, 'Go', {
        'log_text': one('log a line of text to a file'),
        'log_json': one('the same as JSON'),
        'log_disabled': one('a line below the log level'),
    }),
    'metrics': Suite('series', (1, 100, 4000), TELEMETRY, 'Go', {
        'metric_by_label': one('find a counter by its labels, and increment it', has_peer=False),
        'metric_scrape': one('format all series', has_peer=False),
        'metric_two_cores': one('increment a counter, from two cores'),
    }),
    'bytes': Suite('bytes', (100, MB), BYTES, 'Go', {
        'malloc': one('allocate, fill and free a block', has_peer=False),
        'send_bytes': one('send and receive a new binary', has_peer=False),
        'file_pwrite': one('write to a file'),
        'file_pread': one('read from a file'),
        'file_stat': one('get the status of a file'),
        'file_read_all': one('read a whole file'),
        'tls_handshake': one('a TLS handshake, on both ends'),
        'tls_transfer': one('send through TLS, and get one byte back'),
    }),
    'lines': Suite('bytes', (64, 256 << 10), BYTES, 'Go', {
        'read_line': one('write a line to a stream, and read it'),
        'read_line_into_1m': one('the same into a buffer of 1 MiB'),
    }),
    'children': Suite('programs', (20, 200), program('children'), 'Go', {
        'child_run': each('run `/bin/true`, including its own time'),
    }, runs.measure_children),
    'isolated': Suite('calls', (200, 2000), (Program('isolated', directory='../features'),), 'Python', {
        'isolated_call': each('an empty call to an isolated pool'),
    }, runs.measure_isolated),
    'web': Suite('bytes, or as the row says', (1,), program('web', 'engset-http', 'engset-tls'), 'Go', {
        'hello': one('a short request', size=5),
        'hello_logged': one('the same with an access log', size=5),
        'connect': one('the same on a new connection', size=5),
        'connect_tls': one('the same with TLS', size=5),
        'route_500': one('the last of that many routes', size=500),
        'headers_60': one('a request with that many headers', size=60),
        'body_10k': one('read a whole body', size=10_000),
        'body_1m': one('read a whole body', size=MB),
        'upload_16m': one('read a body in chunks', size=MIB_16),
        'upload_16m_tls': one('the same with TLS', size=MIB_16),
        'form_1m': one('decode a form', size=MB),
        'multipart_16m': one('read an uploaded file of random bytes', size=MIB_16),
        'multipart_csv_16m': one('the same with short lines', size=MIB_16),
        'respond_30k': one('send a body', size=30_000),
        'respond_200k': one('send a body', size=200_000),
        'respond_1m': one('send a body', size=MB),
        'respond_1m_tls': one('the same with TLS', size=MB),
        'file_16m_tls': one('send a file with TLS', size=MIB_16),
        'rows_10': one('a response of that many short writes', size=10),
        'rows_1000': one('a response of that many short writes', size=1000),
        'events_10': one('a connection with that many server-sent events', size=10),
        'events_1000': one('a connection with that many server-sent events', size=1000),
        'ws_100': one('echo a WebSocket message', size=100),
        'ws_1m': one('echo a WebSocket message', size=MB),
        'ws_cyrillic_1m': one('the same with Cyrillic text, which Go does not validate', size=MB),
    }, runs.measure_web, ('Go',)),
    'fetch': Suite('bytes', (100, MB), program('fetch', 'engset-fetch'), 'Go', {
        'fetch': one('a request of the HTTP client'),
    }, runs.measure_fetch, ('Go',)),
    'sqlite': Suite('rows', (100, 20_000), program('sql', 'engset-sql'), SQLITE, SQL_ROWS, runs.measure_sqlite),
    'postgres': Suite('rows', (100, 5000), program('sql', 'engset-sql'), LIBPQ, SQL_ROWS, runs.measure_postgres, ('PostgreSQL',)),
    'entities': Suite('entities on SQLite', (200, 5000), program('entities'), '', entity_rows(has_peer=False), runs.measure_sqlite),
    'entities_postgres': Suite('entities', (200, 2000), program('entities'), LIBPQ, entity_rows(has_peer=True), runs.measure_postgres,
                               ('PostgreSQL',)),
    'worlds': Suite('servers', (1, 1000), program('worlds'), '', {
        'world': one('a simulated world, with ten calls to each server', has_peer=False),
    }),
    'commands': Suite('processes', (10_000, MB), CROWD, '', {
        'idle': one('a second without a command', has_peer=False),
        **{name: one(f'`engset {name}`', has_peer=False) for name in ('status', 'ps', 'top', 'doctor', 'inspect', 'tree', 'metrics', 'upgrade')},
    }, runs.measure_commands, runs_max=1),
    'compile': Suite('clauses', (8, 32), (), 'Erlang', {
        'one_function': one('compile a callback with that many clauses, at `-O2 -g`'),
        'many_functions': one('the same with a function for each clause'),
    }, runs.measure_compiler, quick_size=1, runs_max=1),
}
