#!/usr/bin/env python3
"""test_rollout.py BUILD - the option --all on three real nodes."""
import contextlib
import os
import re
import shutil
import signal

from release_cluster import LISTED, Cluster
from release_node import PATIENCE_S, main

UPGRADE = 'upgrade', 'a', '2', '--all'
SHORT_TRIAL = '--trial-seconds', '0.001', '--trial-reductions', '1'


class Rollout(Cluster):
    def setUp(self):
        super().setUp()
        for version in 1, 2, 3:
            self.build(version, 'member.c')

    def versions(self, names='abc'):
        """Returns CURRENT/GOOD of each node."""
        found = (re.search(r'running version (\d).*known good version is (\d)', self.engset('status', name)) for name in names)
        return ' '.join(f'{one[1]}/{one[2]}' if one else 'busy' for one in found)

    def upgrade_until(self, name):
        """Returns the command, which waits for the change of that node."""
        (self.home / name / 'change_hangs').touch()
        command = self.background(self.ENGSET, *UPGRADE, '--timeout', str(PATIENCE_S))
        self.soon((self.home / name / 'changing').exists)
        return command

    def failure_of(self, command):
        printed = command.communicate(timeout=PATIENCE_S)[0]
        self.assertEqual(command.returncode, 1, printed)
        return printed

    def restart(self, version, status):
        def end(pid):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.addCleanup(lambda: [end(int(pid)) for pid in set(re.findall(r'runs in the OS process (\d+)', self.log()))])
        return self.engset('upgrade', 'a', version, '--all', '--restart', status=status)

    def test_all_are_checked_changed_promoted_and_rolled_back(self):
        self.begin(*LISTED)
        self.assertEqual(self.engset(*UPGRADE, '--dry-run').count('dry run:'), 3)
        self.assertEqual(self.versions(), '1/1 1/1 1/1')
        printed = self.engset('upgrade', 'b', '2', '--all')
        self.assertEqual(''.join(re.findall(r'^(.)@\S+ (?:dry run|version 2 runs)', printed, re.M)), 'bacbac')
        self.assertEqual(self.versions(), '2/1 2/1 2/1')
        self.assertIn('c@127.0.0.1 runs version 2, on trial', self.engset('status', 'a', '--all'))
        self.engset('promote', 'a', '--all')
        self.assertEqual(self.versions(), '2/2 2/2 2/2')
        self.engset('rollback', 'a', '--all', status=2)
        self.engset('rollback', 'a', '2', '--all')
        self.assertEqual(self.versions(), '1/1 1/1 1/1')

    def test_a_reload_resumes_but_does_not_pass_over_a_node_whose_files_differ(self):
        config = self.home / 'config'
        config.write_text('#{app => #{key => 1}}')
        self.begin(*LISTED, '--config', config)
        config.write_text('#{app => #{key => 2}}')
        self.assertIn('the files differ from its settings', self.engset('upgrade', 'a', '1', '--all', '--reload-config', status=1))
        self.engset('upgrade', 'b', '2', '--reload-config')
        self.assertRegex(self.engset(*UPGRADE, '--reload-config'), r'b@\S+ version 2 runs already')
        self.assertEqual(self.versions(), '2/1 2/1 2/1')
        config.write_text('#{app => ')
        self.assertIn('line 1', self.engset(*UPGRADE, '--reload-config', status=1))
        self.engset(*UPGRADE)

    def test_no_node_changes_if_the_last_one_fails_its_check_or_is_down(self):
        self.begin(*LISTED)
        (self.home / 'c/check_fails').touch()
        self.assertIn('no node was changed\nerror: c@127.0.0.1 has failed', self.engset(*UPGRADE, status=1))
        shutil.rmtree(self.home / 'c/app/3')
        self.assertIn('no node was changed', self.restart('3', status=1))
        self.end('c')
        self.assertIn('c@127.0.0.1 does not answer, and was not changed', self.engset(*UPGRADE, status=1))
        self.assertNotRegex(self.log(), 'version [23] runs')

    def test_all_go_back_to_what_they_ran_if_one_fails(self):
        self.begin(*LISTED)
        self.engset('upgrade', 'b', '3')
        (self.home / 'c/change_fails').touch()
        self.assertIn('each node that was changed is back', self.engset(*UPGRADE, status=1))
        self.assertEqual(self.versions(), '1/1 3/1 1/1')
        (self.home / 'c/change_fails').unlink()
        self.assertIn('no node was changed\nerror: a@127.0.0.1 refuses version 2', self.engset('upgrade', 'c', '2', '--all', status=1))
        self.engset(*UPGRADE, '--again')
        self.assertEqual(self.versions(), '2/1 2/1 2/1')

    def test_all_go_back_if_an_earlier_node_has_left_the_version(self):
        self.begin(*LISTED)
        command = self.upgrade_until('c')
        self.engset('rollback', 'a')
        (self.home / 'c/change_hangs').unlink()
        self.assertIn('a@127.0.0.1 has gone back to version 1', self.failure_of(command))
        self.assertEqual(self.versions(), '1/1 1/1 1/1')

    def test_a_lost_node_is_named_and_the_others_go_back(self):
        self.begin(*LISTED)
        command = self.upgrade_until('b')
        self.end('b')
        self.assertIn('  a@127.0.0.1 runs version 1, known good\n'
                      '  b@127.0.0.1 is lost: it may run version 1 or 2; its known good version, in which it starts, was 1\n'
                      '  c@127.0.0.1 runs version 1, known good\n', self.failure_of(command))
        self.launch('b')
        self.assertEqual(self.versions(), '1/1 1/1 1/1')

    def test_after_an_interruption_no_node_promotes_until_all_run_the_version(self):
        self.begin(*LISTED, *SHORT_TRIAL)
        command = self.upgrade_until('b')
        command.terminate()
        self.assertIn('  a@127.0.0.1 runs version 2, on trial; its known good version is 1\n'
                      '  b@127.0.0.1 runs version 1, known good; under way: upgrade 2\n'
                      '  c@127.0.0.1 runs version 1, known good\n', self.failure_of(command))
        (self.home / 'b/change_hangs').unlink()
        self.soon(lambda: self.log().count('stays on trial until all nodes run it') == 2)
        self.assertIn('c@127.0.0.1 does not run it', self.engset('promote', 'a', status=1))
        self.engset('promote', 'a', '--all', status=1)
        self.assertEqual(self.versions(), '2/1 2/1 1/1')
        self.engset(*UPGRADE)
        self.soon(lambda: self.log().count('version 2 is known good') == 3)

    def test_a_restart_is_taken_back_by_a_restart(self):
        self.begin(*LISTED)
        self.build(2, 'member.c', '-DOTHER')
        shutil.copytree(self.home / 'app/2', self.home / 'b/app/2', dirs_exist_ok=True)
        self.assertIn('a@127.0.0.1: version 1 runs in the OS process', self.restart('2', status=1))
        self.assertEqual(self.versions(), '1/1 1/1 1/1')

    def test_the_successor_of_a_restart_waits_for_the_other_nodes(self):
        self.begin(*LISTED)
        self.restart('2', status=0)
        self.assertEqual(self.versions(), '2/1 2/1 2/1')
        self.engset('rollback', 'c')
        self.assertIn('c@127.0.0.1 does not run it', self.engset('promote', 'a', status=1))
        self.engset('promote', 'a', '--unchecked')

    def test_another_number_of_shards_fails_the_check(self):
        for version, shards in (1, 6), (2, 7), (3, 6):
            self.build(version, 'member.c', f'-DSHARDS={shards}')
        self.begin(*LISTED)
        self.assertRegex(self.engset(*UPGRADE, status=1), '(?s)service carts: .*shards.*no node was changed')
        self.engset('upgrade', 'a', '3', '--all')

    def test_a_node_with_another_application_is_left_out(self):
        self.begin(*LISTED, names='ab')
        self.build(1, 'member.c', '-DOTHER')
        self.start('--name', 'c')
        self.assertIn('c@127.0.0.1 is left out', self.engset(*UPGRADE))
        self.engset('promote', 'a', '--all')
        self.assertEqual(self.versions(), '2/2 2/2 1/1')


if __name__ == '__main__':
    main()
