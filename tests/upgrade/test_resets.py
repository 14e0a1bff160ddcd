#!/usr/bin/env python3
"""test_resets.py BUILD [TEST...] - a device that nobody watches: resets, a clock that is behind, a lost record, and outages."""
import os
import pathlib
import shutil
import signal

from release_node import Node, compiled, main

GOOD = 'good 1\ngood 2\n'


class Device(Node):
    """faulty.c describes the faults. Version 1 has none."""

    def setUp(self):
        super().setUp()
        for version in 1, 2, 3:
            self.build(version, 'faulty.c')
        self.put_file('record', 'engset-release 1\n' + GOOD)

    def put_file(self, name, text):
        (self.home / 'app' / name).write_text(text)

    def file(self, name):
        path = self.home / 'app' / name
        return path.read_text().partition('\n')[2] if path.exists() else ''

    def on(self, fault):
        (self.home / fault).touch()

    def off(self, fault):
        (self.home / fault).unlink()

    def boot(self, *arguments, **options):
        """Resets the device, and returns the version that starts."""
        self.kill()
        self.start(*arguments, **options)
        return int(self.log().partition('starts in version ')[2].split()[0])

    def up(self, *arguments, **options):
        """Likewise, when the start has completed."""
        version = self.boot(*arguments, **options)
        self.soon(lambda: f'\n{version} ' in '\n' + self.file('starts'))
        self.engset('status', 'app')  # the handler has finished its notes
        return version

    def stop(self, number=signal.SIGTERM):
        self.node.send_signal(number)
        self.node.wait()

    def kill_during_stop(self, line):
        """As `docker stop` does if the stop takes too long. The node must drop the line of `attempts` before that."""
        self.assertIn(line, self.file('attempts'))
        self.node.terminate()
        self.soon(lambda: line not in self.file('attempts'))
        self.engset('status', 'app')  # the stop has not ended
        self.kill()


class Starts(Device):
    def test_after_three_starts_that_hang_the_versions_alternate_and_none_is_refused(self):
        self.on('init-hangs')
        self.assertEqual([self.boot() for _ in range(3)] + [self.up()], [2, 2, 2, 1])
        self.assertRegex(self.engset('status', 'app'), 'warning: version 2 has never completed a start.*version 1 runs')
        self.assertEqual([self.boot(), self.up()], [2, 1])
        self.assertEqual(self.file('record'), GOOD)
        self.off('init-hangs')
        self.assertEqual(self.up(), 2)
        self.assertNotIn('never completed', self.engset('status', 'app'))
        self.assertNotIn('start 2', self.file('attempts'))
        self.on('init-hangs')
        self.assertEqual({self.boot() for _ in range(5)}, {2})

    def test_doctor_fails_until_the_operator_has_chosen_a_version(self):
        for remedy in ('upgrade', 'app', 2), ('promote', 'app'):
            self.put_file('record', 'engset-release 1\n' + GOOD)
            self.put_file('attempts', 'engset-attempts 1\nstart 2 3\n')
            self.assertEqual(self.up(), 1)
            self.assertRegex(self.engset('doctor', 'app', status=1), r'version 2 has never\s+completed')
            self.engset(*remedy)
            self.engset('doctor', 'app')

    def test_two_versions_that_hang_lead_to_the_third(self):
        self.put_file('record', f'engset-release 1\n{GOOD}good 3\n')
        self.on('init-hangs')
        self.assertEqual([self.boot() for _ in range(10)], [3, 3, 3, 2, 3, 2, 3, 2, 3, 1])

    def test_a_failure_of_the_older_version_does_not_lead_back_to_the_one_that_hangs(self):
        self.put_file('record', f'engset-release 1\n{GOOD}good 3\n')
        self.put_file('attempts', 'engset-attempts 1\nstart 3 3\n')
        self.on('init-fails')
        self.boot()
        self.soon(lambda: 'starts in version 1' in self.log())
        self.assertNotIn('starts in version 3', self.log())

    def test_without_an_older_version_on_disk_the_newer_one_starts(self):
        self.put_file('attempts', 'engset-attempts 1\nstart 2 3\n')
        (self.home / 'app/1/app.so').unlink(missing_ok=True)
        (self.home / 'app/1/SHA256SUMS').unlink()
        self.assertEqual(self.up(), 2)
        self.assertNotIn('never completed', self.engset('status', 'app'))

    def test_starts_that_hang_refuse_no_version_that_the_record_has_dropped(self):
        self.put_file('attempts', 'engset-attempts 1\nstart 3 4\n')
        self.up()
        self.assertEqual(self.file('record'), GOOD)

    def test_a_start_that_is_stopped_or_fails_does_not_count(self):
        self.on('init-hangs')
        for _ in range(4):
            self.assertEqual(self.boot(), 2)
            self.soon(lambda: 'init hangs' in self.log())
            self.stop()
        self.off('init-hangs')
        self.on('database-away')
        self.engset('run', 'app', status=1)
        self.assertNotIn('start', self.file('attempts'))

    def test_nor_does_one_whose_stop_is_killed(self):
        self.on('init-hangs')
        self.on('stop-hangs')
        self.boot()
        self.soon(lambda: 'init hangs' in self.log())
        self.kill_during_stop('start 2')

    def test_a_file_that_cannot_be_written_prevents_no_start(self):
        (self.home / 'app/attempts').mkdir()
        self.assertEqual(self.up(), 2)
        self.engset('upgrade', 'app', 3)
        self.assertEqual(self.log().count('attempts cannot be written'), 1)

    def test_a_start_removes_its_temporary_files_and_no_others(self):
        own = {f'{name}.97d86b31.tmp' for name in ('record', 'record.empty', 'starts', 'trial', 'attempts')}
        others = {'record.tmp', 'record.97d86b3.tmp', 'record.97d86b31.tmp~', 'record-97d86b31.tmp', 'notes.97d86b31.tmp'}
        for name in own | others:
            self.put_file(name, '')
        self.up()
        self.assertEqual({path.name for path in (self.home / 'app').glob('*tmp*')}, others)

    def test_an_empty_record_is_set_aside_for_the_newest_version_that_has_started(self):
        for bytes_ in '', '\n', '\0' * 40:
            self.put_file('record', bytes_)
            self.put_file('starts', 'engset-starts 1\ngone builtin\n2 x\n3 x\n')
            self.assertEqual(self.boot(), 2)
            self.soon(lambda: self.file('record') == 'good 2\n')
            self.assertIn('record is empty', self.log())
            self.assertEqual((self.home / 'app/record.empty').read_text(), bytes_)

    def test_without_a_completed_start_it_counts_as_missing(self):
        self.put_file('record', '')
        self.assertIn('no record of a good one', self.engset('run', 'app', status=1))
        self.assertEqual(self.up(), 1)

    def test_a_record_of_a_later_format_is_left_alone(self):
        self.put_file('record', 'engset-release 2\nx\n')
        self.assertIn('later version', self.engset('run', 'app', status=1))
        self.assertEqual(self.file('record'), 'x\n')


