#!/usr/bin/env python3
"""test_http.py BUILD [CLASS] - what an upgrade means for HTTP requests: the verdict, running requests, limits and resources."""
import http.client
import re
import resource
import time

from release_node import PATIENCE_S, Node, flags_of, main
from ports import reserve_port

TRIAL_S = 1
SWITCH_S = 5  # how long the switch after a canary waits for busy processes


class Case(Node):
    def version(self, number, *macros):
        flags = flags_of('engset-http') + flags_of('engset-sql')
        self.build(number, 'web.c', *(f'-D{macro}' for macro in macros), *flags, *(f'-Wl,-rpath,{flag[2:]}' for flag in flags if flag.startswith('-L')))

    def serve(self, *arguments):
        self.ports = {'web': reserve_port(), 'admin': reserve_port()}
        self.start(*(f'--set=app.{name}=127.0.0.1:{port}' for name, port in self.ports.items()), *arguments)
        self.soon(lambda: 'known good' in self.do('status') and (self.home / 'app/record').exists())
        self.kept = self.connect()

    def connect(self, server='web'):
        connection = http.client.HTTPConnection('127.0.0.1', self.ports[server], timeout=PATIENCE_S)
        self.addCleanup(connection.close)
        return connection

    def get(self, path, connection=None, body=None):
        connection = connection or self.kept
        connection.request('POST' if body else 'GET', path, body)
        response = connection.getresponse()
        response.read()
        return response.status

    def begin(self, path):
        """Returns the connection of a request that has paused."""
        connection, before = self.connect(), self.log().count('a request pauses')
        connection.request('GET', path)
        self.soon(lambda: self.log().count('a request pauses') > before)
        return connection

    def do(self, verb, *arguments, status=0):
        return self.engset(verb, 'app', *arguments, status=status)

    def is_promoted(self, number):
        return f'version {number} is known good' in self.log()

    def outlast_trial(self, work):
        self.soon(lambda: work() and int(re.search(r'running version \S+ for (\d+) s', self.do('status'))[1]) > 2 * TRIAL_S)


