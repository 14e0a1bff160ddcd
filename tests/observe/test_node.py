#!/usr/bin/env python3
"""test_node.py BUILD - the queries about a node as a whole, and the actions."""
import os
import pathlib
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / 'upgrade'))
from release_node import PATIENCE_S, Node, compiled, main
from support import QueryError, query

SOURCE = pathlib.Path(__file__).resolve().parent / 'fixtures/supervised.c'


def line_of(mark):
    return SOURCE.read_text().split(f'/* at: {mark} */')[0].count('\n') + 1


class Queries(Node):
    def launch(self, count=0, **env):
        node = self.spawn(compiled(str(SOURCE), '-g', package='engset'), count, env={**self.env, **env}, stdout=subprocess.PIPE)
        self.assertEqual(node.await_line(), '')
        self.node = self.node or node
        return node

    def query(self, name, **arguments):
        return query(self.node.pid, name, **arguments)

    def refused(self, pattern, name, **arguments):
        with self.assertRaisesRegex(QueryError, pattern):
            self.query(name, **arguments)

    def call(self, term):
        return self.query('call', process='echo', term=term)['reply']

    def line(self, *path, **arguments):
        line = {'children': self.query('tree', **arguments)['roots']}
        for name in path:
            line, = (child for child in line['children'] if child['id'] == name)
        return line

    def has(self, found, **expected):
        self.assertEqual({key: found[key] for key in expected}, expected)

    def test_the_tree_has_each_kind_of_supervisor_and_folds_equal_children(self):
        self.launch(1000)
        self.assertCountEqual([root['id'] for root in self.query('tree')['roots']], ['top', 'simple'])
        self.has(self.line('top'), strategy='one_for_one', intensity=10, period_ms=7000, omitted=0)
        self.has(self.line('top', 'apart'), is_isolated=True, state='running', type='worker')
        self.has(self.line('top', 'crowd', 'worker'), count=1000, pid=None)
        self.has(self.line('top', 'added', 'added_0'), count=1000, pid=None)
        self.has(self.line('top', 'parts', 'parts/1'), type='supervisor', strategy='simple_one_for_one')
        self.has(self.line('top', limit=2), omitted=4)
        self.has(self.line('simple', root='crowd'), name='crowd')
        self.refused('echo is not a supervisor', 'tree', root='echo')
        overview = self.query('overview')
        self.has(overview, os_pid=self.node.pid, program='supervised', crashes=0, restarts=0)
        self.assertGreater(overview['processes'], 2000)

    def test_the_tree_shows_restarts_and_back_off(self):
        self.launch()
        for path in ('top', 'echo'), ('simple', 'worker'):
            before = self.line(*path)['pid']
            self.query('kill', process=before)
            self.soon(lambda: self.line(*path)['pid'] not in (before, None))
            self.has(self.line(*path), restarts=1, state='running', backoff_ms=None)
            self.assertIsNotNone(self.line(*path)['last_restart_ago_ms'])
        self.query('kill', process='slow')
        self.soon(lambda: self.line('top', 'slow')['state'] == 'restarting')
        self.has(self.line('top', 'slow'), backoff_ms=600000, pid=None)
        self.has(self.query('overview'), restarts=2)

    def test_the_tree_shows_a_supervisor_that_is_stuck(self):
        self.launch()
        self.call('block')
        self.query('kill', process='echo')
        self.soon(lambda: self.line('top', 'echo')['state'] == 'restarting')
        self.query('kill', process='slow')
        self.soon(lambda: self.line('top', 'slow')['state'] == 'stopped')

    def test_the_tree_is_read_while_children_come_and_go(self):
        self.launch(1000)
        self.call('{churn, 1000}')
        for _ in range(200):
            self.assertLessEqual(sum(child['count'] for child in self.line('top', 'added')['children']), 1000)

    def test_a_crash_has_its_line_and_its_report(self):
        self.launch()
        for number, (request, mark) in enumerate((('quit', 'exit'), ('fault', 'fault')), 1):
            self.refused('the call to echo has failed', 'call', process='echo', term=request)
            self.soon(lambda: self.query('crashes', id=number)['crashes'][0]['report'])
            crash = self.query('crashes')['crashes'][0]
            self.has(crash, id=number, name='echo')
            self.has(crash['location'], function='worker_call', line=line_of(mark))
            self.assertIn('error[E0101]: process echo', crash['report'])
            self.soon(lambda: self.line('top', 'echo')['pid'] not in (crash['pid'], None))
        self.refused('no crash 3', 'crashes', id=3)

    def test_a_crash_without_a_report_has_its_line(self):
        self.launch()
        self.call('{abort, 2000}')
        self.soon(lambda: self.query('overview')['crashes'] == 2000)
        crashes = self.query('crashes', limit=2000)['crashes']
        self.assertLessEqual(len(crashes), 256)
        self.assertEqual({crash['location']['line'] for crash in crashes}, {line_of('abort')})
        self.assertEqual({crash['report'] is None for crash in crashes}, {True, False})

    def test_the_log_is_kept_from_the_start_and_counts_what_it_has_lost(self):
        self.launch()
        first = self.query('log')
        self.assertIn('the first line', [event['text'] for event in first['events']])
        for _ in range(20):
            self.call('{lines, 10, 1500}')
        later = self.query('log', after=first['next'], limit=1000)
        self.assertGreater(later['dropped'], 0)
        self.assertEqual(later['dropped'] + len(later['events']), later['next'] - first['next'])
        for event in later['events']:
            if event['name'] == 'echo':
                self.assertRegex(event['text'], r'^0{1499}\d\\nend$')
        self.assertEqual(len(self.query('log', limit=3)['events']), 3)
        self.has(self.query('log', level='error', wait_ms=1), events=[])
        self.refused('not a level', 'log', level='loud')

    def test_actions_take_terms_and_are_logged(self):
        self.launch()
        self.assertEqual(self.call('{echo, [a, <<"b">>]}'), '[a,<<"b">>]')
        self.refused('column 9', 'call', process='echo', term='{echo, 1]')
        self.refused('empty', 'send', process='echo', term=' ')
        self.refused('echo has not replied', 'call', process='echo', term='ignore', timeout_ms=20)
        self.query('send', process='echo', term='{hello, 1}')
        self.soon(lambda: 'got {hello,1}' in self.log())
        self.query('stop')
        self.assertEqual(self.node.wait(PATIENCE_S), 0)
        for action in 'call echo', 'send to echo', 'stop':
            self.assertIn(action + ', asked by ', self.log())

    def test_nodes_has_traffic_and_the_last_failure(self):
        def peer(name):
            return next(node for node in self.query('nodes')['nodes'] if node['name'] == name + '@127.0.0.1')
        os.mkdir(self.home / 'other')
        self.launch(ENGSET_NODE='a@127.0.0.1')
        friend = self.launch(ENGSET_NODE='b@127.0.0.1')
        self.launch(ENGSET_NODE='c@127.0.0.1', HOME=str(self.home / 'other'))
        for name in 'bcd':
            self.call(f"{{reach, '{name}@127.0.0.1'}}")
        self.has(peer('b'), state='connected', last_failure=None, is_hidden=False, is_encrypted=False)
        self.soon(lambda: peer('b')['in_bytes'] and peer('b')['out_bytes'])
        self.assertIn('cookie', peer('c')['last_failure'])
        self.has(peer('d'), state='down', connected_ms=None)
        friend.kill()
        self.soon(lambda: peer('b')['state'] == 'down')
        self.assertTrue(peer('b')['last_failure'])
        for number in range(70):
            self.call(f"{{reach, 'n{number}@127.0.0.1'}}")
        self.assertEqual(len(self.query('nodes')['nodes']), 64)

    def test_a_node_without_a_release_has_no_versions(self):
        self.launch()
        self.has(self.query('versions'), current=None, versions=[], trial=None)

    def test_versions_follows_an_upgrade(self):
        for version in 1, 2:
            self.build(version, str(SOURCE), '-g')
        self.start()
        self.engset('upgrade', 'app', '2')
        reply = self.query('versions')
        self.has(reply, current='2', known_good='1', command=None)
        self.has(reply['trial'], version='2', crashes=0, crashes_max=5, duration_ms=600000)
        self.has(reply['versions'][1], version='2', state='current', processes=2)
        self.has(self.line('top', 'echo'), state='running')
        self.engset('promote', 'app')
        self.has(self.query('versions'), known_good='2', trial=None)


main()