class Trials(Device):
    def try_version_3(self, *options):
        self.assertEqual(self.up(), 2)
        self.engset('upgrade', 'app', 3, *options)

    def test_three_trials_that_are_killed_refuse_the_version(self):
        for _ in range(3):
            self.try_version_3()
        self.up()
        self.assertRegex(self.file('record'), f'{GOOD}refused 3 .*three trials in a row; the cause is unknown\n')
        self.try_version_3('--again')
        self.try_version_3()

    def test_a_clean_stop_breaks_the_row(self):
        for number in range(5):
            self.try_version_3()
            if number == 2:
                self.stop()
        self.up()
        self.assertEqual(self.file('record'), GOOD)

    def test_so_does_a_stop_that_is_killed(self):
        self.put_file('attempts', 'engset-attempts 1\ntrial 3 2\n')
        self.try_version_3()
        self.on('stop-hangs')
        self.kill_during_stop('trial 3')
        self.up()
        self.assertEqual(self.file('record'), GOOD)

    def test_the_trial_of_a_restart_counts_too(self):
        self.put_file('attempts', 'engset-attempts 1\ntrial 3 2\n')
        self.up()
        successor = self.upgrade_by_restart('app', 3)
        self.node.wait()
        self.assertIn('trial 3 3', self.file('attempts'))
        os.kill(successor, signal.SIGKILL)
        os.waitid(os.P_PID, successor, os.WEXITED | os.WNOWAIT)
        self.up()
        self.assertIn('refused 3', self.file('record'))

    def test_a_restart_that_fails_does_not(self):
        self.up()
        self.on('init-hangs')
        command = self.background(self.ENGSET, 'upgrade', 'app', 3, '--restart')
        self.soon(lambda: 'init hangs' in self.log())
        children = pathlib.Path(f'/proc/{self.node.pid}/task').glob('*/children')
        pids = {int(pid) for file in children for pid in file.read_text().split()}
        [successor] = (pid for pid in pids if b'ES_SUCCESSOR=' in pathlib.Path(f'/proc/{pid}/environ').read_bytes())
        os.kill(successor, signal.SIGKILL)  # as the node does after 30 s
        command.communicate()
        self.soon(lambda: 'trial' not in self.file('attempts'))