class Verdict(Case):
    def load(self, path='/work', connection=None, count=200):
        return [self.get(path, connection) for _ in range(count)]

    def serve_trials(self):
        self.serve('--trial-seconds', TRIAL_S, '--trial-reductions', 2000)  # only requests end a trial
        self.other = self.connect('admin')
        self.load()
        self.load(connection=self.other)

    def test_errors_of_a_quiet_server_beside_a_busy_one_postpone_the_promotion(self):
        self.version(1)
        self.version(2, 'FAILS_EVERY=1')
        self.serve_trials()
        self.do('upgrade', 2)
        self.outlast_trial(lambda: self.load(connection=self.other, count=10) and self.load('/live', count=2000))
        self.assertFalse(self.is_promoted(2))
        for said in self.log(), self.do('status'), self.do('doctor', status=1):
            self.assertRegex(' '.join(said.split()), 'version 2 stays on trial while it has excess errors.*engset rollback NODE 2')
        self.do('rollback', 2)
        self.assertNotIn('excess', self.do('status'))

    def test_as_many_errors_as_before_do_not_but_those_of_a_rejected_version_excuse_none(self):
        for number, every in (1, 10), (2, 10), (3, 1), (4, 2):
            self.version(number, f'FAILS_EVERY={every}')
        self.serve_trials()
        self.do('upgrade', 2)
        self.soon(lambda: self.load() and self.is_promoted(2))
        self.assertNotIn('excess', self.log())
        for number in 3, 4:
            self.do('upgrade', number)
            self.outlast_trial(self.load)
            self.assertFalse(self.is_promoted(number))
            self.do('rollback', number)

    def test_only_the_last_promoted_version_excuses_errors(self):
        for number, macros in (1, ['FAILS_EVERY=10']), (2, ['FAILS_EVERY=10']), (3, []), (4, ['FAILS_EVERY=1']):
            self.version(number, *macros)
        self.serve_trials()
        self.do('upgrade', 2)
        self.soon(lambda: self.load() and self.is_promoted(2))
        self.do('upgrade', 3)
        self.do('promote')
        self.do('upgrade', 4)
        self.soon(lambda: self.load() and 'has excess errors' in self.do('status'))
        self.assertIn('where the old version had 0 in ', self.do('status'))

    def test_a_good_version_is_promoted_after_an_outage_which_excuses_no_later_one(self):
        self.version(1)
        self.version(2)
        self.version(3, 'FAILS_EVERY=5')
        self.serve_trials()
        (self.home / 'outage').touch()
        self.do('upgrade', 2)
        self.outlast_trial(self.load)
        self.assertFalse(self.is_promoted(2))
        (self.home / 'outage').unlink()
        self.soon(lambda: self.load() and self.is_promoted(2))
        self.assertIn('no longer has excess errors', self.log())
        self.do('upgrade', 3)
        self.outlast_trial(self.load)
        self.assertFalse(self.is_promoted(3))

    def test_neither_4xx_nor_the_errors_of_a_canary_count_for_the_old_version(self):
        self.version(1)
        self.version(2, 'FAILS_EVERY=1')
        self.serve_trials()
        self.assertEqual(self.load('/unknown', count=1), [404])
        command = self.background(self.ENGSET, 'upgrade', 'app', 2, '--proxy', 'web', '--steps', 50, '--step-seconds', '0.1')
        self.soon(lambda: self.load(count=20) and command.poll() is not None)
        self.assertIn('version 2 is refused', command.communicate()[0])
        self.do('upgrade', 2, '--again')
        self.soon(lambda: self.load() and 'excess errors' in self.log())
        self.assertIn('where the old version had 0 in', self.log())

    def probe(self):
        return [self.load(path, count=400) for path in ('/alive', '/ready', '/metrics')]

    def test_probes_do_not_outweigh_the_errors_of_users(self):
        self.version(1)
        self.version(2, 'FAILS_EVERY=1')
        self.serve_trials()
        self.do('upgrade', 2)
        self.load(count=20)
        self.outlast_trial(self.probe)
        self.assertIn('excess errors: 20 in 20 requests, where the old version had 0 in 200', self.do('status'))

    def test_the_errors_of_a_probe_count_until_it_or_the_users_succeed_and_probes_alone_promote(self):
        for number in 1, 2, 3:
            self.version(number)
        self.serve_trials()
        for number, path in (2, '/ready'), (3, '/work'):
            (self.home / 'unready').touch()
            self.do('upgrade', number)
            self.load('/ready', count=20)
            self.outlast_trial(lambda: self.load('/alive', count=1200))
            self.assertIn('excess errors: 20 in 20', self.do('status'))
            (self.home / 'unready').unlink()
            self.soon(lambda path=path, number=number: self.load(path) and self.is_promoted(number))

    def test_probes_are_no_calls_of_a_canary(self):
        self.version(1)
        self.version(2)
        self.serve()
        command = self.background(self.ENGSET, 'upgrade', 'app', 2, '--proxy', 'web', '--steps', 50, '--step-seconds', '0.1', '--timeout', 2)
        self.soon(lambda: self.load('/ready') and command.poll() is not None)
        self.assertIn('too few calls', command.communicate()[0])

    def test_but_their_errors_reject_it(self):
        self.version(1)
        self.version(2, 'IS_UNREADY')
        self.serve()
        command = self.background(self.ENGSET, 'upgrade', 'app', 2, '--proxy', 'web', '--steps', 50, '--step-seconds', '0.1')
        self.soon(lambda: self.load('/ready') and command.poll() is not None)
        self.assertRegex(command.communicate()[0], r'(?s) probes, [1-9]\d* errors.*version 2 is refused')

    def test_a_successor_compares_with_the_errors_of_the_known_good_version(self):
        self.version(1, 'FAILS_EVERY=100')
        self.version(2, 'FAILS_EVERY=3')
        self.serve_trials()
        self.load('/ready')
        self.do('upgrade', 2)
        self.load(count=30)
        self.kept.close()
        self.other.close()
        self.upgrade_by_restart('app', 2)
        self.kept = self.connect()
        self.outlast_trial(self.load)
        self.assertIn('where the old version had 2 in 200', self.do('status'))

    def test_so_it_does_if_that_version_had_no_errors(self):
        self.version(1)
        self.version(2, 'FAILS_EVERY=3')
        self.serve_trials()
        self.do('upgrade', 2)
        self.kept.close()
        self.other.close()
        self.upgrade_by_restart('app', 2)
        self.kept = self.connect()
        self.soon(lambda: self.load() and 'has excess errors' in self.do('status'))
        self.assertIn('where the old version had 0 in 200', self.do('status'))

    def test_canary_takes_the_only_listener_and_lists_several(self):
        self.version(1)
        self.version(2, 'WITHOUT_ADMIN')
        self.version(3, 'WITHOUT_ADMIN')
        self.serve()
        self.assertRegex(self.do('upgrade', 2, '--canary', status=1), 'Choose with --proxy: (web, admin|admin, web)')
        self.soon(lambda: 'asks for: upgrade 2 --canary\n' in self.log())
        self.do('upgrade', 2)
        command = self.background(self.ENGSET, 'upgrade', 'app', 3, '--canary', '--step-seconds', '0.1')
        self.soon(lambda: self.load(count=20) and command.poll() is not None)
        self.assertRegex(command.communicate()[0], r'(?s)50 % of the new requests.*version 3 runs')


