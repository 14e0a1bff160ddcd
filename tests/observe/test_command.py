"""test_command.py ENGSET TROUBLED TEXTS [TEST]... - the subcommands, against real nodes."""
import json
import os
import pathlib
import re
import subprocess
import sys
import unicodedata

from support import PATIENCE_S, Node, listener, soon
import os_process
import runner
from nodes import NodeCase

try:
    from prometheus_client.parser import text_string_to_metric_families
except ImportError:
    text_string_to_metric_families = None

ENGSET, TROUBLED, TEXTS = (os.path.abspath(sys.argv.pop(1)) for _ in range(3))
ROOT = pathlib.Path(__file__).resolve().parents[2]
AWKWARD = '#\x1b[2J\x9b\u202e;"\\\n\r漢字e\u0301 7'


def width(text):
    return sum(0 if unicodedata.combining(c) else 2 if unicodedata.east_asian_width(c) in 'WF' else 1 for c in text)


def place(mark):
    source = (ROOT / 'tests/observe/fixtures/troubled.c').read_text()
    return f'troubled.c:{len(source[:source.index(f"/* at: {mark} */")].splitlines())}'


class Case(NodeCase):
    def setUp(self):
        super().setUp()
        self.env |= {'LC_ALL': 'C.UTF-8', 'COLUMNS': '80', 'ES_START_EPMD': '0'}
        self.env.pop('ES_REPORTS', None)

    def start(self, *command, **env):
        self.node = self.enterContext(Node(*command, env={**self.env, **env}, cwd=self.home))
        self.target = str(self.node.pid)

    def engset(self, *words, status=0):
        """Returns the output; after a failure, the errors. Neither may have a control character."""
        done = os_process.run(ENGSET, *words, status=None, env=self.env, text=False)
        self.assertEqual(done.returncode, status, done)
        self.assertEqual([c for c in (done.stdout + done.stderr).decode() if c != '\n' and unicodedata.category(c)[0] == 'C'], [], done)
        return (done.stderr if status and '--json' not in words else done.stdout).decode()

    def text(self, subcommand, *words, status=0):
        return self.engset(subcommand, self.target, *words, status=status)

    def screen(self, *words):
        text = self.text(*words)
        self.assertLessEqual(max(map(width, text.splitlines()), default=0), 80, text)
        return text

    def json(self, *words, status=0):
        reply = json.loads(self.text(*words, '--json', status=status))
        self.assertEqual(reply['schema'], 1)
        return reply


class CommandLine(Case):
    def test_each_help_begins_with_an_example_and_fits_and_is_in_the_reference(self):
        names = re.findall(r'^  (\w+) ', self.engset('--help').partition('Run and upgrade')[0], re.M)
        self.assertLessEqual(set('top ps inspect tree crashes log nodes profile metrics call send kill stop'.split()), set(names))
        for name in names:
            text = self.engset(name, '--help')
            self.assertTrue(text.startswith(f'Example: engset {name} '), text)
            self.assertLessEqual(max(map(len, text.splitlines())), 80, text)
            self.assertIn(f'| `{name} NODE', (ROOT / 'docs/operations/commands.md').read_text())

    def test_misuse_is_refused_with_its_cause(self):
        self.start(TROUBLED)
        for line, cause in {
                'ps --once': 'ps has no option --once', 'ps --sort mem': 'one of mailbox, ', 'ps --limit 0': 'from 1 to 10000',
                'ps --limit 1x': "not '1x'", 'ps --limit': 'needs a value', 'ps --limit=': 'needs a value', 'ps --json=1': 'takes no value',
                'ps a b': "'b' is one argument too many", 'ps --certs c': "applies to a node's name", 'ps \udcff': 'not valid UTF-8',
                'call counter': 'needs NODE PROCESS TERM', 'profile --for 11m': 'to 10m', 'profile --for nan': 'needs a time',
                'top --interval 1': 'needs a terminal', 'top ' + 'x' * 256: 'at most 255', 'crashes x': 'ID is a number',
                'trace --events send': 'some of messages, ', 'trace --events links,': 'some of', 'ps --sort cpu,pid': 'one of',
                'crashes 1 --limit 1': 'applies to the list', 'stop --\x1b[2J': r'--\x1b[2J'}.items():
            self.assertIn(cause, self.text(*line.split(), status=2))

    def test_without_a_node_the_error_and_the_completion_list_those_that_allow_attaching(self):
        self.start(TROUBLED, ES_ATTACH='0')
        closed = self.target
        self.start(TEXTS, AWKWARD)
        listed = re.findall(r'^  (\d+) ', self.engset('stop', status=2), re.M)
        self.assertIn(self.target, listed)
        self.assertNotIn(closed, listed)
        self.assertIsNone(listener(self.node.pid))
        script = '. "$0"; COMP_WORDS=("$1" top "") COMP_CWORD=2; _engset "$1" ""; echo "${COMPREPLY[*]}"'
        self.assertIn(self.target, os_process.run('bash', '-c', script, ROOT / 'src/cli/completion/engset', ENGSET).stdout.split())

    def test_a_failure_has_status_1_and_json_tells_whether_the_node_is_lost(self):
        self.start(TROUBLED)
        self.assertRegex(self.text('inspect', 'nobody', status=1), "no process 'nobody'.* the pid that engset ps or engset tree shows")
        self.assertFalse(self.json('inspect', 'nobody', status=1)['is_lost'])
        with open('/dev/full', 'w') as full:
            os_process.run(ENGSET, 'ps', self.target, status=1, stdout=full)
        self.start(TROUBLED, ES_ATTACH='0')
        self.assertTrue(self.json('ps', status=1)['is_lost'])


