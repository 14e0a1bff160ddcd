#!/usr/bin/env python3
"""test_faulty.py BUILD [TEST...] - versions that are bad without a crash, and the ways back from them."""
import re
import shutil
import signal
import time

from release_node import Node, main

SHORT_TRIAL = ('--trial-seconds', '0.1', '--trial-reductions', '1')
PROXY = ('--proxy', 'a', '--accept-loss', 'root/a', '--key', '2', '--steps', '100', '--step-seconds', '0.01')


class Faulty(Node):
    def setUp(self) -> None:
        super().setUp()
        for version in 1, 2, 3:
            self.build(version, 'faulty.c')

    def on(self, *faults: str) -> None:
        for fault in faults:
            (self.home / fault).touch()

    def off(self, fault: str) -> None:
        (self.home / fault).unlink()

    def logs(self, text: str) -> None:
        self.soon(lambda: text in self.log())

    def record(self) -> str:
        return (self.home / 'app/record').read_text().removeprefix('engset-release 1\n')

    def upgraded(self, *options: str) -> None:
        self.start(*options)
        self.engset('upgrade', 'app', '2')

    def begin(self, server: str, what: str = 'work') -> None:
        """Returns when the server is in a callback that has no caller."""
        before = self.log().count('the work begins')
        self.ask(server, f'{{begin, {what}}}')
        self.soon(lambda: self.log().count('the work begins') > before)

    def answers(self, server: str, version: str) -> None:
        self.soon(lambda: self.ask(server, 'work') == version)

    def falls_back(self, cause: str) -> None:
        self.logs(f'version 2 is refused, and 1 runs again: {cause}')
        self.answers('a', '1')


class Hangs(Faulty):
    def hang_with_little_work_done(self, fault: str) -> None:
        self.on(fault)
        self.upgraded('--trial-seconds', '0.1', '--trial-reductions', '5000')
        self.begin('a')

    def test_timeouts_count_by_their_rate_beside_the_known_good_version(self) -> None:
        self.start()
        self.ask('b', '{time_out, 1000}')
        self.engset('upgrade', 'app', '2')
        self.ask('b', '{time_out, 6}')
        self.engset('promote', 'app', '2')
        self.engset('upgrade', 'app', '3')
        self.ask('b', '{time_out, 5000}')
        self.logs('version 3 is refused, and 2 runs again: it has timed out')
        self.assertRegex(self.log(), r'; last in a <\S+> \(lazy_server\)')

    def test_after_a_restart_there_is_no_rate_to_compare_the_timeouts_of_calls_with(self) -> None:
        self.start()
        self.upgrade_by_restart('app', '2')
        self.ask('b', '{time_out, 100}')
        self.engset('promote', 'app', '2')

    def test_a_version_is_promoted_only_when_its_callbacks_have_returned(self) -> None:
        self.hang_with_little_work_done('sleeps')
        self.ask('b', 'exercise')
        self.soon(lambda: re.search('stays on trial|is known good', self.log()))
        self.assertRegex(self.log(), r'stays on trial until a <[\d.]+> \(lazy_server\) returns')
        self.assertEqual(self.record(), 'good 1\n')
        self.off('sleeps')
        self.logs('version 2 is known good')

    def test_a_server_that_waits_while_another_node_calls_is_killed_at_the_fall_back(self) -> None:
        self.hang_with_little_work_done('sleeps')
        self.assertIn('killed', self.ask('a', 'work'))
        self.falls_back('it hangs')
        self.assertRegex(self.record(), r'refused 2 it hangs: a call waits behind a callback that has run for 5 s, in a <\S+> \(lazy_server\)')

    def test_so_is_a_server_that_never_yields(self) -> None:
        self.hang_with_little_work_done('spins')
        self.assertIn('killed', self.ask('a', 'work'))
        self.falls_back('it hangs')

    def test_a_server_that_cannot_be_ended_blocks_no_command_and_keeps_its_code(self) -> None:
        self.on('blocks')
        self.upgraded()
        self.begin('a')
        self.engset('rollback', 'app', '--kill', '--timeout', '0.1')
        self.logs('E0121')
        self.off('blocks')
        self.answers('a', '1')
        self.engset('upgrade', 'app', '3')
        self.logs('version 2 is retired')
        self.assertRegex(self.engset('purge', 'app', '2', '--kill', status=1), r'(?s)> could not be ended.*version 2 stays loaded.*--restart')

    def test_heartbeat_kills_end_the_trial_and_not_the_node(self) -> None:
        self.on('heartbeat', 'sleeps')
        self.upgraded()
        self.falls_back('a supervisor would have given up, after 0 crashes and 2 timeouts')

    def test_the_proxy_refuses_a_version_that_hangs_and_ends_its_process(self) -> None:
        self.on('sleeps')
        self.start()
        self.ask('b', 'load')
        self.assertRegex(self.engset('upgrade', 'app', '2', *PROXY, status=1), r'is refused.* not answered \d+ calls within')
        self.answers('a', '1')
        self.soon(lambda: not re.search(r'\n  2 .* [1-9] processes', self.engset('status', 'app')))


