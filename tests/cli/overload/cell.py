"""cell.py - measures one cell of the matrix: a disturbance of a route that holds some resource.

The route gets its normal load for a second, then the disturbance, and then its normal load until it has recovered.
Meanwhile probes ask /live, and the healthy route /items."""
import asyncio
import collections
import math

import procfs
from traffic import Backend, Clients
from verdict import Result

REQUEST_MS = 500
NORMAL_RATE = 20  # requests per second
SERVICE_MS = 37  # so a resource serves 27 requests per second
SQL_SCALE = 3  # the pool is so much faster, and gets so much more normal load, so that its transactions are in time
PROBE_RATE, PROBE_S = 10, 1
BEGIN_S = 1
WINDOW_S, WINDOW_SHARE = 2, 0.97
RESTART_S = 20

# How many handlers can hold each resource.
HOLDERS = {'mutex': 1, 'es_mutex': 1, 'semaphore': 4, 'pool': 4, 'mailbox': 1, 'sql': 16, 'read': 1, 'curl': 1}
BACKEND_ONLY = 'read', 'curl'

Disturbance = collections.namedtuple('Disturbance', 'hangs duration_s rate later_rate recovery_max_s')
DISTURBANCES = {
    'hang@20': Disturbance(hangs=True, duration_s=15, rate=20, later_rate=NORMAL_RATE, recovery_max_s=8),
    'hang@500': Disturbance(hangs=True, duration_s=4, rate=500, later_rate=500, recovery_max_s=8),
    'burst': Disturbance(hangs=False, duration_s=0.2, rate=1000, later_rate=NORMAL_RATE, recovery_max_s=15),
    '150%': Disturbance(hangs=False, duration_s=6, rate=40, later_rate=NORMAL_RATE, recovery_max_s=10),
    'flood': Disturbance(hangs=False, duration_s=3, rate=500, later_rate=NORMAL_RATE, recovery_max_s=15),
}
NAMES = [f'{resource}/{name}' for resource in HOLDERS for name, disturbance in DISTURBANCES.items() if disturbance.hangs or resource != 'curl']


class Cell:
    def __init__(self, name, checks_deadline):
        self.resource, disturbance_name = name.split('/')
        self.checks_deadline = checks_deadline
        self.disturbance = DISTURBANCES[disturbance_name]
        self.end_s = BEGIN_S + self.disturbance.duration_s
        self.scale = SQL_SCALE if self.resource == 'sql' and not self.disturbance.hangs else 1
        self.rate = self.disturbance.rate * (self.scale if disturbance_name == '150%' else 1)
        self.work_ms = 0 if self.disturbance.hangs else SERVICE_MS * HOLDERS[self.resource] // self.scale
        self.threads = 0

    def path(self, backend, is_disturbed):
        """Outside a hang, the holder of a resource does not call the backend, which is too slow for 500 calls in a row per second."""
        calls_backend = self.resource in BACKEND_ONLY or (is_disturbed and self.disturbance.hangs)
        work = f'port={backend.port}' if calls_backend else f'ms={self.work_ms}'
        return f'/{self.resource}?{work}&check={self.checks_deadline:d}'

    async def count_threads(self, node):
        while True:
            self.threads = max(self.threads, int(procfs.status(node.pid).get('Threads', 0)))
            await asyncio.sleep(0.2)

    async def disturb(self, clients, backend):
        for probe in 'live', 'items':
            clients.stream(probe, f'/{probe}', PROBE_RATE)
        clients.stream('route', self.path(backend, False), NORMAL_RATE * self.scale, 0, BEGIN_S)
        clients.stream('route', self.path(backend, True), self.rate, BEGIN_S, self.end_s)
        clients.stream('route', self.path(backend, False), self.disturbance.later_rate * self.scale, self.end_s)
        await clients.sleep_until(BEGIN_S)
        if self.disturbance.hangs:
            backend.is_up.clear()
        await clients.sleep_until(self.end_s)
        backend.is_up.set()

    async def recovery_s(self, clients):
        """Returns the time from the end of the disturbance to the first window that starts with a success, and has few failures."""
        for tenths in range(10 * self.disturbance.recovery_max_s):
            begin_s = self.end_s + tenths / 10
            await clients.sleep_until(begin_s + WINDOW_S + 2 * REQUEST_MS / 1000)
            window = [request.has_succeeded for request in clients.streams['route'] if begin_s <= request.sent_s < begin_s + WINDOW_S]
            if window and window[0] and sum(window) >= WINDOW_SHARE * len(window):
                return tenths / 10
        return math.inf

    @staticmethod
    def count_bad_probes(clients, name):
        due = [request for request in clients.streams[name] if request.sent_s < clients.now() - PROBE_S]
        return sum(not request.has_succeeded or request.latency_s > PROBE_S for request in due)

    async def needs_restart(self, clients, backend):
        """Removes all load and work. The route must then respond, and have all its permits and handles."""
        clients.stop_streams()
        backend.service_s = 0
        deadline_s = clients.now() + RESTART_S
        while clients.now() < deadline_s:
            requests = []
            for path in '/drain', self.path(backend, False), '/intact':
                requests.append(clients.send(path))
                await asyncio.sleep(0.2)
            if all(request.has_succeeded for request in requests):
                return False
        return True

    async def measure(self, node):
        counter = asyncio.create_task(self.count_threads(node))
        async with Backend(self.work_ms / 1000) as backend:
            clients = Clients(node.port)
            await self.disturb(clients, backend)
            recovery_s = await self.recovery_s(clients)
            counter.cancel()
            bad_live = self.count_bad_probes(clients, 'live')
            bad_items = self.count_bad_probes(clients, 'items')
            return Result(recovery_s, self.threads, bad_live, bad_items, await self.needs_restart(clients, backend))


def run(shop, name, checks_deadline):
    cell = Cell(name, checks_deadline)
    with shop.run(REQUEST_MS, has_postgres=cell.resource == 'sql') as node:
        return asyncio.run(cell.measure(node))