class Subcommands(Case):
    def test_ps_and_top_sort_filter_and_cut(self):
        self.start(TROUBLED, 'healthy=30', 'message_limit=42', 'memory_limit')
        self.assertRegex(self.screen('ps'), r'^PID .*\n\S+ +message_limit +\w+ +42 (.*\n){20}$')
        soon(lambda: re.search(r'memory_limit .* KiB', self.screen('ps', '--sort=memory', '--limit', '1')))
        for subcommand in 'ps', 'top':
            reply = self.json(subcommand, 'healthy', '--limit', '3')
            self.assertEqual((reply['matched'], [row['label'] for row in reply['processes']]), (30, ['healthy'] * 3))
        self.assertEqual(reply['overview']['os_pid'], self.node.pid)
        self.assertRegex(self.screen('top'), rf'^troubled, pid {self.target}, .*\n.*\n\d+ processes by mailbox\n\nPID .*\n\S+ +message_limit')

    def test_inspect_shows_place_messages_state_and_links(self):
        self.start(TROUBLED, 'message_limit=42')
        soon(lambda: re.search(rf'> wait_for_ever at\s+\S*{place("healthy")}', self.screen('inspect', 'message_limit')))
        self.assertRegex(self.screen('inspect', 'message_limit', '--messages', '2'), r'42 messages\s+publish\s+publish\s+and 40 more')
        self.text('call', 'counter', '{add, 731}')
        self.assertRegex(self.screen('inspect', self.json('inspect', 'counter')['pid'].strip('<>')), r'(?s)state [^\n]*731.*links +root <')

    def test_a_function_is_found_as_ps_shows_it(self):
        self.start(TROUBLED)
        self.assertIn('counter_server()', self.screen('ps', 'counter_server()'))

    def test_inspect_says_how_a_missing_state_is_shown(self):
        self.start(TROUBLED, 'callers')
        self.assertRegex(self.screen('inspect', 'router'), r'state +not shown.*ES_STATE')
        self.assertNotIn('ES_STATE', self.screen('inspect', 'root'))

    def test_a_kill_appears_in_the_tree(self):
        self.start(TROUBLED)
        self.assertRegex(self.screen('tree'), r'\nroot .* one_for_one 1000/1s\n├─ counter +\S+ +- +running\n└─ workers .*\n   ├─ worker ')
        spared = self.json('kill', 'counter', 'normal')['pid']
        self.assertEqual(self.json('call', 'counter', 'get')['pid'], spared)
        self.assertEqual(self.text('kill', 'counter'), '')
        soon(lambda: re.search(r'counter +<\S+ +1, \S+ ago +running', self.screen('tree')))
        self.assertIn('└─ 3 more', self.screen('tree', 'workers', '--limit', '1'))
        for _ in range(6):
            self.text('call', 'workers', '{start_child, [0]}')
        self.assertIn('└─ 10 x worker', self.screen('tree'))
        self.assertEqual([root['name'] for root in self.json('tree', 'workers')['roots']], ['workers'])

    def test_crashes_lists_a_crash_and_prints_its_report(self):
        self.start(TROUBLED)
        self.assertEqual(self.text('crashes'), 'No process has crashed.\n')
        self.start(TROUBLED, 'crasher')
        soon(lambda: re.search(rf'\n *1 .* crasher <\S+ +{place("crasher")} ', self.screen('crashes', '--limit', '256')))
        soon(lambda: 'error[E0101]' in self.screen('crashes', '1'))
        self.assertEqual(len(self.json('crashes', '--limit', '1')['crashes']), 1)

    def test_call_prints_the_reply_or_the_cause(self):
        self.start(TROUBLED)
        self.assertEqual(self.text('call', 'counter', '{add, 2}'), '{ok,2}\n')
        self.assertEqual(self.json('call', 'counter', 'get')['reply'], '2')
        self.assertIn('column 5', self.text('call', 'counter', '{add', status=1))

    def test_stop_ends_the_node(self):
        self.start(TROUBLED)
        self.json('stop')
        self.assertEqual(self.node.wait(PATIENCE_S), 0)

    def follow(self, *words):
        return self.spawn(ENGSET, 'log', self.target, '-f', *words, stdout=subprocess.PIPE)

    def test_log_follows_until_its_reader_or_the_node_ends(self):
        self.start(TEXTS, 'first')
        text, data = self.follow(), self.follow('--json')
        lines = (line.split()[-1] for line in text.stdout if ': got ' in line)
        events = (event['text'] for line in data.stdout for event in json.loads(line)['events'] if event['text'].startswith('got '))
        for term in '-1', '{a,b}', 'last':
            self.json('send', 'echo', term)
            self.assertEqual((next(lines), next(events)), (term, f'got {term}'))
        warnings = self.screen('log', '--level', 'warning')
        self.assertRegex(warnings, r'\d\d:\d\d:\d\d\.\d{3} warning .*: first\n')
        self.assertNotIn('got', warnings)
        text.stdout.close()
        text.wait(PATIENCE_S)
        self.node.kill()
        self.assertEqual(data.wait(PATIENCE_S), 1)

    def test_nodes_shows_the_command_that_comes_by_name_and_a_failure(self):
        self.start(TROUBLED, ENGSET_NODE='shop@127.0.0.1')
        self.assertEqual(self.text('nodes'), 'The node has no peers.\n')
        self.assertRegex(self.engset('nodes', 'shop', '--name', 'night'), r'night@127.0.0.1 +up \S+, hidden +\d')
        cookie = pathlib.Path(self.home, 'other')
        cookie.touch(0o600)
        cookie.write_text('ANOTHERCOOKIEOFSOMELENGTH')
        self.engset('nodes', 'shop', '--name', 'wrong', '--cookie-file', cookie, status=1)
        soon(lambda: re.search(r'(?s)wrong@127.0.0.1 failed \S+ ago: .*cookie', self.screen('nodes')))
        self.assertIn('wrong@127.0.0.1', [peer['name'] for peer in self.json('nodes')['nodes']])


