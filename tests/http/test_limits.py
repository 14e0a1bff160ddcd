#!/usr/bin/env python3
"""test_limits.py BUILD MODULE... - limits beside locks, explicit kills and upgrades. ES_TEST_SEED chooses the swarm's requests."""
import concurrent.futures
import os
import random
import signal
import threading

from site_case import SiteCase
import runner

SEED = int(os.environ.get('ES_TEST_SEED', 1))
SWITCHES = max(600 // int(os.environ.get('ES_ROUNDS_DIVISOR', 100)), 6)
CLIENTS, LANES, REQUESTS_PER_SWITCH = 12, 8, 100


class Swarm(SiteCase):
    def client(self, seed, answered, is_over):
        chance = random.Random(seed)
        connection = self.keep_alive()
        while not is_over.is_set():
            steps = ''.join(chance.choices('sibclm', (4, 2, 2, 1, 2, 0.2), k=chance.randint(1, 3)))
            kill_ms = chance.randint(45, 90) if chance.random() < 0.02 else 0
            path = f'/swarm?lane={chance.randrange(LANES)}&how={chance.choice("mmmrwc")}&steps={steps}&ms={chance.randint(0, 50)}&kill={kill_ms}'
            self.assertIn(self.ask(path, on=connection).status, (200, 500, 504))
            answered.release()

    def state(self):
        response = self.ask('/state')
        return [int(number) for number in response.data.split()] if response.status == 200 else [None]

    def test_only_an_explicit_kill_leaves_a_lock_held(self):
        self.start()
        answered, is_over = threading.Semaphore(0), threading.Event()
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(self.client, SEED * CLIENTS + number, answered, is_over) for number in range(CLIENTS)]
            try:
                for switch in range(SWITCHES):
                    for _ in range(REQUESTS_PER_SWITCH):
                        self.assertTrue(answered.acquire(timeout=self.patience_s))
                    if switch % 2:
                        self.engset('rollback', 'site')
                    else:
                        self.upgrade(2, *['--again'] * (switch > 0))
            finally:
                is_over.set()
        for client in clients:
            client.result()
        _, excused_count, late_count = self.soon(lambda: (state := self.state())[0] == 0 and state)
        self.assertGreater(excused_count, 0)
        self.assertGreater(late_count, 0)


class AfterTheResponse(SiteCase):
    """These requests never return. The one with the lock is killed after 30 s, and the others never."""

    def leave_requests(self):
        self.assertEqual(self.ask('/endless?locks=1').status, 504)
        for traps in 0, 1:
            self.assertEqual(self.ask(f'/endless?traps={traps}', port=self.other).status, 504)

    def test_no_command_waits_for_them_and_a_purge_lists_and_kills_them(self):
        self.start()
        self.leave_requests()
        self.upgrade(2)
        self.engset('rollback', 'site')
        self.upgrade(2, '--again')
        self.engset('promote', 'site')
        self.assertRegex(self.engset('purge', 'site', 1, status=1), r'(?s)(runs its code.*){3}it has 3 holders')
        self.assertIn('version 1 is unloaded', self.engset('purge', 'site', 1, '--kill'))

    def test_a_stop_does_not_wait_for_them(self):
        self.start()
        self.leave_requests()
        self.node.send_signal(signal.SIGTERM)
        self.assertEqual(self.node.wait(), 0)
        self.assertNotIn('killed by its time limit', self.log())


if __name__ == '__main__':
    runner.main([])
