#!/usr/bin/env python3
"""test_cells.py BUILD - five cells of matrix.py, judged by events; and the criteria of that matrix.

The test is the backend: it accepts each call, and decides when that returns. Only the requests that are to be late have a short limit."""
import contextlib
import http.client
import math
import pathlib
import socket
import sys
import tempfile
import unittest

import shop  # it sets the path of the next modules
import runner
import verdict
from releases import Engset
from verdict import Result, Run
from waiting import PATIENCE_S, soon

ENGSET = Engset.built(pathlib.Path(sys.argv.pop(1)).resolve())
LONG_MS, SHORT_MS = 1000000, 100
SPARE_THREADS, LATE_MAX, CONNECTIONS, HANDLES = 256, 16, 16, 4


class Cells(unittest.TestCase):
    def serve(self, grace_ms=LONG_MS, has_postgres=False):
        """No default limit may free a resource within the patience of the test."""
        shop.prepare()
        fields = {'ES_HTTP': {'grace_ms': grace_ms}, 'ES_SQL': {'size': CONNECTIONS, 'transaction_idle_ms': LONG_MS}}
        project = shop.Shop(ENGSET, pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), 'project'), fields)
        self.node = self.enterContext(project.run(LONG_MS, has_postgres))
        self.backend = self.enterContext(socket.create_server(('127.0.0.1', 0), backlog=socket.SOMAXCONN))
        self.backend.settimeout(PATIENCE_S)

    def path(self, resource, limit_ms=0):
        return f'/{resource}?port={self.backend.getsockname()[1]}&limit_ms={limit_ms}'

    def send(self, path):
        client = self.enterContext(contextlib.closing(http.client.HTTPConnection('127.0.0.1', self.node.port, PATIENCE_S)))
        client.request('GET', path)
        return client

    def expect(self, clients, status):
        for client in clients:
            self.assertEqual(client.getresponse().status, status, self.node.log()[-3000:])

    def ask(self, path):
        with contextlib.closing(self.send(path)) as client, client.getresponse() as response:
            return response

    def make_late(self, path, count):
        """The breaker rejects none of the first LATE_MAX."""
        self.expect([self.send(path) for _ in range(count)], 504)

    def accept(self, count=1):
        return [self.enterContext(self.backend.accept()[0]) for _ in range(count)]

    @staticmethod
    def finish(calls):
        for call in calls:
            call.sendall(shop.BACKEND_RESPONSE)

    def check_other_routes(self):
        self.expect([self.send('/live')], 204)
        self.expect([self.send('/items')], 200)

    def check_recovery(self, resource):
        soon(lambda: [self.ask(f'/{resource}').status for _ in range(10)], self.node.log, lambda statuses: set(statuses) == {204})
        soon(lambda: self.ask('/intact').status, self.node.log, lambda status: status == 204)
        self.check_other_routes()

    def test_more_hung_reads_than_spare_threads_do_not_stall_the_node(self):
        self.serve()
        clients = [self.send(self.path('read')) for _ in range(SPARE_THREADS + 50)]
        calls = self.accept(len(clients))
        self.check_other_routes()
        self.finish(calls)
        self.expect(clients, 204)
        self.check_recovery('read')

    def test_a_burst_on_a_mutex_skips_its_late_work(self):
        self.serve()
        holder = self.send(self.path('mutex') + '&check=1')
        calls = self.accept()
        self.make_late(self.path('mutex', SHORT_MS) + '&check=1', LATE_MAX)
        self.check_other_routes()
        self.finish(calls)
        self.expect([holder], 204)
        self.check_recovery('mutex')  # a late handler that called the backend would keep the mutex

    def test_a_backlog_of_late_handlers_keeps_the_permits_of_a_semaphore(self):
        self.serve(grace_ms=0)  # the default
        self.make_late(self.path('semaphore', SHORT_MS), LATE_MAX)
        for _ in range(LATE_MAX):
            self.finish(self.accept())
            self.check_other_routes()
        self.check_recovery('semaphore')

    def test_late_transactions_give_their_connections_to_another_route(self):
        self.serve(has_postgres=True)
        self.make_late(self.path('sql', SHORT_MS), CONNECTIONS)
        calls = self.accept(CONNECTIONS)
        self.check_other_routes()
        self.finish(calls)
        self.check_recovery('sql')

    def test_a_hung_pool_rejects_requests_until_its_backend_returns(self):
        self.serve()
        self.make_late(self.path('pool', SHORT_MS), HANDLES)
        calls = self.accept(HANDLES)
        rejection = soon(lambda: self.ask(f'/pool?limit_ms={SHORT_MS}'), self.node.log, lambda response: 'Retry-After' in response.headers)
        self.assertEqual(rejection.status, 503)
        self.check_other_routes()
        self.finish(calls)
        self.check_recovery('pool')


class Criteria(unittest.TestCase):
    LOST = Result(math.inf)

    def test_each_kind_of_fault_is_found(self):
        for result, released, checks_deadline, fault in [
            (Result(2, bad_items=6), Result(1, bad_items=4), True, None),
            (self.LOST, self.LOST, False, None),
            (self.LOST, self.LOST, True, 'does not recover'),
            (self.LOST, Result(14), False, 'recovers later than in the last release'),
            (Result(2.1), Result(1), False, 'recovers later than in the last release'),
            (Result(0, bad_items=1), self.LOST, False, 'harms /items more than in the last release'),
            (Result(0, bad_items=7), Result(0, bad_items=4), False, 'harms /items more than in the last release'),
            (Result(0, bad_live=1), Result(0, bad_live=9), False, 'harms /live'),
            (Result(0, needs_restart=True), Result(0, needs_restart=True), False, 'needs a restart'),
        ]:
            run = Run('cell', checks_deadline)
            self.assertEqual(verdict.faults({run: result}, {run: released}).get(run), fault, f'{result} beside {released}')

    def test_four_cells_may_be_lost_without_the_deadline_check(self):
        others = {Run('held', False): Result(0), Run('checked', True): self.LOST}
        for lost in self.LOST, Result(0, bad_live=1), Result(0, needs_restart=True):
            results = {Run(number, False): self.LOST for number in range(4)} | others
            self.assertEqual(list(verdict.faults(results, results)), [Run('checked', True)])
            results[Run('fifth', False)] = lost
            self.assertEqual(set(verdict.faults(results, results)), set(results) - {Run('held', False)})


if __name__ == '__main__':
    runner.main()