class Requests(Case):
    def test_a_removed_server_stops_after_the_running_requests_also_in_a_rollback(self):
        self.version(1)
        self.version(2, 'WITHOUT_STATS')
        self.version(3)
        self.serve()
        for command in ['upgrade', 'app', 2], ['rollback', 'app', 3]:
            slow = self.begin('/slow')
            change = self.background(self.ENGSET, *command, '--timeout', 1000)
            self.soon(lambda: 'version 2 runs, and a command is under way' in self.do('status'))
            self.assertEqual(self.get('/work'), 200)
            (self.home / 'go').touch()
            self.assertEqual(slow.getresponse().status, 200)
            self.assertNotRegex(change.communicate(timeout=PATIENCE_S)[0], 'stays old|warning')
            self.assertNotIn('stats_server', self.do('tree'))
            (self.home / 'go').unlink()
            self.do('promote')
            self.do('upgrade', 3, '--again')

    def test_a_new_name_does_not_wait_for_the_running_requests(self):
        self.version(1, 'ADMIN_NAME=NULL')
        self.version(2, 'WITHOUT_STATS')
        self.serve()
        self.begin('/slow')
        self.assertNotRegex(self.do('upgrade', 2, '--timeout', 1000), 'needs a restart|warning')
        (self.home / 'go').touch()

    def test_a_plan_does_not_name_the_memory_that_the_library_keeps_after_a_timeout(self):
        self.version(1)
        self.version(2)
        self.serve('--set', 'app.request_ms=50')
        self.soon(lambda: self.get('/slow', self.connect()) and 'the probe runs' in self.log())
        (self.home / 'go').touch()
        self.assertNotRegex(self.do('upgrade', 2, '--verbose'), 'esi_|persistent')

    def test_the_timeout_for_requests_also_applies_after_a_canary(self):
        self.version(1)
        self.version(2, 'WITHOUT_STATS')
        self.serve()
        slow = self.begin('/slow')
        change = self.background(self.ENGSET, 'upgrade', 'app', 2, '--proxy', 'web', '--step-seconds', '0.1', '--timeout', 1000)
        self.soon(lambda: self.get('/work') and 'version 2 runs' in self.do('status'))
        time.sleep(SWITCH_S + 1)
        (self.home / 'go').touch()
        self.assertEqual(slow.getresponse().status, 200)
        self.assertNotIn('warning', change.communicate(timeout=PATIENCE_S)[0])

    def test_a_stream_causes_no_wait_and_a_request_none_beyond_the_timeout(self):
        for number, macros in (1, []), (2, ['WITHOUT_STATS']), (3, []):
            self.version(number, *macros)
        self.serve()
        self.begin('/stream')
        self.assertNotRegex(self.do('upgrade', 2, '--timeout', 1000), 'stays old|warning')
        self.do('upgrade', 3)
        slow = self.begin('/slow')
        self.assertIn('requests of version 3 still run after --timeout', self.do('upgrade', 2, '--timeout', '0.5'))
        (self.home / 'go').touch()
        self.assertEqual(slow.getresponse().status, 502)

    def test_a_kept_connection_has_the_limits_of_the_current_version(self):
        self.version(1)
        self.version(2, 'BODY_BYTES=8')
        self.serve()
        self.assertEqual(self.get('/upload', body=b'1234'), 200)
        first = self.kept.sock
        self.assertIn('.body_bytes_max 4 -> 8\n', self.do('upgrade', 2))
        self.assertEqual(self.get('/upload', body=b'12345678'), 200)
        self.assertIs(self.kept.sock, first)
        self.do('rollback')
        self.assertEqual(self.get('/upload', body=b'12345678'), 413)

    def test_reloaded_limits_apply_unless_a_start_would_reject_them(self):
        self.version(1)
        self.version(2)
        config = self.home / 'config'
        config.write_text('#{app => #{}}')
        self.serve('--config', config)
        for key, value in ('request_ms', '"abc"'), ('request_ms', 0), ('client_ms', 0), ('client_ms', 1 << 31), ('body_bytes_max', -1):
            config.write_text(f'#{{app => #{{{key} => {value}}}}}')
            for options in ['--dry-run'], []:
                self.assertIn(f'app.{key} must be an integer from', self.do('upgrade', 2, '--reload-config', *options, status=1))
        self.assertEqual(self.get('/upload', body=b'1234'), 200)
        config.write_text('#{app => #{body_bytes_max => 0, client_ms => undefined}}')
        self.do('upgrade', 2, '--reload-config')
        self.assertEqual(self.get('/upload', body=b'1234'), 413)

    def test_a_kept_connection_has_the_idle_time_of_the_current_version(self):
        self.version(1)
        self.version(2, 'KEEP_ALIVE_MS=100')
        self.serve()
        self.assertEqual(self.get('/work'), 200)
        self.do('upgrade', 2)
        self.assertEqual(self.get('/work'), 200)
        self.assertEqual(self.kept.sock.recv(1), b'')

    def test_the_sql_pool_grows_and_shrinks_under_open_transactions(self):
        self.version(1)
        self.version(2, 'POOL_SIZE=8')
        self.serve()
        open_ones = [self.begin('/transaction')]
        self.assertIn('.size 2 -> 8', self.do('upgrade', 2))
        open_ones += [self.begin('/transaction') for _ in range(3)]  # SQLite has half of the connections for writers
        self.assertEqual(self.get('/query'), 200)
        self.do('rollback')
        self.assertEqual(self.get('/query'), 429)
        (self.home / 'go').touch()
        self.assertEqual([connection.getresponse().status for connection in open_ones], [200] * 4)
        self.assertEqual(self.get('/query'), 200)
        self.soon(lambda: 1 <= self.do('ps', '--limit', 1000).count('esi_sql_worker') <= 2)
        self.assertNotIn('pending', self.do('status'))


