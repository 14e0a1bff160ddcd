#!/usr/bin/env python3
"""test_redis.py BUILD [TEST]... - drives real nodes of kv with redis-cli and redis-benchmark. BUILD is Engset's build folder."""
import os
import pathlib
import random
import re
import signal
import socket
import struct
import subprocess
import sys
import time

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / 'tests/support'))
import lease
import runner
from nodes import NodeCase, put_version
from ports import reserve_port

BUILD = pathlib.Path(sys.argv[1]).resolve()
ENGSET = BUILD / 'src/cli/engset'
KV = pathlib.Path(__file__).resolve().parent.parent
PATIENCE_S = 90


def request(*words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b'*%d\r\n' % len(words) + b''.join(b'$%d\r\n%s\r\n' % (len(word), word) for word in words)


class Case(NodeCase):
    ENGSET, patience_s = ENGSET, PATIENCE_S

    def setUp(self):
        super().setUp()
        self.ports, self.nodes = {}, {}

    def finish(self, process):
        output = process.communicate(timeout=PATIENCE_S)[0] or ''
        self.assertEqual(process.returncode, 0, output + self.log())
        return output.strip()

    def start(self, name, module, *options):
        if name not in self.ports:
            self.ports[name] = reserve_port()
            for version in '12':
                put_version(self.home / name / version, BUILD / f'examples/kv/{module}_{version}.so', 'kv.so')
        self.nodes[name] = self.run_release(name, '--set', f'kv.listen={self.ports[name]}', *options)

    def connect(self):
        """Returns a socket to the node a, and its replies as a file."""
        self.soon(lambda: 'serves 127.0.0.1' in self.log())
        client = socket.create_connection(('127.0.0.1', self.ports['a']), PATIENCE_S)
        replies = client.makefile('rb')
        self.addCleanup(client.close)
        self.addCleanup(replies.close)
        return client, replies

    def redis(self, tool, name, *arguments, **options):
        return self.background(f'redis-{tool}', '-h', '127.0.0.1', '-p', self.ports[name], *arguments, **options)

    def cli(self, name, *arguments, text=''):
        return self.redis('cli', name, *arguments, stdin=subprocess.PIPE).communicate(text, PATIENCE_S)[0].strip()

    def await_answer(self, names):
        return self.soon(lambda: next((name for name in names if self.cli(name, 'PING') == 'PONG'), None))

    def crash(self, server, supervisor):
        """Kills a server of the node a, and waits for its restart."""
        def pid():
            return re.findall(rf'\{{{server},(<[\d.]+>)', self.engset('call', 'a', supervisor, 'which_children'))
        before = pid()
        self.engset('kill', 'a', server)
        self.soon(lambda: pid() not in ([], before))

    def parent_of(self, server):
        return re.search(r'parent\W+(\d+\.\d+\.\d+)', self.engset('inspect', 'a', server, '--json'))[1]


class OneNode(Case):
    def setUp(self):
        super().setUp()
        self.start('a', 'single')
        self.await_answer('a')

    def subscribe(self, channel):
        subscriber = self.redis('cli', 'a', '--csv', 'SUBSCRIBE', channel)
        self.assertIn(f'"subscribe","{channel}",1\n', subscriber.stdout)
        return subscriber

    def test_it_has_at_most_850_lines(self):
        self.assertLessEqual(sum(path.read_text().count('\n') for path in (KV / 'src').iterdir()), 850)

    def test_generated_commands_have_the_answers_of_redis_server(self):
        self.ports['redis'] = reserve_port()
        self.background('redis-server', '--bind', '127.0.0.1', '--port', self.ports['redis'], '--save', '')
        self.await_answer(['redis'])
        choose = random.Random(1).choice
        words = {'K': ['a', 'b', 'c', '""', r'"\x00\r\n"', 'k' * 300], 'T': ['0', '-1', '9999', '9999', 'x', str(2**63 - 1)],
                 'V': ['1', '-1', '01', '+1', '-0', '" 1"', '""', r'"1\x00"', 'v' * 5000, str(2**63 - 2), str(2**63), str(-2**63)]}
        forms = ['SET K V', 'set K V', 'GET K', 'MGET K K K', 'DEL K K', 'INCR K', 'iNcR K', 'EXPIRE K T', 'PUBLISH K V', 'GET', 'SET K', 'NO K',
                 'INCRBY K V', 'DECRBY K V', 'DECR K', 'PING', 'PING V', 'ECHO V', 'MULTI', 'EXEC', 'EXEC', 'EXEC', 'DISCARD']
        text = ''.join(' '.join(choose(words.get(word, [word])) for word in choose(forms).split()) + '\n' for _ in range(4000))
        ours, theirs = (re.sub('"ERR [^"]*"', '', self.cli(name, '--csv', text=text)).splitlines() for name in ('a', 'redis'))
        for command, our, their in zip(text.splitlines(), ours, theirs, strict=True):
            self.assertEqual(our, their, command)

    def test_a_key_expires_unless_it_is_set_again(self):
        self.cli('a', text='SET stays 1\nEXPIRE stays 1\nSET stays 2\nSET goes 1\nEXPIRE goes 1\n')
        self.soon(lambda: self.cli('a', '--csv', 'MGET', 'stays', 'goes') == '"2",NULL')

    def test_subscribers_get_what_is_published_until_they_leave(self):
        subscribers = [self.subscribe('news'), self.subscribe('news')]
        self.assertEqual(self.cli('a', text='PUBLISH other no\nPUBLISH news hello\n'), '0\n2')
        for subscriber in subscribers:
            self.assertEqual(subscriber.stdout.readline(), '"message","news","hello"\n')
            subscriber.kill()
        self.soon(lambda: self.cli('a', 'PUBLISH', 'news', 'again') == '0')
        with socket.create_connection(('127.0.0.1', self.ports['a']), PATIENCE_S) as client, client.makefile() as replies:
            client.sendall(b'*3\r\n$9\r\nSUBSCRIBE\r\n$1\r\nx\r\n$1\r\nx\r\n*1\r\n$11\r\nUNSUBSCRIBE\r\n*1\r\n$4\r\nPING\r\n')
            client.shutdown(socket.SHUT_WR)
            self.assertEqual(replies.read().split(), (2 * '*3 $9 subscribe $1 x :1 ' + '*3 $11 unsubscribe $1 x :0 +PONG').split())

    def test_no_message_of_a_channel_follows_its_unsubscribe(self):
        client, replies = self.connect()
        client.sendall(request('SUBSCRIBE', 'other'))
        self.redis('benchmark', 'a', '-q', '-c', '2', '-P', '50', '-n', '100000000', 'PUBLISH', 'news', 'x')
        for _ in range(100):
            client.sendall(request('SUBSCRIBE', 'news'))
            self.assertIn(b'message\r\n', replies)
            client.sendall(request('UNSUBSCRIBE', 'news'))
            self.assertIn(b':1\r\n', replies)
            client.sendall(request('PING'))
            self.assertEqual(replies.readline(), b'*2\r\n')

    def block(self, key):
        """Returns a client whose BLPOP waits. The answers to one read are sent together, so PONG shows that."""
        client = socket.create_connection(('127.0.0.1', self.ports['a']), PATIENCE_S)
        client.sendall(request('PING') + request('BLPOP', key, 0) + request('ECHO', 'next'))
        self.assertEqual(client.recv(99), b'+PONG\r\n')
        return client

    def test_blpop_takes_the_head_or_times_out(self):
        text = 'LPUSH q a\nLPUSH q b\nLPUSH r c\nBLPOP q 0\nLPUSH q d\nBLPOP q 9\nBLPOP q 0\nBLPOP q 1\nLPUSH q e\n'
        self.assertEqual(self.cli('a', '--csv', text=text).split(), '1 2 1 "q","b" 2 "q","d" "q","a" NULL 1'.split())

    def test_waiters_are_served_in_order_before_their_next_request_even_after_an_upgrade_or_a_kill(self):
        with self.block('q'):
            self.soon(lambda: '{active,1}' in self.engset('call', 'a', 'listener', 'count_children'))
            self.engset('kill', 'a', re.search(r'<([\d.]+)>', self.engset('call', 'a', 'listener', 'which_children'))[1])
        waiters = {job: self.enterContext(self.block('q')) for job in 'ab'}
        self.assertNotIn('stays old', self.engset('upgrade', 'a', '2'))
        for job, waiter in waiters.items():
            self.cli('a', 'LPUSH', 'q', job)
            expected = request('q', job) + b'$4\r\nnext\r\n'
            with waiter.makefile('rb') as replies:
                self.assertEqual(replies.read(len(expected)), expected)

    def test_10000_clients_that_block_and_leave_take_no_job_and_leave_nothing(self):
        def sockets():
            links = pathlib.Path(f'/proc/{self.nodes["a"].pid}/fd').iterdir()
            return sum(os.path.basename(os.path.realpath(link)).startswith('socket:') for link in links)
        before = sockets()
        for _ in range(20):
            for number, client in enumerate([self.block('q') for _ in range(500)]):
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', number % 2, 0))
                client.close()
        self.soon(lambda: '{active,0}' in self.engset('call', 'a', 'listener', 'count_children'))
        self.soon(lambda: sockets() <= before)
        with self.block('q') as live, live.makefile('rb') as replies:
            self.cli('a', 'LPUSH', 'q', 'job')
            self.assertEqual(replies.read(len(request('q', 'job'))), request('q', 'job'))

    def test_redis_cli_pipes_requests(self):
        self.assertIn('errors: 0, replies: 5000', self.cli('a', '--pipe', text=5000 * request('INCR', 'n').decode()))

    def test_quit_ends_the_connection_and_discards_its_transaction(self):
        client, replies = self.connect()
        client.sendall(request('MULTI') + request('INCR', 'n') + request('QUIT') + request('EXEC'))
        self.assertEqual(replies.read().split(), [b'+OK', b'+QUEUED', b'+OK'])
        self.assertEqual(self.cli('a', 'INCR', 'n'), '1')

    def test_a_transaction_cannot_subscribe(self):
        client, replies = self.connect()
        client.sendall(request('MULTI') + request('SUBSCRIBE', 'news') + request('EXEC') + request('QUIT'))
        self.assertEqual([line.split()[0] for line in replies], [b'+OK', b'-ERR', b'-EXECABORT', b'+OK'])

    def test_a_transaction_runs_to_its_end_after_an_upgrade_and_without_its_client(self):
        client, replies = self.connect()
        client.sendall(request('SET', 'k', 'v' * 1000000) + request('MULTI') + request('MGET', *200 * 'k') + request('INCR', 'n') + request('EXEC'))
        self.assertIn(b'*200\r\n', replies)
        self.assertNotIn('stays old', self.engset('upgrade', 'a', '2'))
        replies.close()
        client.close()
        self.soon(lambda: self.cli('a', 'GET', 'n') == '1')

    def test_a_subscriber_that_does_not_read_is_closed(self):
        self.subscribe('news').send_signal(signal.SIGSTOP)
        self.soon(lambda: self.cli('a', '-r', '10', '-x', 'PUBLISH', 'news', text='x' * 1000000).endswith('\n0'))

    def test_a_request_above_the_limit_ends_only_its_connection(self):
        self.assertNotEqual(self.cli('a', '-x', 'SET', 'k', text='x' * 1100000), 'OK')
        self.assertEqual(self.cli('a', '--csv', 'GET', 'k'), 'NULL')

    def test_redis_benchmark_loses_no_increment(self):
        for depth in '1', '16':
            self.finish(self.redis('benchmark', 'a', '-q', '-t', 'set,get,incr', '-n', '8000', '-P', depth))
        self.assertEqual(self.cli('a', 'GET', 'counter:__rand_int__'), '16000')

    def test_a_crash_of_a_connection_or_of_the_store_loses_no_key(self):
        numbers = [str(i) for i in range(200)]
        writer = self.redis('cli', 'a', stdin=subprocess.PIPE)
        print(''.join(f'SET {i} {i}\n' for i in numbers) + '1000000 INCR busy', file=writer.stdin, flush=True)
        self.soon(lambda: self.cli('a', 'GET', 'busy'))
        self.soon(lambda: '{active,1}' in self.engset('call', 'a', 'listener', 'count_children'))
        self.engset('kill', 'a', re.search(r'<([\d.]+)>', self.engset('call', 'a', 'listener', 'which_children'))[1])
        for _ in range(2):
            self.crash('store', self.parent_of('store'))
            self.assertEqual(self.cli('a', 'MGET', *numbers).split(), numbers)

    def test_it_is_upgraded_under_load_without_a_failed_request(self):
        def count():
            return int(self.cli('a', 'GET', 'n') or 0)
        subscriber = self.subscribe('news')
        # Both end at the first error or lost connection.
        with open(self.home / 'counts', 'w') as counts:
            clients = [self.redis('benchmark', 'a', '-q', '-c', '10', '-P', '4', '-n', '100000000', 'INCR', 'load'),
                       self.redis('cli', 'a', '-e', '-r', '100000000', 'INCR', 'n', stdout=counts)]
        self.soon(lambda: count() and self.cli('a', 'GET', 'load'))
        for command in 'kill a store', 'upgrade a 2', 'rollback a', 'upgrade a 2 --again', 'promote a', 'purge a':
            self.assertNotIn('stays old', self.engset(*command.split()))
            goal = count() + 50
            self.soon(lambda: count() > goal)
        for client in clients:
            self.assertIsNone(client.poll())
            client.kill()
        answers = (self.home / 'counts').read_text().split()[:-1]
        self.assertEqual(answers, [str(i + 1) for i in range(max(len(answers), 200))])
        self.assertEqual(self.cli('a', 'PUBLISH', 'news', 'upgraded'), '1')
        self.assertIn('upgraded', subscriber.stdout.readline())


class ThreeNodes(Case):
    def join(self, names, snapshot_ms):
        for name in names:
            self.start(name, 'cluster', '--set', "kv.nodes=['a@127.0.0.1','b@127.0.0.1','c@127.0.0.1']", '--set', f'kv.snapshot_ms={snapshot_ms}',
                       '--set', f'kv.lease_ms={self.lease_ms}')
        self.await_answer('a')

    @lease.must_last
    def test_after_sigkill_another_node_answers_from_the_last_snapshot(self):
        self.join('abc', 100)
        self.engset('send', 'a', 'replicator', 'stray')
        self.cli('a', text='LPUSH q a\nLPUSH q b\nSET later 1\nEXPIRE later 9999\nSET soon 1\nEXPIRE soon 2\nSET saved 1\n')
        self.soon(lambda: 'saved' in self.engset('call', 'c', 'backup', 'fetch'))
        self.nodes['a'].kill()
        began = time.monotonic()
        successor = self.await_answer('bc')
        elapsed_s = time.monotonic() - began
        print(f'{successor} answers {elapsed_s:.1f} s after SIGKILL')  # failover.c checks the bound
        self.assertEqual(self.cli(successor, '--csv', 'MGET', 'saved', 'later', 'soon'), '"1","1",NULL')
        self.assertEqual(self.cli(successor, '--csv', text='LPUSH q c\n' + 3 * 'BLPOP q 1\n').split(), '3 "q","c" "q","b" "q","a"'.split())

    @lease.must_last
    def test_a_paused_holder_does_not_undo_the_writes_of_its_successor(self):
        self.join('abc', 100)
        self.assertEqual(self.cli('a', 'SET', 'by', 'a'), 'OK')
        self.expects_lapse = True
        self.nodes['a'].send_signal(signal.SIGSTOP)
        self.assertEqual(self.cli(self.await_answer('b'), 'SET', 'by', 'b'), 'OK')
        self.nodes['a'].send_signal(signal.SIGCONT)
        self.soon(lambda: self.cli('a', 'GET', 'by') == 'b')

    @lease.must_last
    def test_a_stop_a_return_a_restart_and_an_upgrade_lose_no_write(self):
        never_ms = 3600000
        self.join('abc', never_ms)
        self.assertEqual(self.cli('a', 'INCR', 'n'), '1')
        self.nodes['a'].terminate()
        self.finish(self.nodes['a'])
        self.assertEqual(self.cli(self.await_answer('b'), 'INCR', 'n'), '2')
        self.join('a', never_ms)
        self.assertEqual(self.cli('a', 'INCR', 'n'), '3')
        self.assertIn('refused', self.cli('b', 'PING'))
        self.crash('replicator', self.parent_of('store'))
        for name in 'abc':
            self.engset('upgrade', name, '2')
        self.assertEqual(self.cli(self.await_answer('a'), 'INCR', 'n'), '4')


if __name__ == '__main__':
    runner.need('redis-cli', 'redis-benchmark', 'redis-server')
    runner.main(sys.argv[2:])
