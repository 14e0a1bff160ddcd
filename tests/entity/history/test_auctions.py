#!/usr/bin/env python3
"""test_auctions.py BUILD - auctions of examples/auction end on three real nodes and a PostgreSQL, while all of these fail.

Each fault happens once. With ES_ROUNDS_DIVISOR=1 there are 1,000 auctions, and the faults and the deadlines go on for five minutes.
ES_TEST_SEED repeats the order of the faults."""
import os
import random
import re
import signal
import time

from cluster import ALL, LISTED, Cluster, main
import lease

IS_LONG = os.environ.get('ES_ROUNDS_DIVISOR') == '1'
DELAY_MS, SPAN_MS = (20_000, 300_000) if IS_LONG else (2000, 10_000)  # until the first deadline, and from that to the last
SEED = int(os.environ.get('ES_TEST_SEED') or random.randrange(1 << 30))
AUCTIONS = 1000 if IS_LONG else 150
SHARDS = 64


class Auctions(Cluster):
    """A fault gets the name of a node that has shards, and returns when it is over."""
    module, service = 'auction_node.c', 'auctions'
    lease_ms = 2000 if IS_LONG else 1000  # a lapse only adds a fault

    def await_takeover(self, name):
        self.soon(lambda: sum(self.status(other, 'held') or 0 for other in LISTED if other != name) == SHARDS)

    def kill_node(self, name):
        self.end(name, signal.SIGKILL)
        self.await_takeover(name)
        self.launch(name)

    def pause(self, name):
        self.nodes[name].send_signal(signal.SIGSTOP)
        self.await_takeover(name)
        self.nodes[name].send_signal(signal.SIGCONT)

    def cut_off(self, name):
        self.network.connected[name].clear()
        self.await_takeover(name)
        self.network.connected[name].set()

    def cut_from_database(self, name):
        self.network.reaches_database[name].clear()
        self.await_takeover(name)
        self.network.reaches_database[name].set()

    def crash_database(self, _):
        self.database.stop(signal.SIGQUIT)
        self.database.start()

    def inject(self, faults, until):
        print(f'ES_TEST_SEED={SEED}')
        draw = random.Random(SEED)
        while True:
            for fault in draw.sample(faults, len(faults)):
                name = draw.choice(LISTED)
                self.await_shards(name)
                print(f'{until - time.monotonic():5.1f} s before the last deadline: {fault.__name__} {name}', flush=True)
                fault(name)
                self.await_vote(name)
            if not IS_LONG or time.monotonic() > until:
                return

    def await_empty_store(self):
        """Nothing calls an entity meanwhile. The time limit is for a stall: it begins again when a record has gone."""
        def left():
            return int(self.database.ask("SELECT (SELECT count(*) FROM engset_extras) + count(*) FROM engset_rows WHERE service = 'auctions'"))
        while count := left():
            self.soon(lambda: left() < count)

    def test_each_auction_closes_and_pays_once_and_leaves_nothing(self):
        self.start_with_database()
        last_deadline = time.monotonic() + (DELAY_MS + SPAN_MS) / 1000
        self.assertEqual(self.call('d', f'{{open_all, {AUCTIONS}, {DELAY_MS}, {SPAN_MS}}}'), 'ok', self.log())
        self.shared.callers = (1 << len(ALL)) - 1
        more = [self.cut_from_database] if IS_LONG else []
        self.inject([self.kill_node, self.pause, self.cut_off, self.crash_database, *more], last_deadline)
        self.shared.callers = 0
        self.await_empty_store()
        sales, accepted, late = map(int, re.findall(r'-?\d+', self.call('d', 'check')))
        print(f'{sales} sales, {accepted} bids accepted, {late} late ones refused')
        if sales < 0:
            raise lease.Unsafe(self.log())
        self.assertGreaterEqual(sales, AUCTIONS if IS_LONG else 1)  # a slow machine may miss the first bid of a short auction


if __name__ == '__main__':
    main()