class Text(Case):
    def test_text_does_not_steer_the_terminal(self):
        self.start(TEXTS, AWKWARD)
        for words in ['ps'], ['top'], ['tree'], ['inspect', AWKWARD]:
            self.assertIn(r'#\x1b[2J\u009b', self.screen(*words))
        self.assertEqual(self.json('inspect', AWKWARD)['name'], AWKWARD)
        self.text('call', AWKWARD, "'\u202e'", status=1)
        soon(lambda: r'\u009b' in self.screen('crashes'))
        soon(lambda: 'restarting, back-off' in self.screen('tree'))
        self.screen('crashes', '1')
        self.assertRegex(self.screen('log'), r'^((\w{3} \d\d )?\d\d:\d\d.*\n(    .*\n)*)+$')
        self.env['LC_ALL'] = 'C'
        self.assertTrue((self.screen('tree') + self.screen('log')).isascii())

    def test_wide_and_combining_characters_keep_the_columns(self):
        for text in '漢字' * 40, 'x' + '漢' * 40, 'e\u0301🔥':
            self.start(TEXTS, text)
            table = self.screen('ps')
            self.assertIn(text[:3], table)
            self.assertEqual(len(set(map(width, table.splitlines()))), 1, table)

    def test_a_label_is_one_frame_of_a_profile(self):
        self.start(TEXTS, AWKWARD)
        self.text('send', 'echo', 'spin')
        folded = soon(lambda: 'spin_main' in (text := self.text('profile', '--for', '200ms', '--hz', '500')) and text)
        self.assertRegex(folded, r'^(\S+ \d+\n)+$')
        self.assertIn('__[2J___"\\__漢字e\u0301_7;spin_main', folded)
        self.assertEqual(self.json('profile', AWKWARD, '--for', '50ms')['stacks'], [])


class Metrics(Case):
    def samples(self):
        return [sample for family in text_string_to_metric_families(self.text('metrics')) for sample in family.samples]

    def test_prometheus_reads_them_and_their_number_is_fixed(self):
        self.start(TEXTS, AWKWARD)
        few = self.samples()
        self.assertEqual(few[0].labels['program'], '#_[2J__;"\\__漢字e\u0301 7')
        self.start(TROUBLED, 'healthy=100', 'message_limit=42')
        many = self.samples()
        self.assertEqual([sample.name for sample in many], [sample.name for sample in few])
        values = {sample.name: sample.value for sample in many}
        self.assertEqual((values['engset_longest_mailbox_messages'], values['engset_processes']), (42, self.json('ps')['total']))
        self.assertEqual([metric['name'] for metric in self.json('metrics')['metrics']], list(values))
        described = (ROOT / 'docs/operations/commands.md').read_text().partition('## Metrics')[2].partition('### Metrics of services')[0]
        of_limits = {'engset_cgroup_memory_bytes', 'engset_cgroup_memory_max_bytes', 'engset_cpu_quota_cores'}  # test_confined.py
        of_tls = {'engset_certificate_expiry_timestamp_seconds'}  # test_expiry.py
        self.assertEqual(set(re.findall(r'`(engset_\w+)', described)), set(values) | of_limits | of_tls)


if __name__ == '__main__':
    if sys.argv[1:] == ['Metrics'] and not text_string_to_metric_families:
        runner.skip('python3-prometheus-client is not installed')
    runner.main()
