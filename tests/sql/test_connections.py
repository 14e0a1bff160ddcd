"""test_connections.py DRIVER - connections to replicas, through gateways, and to servers that are slow or silent."""
import os
import pathlib
import shutil
import socket
import ssl
import tempfile
import unittest

import test_sql
from relay import Relay
from test_sql import ITEMS, PATIENT, RAISE, SHORT_MS, binary
import os_process
import postgres
import runner
from waiting import soon

KEEPALIVE_TIMER = 2
NO_TLS = '&sslmode=disable'  # libpq may otherwise connect twice


def tcp_state(port):
    """Returns the timer, its seconds and the unanswered probes of the one connection to `port`, or None."""
    for line in pathlib.Path('/proc/net/tcp').read_text().splitlines()[1:]:
        fields = line.split()
        if fields[2] == f'0100007F:{port:04X}' and fields[3] == '01':
            timer, ticks = (int(number, 16) for number in fields[5].split(':'))
            return timer, ticks / os.sysconf('SC_CLK_TCK'), int(fields[8])
    return None


class Connections(unittest.TestCase):
    start, setUp, script = test_sql.Both.start, test_sql.Postgres.setUp, test_sql.Postgres.script

    @classmethod
    def setUpClass(cls):
        server = postgres.Server()
        server.options = ['-k', server.folder]
        cls.server = cls.enterClassContext(server)
        cls.standby = cls.enterClassContext(postgres.Standby(cls.server))
        cls.address = cls.server.uri + PATIENT

    def relay(self, **options):
        return self.enterContext(Relay(self.server, **options))

    def port_of(self, address, **options):
        """Returns the port of the server that the address leads to, or the error."""
        node = self.start([], address, size=1, **options)
        answer = node.ask('SELECT inet_server_port() AS port')
        node.close()
        return int(answer.json.strip('[{"port:}]')) if answer.error == 'ES_OK' else answer.term

    # ---- the server's role ----

    def test_each_target_has_the_meaning_of_libpq(self):
        primary, standby = self.server.port, self.standby.port
        read_only = '&options=-cdefault_transaction_read_only%3Don'
        for target, ports, expected in (
                ('', [standby, primary], primary), ('any', [standby, primary], standby), ('read-write', [standby, primary], primary),
                ('read-only', [primary, standby], standby), ('read-only' + read_only, [primary, standby], primary),
                ('primary' + read_only, [standby, primary], primary), ('standby' + read_only, [primary, standby], standby),
                ('prefer-standby', [primary, standby], standby), ('prefer-standby', [primary], primary),
                ('read-write' + read_only, [primary], 'session is read-only'), ('read-only', [primary], 'session is not read-only'),
                ('primary', [standby], 'server is in hot standby mode'), ('standby', [primary], 'server is not in hot standby mode')):
            with self.subTest(target=target, ports=ports):
                found = self.port_of(f'{self.server.uri_of(ports=ports)}{PATIENT}&target_session_attrs={target}')
                self.assertRegex(str(found), f'{expected}$')
        self.start([(1, ITEMS)], self.address + '&target_session_attrs=replica', refusal='must be any, read-write')

    def test_a_replica_needs_a_target_and_the_error_names_it(self):
        self.assertRegex(self.port_of(self.standby.uri + PATIENT), 'session is read-only.*target_session_attrs=any')
        node = self.start([], self.standby.uri + PATIENT + '&target_session_attrs=any', size=1)
        node.fails('ES_EBUSY', 'CREATE TABLE t ()')
        node.rows('SELECT 1')

    def test_the_hosts_of_the_environment_and_of_a_service_file_are_tried_too(self):
        address = f'postgresql://shop:{self.server.password}@/postgres' + PATIENT
        hosts, ports = '127.0.0.1,127.0.0.1', f'{self.standby.port},{self.server.port}'
        self.assertEqual(self.port_of(address, prefix=['env', f'PGHOST={hosts}', f'PGPORT={ports}']), self.server.port)
        file = self.enterContext(tempfile.NamedTemporaryFile('w'))
        print(f'[shop]\nhost={hosts}\nport={ports}', file=file, flush=True)
        self.assertEqual(self.port_of(address + '&service=shop', prefix=['env', f'PGSERVICEFILE={file.name}']), self.server.port)

    def test_hosts_that_share_one_port_are_tried_one_by_one(self):
        """libpq alone would accept the standby."""
        first = self.enterContext(Relay(self.standby, ('127.0.0.2', 0)))
        self.relay(address=('127.0.0.3', first.port))
        address = f'postgresql://shop:{self.server.password}@/postgres{PATIENT}&host=127.0.0.2,127.0.0.3&port={first.port}'
        self.assertEqual(self.port_of(address), self.server.port)

    def test_a_role_needs_no_privilege_for_pg_is_in_recovery(self):
        self.script(f"CREATE USER clerk PASSWORD '{self.server.password}'; REVOKE EXECUTE ON FUNCTION pg_is_in_recovery() FROM PUBLIC")
        self.addCleanup(self.script, 'GRANT EXECUTE ON FUNCTION pg_is_in_recovery() TO PUBLIC')
        self.standby.await_answer("SELECT has_function_privilege('clerk', 'pg_is_in_recovery()', 'EXECUTE')", 'f')
        address = self.server.uri_of('clerk', [self.standby.port, self.server.port]) + PATIENT
        self.assertEqual(self.port_of(address), self.server.port)
        if int(self.server.ask('SHOW server_version_num')) >= 140000:
            self.assertEqual(self.port_of(address + '&target_session_attrs=primary'), self.server.port)
            self.assertEqual(self.port_of(address + '&target_session_attrs=standby'), self.standby.port)

    def test_after_a_read_only_error_each_connection_asks_its_server_again(self):
        node = self.start([], self.address, size=3)
        self.script("CREATE PROCEDURE demote() LANGUAGE sql AS 'SET default_transaction_read_only = on'")
        for sql in 'BEGIN', 'CALL demote()', 'COMMIT':  # as if a pooler's server had changed its role
            for who in 'abc':
                node.rows(sql, who=who)
        node.fails('ES_EBUSY', 'CREATE TABLE t ()')
        for who in 'abc':
            node.rows('BEGIN', who=who)
            node.rows(f'CREATE TABLE {who} ()', who=who)

    # ---- logins ----

    def test_the_log_names_the_server_once_and_without_the_password(self):
        node = self.start(size=2)
        for who in 'ab':
            node.rows('BEGIN', who=who)
        node.close()
        self.assertEqual(node.child.log().count(f'PostgreSQL database "postgres" at 127.0.0.1:{self.server.port}'), 1, node.child.log())
        self.assertNotIn(self.server.password, node.child.log())

    def test_an_error_that_spans_lines_is_logged_whole(self):
        with socket.socket() as closed:
            closed.bind(('127.0.0.1', 0))
            port = closed.getsockname()[1]
            for address, pattern in ((self.server.uri + '\n' + PATIENT, r'database "postgres\\+n" does not exist'),
                                     (self.server.uri_of(ports=[port]), r'refused\. Hint: Is the server running .*connections\?'),
                                     (self.server.uri_of(ports=[port, port]), r'refused; 127.0.0.1:\d+: Connection refused')):
                node = self.start([], address)
                node.fails('ES_EBUSY', 'SELECT 1')
                node.close()
                self.assertRegex(node.child.log(), pattern)

    def test_the_error_of_a_statement_is_whole_but_quotes_no_row(self):
        node = self.start()
        self.assertRegex(node.fails('ES_ERANGE', 'SELECT $1::int', binary('a\nb')), r'"a\\nb" \(SQLSTATE 22P02\)$')
        self.assertRegex(node.fails('ES_EEXIST', 'INSERT INTO items VALUES (1, 0)'), r'"items_pkey" \(SQLSTATE 23505\)$')

    def test_a_login_outlasts_its_query_and_serves_the_next(self):
        self.script(ITEMS)
        relay = self.relay()
        relay.is_open.clear()
        node = self.start([], relay.uri + PATIENT + NO_TLS, size=1)
        soon(lambda: node.ask(RAISE, timeout_ms=SHORT_MS) and relay.clients)
        for sql in RAISE, 'BEGIN':
            self.assertIn('is not open yet', node.fails('ES_EBUSY', sql, timeout_ms=SHORT_MS))
        relay.is_open.set()
        self.assertEqual(node.price(), 0)
        self.assertEqual(len(relay.clients), 1)

    def test_a_query_without_a_timeout_connects_to_a_name(self):
        self.start([], self.address.replace('127.0.0.1', 'localhost')).rows('SELECT 1', timeout_ms=-1)

    def test_a_slow_first_host_is_used_if_no_other_suits(self):
        relay = self.relay()
        relay.is_open.clear()
        node = self.start([], self.server.uri_of(ports=[relay.port, self.standby.port]) + PATIENT + NO_TLS, size=1)
        soon(lambda: node.ask('SELECT 1', timeout_ms=SHORT_MS) and relay.clients)
        soon(lambda: len(relay.clients) >= 2)
        relay.is_open.set()
        node.rows('SELECT 1')

    def test_a_connection_keeps_its_place_in_a_queue_that_outlasts_the_connect_timeout(self):
        stalled, busy = self.relay(queue_s=3600), self.relay(queue_s=1.2)
        ports = [stalled.port, busy.port, self.standby.port]
        node = self.start([], self.server.uri_of(ports=ports) + '?connect_timeout=1' + NO_TLS, size=1)
        soon(lambda: node.ask('SELECT 1', timeout_ms=60000).error == 'ES_OK', node.child.log)
        self.assertEqual(busy.role_queries, 1)
        self.assertLessEqual(stalled.role_queries, 1)

    def test_each_address_of_a_name_has_its_own_time(self):
        unshare = ['unshare', '--user', '--map-root-user', '--mount']
        if not shutil.which('unshare') or os_process.run(*unshare, 'true', status=None).returncode:
            self.skipTest('this system rejects a mount namespace')
        hosts = self.enterContext(tempfile.NamedTemporaryFile('w'))
        print('127.0.0.2 db.test\n127.0.0.3 db.test', file=hosts, flush=True)
        prefix = [*unshare, 'sh', '-ec', f'mount --bind {hosts.name} /etc/hosts; exec "$0"']
        first, second = dict.fromkeys(line.split()[0] for line in os_process.run(*prefix[:-1], prefix[-1] + ' ahosts db.test', 'getent').stdout.splitlines())
        relay = self.relay(address=(second, 0))
        self.enterContext(socket.create_server((first, relay.port)))
        node = self.start([], relay.uri.replace('127.0.0.1', 'db.test') + '?connect_timeout=1', size=1, prefix=prefix)
        soon(lambda: node.ask('SELECT 1').error == 'ES_OK', node.child.log)

    # ---- the network ----

    def test_an_idle_connection_sends_a_keepalive_within_30_s(self):
        relay = self.relay()
        self.start([], relay.uri + PATIENT, size=1).rows('SELECT 1')
        _, seconds, _ = soon(lambda: tcp_state(relay.port), holds=lambda state: state and state[0] == KEEPALIVE_TIMER)
        self.assertLessEqual(seconds, 30)

    def test_a_lost_keepalive_breaks_no_statement(self):
        relay, holder = self.relay(), self.start()
        node = self.start([], relay.uri + PATIENT + '&keepalives_idle=1&keepalives_interval=1&keepalives_count=100&tcp_user_timeout=1000')
        for sql in 'BEGIN', 'LOCK items':
            holder.rows(sql)
        node.post(RAISE)
        self.server.await_answer("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'relation'", '1')
        with relay.dropping_packets():
            soon(lambda: tcp_state(relay.port), holds=lambda state: not state or state[2] >= 2)
        holder.rows('COMMIT')
        self.assertEqual(node.receive('a').error, 'ES_OK')

    def test_a_host_that_acknowledges_nothing_ends_a_query_without_a_timeout(self):
        relay = self.relay()
        node = self.start([], relay.uri + PATIENT + '&tcp_user_timeout=500', size=1)
        node.rows('SELECT 1')
        with relay.dropping_packets():
            self.assertIn('its host does not respond', node.fails('ES_ECLOSED', 'SELECT 2', timeout_ms=-1))

    def test_results_in_full_tls_records_arrive(self):
        if not shutil.which('openssl'):
            self.skipTest('openssl is not installed')
        file = self.enterContext(tempfile.NamedTemporaryFile('w'))
        file.write(os_process.run('openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=db',
                                  '-keyout', '-').stdout)
        file.flush()
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(file.name)
        node = self.start([], self.relay(tls=tls).uri + PATIENT + '&sslmode=require', size=1)
        for size in range(3000, 8000, 100):
            self.assertEqual(len(node.rows("SELECT repeat('x', $1) FROM generate_series(1, 5)", size)), 5)

    def test_a_response_arrives_after_notifications_have_filled_the_socket(self):
        node = self.start([], f'{self.address}&host={self.server.folder}', size=1)
        self.script("CREATE PROCEDURE subscribe() LANGUAGE sql AS 'LISTEN news'")
        node.rows('CALL subscribe()')
        self.server.ask("SELECT count(pg_notify('news', repeat('x', 7000) || n)) FROM generate_series(1, 200) AS n")
        self.server.await_answer("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'ClientWrite'", '1')
        self.assertEqual(node.rows('SELECT 1 AS n'), [{'n': 1}])

    def test_a_frequent_statement_takes_one_round_trip(self):
        relay = self.relay()
        for no_cache in True, False:
            node = self.start(address=relay.uri + PATIENT, size=1, no_cache=no_cache)
            node.price()

            def round_trips():
                before = relay.round_trips
                for _ in range(30):
                    node.rows('SELECT price FROM items WHERE id = $1', 1)
                return relay.round_trips - before
            soon(round_trips, holds=lambda count: count == 30)  # except when it is described, prepared or forgotten

    def test_migrations_lift_the_transaction_timeout_of_their_role(self):
        if int(self.server.ask('SHOW server_version_num')) < 170000:
            self.skipTest('transaction_timeout needs PostgreSQL 17')
        record = "CREATE TABLE {} AS SELECT current_setting('transaction_timeout') AS v"
        node = self.start([(1, record.format('a')), (2, '/* no transaction */ ' + record.format('b'))],
                          self.address + '&options=-ctransaction_timeout%3D1h')
        self.assertEqual(node.rows("SELECT a.v AS a, b.v AS b, current_setting('transaction_timeout') AS c FROM a, b"),
                         [{'a': '0', 'b': '0', 'c': '1h'}])


if __name__ == '__main__':
    if not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    runner.main()
