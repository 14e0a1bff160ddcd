"""test_postgres.py BUILD - libengset-postgres: conformance.py, several nodes at once, a server that fails, and passwords."""
import contextlib
import random
import select
import signal
import socket
import subprocess
import sys
import unittest

import conformance
from conformance import FENCED, LIMIT_S, MISSING, OK, Failure

sys.path.append(str(conformance.HERE.parents[1] / 'support'))
import os_process
import postgres
import runner
from os_process import Child
from waiting import soon

SYNC = b'S\0\0\0\4'


def trigger(body, kind='TRIGGER', how=''):
    return (f'CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {body}; RETURN new; END $$;'
            f'CREATE {kind} t AFTER INSERT ON engset_rows {how} FOR EACH ROW EXECUTE FUNCTION f()')


class PostgreSQL(conformance.Conformance, unittest.TestCase):
    STORE = 'postgres'
    REFUSALS = [("ALTER TABLE engset_rows ADD CONSTRAINT not_bad CHECK (state <> 'bad')", 'ALTER TABLE engset_rows DROP CONSTRAINT not_bad'),
                (trigger("IF new.state = 'bad' THEN RAISE 'not_bad'; END IF", 'CONSTRAINT TRIGGER', 'INITIALLY DEFERRED'), 'DROP FUNCTION f CASCADE')]

    @classmethod
    def setUpClass(cls):
        """The store must not depend on the server's defaults."""
        cls.server = postgres.Server(options=('--synchronous_commit=off', '--wal_writer_delay=10s', '--default_transaction_isolation=serializable'))
        cls.addClassCleanup(cls.server.remove)
        cls.server.create()
        cls.server.start()
        cls.address = cls.server.uri

    def setUp(self):
        self.sql('DROP SCHEMA public CASCADE; CREATE SCHEMA public')

    def sql(self, script):
        return self.server.ask(script)

    @contextlib.contextmanager
    def transaction(self, statement):
        with Child(self.server.programs / 'psql', '-XAtq', self.address, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as psql:
            print(f'BEGIN; {statement};', file=psql.stdin, flush=True)
            psql.stdout.readline()
            yield
            psql.communicate('ROLLBACK')

    def locked(self, store):
        return self.transaction('SELECT 1 FROM engset_fences FOR UPDATE')

    def test_nodes_create_the_schema_at_the_same_time(self):
        nodes = [self.driver() for _ in range(6)]
        with self.transaction(f"SELECT pg_advisory_xact_lock({int.from_bytes(b'engset', 'big')})"):
            for node in nodes:
                node.send('open', 'counters', 4, self.address)
            self.await_waiters(2)
        for node in nodes:
            node.receive()
        self.assertEqual([node.raise_fences(0)[0] for node in nodes], [1, 2, 3, 4, 5, 6])

    def await_waiters(self, count):
        soon(lambda: int(self.sql('SELECT count(*) FROM pg_locks WHERE NOT granted')) >= count)

    def test_a_raise_does_not_pass_a_commit_that_has_checked_its_fence(self):
        old, new = self.holder(), self.open()
        self.sql(trigger('SET LOCAL lock_timeout = 0; PERFORM pg_advisory_xact_lock(1)'))
        with self.transaction('SELECT pg_advisory_xact_lock(1)'):
            old.send('commit', 0, 1, b'a', 0, b'1')
            self.await_waiters(1)
            self.assertRaisesRegex(Failure, 'lock timeout', new.raise_fences, 0)
        self.assertEqual(old.receive(), [OK])

    def test_commits_and_raises_in_any_order_do_not_deadlock(self):
        nodes = [self.open(shards=64) for _ in range(3)]
        nodes[0].raise_fences(*range(64))
        for fence in range(1, 21):
            for number, node in enumerate(nodes[1:]):
                shards = random.Random(2 * fence + number).sample(range(64), 64)
                node.send('commit', *(field for shard in shards for field in (shard, fence, bytes([number, fence, shard]), 0, b'')))
            self.assertEqual(nodes[0].raise_fences(*range(64)), [fence + 1] * 64)
            seen = nodes[0].load(bytes([0, fence, 0]), bytes([1, fence, 0]))
            for node, row in zip(nodes[1:], seen):
                self.assertEqual(node.receive(), [FENCED if row == MISSING else OK] * 64)

    def test_a_node_that_is_cut_off_before_its_last_message_holds_no_lock(self):
        new, old = self.holder(), self.driver()
        with socket.create_server(('127.0.0.1', 0)) as proxy, socket.create_connection(('127.0.0.1', self.server.port)) as server:
            address = self.address.replace(f':{self.server.port}/', f':{proxy.getsockname()[1]}/')
            old.send('open', 'counters', 4, address + '?sslmode=disable&gssencmode=disable')
            with proxy.accept()[0] as client:
                def relay():
                    while (ready := select.select([old.process.stdout, client, server], [], [], LIMIT_S)[0][0]) in (client, server):
                        (server if ready is client else client).sendall(ready.recv(65536))
                    old.receive()
                relay()
                old.send('commit', 0, 1, b'first', 0, b'')  # it prepares the call
                relay()
                old.send('commit', 0, 1, b'a', 0, b'1', 1, 1, b'b', 0, b'2')
                request = client.recv(65536)
                self.assertTrue(request.endswith(SYNC))
                server.sendall(request.removesuffix(SYNC))
                soon(lambda: new.load(b'a', b'b') == [(1, b'1'), (1, b'2')])  # so a batch is one round trip, too
                self.assertEqual(new.raise_fences(0, 1), [2, 2])
        self.assertRaisesRegex(Failure, 'ES_ECLOSED', old.receive)

    def test_a_row_that_another_client_has_locked_fails_alone(self):
        store = self.holder()
        store.commit((0, 1, b'a', 0, b'1'))
        with self.transaction('SELECT 1 FROM engset_rows FOR UPDATE'):
            self.assertEqual(store.commit((0, 1, b'b', 0, b'2'), (0, 1, b'a', 1, b'2')), [OK, 'ES_ETAKEN'])

    def test_a_commit_survives_a_crash_and_one_on_the_old_connection_is_not_done(self):
        store = self.holder()
        for version in range(5):
            store.commit((0, 1, b'a', version, b'1'))
        self.server.stop(signal.SIGQUIT)
        try:
            self.assertRaisesRegex(Failure, 'ES_EBUSY', store.commit, (0, 1, b'b', 0, b'1'))
            self.assertRaisesRegex(Failure, 'ES_ECLOSED.*refused', self.open)
        finally:
            self.server.start()
        self.assertEqual(self.open().load(b'a'), [(5, b'1')])

    def test_deadlines_and_kills_hold_while_the_server_is_stopped(self):
        calls = [('raise', 1), ('load', b'a'), ('commit', 0, 1, b'a', 0, b'1'), ('commit', 0, 1, b'b', 0, bytes(8 << 20)),
                 ('open', 'counters', 4, self.address)]
        killed, nodes = self.holder(), [self.open() for _ in calls]
        self.server.freeze()
        try:
            killed.send('load', b'a')
            for node, call in zip(nodes, calls):
                node.call('timeout', 50)
                self.assertRaisesRegex(Failure, 'ES_ETIMEOUT.*no answer from 127.0.0.1', node.call, *call)
            self.assertEqual(killed.call('kill'), ['killed'])
        finally:
            self.server.thaw()
        soon(lambda: self.sql("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'engset'") == '0')

    def test_the_next_host_of_the_uri_is_tried(self):
        with socket.socket() as closed:
            closed.bind(('127.0.0.1', 0))
            self.holder(address=self.address.replace('@', f'@127.0.0.1:{closed.getsockname()[1]},'))

    def test_each_host_has_its_own_deadline_and_its_own_error(self):
        node = self.driver()
        with socket.create_server(('127.0.0.1', 0)) as silent:
            address = self.server.uri_of(ports=[silent.getsockname()[1], self.server.port])
            node.call('timeout', 0)
            self.assertRaisesRegex(Failure, 'no answer in time; 127.0.0.1:.*"mistyped" does not exist',
                                   node.call, 'open', 'counters', 4, address.removesuffix('postgres') + 'mistyped?connect_timeout=2')
            node.call('timeout', 1000 * LIMIT_S)
            node.call('open', 'counters', 4, address + '?connect_timeout=2')

    def test_a_store_uses_the_primary_although_its_uri_prefers_a_standby(self):
        primary = self.enterContext(postgres.Server())
        standby = self.enterContext(postgres.Standby(primary))
        for ports in [primary.port, standby.port], [standby.port, primary.port]:
            self.open(address=primary.uri_of(ports=ports) + '?target_session_attrs=prefer-standby').call('raise', 0)

    def test_a_load_that_gets_no_lock_says_so(self):
        for store in self.holder(), self.prepared():
            with self.transaction('LOCK engset_rows; SELECT 1'):
                self.assertRaisesRegex(Failure, 'ES_ETAKEN.*lock timeout', store.load, b'a')

    def prepared(self, **how):
        """Returns a connection that has prepared its write and its load, and has changed nothing."""
        store = self.open(**how)
        self.assertEqual(store.commit((0, 99, b'none', 0, b'')), [FENCED])
        self.assertEqual(store.load(b'none'), [MISSING])
        return store

    def dump(self):
        return os_process.run(self.server.programs / 'pg_dump', '--clean', self.address, **self.server.how).stdout

    def restore(self, script):
        os_process.run(self.server.programs / 'psql', '-Xq', '-vON_ERROR_STOP=1', self.address, input=script)

    def test_prepared_statements_see_the_rows_and_the_fences_of_a_restore(self):
        self.holder().commit((0, 1, b'a', 0, b'1'))
        dump, store = self.dump(), self.prepared()
        store.raise_fences(0)
        self.assertEqual(store.commit((0, 2, b'a', 1, b'2')), [OK])
        self.restore(dump)
        self.assertEqual(store.load(b'a'), [(1, b'1')])
        self.assertEqual(store.commit((0, 2, b'a', 1, b'3'), (1, 1, b'b', 0, b'4')), [FENCED, OK])

    def test_prepared_statements_do_not_keep_using_tables_that_new_ones_hide(self):
        self.holder()
        self.sql('CREATE SCHEMA front')
        self.addCleanup(self.sql, 'DROP SCHEMA front CASCADE')
        address = self.address + '?options=-csearch_path%3Dfront,public'
        writer, reader = self.prepared(address=address), self.prepared(address=address)
        self.sql('CREATE TABLE front.engset_fences AS SELECT service, shard, fence + 1 AS fence FROM engset_fences')
        self.assertRaisesRegex(Failure, 'ES_EBUSY', writer.commit, (0, 1, b'a', 0, b'1'))
        self.assertRaisesRegex(Failure, 'ES_ECLOSED.*other tables', reader.load, b'a')
        self.assertEqual(self.sql('SELECT count(*) FROM engset_rows'), '0')

    def test_a_reload_of_the_server_changes_no_setting_of_a_prepared_write(self):
        self.holder()
        store = self.prepared()
        hostile = {'client_min_messages': 'error', 'lock_timeout': '1h', 'enable_seqscan': 'on', 'plan_cache_mode': 'force_custom_plan',
                   'jit': 'on', 'statement_timeout': '1h'}
        self.addCleanup(self.server.await_answer, 'SHOW lock_timeout', '0')
        self.addCleanup(self.sql, 'SELECT pg_reload_conf()')
        self.addCleanup(self.sql, 'ALTER SYSTEM RESET ALL')
        for name, value in hostile.items():
            self.sql(f"ALTER SYSTEM SET {name} = '{value}'")
        self.sql('SELECT pg_reload_conf()')
        self.server.await_answer('SHOW lock_timeout', '1h')
        settings = ', '.join(f"current_setting('{name}')" for name in hostile)
        self.sql(trigger(f"INSERT INTO seen SELECT concat_ws(' ', {settings})") + '; CREATE TABLE seen (settings text)')
        self.assertEqual(store.commit((0, 1, b'a', 0, b'1')), [OK])
        self.assertEqual(self.sql('TABLE seen'), 'warning 500ms off force_generic_plan off 5s')
        self.server.require_standby()
        self.addCleanup(self.server.require_standby, '')
        store.send('commit', 0, 1, b'a', 1, b'2')
        soon(lambda: self.server.cancel_waiting_commits() or select.select([store.process.stdout], [], [], 0)[0])
        self.assertRaisesRegex(Failure, 'ES_ECLOSED.*no synchronous standby', store.receive)

    def test_after_a_failover_a_new_connection_prepares_again_and_the_old_one_writes_nothing(self):
        primary = self.enterContext(postgres.Server())
        standby = self.enterContext(postgres.Standby(primary))
        address = primary.uri_of(ports=[primary.port, standby.port])
        self.holder(address=address)
        old = self.prepared(address=address)
        self.assertEqual(old.commit((0, 1, b'a', 0, b'1')), [OK])
        standby.await_answer('SELECT count(*) FROM engset_rows', '1')
        primary.stop(signal.SIGQUIT)
        standby.promote()
        self.assertRaisesRegex(Failure, 'ES_EBUSY', old.commit, (0, 1, b'a', 1, b'2'))
        new = self.prepared(address=address)
        self.assertEqual(new.raise_fences(0), [2])
        self.assertEqual(new.commit((0, 1, b'a', 1, b'3'), (0, 2, b'b', 0, b'4')), [FENCED, OK])
        self.assertEqual(new.load(b'a', b'b'), [(1, b'1'), (1, b'4')])

    def test_a_commit_or_a_raise_that_no_standby_has_confirmed_is_unknown(self):
        """Also for a role that wants to hear no warnings."""
        quiet = self.address + '?options=-cclient_min_messages%3Derror'
        stores = self.holder(address=quiet), self.open(address=quiet)
        self.server.require_standby()
        self.addCleanup(self.server.require_standby, '')
        for store, call in zip(stores, [('commit', 0, 1, b'a', 0, b'1'), ('raise', 0)]):
            store.send(*call)
            soon(lambda: self.server.cancel_waiting_commits() or select.select([store.process.stdout], [], [], 0)[0])
            self.assertRaisesRegex(Failure, 'ES_ECLOSED.*no synchronous standby', store.receive)

    def test_a_page_shows_no_commit_that_no_standby_has(self):
        """An empty page too, since a commit may delete a row."""
        primary = self.enterContext(postgres.Server(('-c', 'synchronous_standby_names=*')))
        standby = self.enterContext(postgres.Standby(primary))
        calls = {self.holder(address=primary.uri): ('commit', 0, 1, b'a', 0, b'1'),
                 self.open(address=primary.uri): ('list', b'', 1), self.open(address=primary.uri): ('list', b'a', 1)}
        standby.stop()
        for store, call in calls.items():
            store.send(*call)
            soon(lambda: primary.cancel_waiting_commits() or select.select([store.process.stdout], [], [], 0)[0])
            self.assertRaisesRegex(Failure, 'ES_ECLOSED.*no synchronous standby', store.receive)
        self.assertEqual(primary.ask('SELECT count(*) FROM engset_rows'), '1')
        standby.start()
        primary.await_answer('SELECT sync_state FROM pg_stat_replication', 'sync')
        self.assertEqual(self.open(address=primary.uri).list(), [(b'a', 1, b'1')])

    def test_a_page_costs_no_commit_without_a_synchronous_standby(self):
        store = self.holder()
        with self.transaction('LOCK engset_fences IN EXCLUSIVE MODE; SELECT 1'):
            self.assertEqual(store.list(), [])

    def test_a_warning_of_a_trigger_does_no_harm(self):
        store = self.holder()
        self.sql(trigger("RAISE WARNING 'syncrep'"))
        self.assertEqual(store.commit((0, 1, b'a', 0, b'1')), [OK])

    def test_a_user_needs_no_right_to_create_what_is_there(self):
        self.sql("CREATE USER clerk PASSWORD 'a@/?%'; GRANT USAGE ON SCHEMA public TO clerk")
        address = f'postgres://clerk:a%40%2F%3F%25@127.0.0.1:{self.server.port}/postgres'
        self.assertRaisesRegex(Failure, 'permission denied', self.open, address=address)
        self.open()
        self.sql('GRANT SELECT, INSERT, UPDATE ON ALL TABLES IN SCHEMA public TO clerk')
        self.assertEqual(self.holder(address=address).commit((0, 1, b'a', 0, b'1')), [OK])

    def test_a_service_with_a_wrong_password_logs_the_cause_once(self):
        output = conformance.count('key', self.address.replace('shop:', 'shop:hunter'))
        self.assertRegex(output, 'count=.*password authentication failed')
        self.assertEqual(output.count('cannot use its store'), 1)
        self.assertNotIn('hunter', output)

    def test_no_error_shows_a_password(self):
        """Each URI ends with the address of our server, in case that it is wrongly accepted."""
        node, host = self.driver(), f'127.0.0.1:{self.server.port}'
        malformed = ['shop:hunter%zz@H/postgres?', 'shop:hunter@hunter@H/postgres?', 'shop:hunter/hunter@H/postgres?', 'shop:hunter@[H/postgres?',
                     'shop@H/postgres&password=hunter?', 'shop@H/postgres?password=hunter&hunter&', 'shop@H/postgres?pasword=hunter&',
                     'H?password=hunter@hunter&']
        for rest in malformed + ['shop:hunter@H/postgres?', 'shop:hunter@H/postgres?sslmode=maybe&']:
            with self.subTest(rest):
                uri = f'postgresql://{rest.replace("H", host)}hostaddr=127.0.0.1&port={self.server.port}'
                self.assertRaisesRegex(Failure, 'ES_EINVAL.*%40' if rest in malformed else 'PostgreSQL: ', node.call, 'open', 'counters', 4, uri)
                self.assertNotIn('hunter', node.detail)


if __name__ == '__main__':
    if not postgres.INITDB:
        runner.skip('postgresql is not installed')
    conformance.main('postgres')
