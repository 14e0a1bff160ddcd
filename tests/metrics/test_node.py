#!/usr/bin/env python3
"""test_node.py BUILD CLASS - `engset metrics` on a node that crashes and is upgraded; promtool on its text and the alert rules."""
import json
import pathlib
import re
import shutil
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / 'upgrade'))
import release_node
import os_process
import runner

HERE = pathlib.Path(__file__).resolve().parent
RULES = HERE.parents[1] / 'src/metrics/alerts.yml'
DAY_S = 86400  # the clock of promtool begins at 0
NOTE = r'note="\"\\__漢"'


class Shop(release_node.Node):
    def setUp(self):
        super().setUp()
        self.build(1, str(HERE / 'shop.c'), '-DBOUND=10')
        self.start()
        self.call('order')

    def call(self, request, status=0):
        return self.engset('call', str(self.node.pid), 'shop', request, '--timeout', '50s', status=status)

    def text(self, *options):
        return self.engset('metrics', str(self.node.pid), *options)

    def values(self):
        return {name: float(value) for name, value in re.findall(r'^(\w.*) (\S+)$', self.text(), re.M)}


class Node(Shop):
    def test_values_survive_a_crash_an_upgrade_and_a_purge(self):
        self.call('crash', status=1)  # by a bad pointer for a label
        self.soon(lambda: 'true' in self.call('order', status=None))
        self.build(2, str(HERE / 'shop.c'), '-DBOUND=20')
        self.engset('upgrade', 'app', '2')
        self.engset('promote', 'app')
        self.engset('purge', 'app')
        self.soon(lambda: 'version 1 is unloaded' in self.log())
        self.call('order')
        expected = {'calls_total': 4, f'orders_total{{version="1",{NOTE}}}': 2, f'orders_total{{version="2",{NOTE}}}': 1,
                    'order_bytes_bucket{le="10"}': 2, 'engset_metric_dropped_total': 1}
        values = self.values()
        self.assertEqual({name: values.get(name) for name in expected}, expected)
        self.soon(lambda: re.search('order_bytes is rejected.*other bounds', self.log()))

    def test_the_runtime_counts_what_a_process_does(self):
        before = self.values()
        self.assertIn('true', self.call('misbehave'))
        after = self.values()
        for name in ('engset_timers', 'engset_tables', 'engset_call_timeouts_total', 'engset_log_errors_total'):
            self.assertEqual(after[name] - before[name], 1, name)
        self.assertGreater(after['engset_log_dropped_total'], before['engset_log_dropped_total'])

    def test_json_names_the_samples_of_a_histogram(self):
        metrics = {metric['name']: metric for metric in json.loads(self.text('--json'))['metrics']}
        self.assertEqual(metrics['order_bytes']['samples'][2:4], [{'name': 'order_bytes_bucket', 'labels': {'le': '+Inf'}, 'value': 1},
                                                                  {'name': 'order_bytes_sum', 'labels': {}, 'value': 5}])


class Promtool(Shop):
    def test_it_accepts_the_metrics(self):
        os_process.run('promtool', 'check', 'metrics', input=self.text().encode(), text=False)

    def test_each_alert_fires_for_a_troubled_node_and_not_for_a_healthy_one(self):
        os_process.run('promtool', 'check', 'rules', RULES)
        healthy = {name: f'{value:.0f}+0x30' for name, value in self.values().items() if '{' not in name}
        healthy |= {'engset_service_running': '1+0x30', 'engset_certificate_expiry_timestamp_seconds': f'{8 * DAY_S}+0x30'}
        self.assertLessEqual(set(re.findall(r'engset_\w+', RULES.read_text())), set(healthy))
        troubled = healthy | {name: '0+100000x30' for name in healthy if name.endswith(('_total', '_messages'))}
        troubled |= {'engset_atoms': healthy['engset_atoms_max'], 'engset_service_running': '0+0x30',
                     'engset_certificate_expiry_timestamp_seconds': f'{6 * DAY_S}+0x30'}
        tests = [{'interval': '1m', 'input_series': [{'series': name, 'values': values} for name, values in series.items()],
                  'promql_expr_test': [{'expr': 'count(ALERTS{alertstate="firing"}) or vector(0)', 'eval_time': '25m',
                                        'exp_samples': [{'labels': '{}', 'value': count}]}]}
                 for series, count in ((healthy, 0), (troubled, RULES.read_text().count('- alert:')))]
        (self.home / 'tests.yml').write_text(json.dumps({'rule_files': [str(RULES)], 'tests': tests}))
        os_process.run('promtool', 'test', 'rules', self.home / 'tests.yml')


if __name__ == '__main__':
    if 'Promtool' in sys.argv and not shutil.which('promtool'):
        runner.skip('promtool is not installed')
    release_node.main()
