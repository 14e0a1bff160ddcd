"""operations.py - what happens to a node in its life. Each function does its operation `count` times to a Shop."""
import concurrent.futures
import itertools
import signal
import socket

from shop import NAME
from waiting import soon

CLIENTS = 4
SQLITE_LOG_BYTES_MAX = 32 << 20

# The arguments of each subcommand that a script may repeat, after the node. A watcher takes a name or a pid.
RELEASE_POLLS = {
    'status': [],
    'promote': [],
    'purge': [],
    'admit': ['peer'],
}
WATCHER_POLLS = {
    'doctor': ['--for', '500ms'],
    'top': ['--once'],
    'ps': [],
    'inspect': ['counter'],
    'tree': [],
    'tables': [],
    'sockets': [],
    'crashes': [],
    'log': [],
    'nodes': [],
    'services': [],
    'entities': ['orders'],
    'trace': ['--for', '20ms'],
    'profile': ['--for', '20ms'],
    'metrics': [],
    'call': ['counter', 'next'],
    'send': ['counter', 'hello'],
    'loglevel': ['notice', '--for', '1s'],
    'drain': ['--undo'],
}
# What a subcommand prints if its status may be 1. On a busy machine, doctor finds delays.
REPLIES = {'admit': 'does not .* peer@', 'entities': 'service.*orders', 'doctor': r'\A(?!error)'}
# The operation that runs each other subcommand, or the reason why none does.
NOT_POLLED = {
    'upgrade': 'upgrade()',
    'rollback': 'roll_back()',
    'load': 'roll_back()',
    'reload': 'reload_settings()',
    'kill': 'restart_children()',
    'run': 'reconnect_peer()',
    'stop': 'the node exits',
    'observe': 'it sends the queries of the other watchers',
    'certs': 'it needs no node',
    'contract': 'it needs no node',
    'new': 'it needs no node',
    'test': 'it needs no node',
}


def concurrently(action, arguments):
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as threads:
        list(threads.map(action, arguments))


def cycle(values, count):
    return itertools.islice(itertools.cycle(values), count)


def upgrade(shop, count, *options):
    for _ in range(count):
        shop.engset('upgrade', NAME, shop.release(), *options)
        shop.engset('promote', NAME)


def roll_back(shop, count):
    for _ in range(count):
        version = shop.release()
        shop.engset('load', NAME, version)
        shop.engset('upgrade', NAME, version)
        shop.engset('rollback', NAME)


def try_canary(shop, count):
    with shop.clients(1, 'GET /items/0', 404):
        upgrade(shop, count, '--canary', '--steps', '100', '--step-seconds', '0.01', '--step-calls', '1')


def reload_settings(shop, count):
    for number in range(count):
        shop.configure(number)
        upgrade(shop, 1, '--reload-config')
        shop.configure(count + number)
        shop.engset('reload', NAME)
        shop.engset('call', NAME, 'listener', 'reload')


def upgrade_and_purge(shop, count):
    for _ in range(count):
        upgrade(shop, 1)
        shop.engset('purge', NAME)


def upgrade_beside_poll(shop, count):
    """The process never exits, so nothing can be purged after this."""
    shop.expect('POST /consumer', 204)
    upgrade(shop, count)


def poll(shop, subcommand, node):
    arguments = (RELEASE_POLLS | WATCHER_POLLS)[subcommand]
    if subcommand in REPLIES:
        shop.assertRegex(shop.engset(subcommand, node, *arguments, status=None), REPLIES[subcommand])
    else:
        shop.engset(subcommand, node, *arguments)


def poll_release(shop, count):
    for subcommand in cycle(RELEASE_POLLS, count):
        poll(shop, subcommand, NAME)


def poll_watchers(shop, count):
    concurrently(lambda line: poll(shop, *line), cycle(itertools.product(WATCHER_POLLS, [NAME, shop.node.pid]), count))


def crash_request(shop, count):
    concurrently(lambda how: shop.expect(f'POST /crash/{how}', 500), cycle(['null', 'overflow', 'abort'], count))


def restart_children(shop, count):
    """The database opens its connections again."""
    for child in cycle(['counter', 'database'], count):
        restarts = shop.metrics()['engset_restarts_total']
        shop.engset('kill', shop.node.pid, child)
        shop.wait_until(lambda: shop.metrics()['engset_restarts_total'], lambda now: now > restarts)
        shop.wait_until(lambda: shop.ask('GET /health')[0], lambda status: status == 200)


def reconnect_client(shop, count):
    """Every other client leaves in the middle of its request."""
    for number in range(count):
        if number % 2:
            shop.expect(f'GET /items?after={number}', 200)
        else:
            with socket.create_connection(('127.0.0.1', shop.port)) as client:
                client.sendall(b'POST /items HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{')


def reconnect_peer(shop, count):
    """The peer stops and is killed in turn."""
    def await_peers(expected):
        shop.wait_until(lambda: shop.metrics()['engset_peers'], lambda peers: peers == expected)

    for stops in cycle([True, False], count):
        with shop.start_peer() as peer:
            await_peers(1)
            if stops:
                peer.stop(signal.SIGTERM)
        await_peers(0)


def write_beside_readers(shop, count):
    """SQLite's log fills and empties, so it has a limit instead of a rate.

    A busy machine may delay the log's restart. Above the limit only small writes continue, and the log must shrink beside them."""
    log = shop.folder / f'{shop.database}-wal'
    with shop.clients(CLIENTS, 'GET /report', 204):
        for _ in range(count):
            shop.expect('PUT /document/500000', 204)
            if log.stat().st_size > SQLITE_LOG_BYTES_MAX:
                with shop.clients(1, 'PUT /document/2', 204):
                    soon(lambda: log.stat().st_size, "bytes in SQLite's log", lambda size: size <= SQLITE_LOG_BYTES_MAX)


def peak(shop, count):
    for _ in range(count):
        shop.expect('POST /peak', 204)
