#!/usr/bin/env python3
"""test_isolated.py BUILD - isolated pools and children in the versions of a release."""
import concurrent.futures
import re
import shutil

from release_node import FIXTURES, Node, compiled, main

PATIENT = '--timeout', '60'


class Isolated(Node):
    def setUp(self):
        super().setUp()
        self.callers = concurrent.futures.ThreadPoolExecutor()
        self.addCleanup(self.callers.shutdown, wait=False)

    def version(self, version, *flags):
        self.build(version, 'isolated.c', '-g', *flags)

    def job(self, to, job='version'):
        return self.ask('front', f'{{{to}, {job}}}')

    def hold(self, to):
        """Returns the future reply to a call that has reached its worker, and waits there for release()."""
        reply = self.callers.submit(self.job, to, 'hold')
        self.soon(lambda: self.ask('gate', 'held') == 'true')
        return reply

    def release(self):
        self.ask('gate', 'release')

    def upgrade(self, version, *options, status=0):
        return self.engset('upgrade', 'app', version, *PATIENT, *options, status=status)


class Pools(Isolated):
    def test_workers_are_replaced_between_two_calls_without_an_option(self):
        self.version(1)
        self.version(2, '-DFIELDS=.grace_ms = ES_INFINITY, .args = "changed"', '-DENV="#{level => 1}"')
        self.start()
        running = self.hold('workers')
        self.assertIn('each worker is replaced between two calls', self.upgrade(2))
        self.assertEqual([self.job('workers') for _ in range(3)], ['2'] * 3)
        self.release()
        self.assertEqual(running.result(), '{1,50}')  # with the default that version 2 has dropped
        self.assertEqual([self.job('workers') for _ in range(3)], ['2'] * 3)
        self.engset('rollback', 'app')
        self.assertEqual([self.job('workers') for _ in range(3)], ['1'] * 3)
        self.assertIn('app.so@2', self.maps())
        self.soon(lambda: self.engset('purge', 'app', status=None) and 'app.so@2' not in self.maps())
        self.assertEqual(self.job('workers'), '1')

    def test_an_old_worker_that_does_not_exit_is_killed(self):
        self.version(1, '-DTERMINATE=es_sleep(ES_INFINITY)')
        self.version(2)
        self.start()
        self.upgrade(2)
        self.assertEqual(self.job('workers'), '2')
        self.soon(lambda: re.search('pool: worker .* has not exited within 5000 ms, and is killed', self.log()))

    def maps(self):
        with open(f'/proc/{self.node.pid}/maps') as file:
            return file.read()

    def test_an_upgrade_whose_workers_cannot_start_fails_and_no_call_does(self):
        self.version(1)
        self.version(2, '-DINIT=abort()')
        self.version(3, '-DINIT=es_sleep(ES_INFINITY)')
        self.version(4, '-DDIRECTORY="app"')
        self.start()
        self.assertEqual(self.ask('front', 'count'), '1')
        upgrade = self.callers.submit(self.upgrade, 2, status=1)
        while not upgrade.done():
            self.assertEqual(self.job('workers'), '1')
        self.assertRegex(upgrade.result(), 'version 1 stays: pool pool: its workers cannot start: .*sigabrt')
        self.assertIn('have not started in time', self.engset('upgrade', 'app', 3, '--timeout', 3, status=1))
        self.assertEqual(self.job('workers'), '1')
        self.assertIn('contains the release directory', self.upgrade(4, status=1))
        self.assertEqual((self.job('workers'), self.ask('front', 'count')), ('1', '2'))

    def test_a_new_worker_runs_the_checked_copy_and_its_crash_is_logged_with_the_line(self):
        self.version(1)
        self.start()
        shutil.rmtree(self.home / 'app/1')
        for job in 'get_killed', 'get_killed', 'get_killed', 'crash':
            self.assertEqual(self.job('workers', job), 'ES_ECLOSED')
        self.assertEqual(self.job('workers'), '1')
        [line] = (n for n, text in enumerate((FIXTURES / 'isolated.c').read_text().splitlines(), 1) if 'the line of the crash' in text)
        self.soon(lambda: re.search(f' ERR .*isolated.c:{line}', self.log()))
        self.assertRegex(self.log(), ' ERR .*pool: a worker has exited: {signal,sigkill}')
        self.assertNotIn('the node ends', self.log())
        self.assertEqual(list(self.home.glob('*dump*')), [])

    def test_crashes_and_kills_of_workers_count_against_a_version_on_trial(self):
        self.version(1)
        self.version(2)
        self.version(3, '-DFIELDS=.grace_ms = 100')
        self.start()
        for version, job in (2, 'get_killed'), (3, 'hang'):
            self.upgrade(version)
            for _ in range(100):
                if self.job('workers') != str(version):
                    break
                self.job('workers', job)
            self.assertRegex(self.engset('status', 'app'), f'{version} .*refused')
            self.assertEqual(self.job('workers'), '1')

    def test_a_reload_reaches_a_worker_and_is_checked_by_its_reads(self):
        config = self.home / 'site.config'
        config.write_text('#{site => #{quality => 90}}')
        self.version(1)
        self.start('--config', str(config))
        self.assertEqual(self.job('workers', 'quality'), '{1,90}')
        config.write_text('#{site => #{quality => 900}}')
        self.assertIn('must be an integer from 0 to 100', self.engset('reload', 'app', status=1))
        config.write_text('#{site => #{quality => 80, level => 2}}')
        self.assertEqual(re.findall(r'setting (\w+) needs a restart to reach the init of worker', self.engset('reload', 'app')), ['level'])
        self.assertEqual(self.job('workers', 'quality'), '{1,80}')

    def test_a_program_with_its_own_main_needs_no_behaviour(self):
        self.version(1)
        self.version(2)
        self.node = self.spawn(compiled('isolated_main.c', '-rdynamic', package='engset'))
        self.soon(lambda: 'takes commands' in self.log() and (self.home / 'app/record').exists())
        self.assertEqual(self.job('workers', 'constructed'), '1')
        self.upgrade(2)
        self.assertEqual(self.job('workers'), '2')
        self.assertEqual(self.log().count('main() runs'), 1)


