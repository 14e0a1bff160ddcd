#!/usr/bin/env python3
"""The chart of `engset test --replay` has each event once, and no trace changes a run. Usage: ENGSET WORLD"""
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

sys.path.append(str(Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner

ENGSET, WORLD = sys.argv[1:3]
SEEDS = max(8, 1200 // int(os.environ.get('ES_ROUNDS_DIVISOR', '100')))
LABEL = '<b>&"x";#\\n\\u001b\\ufffd'


def replay(*arguments):
    return os_process.run(ENGSET, 'test', '--timeout', '100000', '--replay', '1', *arguments, status=None)


def chart(world, ending):
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, 'chart' + ending)
        run = replay('--chart', path, WORLD, world)
        assert run.returncode == (1 if world == 'story' else 0), (run.returncode, run.stderr)
        return path.read_text()


def events(world):
    text = re.sub(r'(\d:)?<\d+\.\d+\.\d+>|#Ref<[\d.]+>', '', chart(world, '.txt').replace(LABEL, 'serve'))
    return [' '.join(line.split()[2:]) for line in text.splitlines()]


def report(world, seed, faults, level, has_chart):
    """Returns the injected faults, the status and the hash of a run."""
    with tempfile.TemporaryFile() as file:
        file.truncate(1 << 20)
        env = dict(os.environ, ES_SIM=str(seed), ES_SIM_FAULTS=faults, ES_SIM_TRACE=str(level),
                   ES_SIM_REPORT=str(file.fileno()), ES_SIM_EVENTS='1' if has_chart else '')
        os_process.run(WORLD, world, status=None, env=env, pass_fds=[file.fileno()], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        file.seek(0)
        return file.read().rstrip(b'\0').decode()


class Replay(unittest.TestCase):
    def test_no_trace_changes_a_run(self):
        seen = ''
        for world, faults in ('faults', 'no_memory'), ('faults', 'all'), ('cluster', 'all'):
            for seed in range(1, SEEDS + 1):
                plain = report(world, seed, faults, 0, False)
                self.assertRegex(plain, r'end \d+ trace')
                seen += plain
                for how in (1, False), (2, True):
                    self.assertEqual(report(world, seed, faults, *how), plain, (world, seed, faults, how))
        self.assertIn('no_memory@', seen)

    def test_each_local_event_is_there_once(self):
        self.assertCountEqual(events('story')[1:], [
            'spawn_link story -> serve', 'send story -> serve {plain,<<"</text><script>">>}',
            'call story -> serve question', 'reply serve -> story', 'send story -> serve waited',
            'send story -> serve {point,0,0}', 'send story -> story aliased', 'send timer -> serve tick',
            'unlink story -> serve', 'link story -> serve', 'exit_signal story -> serve boom', 'exit serve boom',
            "send -> story {'EXIT',,boom}", "send -> story {'DOWN',,process,,boom}",
            'spawn story -> vault', 'call story -> vault (private)', 'reply vault -> story (private)',
            'exit vault normal', 'send story -> (the receiver has ended)', 'exit story boom'])

    def test_a_remote_message_is_there_once_on_each_node(self):
        self.assertCountEqual([line for line in events('cluster') if re.search('question|plain|reply.*@', line)], [
            'call machine -> b@10.0.0.2 question', 'call a@10.0.0.1 -> server question',
            'reply server -> a@10.0.0.1', 'reply b@10.0.0.2 -> machine',
            *(f'send {path} {{plain,{i}}}' for i in range(3) for path in ('machine -> b@10.0.0.2', 'a@10.0.0.1 -> server'))])

    def test_text_stays_text_in_svg(self):
        root = ElementTree.fromstring(chart('story', '.svg'))
        self.assertEqual({node.tag.split('}')[1] for node in root.iter()}, {'svg', 'style', 'rect', 'text', 'path', 'g', 'title'})
        self.assertIn(LABEL, ''.join(root.itertext()))

    def test_text_stays_text_in_mermaid(self):
        text = chart('story', '.mmd')
        self.assertIn(LABEL, re.sub(r'#(\d+);', lambda match: chr(int(match[1])), text))
        self.assertNotRegex(re.sub(r'#\d+;|->>', '', text), '[<>&;#"]')

    def test_each_flow_of_perfetto_has_two_ends(self):
        trace = json.loads(chart('story', '.json'))['traceEvents']
        self.assertIn(LABEL, ' '.join(event['args'].get('name', '') for event in trace))
        starts, ends = ([event['bind_id'] for event in trace if key in event] for key in ('flow_out', 'flow_in'))
        self.assertNotEqual(starts, [])
        self.assertEqual(starts, ends)

    def test_a_wrong_file_is_refused(self):
        for path, text in ('chart.png', 'ends in .svg'), (WORLD + '/chart.svg', 'Not a directory'):
            run = replay('--chart', path, WORLD)
            self.assertEqual(run.returncode, 2)
            self.assertIn(text, run.stderr)


runner.main([])