class Resources(Case):
    def exhaust(self):
        resource.prlimit(self.node.pid, resource.RLIMIT_NOFILE, (256, 256))
        self.assertEqual(self.get('/leak'), 200)

    def test_a_version_without_descriptors_is_not_promoted_and_can_be_rolled_back(self):
        self.version(1)
        self.version(2)
        self.serve('--trial-seconds', TRIAL_S, '--trial-reductions', 5000)
        self.get('/live')
        self.do('upgrade', 2)
        self.exhaust()
        self.outlast_trial(lambda: [self.get('/live') for _ in range(2000)])
        for _ in range(20):  # more commands than the reserve has descriptors
            self.assertIn('almost no descriptors left', self.do('status'))
        self.assertFalse(self.is_promoted(2))
        self.assertIn('only a restart closes them', self.do('rollback', 2))
        self.assertIn('refused 2', (self.home / 'app/record').read_text())

    def test_the_same_rollback_loads_a_version_that_was_retired(self):
        self.version(1)
        self.version(2)
        self.serve()
        self.do('upgrade', 2)
        self.do('promote')
        self.soon(lambda: 'version 1 is retired' in self.log())
        self.exhaust()
        self.assertIn('version 1 runs', self.do('rollback', 2))

    def test_the_grace_ends_a_loop_and_the_handlers_of_a_refused_version_but_no_other_wait(self):
        for number in 1, 2, 3:
            self.version(number)
        self.serve()
        admin = self.connect('admin')
        self.assertEqual([self.get('/hang', admin), self.get('/spin', admin)], [504, 504])
        self.do('upgrade', 2)
        self.do('promote')
        self.do('upgrade', 3)
        self.soon(lambda: 'version 3 is refused' in self.log() or self.get('/hang', admin) is None)
        self.soon(lambda: 'it is killed, since it keeps computing' in self.log())
        self.soon(lambda: 'its version has been rolled back' in self.log())
        self.soon(lambda: 'runs its code' not in self.do('purge', 3, status=None))
        (self.home / 'go').touch()
        self.soon(lambda: 'a handler of version 1 has finished' in self.log())
        self.assertNotIn('a handler of version 3 has finished', self.log())

    def test_a_dead_lock_needs_a_restart_only_while_its_version_runs(self):
        self.version(1)
        self.version(2)
        self.serve()
        self.do('upgrade', 2)
        self.soon(lambda: self.get('/lock', self.connect()) and self.get('/live') == 503)
        self.do('rollback', 2)
        self.assertEqual(self.get('/live'), 200)
        self.soon(lambda: self.get('/lock', self.connect()) and self.get('/live') == 503)

    def test_that_of_a_canary_needs_none(self):
        self.version(1)
        self.version(2, 'LOCKS_IN_WORK')
        self.serve()
        command = self.background(self.ENGSET, 'upgrade', 'app', 2, '--proxy', 'web', '--steps', 50, '--step-seconds', 1)
        self.soon(lambda: self.get('/work', self.connect()) and command.poll() is not None)
        self.assertIn('version 2 is refused', command.communicate()[0])
        self.assertIn('lock_owner_died', self.log())
        self.assertEqual(self.get('/live'), 200)


if __name__ == '__main__':
    main()
