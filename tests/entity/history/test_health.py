#!/usr/bin/env python3
"""test_health.py BUILD - where the shards of three real nodes go when one node, or each, cannot use the database."""
import signal

from cluster import ALL, CALLS_PER_S, LISTED, PATIENCE_S, TIMEOUT_MS, Cluster, main
import lease

SHARES = [21, 21, 22]  # of 64 shards


class Health(Cluster):
    def test_a_node_without_the_database_gives_its_shards_away(self):
        """The time that it prints should be below five leases and two timeouts of the store: 18 s."""
        self.start_with_database()
        self.start_calls(ALL, TIMEOUT_MS)
        self.await_shards('b')
        self.cut_from_database('b')
        self.await_shards('b')
        self.await_all_entities()
        self.stop_calls()
        self.check_history()

    def placement(self):
        return {name: {field: self.status(name, field) for field in ('held', 'moves')} for name in LISTED}

    def await_leases(self, count):
        """The calls are the clock: it runs slow when the machine holds the nodes up."""
        for _ in range(count):
            goal = self.outcomes() + self.lease_ms * CALLS_PER_S * len(ALL) // 1000
            self.soon(lambda: self.outcomes() >= goal)

    def settled_placement(self):
        """Returns None while the shards of the start still move."""
        before = self.placement()
        self.await_leases(1)
        held = sorted(node['held'] or 0 for node in before.values())
        return before if held == SHARES and before == self.placement() else None

    @lease.must_last
    def test_no_shard_moves_while_the_database_is_down_for_all(self):
        self.start_with_database()
        self.start_calls(ALL, TIMEOUT_MS)
        before = self.soon(self.settled_placement)
        self.database.stop(signal.SIGQUIT)
        self.await_leases(5)
        self.assertEqual(self.placement(), before, self.log())
        self.database.start()
        self.await_all_entities()
        self.stop_calls()
        self.check_history()

    @lease.must_last
    def test_the_restart_loop_with_a_wrong_user_stops_at_the_first_node(self):
        """The loop of docs/clusters/services.md."""
        self.start_with_database()
        self.start_calls('d', 1000 * PATIENCE_S)
        self.await_shards('a')
        self.engset('drain', 'a@127.0.0.1')
        self.end('a', signal.SIGTERM)
        self.addresses['a'] = self.database.uri_of('mistyped')
        self.launch('a')
        self.engset('services', 'a@127.0.0.1', '--wait', '--timeout', f'{2 * self.lease_ms // 1000}s', status=1)
        self.soon(lambda: '3/3' in self.engset('services', 'a@127.0.0.1', status=None))  # from here on no vote is missing
        self.soon(lambda: 'mistyped' in self.engset('services', 'a@127.0.0.1', '--wait', '--timeout', '2s', status=1))
        self.await_all_entities()
        self.stop_calls()
        self.check_history()
        self.assertEqual((self.shared.not_done, self.shared.unknown), (0, 0), self.log())


if __name__ == '__main__':
    main()
