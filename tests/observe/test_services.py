#!/usr/bin/env python3
"""test_services.py BUILD - `engset services`, `drain`, `doctor` and `metrics` on real nodes with services."""
import json
import pathlib
import re
import sys

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / 'support'), str(TESTS / 'upgrade')]
import lease
from release_cluster import LISTED, Cluster
from release_node import PATIENCE_S, main

REFERENCE = TESTS.parent / 'docs/operations/commands.md'


class Services(Cluster):
    def services(self, *arguments):
        return {service['name']: service for service in json.loads(self.engset(*arguments, '--json'))['services']}

    def await_text(self, pattern, *arguments):
        self.soon(lambda: re.search(pattern, self.engset(*arguments, status=None)))

    def await_finding(self, name, pattern):
        self.await_text(pattern, 'doctor', str(self.nodes[name].pid), '--for', '500ms')

    @lease.must_last
    def test_a_node_is_drained_and_votes_again_after_its_restart(self):
        self.build(1, 'member.c', '-DSHARDS=6')
        self.begin(*LISTED, names='cab')
        self.await_text(r'carts +running +3/3 .* a@\S+ \(2\), b@\S+ \(2\), c@\S+ \(2\)\nshop +running +3/3 .* a@127.0.0.1\n', 'services', 'a')
        self.await_finding('a', 'Nothing is wrong')
        self.await_text(r'(?s)== a@.*Nothing.*== b@.*Nothing.*== c@.*Nothing.*3 nodes: 0 with findings, 0 not examined',
                        'doctor', str(self.nodes['a'].pid), '--all', '--for', '500ms')
        examined = json.loads(self.engset('doctor', 'b', '--all', '--for', '500ms', '--skip', 'lock', '--json', status=None))['nodes']
        self.assertEqual([(node['node'][0], node['skipped']) for node in examined], [(name, ['lock']) for name in 'bac'])
        for service in self.services('drain', 'a').values():
            self.assertEqual((service['held'], service['is_drained'], service['state']), (0, True, 'running'))
            self.assertEqual(sum(node['shards'] for node in service['nodes'][1:]), service['shards'])
        metrics = self.engset('metrics', 'a')
        self.assertIn('engset_service_drained{service="shop"} 1\n', metrics)
        self.assertIn('engset_service_shards{service="carts"} 6\n', metrics)
        self.assertRegex(metrics, r'engset_service_moves_total\{service="shop"\} [1-9]')
        self.assertNotIn('drained', self.engset('drain', 'a', '--undo'))
        self.await_text(r'shop +running .* a@127.0.0.1\n', 'services', 'a')

        self.end('b')
        self.engset('services', 'b', '--wait', '--timeout', '300ms', status=1)
        waiting = self.background(self.ENGSET, 'services', 'b', '--wait', '--json')
        self.launch('b')
        services = json.loads(waiting.communicate(timeout=2 * PATIENCE_S)[0])['services']
        self.assertEqual([(service['is_voter'], service['state']) for service in services], [(True, 'running')] * 2)

    def test_the_doctor_names_missing_votes_and_a_missing_holder(self):
        self.build(1, 'member.c')
        self.begin(*LISTED, names='ab')
        self.engset('services', 'a', '--wait')
        self.await_finding('a', r'shop is at risk\. It has no reserve of votes: 2 of 3, and it needs 2\. No vote comes from c@127.0.0.1\.')
        self.end('b')
        self.await_finding('a', 'shop is not available. It has had no holder for .* no majority of votes')
        self.await_text(r'engset_service_running\{service="shop"\} 0\n', 'metrics', 'a')
        self.await_text('after .*: the service shop has no holder', 'services', 'a', '--wait', '--timeout', '1')
        self.assertIn('shop stays as it was', self.engset('drain', 'a', status=1))

    @lease.must_last
    def test_an_unlisted_node_reports_whether_the_service_runs(self):
        self.build(1, 'member.c')
        self.begin(*LISTED, '--peer', 'a@127.0.0.1', names='abd')
        self.engset('services', 'd', '--wait')
        self.await_text(r'shop +running .* [ab]@127.0.0.1\n', 'services', 'd')
        self.await_text(r'engset_service_running\{service="shop"\} 1\n', 'metrics', 'd')
        self.await_text(r'engset_service_problem\{service="shop"\} 0\n', 'metrics', 'd')
        self.await_finding('d', 'Nothing is wrong')
        self.end('b')
        self.await_finding('d', 'shop is not available. .* d@127.0.0.1 is not one of its nodes')

    @lease.must_last
    def test_a_drain_waits_for_a_copy_that_hangs_in_its_init(self):
        self.build(1, 'member.c')
        self.begin(*LISTED, names='ab')
        self.await_text(r'shop +running .* a@127.0.0.1\n', 'services', 'a')
        (self.home / 'b/init_hangs').touch()
        self.await_text('The drain goes on', 'drain', 'a', '--timeout', '1')
        self.await_finding('b', 'Its copy has been in its init for')
        self.engset('drain', 'a', '--timeout', '1', status=1)
        (self.home / 'b/init_hangs').unlink()
        self.engset('drain', 'a')
        self.assertEqual(self.engset('call', 'b', 'copy', 'get'), '1\n')

    def test_the_doctor_names_the_problem_of_a_service(self):
        self.build(1, 'member.c')
        self.begin(*LISTED, names='ab')
        self.lease_ms += 1
        self.launch('c')
        self.await_finding('a', 'The service shop .* Its problem: .*different node list or lease')
        self.await_text(r'engset_service_problem\{service="shop"\} 1\n', 'metrics', 'a')

    def test_a_service_of_one_node_is_ready_and_cannot_be_drained(self):
        self.build(1, 'member.c', '-DSHARDS=6')
        self.begin('--set', 'app.nodes=[]', names='a')
        self.assertEqual(self.engset('services', 'a', '--wait').count('this node alone'), 2)
        self.await_finding('a', 'Nothing is wrong')
        self.assertEqual(self.engset('drain', 'a', status=1).count('stays as it was'), 2)
        self.engset('drain', 'a', '--undo')

    def test_the_reference_lists_the_metrics_of_a_service(self):
        self.build(1, 'member.c')
        self.begin('--set', 'app.nodes=[]', names='a')
        described = re.findall(r'`(engset_\w+)', REFERENCE.read_text().partition('### Metrics of services')[2].partition('###')[0])
        described = [name for name in described if not re.search('_(load|commit|message|alarm)', name)]  # of entities: tests/entity
        self.assertCountEqual(re.findall(r'^(\w+)\{service="shop"\} \d', self.engset('metrics', 'a'), re.M), described)

    def test_the_list_of_nodes_shows_no_value_of_a_setting(self):
        self.build(1, 'member.c')
        self.begin('--set', 'app.database=<<"postgresql://me:secret@/bank">>', '--set=app.password=secret', '--set=app.nodes=[]', names='a')
        line = re.search(rf'^  {self.nodes["a"].pid} .*', self.engset('services', status=2), re.M)[0]
        self.assertIn('--set app.database=...', line)
        self.assertNotIn('secret', line)


if __name__ == '__main__':
    main()
