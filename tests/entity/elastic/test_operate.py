#!/usr/bin/env python3
"""test_operate.py BUILD - what the commands show of elastic members, and `engset upgrade --all` while they come and go."""
import json
import pathlib
import re
import sys

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(TESTS / 'support'), str(TESTS / 'upgrade')]
import lease
import os_process
import postgres
import runner
from release_cluster import Cluster
from release_node import PATIENCE_S, main


class Elastic(Cluster):
    def begin_elastic(self, names, *options):
        self.database = self.enterContext(postgres.Server())
        self.begin('--set', 'app.nodes=elastic', '--set', f'app.database=<<"{self.database.uri}">>', *options, names=names)
        for name in names:
            self.engset('services', name, '--wait')

    def await_text(self, pattern, *arguments):
        self.soon(lambda: re.search(pattern, self.engset(*arguments, status=None)))


class Operate(Elastic):
    @lease.must_last
    def test_the_commands_show_the_members_their_shares_and_an_eviction(self):
        self.build(1, 'member.c', '-DSHARDS=6')
        self.begin_elastic('abc')
        doctor = 'doctor', str(self.nodes['a'].pid), '--for', '500ms'
        self.await_text(r'(?s)carts +running +3/3 .* a@\S+ \(2\), b@\S+ \(2\), c@\S+ \(2\)\n.*carts: elastic, with 3 members', 'services', 'a')
        self.await_text('Nothing is wrong', *doctor)
        self.engset('drain', 'b')
        self.await_text('carts: b@127.0.0.1 is drained', 'services', 'a')
        self.nodes['c'].kill()
        self.await_text(r'carts: c@127.0.0.1 was evicted .* ago', 'services', 'a')
        self.await_text(r'(?s)The service carts is at risk.*c@127.0.0.1\s+was\s+evicted', *doctor)
        self.engset('services', 'b', '--wait')
        metrics = self.engset('metrics', 'a')
        for line in 'members{service="carts"} 2', 'evictions_total{service="carts"} 1', 'held_shards{service="carts"} 6':
            self.assertIn(f'engset_service_{line}\n', metrics)
        carts = json.loads(self.engset('services', 'a', '--json'))['services'][0]
        self.assertEqual([(node['state'], node['shards']) for node in carts['nodes']], [('active', 6), ('drained', 0)])
        self.assertEqual([node['name'] for node in carts['evicted']], ['c@127.0.0.1'])

    def test_the_log_and_the_doctor_name_both_applications_on_one_database(self):
        self.build(1, 'member.c', '-DSHARDS=6')
        self.begin_elastic('a')
        self.build(1, str(TESTS / 'entity/elastic/renamed.c'))
        self.run_release('app', '--name', 'b', '--set', f'renamed.database=<<"{self.database.uri}">>')
        text = 'b@127.0.0.1 belongs to the application renamed, and this one to app'
        self.soon(lambda: re.search(f'WRN .*service carts: the member {text}', self.log()))
        self.await_text(text.replace(' ', r'\s+'), 'doctor', str(self.nodes['a'].pid), '--for', '500ms')
        self.await_text(r'carts +running +2/2 .* a@\S+ \(3\), b@\S+ \(3\)', 'services', 'a')

    def test_entities_without_a_stored_state_change_their_shards_as_the_manual_says(self):
        self.build(1, 'member.c', '-DSHARDS=6')
        self.begin_elastic('a')
        self.end('a')
        self.build(1, 'member.c', '-DSHARDS=8')
        refusal = self.engset('run', 'app', '--version', '1', '--name', 'b', *self.options, status=1)
        self.assertIn('its members have 6 shards, not 8: set .shards = 6, or see docs/clusters/services.md', refusal)
        section = (TESTS.parent / 'docs/clusters/services.md').read_text().split('\n## Change the number of shards\n')[1]
        env = {**self.env, 'DATABASE': self.database.uri, 'SERVICE': 'carts', 'PATH': f'{self.database.programs}:{self.env["PATH"]}'}
        self.assertIn('DELETE 1', os_process.output('sh', '-euc', re.search(r'```sh\n(.*?)```', section, re.S)[1], env=env))
        self.launch('c')
        self.await_text(r'carts +running .* c@\S+ \(8\)', 'services', 'c')


class Rollout(Elastic):
    def upgrade_until(self, name):
        """Returns the command, which waits for the change of that node."""
        (self.home / name / 'change_hangs').touch()
        command = self.background(self.ENGSET, 'upgrade', 'a', '2', '--all', '--timeout', str(PATIENCE_S))
        self.soon((self.home / name / 'changing').exists)
        return command

    def resume(self, name, command):
        (self.home / name / 'change_hangs').unlink()
        return command.communicate(timeout=2 * PATIENCE_S)[0]

    def setUp(self):
        super().setUp()
        for version in 1, 2:
            self.build(version, 'member.c')

    @lease.must_last
    def test_one_leaves_and_one_joins_and_promotion_waits_for_the_joiner(self):
        self.begin_elastic('abcd', '--trial-seconds', 'never')
        command = self.upgrade_until('b')
        self.end('c')
        self.launch('e')
        self.engset('services', 'e', '--wait')
        printed = self.resume('b', command)
        self.assertEqual(command.returncode, 0, printed)
        self.assertIn('c@127.0.0.1 has left the cluster', printed)
        self.assertIn('e@127.0.0.1 does not run it', self.engset('promote', 'a', status=1))
        self.engset('upgrade', 'a', '2', '--all')
        self.engset('promote', 'a', '--all')

    def assert_death_takes_the_others_back(self, client):
        """The node b dies after its change. The command names a first, and c is a member."""
        self.begin_elastic('abc'.replace(client, ''), '--trial-seconds', 'never')
        self.options = '--set', 'app.nodes=elastic_client', '--peer', 'c@127.0.0.1', '--trial-seconds', 'never'
        self.launch(client)
        self.engset('services', client, '--wait')
        command = self.upgrade_until('c')
        self.nodes['b'].kill()
        printed = self.resume('c', command)
        self.assertEqual(command.returncode, 1, printed)
        self.assertIn('a@127.0.0.1 runs version 1', printed)

    def test_a_member_that_dies_behind_a_client_takes_the_others_back(self):
        self.assert_death_takes_the_others_back(client='a')

    def test_a_client_that_dies_takes_the_others_back(self):
        self.assert_death_takes_the_others_back(client='b')


if __name__ == '__main__':
    if not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    main()