class Health(Faulty):
    def test_a_version_that_answers_errors_fails_its_trial_and_another_one_passes(self) -> None:
        self.on('health', 'errs')
        self.upgraded(*SHORT_TRIAL)
        self.falls_back('its health check has failed: the worker answers errors')
        self.off('errs')
        self.engset('upgrade', 'app', '3')
        self.logs('version 3 is known good')

    def test_a_check_that_crashes_fails(self) -> None:
        self.on('health-crashes')
        self.upgraded(*SHORT_TRIAL)
        self.falls_back('its health check has failed')

    def test_a_check_that_hangs_fails(self) -> None:
        self.on('health-hangs')
        self.upgraded(*SHORT_TRIAL)
        self.ask('a', 'work')
        self.logs('has failed: it has not returned within')
        self.assertEqual(self.record(), 'good 1\n')


class Pauses(Faulty):
    """Each test checks that a verdict does not come too early. A slow machine only delays it."""

    def pause(self, seconds: float) -> float:
        """Returns the time at which the node is about to go on."""
        assert self.node
        self.node.send_signal(signal.SIGSTOP)
        time.sleep(seconds)
        self.log_in_pause = self.log()
        now = time.monotonic()
        self.node.send_signal(signal.SIGCONT)
        return now

    def needs_active_time(self, seconds: float, began: float, text: str) -> None:
        self.pause(seconds)
        self.logs(text)
        if text not in self.log_in_pause:
            self.assertGreater(time.monotonic() - began, 2 * seconds - 0.5)

    def test_a_pause_passes_no_trial(self) -> None:
        self.start('--trial-seconds', '2', '--trial-reductions', '1')
        began = time.monotonic()
        self.engset('upgrade', 'app', '2')
        self.ask('b', 'exercise')
        self.needs_active_time(2, began, 'version 2 is known good')

    def test_a_pause_fails_no_health_check(self) -> None:
        self.on('health-hangs')
        self.start(*SHORT_TRIAL)
        began = time.monotonic()
        self.engset('upgrade', 'app', '2')
        self.needs_active_time(5, began, 'it has not returned within')

    def test_a_pause_is_no_hang(self) -> None:
        self.on('sleeps')
        self.upgraded('--trial-seconds', '0.1', '--trial-reductions', '5000')
        began = time.monotonic()
        self.begin('a')
        self.ask('a', 'work', timeout_ms=300)
        self.needs_active_time(5, began, 'it hangs')

    def test_calls_that_time_out_in_a_pause_do_not_count_against_the_version(self) -> None:
        self.upgraded()
        self.ask('b', 'callers')
        self.pause(4)
        self.soon(lambda: re.search(r'\n  2 .*\b5 processes', self.engset('status', 'app')) or 'refused' in self.log())
        self.engset('promote', 'app', '2')

    def test_a_child_gets_a_whole_heartbeat_after_a_pause(self) -> None:
        self.on('heartbeat', 'sleeps')
        self.upgraded()
        self.logs('hangs and is killed')
        self.logs('restarted')
        time.sleep(1.3)  # the child answers its first request, and not its second
        resumed = self.pause(2)
        self.soon(lambda: self.log().count('hangs and is killed') > 1)
        if self.log_in_pause.count('hangs and is killed') == 1:
            self.assertGreater(time.monotonic() - resumed, 1)


