"""test_trace.py ENGSET TROUBLED - `engset trace` on a running node."""
import json
import signal
import subprocess
import sys
import unittest
from xml.etree import ElementTree

sys.dont_write_bytecode = True
from support import PATIENCE_S, Node, soon
import runner
from os_process import Child

ENGSET, TROUBLED = sys.argv[1:]


class Trace(unittest.TestCase):
    def start(self, node, *arguments):
        trace = self.enterContext(Child(ENGSET, 'trace', str(node.pid), '--for', '10m', *arguments, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.assertIn('tracing', trace.stderr.readline())
        return trace

    def one_call(self, *arguments):
        with Node(TROUBLED) as node:
            trace = self.start(node, 'counter', 'root', '--max', '2', '--events', 'messages', *arguments)
            node.query('call', process='counter', term='{add, 42}')
            output = trace.communicate(timeout=PATIENCE_S)[0]
            self.assertEqual(trace.returncode, 0)
            return output

    def test_each_format_has_the_call(self):
        reply = json.loads(self.one_call('--json'))
        self.assertEqual((reply['schema'], [event['kind'] for event in reply['events']]), (1, ['call', 'reply']))
        self.assertIn('{add,42}', ''.join(ElementTree.fromstring(self.one_call('--format', 'svg')).itertext()))
        self.assertRegex(self.one_call('--format', 'mermaid'), r'(?s)^sequenceDiagram.*add.*42')
        self.assertIn('{add,42}', str(json.loads(self.one_call('--format', 'perfetto'))['traceEvents']))

    def test_text_comes_while_the_trace_runs_and_ctrl_c_ends_it(self):
        with Node(TROUBLED) as node:
            trace = self.start(node, 'counter', '--events', 'links, messages')
            node.query('call', process='counter', term='{add, 42}')
            self.assertRegex(trace.stdout.readline(), r'counter.*\{add,42\}')
            trace.send_signal(signal.SIGINT)
            self.assertRegex(trace.communicate(timeout=PATIENCE_S)[1], '2 events in .* none was dropped')
            self.assertEqual(trace.returncode, 0)

    def test_a_trace_ends_after_its_time(self):
        with Node(TROUBLED) as node:
            self.assertEqual(json.loads(node.engset(ENGSET, 'trace', '--for', '50ms', '--json').stdout)['ended_by'], 'duration')

    def test_a_trace_of_all_under_full_load_ends_at_its_count_and_says_what_it_dropped(self):
        with Node(TROUBLED, 'busy=8') as node:
            def drops():
                result = node.engset(ENGSET, 'trace', '--for', '10m', '--max', '500')
                self.assertEqual(len(result.stdout.splitlines()), 500)
                self.assertRegex(result.stderr, r'at its limit of 500 events; \d+ more were dropped')
                return '; 0 more' not in result.stderr
            soon(drops)

    def test_a_fifth_trace_is_refused_until_a_watcher_dies(self):
        with Node(TROUBLED) as node:
            traces = [self.start(node) for _ in range(4)]
            self.assertIn('4 traces run already', node.engset(ENGSET, 'trace', '--for', '1ms').stderr)
            traces[0].kill()
            soon(lambda: node.engset(ENGSET, 'trace', '--for', '1ms').returncode == 0)

    def test_a_mistake_is_named(self):
        with Node(TROUBLED) as node:
            for arguments, text in ((['nobody'], 'nobody'), (['--events', 'spawn'], 'some of messages'), (['--json', '--format', 'svg'], 'not both')):
                result = node.engset(ENGSET, 'trace', *arguments)
                self.assertNotEqual(result.returncode, 0)
                self.assertIn(text, result.stderr)


runner.main([])
