#!/usr/bin/env python3
"""test_redis_py.py BUILD - drives kv with redis-py."""
import os
import socket
import sys

from test_redis import PATIENCE_S, Case
import runner

SYSTEM_PYTHON = '/usr/bin/python3'
try:
    import redis
except ImportError:
    if sys.executable != SYSTEM_PYTHON and os.path.exists(SYSTEM_PYTHON):
        os.execv(SYSTEM_PYTHON, [SYSTEM_PYTHON, *sys.argv])
    runner.skip('redis-py is missing: install python3-redis')


class RedisPy(Case):
    def setUp(self):
        super().setUp()
        self.start('a', 'single', '--set', 'kv.store_bytes=10000000')
        self.connect()
        self.client = redis.Redis('127.0.0.1', int(self.ports['a']), socket_timeout=PATIENCE_S)
        self.addCleanup(self.client.connection_pool.disconnect)

    def test_counters_ping_and_the_default_pipeline(self):
        self.assertEqual([self.client.incr('n'), self.client.decr('n', 5), self.client.ping()], [1, -4, True])
        self.assertEqual(self.client.pipeline().set('k', 1).incr('k').mget('k', 'no').execute(), [True, 2, [b'2', None]])
        subscriber = self.client.pubsub()
        subscriber.subscribe('news')
        subscriber.ping()
        subscriber.ping('x')
        self.assertEqual([subscriber.get_message(timeout=PATIENCE_S)['data'] for _ in range(3)], [1, b'', b'x'])
        self.assertTrue(self.client.quit())

    def test_large_answers_come_whole_and_in_order(self):
        value = os.urandom(1000000)
        self.client.set('k', value)
        for is_transaction in False, True:
            pipeline = self.client.pipeline(is_transaction).mget(20 * ['k', 'no'])
            for i in range(20):
                pipeline.get('k').echo(i)
            first, *rest = pipeline.execute()
            self.assertTrue(first == 20 * [value, None])
            self.assertTrue(rest[::2] == 20 * [value])
            self.assertEqual(rest[1::2], [b'%d' % i for i in range(20)])

    def test_a_client_that_half_closes_gets_a_large_answer_and_its_next_request_runs(self):
        self.client.set('k', b'v' * 1000000)
        address = self.client.connection_pool.connection_kwargs
        with socket.create_connection((address['host'], address['port'])) as raw:
            raw.sendall(b'*21\r\n$4\r\nMGET\r\n' + 20 * b'$1\r\nk\r\n' + b'*2\r\n$4\r\nECHO\r\n$3\r\nend\r\n')
            raw.shutdown(socket.SHUT_WR)
            answer = raw.makefile('rb').read()
        self.assertEqual((answer.count(b'v'), answer[-5:]), (20000000, b'end\r\n'))

    def test_a_transaction_runs_up_to_its_limit_and_not_at_all_above(self):
        def run(count, value):
            pipeline = self.client.pipeline()
            for _ in range(count):
                pipeline.set('k', value).get('k')
            return pipeline.execute()
        self.assertRaisesRegex(redis.ResponseError, 'exceeds 8 MiB', run, 20000, b'v' * 1000)
        self.assertIsNone(self.client.get('k'))
        for count, value in (8, b'v' * 1040000), (6400, b'v' * 1000), (27000, b'v'):
            self.assertTrue(run(count, value) == count * [True, value])

    def test_a_pipeline_whose_answers_wait_for_its_end_loses_its_connection(self):
        pipeline, value = self.client.pipeline(transaction=False), b'v' * 100000
        for _ in range(2000):
            pipeline.echo(value)
        self.assertRaises(redis.ConnectionError, pipeline.execute)

    def test_a_full_store_refuses_writes_until_keys_are_deleted(self):
        for key in range(10):
            self.client.set(key, b'v' * 1000000)
        self.assertRaisesRegex(redis.ResponseError, 'kv.store_bytes', self.client.set, 'k', 1)
        self.assertRaisesRegex(redis.ResponseError, 'kv.store_bytes', self.client.incr, 'k')
        self.assertEqual(self.client.delete(0, 1), 2)
        self.assertEqual(self.client.incr('k'), 1)


if __name__ == '__main__':
    runner.main([])