class Commands(Faulty):
    def test_kill_ends_more_processes_than_the_intensity_allows_and_spares_their_callers(self) -> None:
        self.on('sleeps')
        self.upgraded()
        self.assertEqual(self.ask('c', 'count'), '1')
        for server in 'a', 'b', 'held':
            self.begin(server)
        self.begin('c', 'relay')
        self.assertRegex(self.engset('rollback', 'app', '--kill', '--timeout', '2'), r'held <.*> \(held_server\) is busy in version 2: killed')
        for server in 'a', 'b', 'c', 'held':
            self.answers(server, '1')
        self.assertEqual(self.ask('c', 'count'), '2')

    def test_a_purge_ends_more_processes_than_the_intensity_allows(self) -> None:
        self.start()
        for server in 'abc':
            self.ask(server, 'helper')
        self.engset('upgrade', 'app', '2')
        self.engset('promote', 'app')
        self.assertIn('version 1 is unloaded', self.engset('purge', 'app', '--kill'))
        for server in 'abc':
            self.answers(server, '2')

    def test_the_directory_of_the_copies_is_made_again(self) -> None:
        self.env['TMPDIR'] = str(self.home)
        self.start()
        [directory] = self.home.glob('engset-modules.*')
        shutil.rmtree(directory)
        self.engset('upgrade', 'app', '2')
        self.assertEqual(len(list(self.home.glob('engset-modules.*/*app.so@2'))), 1)

    def test_a_plain_rollback_names_the_process_that_hangs_and_the_way_to_end_it(self) -> None:
        self.on('sleeps')
        self.upgraded()
        self.begin('a')
        self.assertRegex(self.engset('rollback', 'app'), r'(?s)a <\S+> \(lazy_server\) is busy in version 2\n.*rollback NODE 2 --kill')
        self.assertIn('killed', self.engset('rollback', 'app', '2', '--kill', '--timeout', '0.1'))
        self.answers('a', '1')

    def test_kill_ends_a_process_that_hangs_in_the_version_before(self) -> None:
        self.on('sleeps')
        self.upgraded()
        self.begin('a')
        self.engset('upgrade', 'app', '3')
        self.assertIn('is busy in version 2: killed', self.engset('rollback', 'app', '--kill', '--timeout', '0.5'))
        self.answers('a', '1')

    def test_a_change_goes_on_without_a_server_whose_client_does_not_read(self) -> None:
        skip = ('--skip-busy', '--timeout', '0.5')
        self.start()
        self.begin('held', 'flood')
        self.assertRegex(self.engset('upgrade', 'app', '2', '--timeout', '1', status=1), r'held <.*> \(held_server\): .*--skip-busy')
        self.assertIn('(held_server) is busy in version 1', self.engset('upgrade', 'app', '2', *skip))
        self.assertEqual(self.ask('a', 'work'), '2')
        self.assertIn('--skip-busy', self.engset('rollback', 'app', '--timeout', '0.01', status=1))
        self.engset('rollback', 'app', *skip)
        self.engset('upgrade', 'app', '3', *skip)
        self.on('client-reads')
        self.ask('a', 'drain')
        self.assertEqual((self.ask('held', 'work'), self.ask('held', 'count')), ('3', '101'))
        self.assertIn('give one of them', self.engset('rollback', 'app', '--kill', *skip, status=1))
        self.assertIn('leave out', self.engset('upgrade', 'app', '1', '--restart', *skip, status=1))

    def test_a_rollback_that_names_its_version_goes_back_once(self) -> None:
        self.upgraded()
        self.engset('promote', 'app')
        self.engset('upgrade', 'app', '3')
        self.assertIn('version 2 runs', self.engset('rollback', 'app', '3'))
        self.assertIn('version 3 does not run', self.engset('rollback', 'app', '3'))
        self.assertEqual(self.ask('a', 'work'), '2')

    def test_a_good_version_is_left_in_the_node_and_in_the_record_or_in_neither(self) -> None:
        self.upgraded()
        self.engset('promote', 'app')
        self.on('change-fails')
        self.engset('rollback', 'app', status=1)
        self.assertEqual(self.record(), 'good 1\ngood 2\n')
        self.off('change-fails')
        self.off('app/record')
        (self.home / 'app/record').mkdir()
        self.assertIn('the record cannot be written', self.engset('rollback', 'app', status=1))
        self.assertEqual(self.ask('a', 'work'), '2')
        self.engset('upgrade', 'app', '1')

    def test_the_node_follows_the_link_of_its_folder(self) -> None:
        link = self.home / 'app'
        shutil.copytree(link, self.home / 'second')
        shutil.rmtree(link / '2')
        (self.home / 'first').mkdir()
        link.rename(self.home / 'first/app')
        link.symlink_to('first/app')
        self.start()
        link.unlink()
        link.symlink_to('second')
        self.engset('upgrade', 'app', '2')
        self.engset('promote', 'app')
        self.assertEqual(self.record(), 'good 1\ngood 2\n')
        self.upgrade_by_restart('app', '3')
        self.assertEqual(self.ask('a', 'work'), '3')