class Children(Isolated):
    def versions(self):
        return self.job('single'), self.job('dynamic')

    def test_a_child_restarts_between_two_calls(self):
        self.version(1, '-DCHILDREN')
        self.version(2, '-DCHILDREN')
        self.start()
        self.assertEqual(self.ask('front', 'add'), 'ES_OK')
        self.assertRegex(self.upgrade(2, '--dry-run'), r'root/single.*restarts, and its state is dropped')
        self.assertEqual(self.versions(), ('1', '1'))
        running = self.hold('single')
        upgrade = self.callers.submit(self.upgrade, 2)
        self.soon(lambda: self.job('workers') == '2')
        self.assertNotEqual(self.job('dynamic'), '1')  # new code never calls an old child
        self.release()
        self.assertEqual(running.result(), '{1,50}')
        upgrade.result()
        self.assertEqual(self.versions(), ('2', '2'))
        self.engset('rollback', 'app')
        self.assertEqual(self.versions(), ('1', '1'))

    def test_the_init_of_a_new_child_never_calls_old_code(self):
        self.version(1)
        self.version(2, '-DCHILDREN', '-DINIT=es_ask(gate, version, ES_INFINITY, 2)')
        self.start()
        self.assertNotIn('restarts', self.upgrade(2))
        self.assertEqual((self.job('single'), self.job('workers')), ('2', '2'))

    def test_a_child_that_starts_for_a_canary_has_the_new_defaults_and_a_rollback_cancels_its_start(self):
        self.version(1)
        self.version(2, '-DCHILDREN', '-DENV="#{level => 2}"', '-DINIT=if (*self == 2) es_ask(gate, hold, ES_INFINITY, es_am_ok)')
        self.version(3)
        self.start()
        upgrade = self.callers.submit(self.upgrade, 2, '--proxy', 'front', '--accept-loss', 'root/front', status=1)
        self.soon(lambda: self.ask('gate', 'held') == 'true' or upgrade.done())
        self.engset('rollback', 'app', status=None)
        self.assertIn('its start has not finished, and was cancelled', upgrade.result())
        self.upgrade(3)  # the supervisor no longer waits

    def test_the_states_of_siblings_are_dropped_only_on_request_or_on_the_way_back(self):
        for version in 1, 2:
            self.version(version, '-DCHILDREN', '-DSTRATEGY=ES_REST_FOR_ONE')
        self.start()
        self.assertEqual(self.ask('front', 'count'), '1')
        self.assertIn('--restart-children', self.upgrade(2, status=1))
        self.upgrade(2, '--accept-loss', 'root/single')
        self.assertEqual((self.job('single'), self.job('workers')), ('1', '2'))
        self.engset('rollback', 'app')
        self.assertEqual(self.ask('front', 'count'), '2')  # the child has never left version 1
        self.upgrade(2, '--again', '--restart-children')
        self.assertEqual((self.job('single'), self.ask('front', 'count')), ('2', '1'))
        self.engset('rollback', 'app')
        self.assertEqual(self.job('single'), '1')


if __name__ == '__main__':
    main()