class Clock(Device):
    def crash(self, stop=signal.SIGABRT):
        """Returns the version that has run. The crash lies in the future of the next boot."""
        version = self.up()
        self.stop(stop)
        crashes = self.home / 'app/crashes'
        crashes.write_text(''.join(line.replace(' 1', ' 4').replace(' 2', ' 4') for line in crashes.read_text().splitlines(True)))
        return version

    def test_three_short_runs_that_crash_refuse_the_version_but_a_power_cut_counts_for_nothing(self):
        self.assertEqual([self.crash(), self.crash(signal.SIGKILL), self.crash(), self.crash(), self.up()], [2, 2, 2, 2, 1])
        self.assertIn('refused 2 the node has crashed with it in three runs in a row', self.file('record'))
        self.assertNotIn('run 2', self.file('attempts'))

    def test_a_clean_stop_clears_the_count(self):
        self.assertEqual({self.crash(), self.crash(), self.crash(signal.SIGTERM), self.crash(), self.crash(), self.crash()}, {2})
        self.assertEqual(self.up(), 1)

    def test_so_does_a_long_run_whose_own_crash_does_not_count(self):
        self.crash()
        self.crash()
        self.up(env={**self.env, 'LD_PRELOAD': compiled('late_clock.c', '-shared', '-fPIC')})
        self.assertIn('run 2', self.file('attempts'))
        self.on('later')
        self.soon(lambda: self.engset('status', 'app', status=None) and 'run 2' not in self.file('attempts'))
        self.kill()
        with open(self.home / 'app/crashes', 'a', encoding='ascii') as crashes:
            crashes.write('\n2 4000000000\n')
        self.assertEqual([self.crash(), self.crash(), self.crash(), self.up()], [2, 2, 2, 1])


class Outages(Device):
    """Versions 2 and 3 have the same faults."""

    def is_withdrawn_after(self, cause):
        self.soon(lambda: 'the refusal of version 3 is withdrawn' in self.log())
        self.assertIn(f'version 3 is refused, and 2 runs again: {cause}', self.log())
        self.assertEqual(self.file('record'), GOOD)
        self.assertIn('withdrawal 3 1\n', self.file('attempts'))

    def test_a_health_check_that_fails_in_both(self):
        self.up('--trial-seconds', '0.1', '--trial-reductions', 10**9)
        self.on('health-crashes')
        self.engset('upgrade', 'app', 3)
        self.is_withdrawn_after('its health check has failed')
        self.assertIn('note: the refusal of version 3 is withdrawn', self.engset('status', 'app'))
        self.off('health-crashes')
        self.engset('upgrade', 'app', 3)
        self.assertNotIn('withdrawn', self.engset('status', 'app'))

    def test_a_restart_of_the_node_allows_no_third_withdrawal(self):
        self.put_file('attempts', 'engset-attempts 1\nwithdrawal 3 2\n')
        self.up('--trial-seconds', '0.1', '--trial-reductions', 10**9)
        self.on('health-crashes')
        self.engset('upgrade', 'app', 3)
        self.soon(lambda: 'refused 3' in self.file('record'))
        self.engset('status', 'app')  # a control would have begun its first check
        self.engset('status', 'app')
        self.assertNotIn('health check of version 2', self.log())

    def test_a_callback_that_hangs_in_both(self):
        self.up('--trial-seconds', '0.1', '--trial-reductions', 10**9)
        self.engset('upgrade', 'app', 3)
        self.on('sleeps')
        for sign in 'is being restarted', 'is withdrawn':
            self.soon(lambda: self.ask('b', '{begin, work}').isdigit())
            self.background(compiled('ask.c', package='engset'), 'app@127.0.0.1', 'b', 'work', 100000)
            self.soon(lambda sign=sign: sign in self.log())
        self.is_withdrawn_after('it hangs')

    def test_a_supervisor_that_gives_up_in_both_waits_for_the_withdrawal(self):
        self.on('heartbeat')
        self.up()
        self.engset('upgrade', 'app', 3)
        self.on('work-crashes')
        self.assertEqual(self.node.wait(), 1)
        self.is_withdrawn_after('a supervisor would have given up')

    def test_one_that_gives_up_over_another_kind_of_crash_withdraws_nothing(self):
        self.on('heartbeat')
        self.up()
        self.engset('upgrade', 'app', 3)
        self.on('beat-crashes')  # only in version 2
        self.on('work-crashes')
        self.assertEqual(self.node.wait(), 1)
        self.assertIn('refused 3 a supervisor would have given up', self.file('record'))

    def test_it_also_waits_in_the_control_for_another_rule(self):
        for version in 2, 3:
            shutil.rmtree(self.home / f'app/{version}')
            self.build(version, 'faulty.c', '-DINTENSITY=4')
        self.on('heartbeat')
        self.up()
        self.engset('upgrade', 'app', 3)
        self.on('work-crashes')
        self.assertEqual(self.node.wait(), 1)
        self.is_withdrawn_after('it has crashed')


if __name__ == '__main__':
    main()