class Starts(Faulty):
    GOOD = 'good 1\ngood 2\ngood 3\n'

    def setUp(self) -> None:
        super().setUp()
        (self.home / 'app/record').write_text('engset-release 1\n' + self.GOOD)

    def test_versions_that_have_never_started_are_refused_if_an_older_one_starts(self) -> None:
        self.on('init-crashes')
        self.start()
        self.soon(lambda: re.fullmatch('good 1\nrefused 3 its start has failed.*\nrefused 2 .*\n', self.record()))
        self.assertEqual(self.ask('a', 'work'), '1')
        self.engset('upgrade', 'app', '3', '--again')
        self.assertEqual(self.ask('a', 'work'), '3')

    def test_a_database_that_is_away_refuses_no_version(self) -> None:
        self.on('database-away')
        for _ in range(4):
            self.assertIn('starts in version 1', self.engset('run', 'app', status=1))
        self.assertEqual(self.record(), self.GOOD)

    def test_a_wrong_setting_tries_no_older_version(self) -> None:
        self.assertNotIn('starts in version 2', self.engset('run', 'app', '--set', 'app.key={', status=1))

    def test_a_damaged_file_of_starts_is_reported(self) -> None:
        (self.home / 'app/starts').write_text('engset-starts 1\n3\n')
        self.start()
        self.assertIn('starts: line 2 is', self.log())

    def test_a_version_that_has_started_once_stays(self) -> None:
        starts = self.home / 'app/starts'
        sample = 'engset-starts 1\n0.9 builtin\n'
        starts.write_text(sample)
        self.start()
        self.soon(lambda: starts.read_text() != sample)
        self.assertRegex(starts.read_text(), r'\Aengset-starts 1\n3 [0-9a-f]{64}\n0.9 builtin\n\Z')
        self.kill()
        self.on('init-fails')
        text = starts.read_text()
        for saved in text, '\ufeff' + text, text.replace('\n', '\r\n'), text.replace('\n', ' \t\n\n'), text.replace('\n3 ', '\n 3\t '), text.split('\n0.9')[0]:
            starts.write_bytes(saved.encode())
            self.assertNotIn('starts in version 2', self.engset('run', 'app', status=1))
        self.assertEqual(self.record(), self.GOOD)


if __name__ == '__main__':
    main()
