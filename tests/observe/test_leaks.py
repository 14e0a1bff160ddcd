"""test_leaks.py ENGSET LEAKS SANITIZER - `engset doctor` names each leak with its owner, and no healthy program."""
import concurrent.futures
import json
import os
import re
import sys
import unittest

import support
import runner

ENGSET, LEAKS, SANITIZER = sys.argv[1:4]
GAIN = r', \d+ more than [\d.]+ s ago\.'
PLACE = r'at \S*leaks\.c:\d+'
TEXTS = {
    'timers': ('timers', rf'^timers <\S+> holds \d+ timers{GAIN} It is {PLACE}'),
    'reminders': ('timers', rf'^idle <\S+> holds \d+ timers{GAIN}'),
    'monitors': ('monitors', rf'^monitors <\S+> holds \d+ monitors{GAIN}'),
    'entries': ('table', rf'^entries <\S+> holds the table sessions with \d+ entries{GAIN}'),
    'tables': ('table', rf'^tables <\S+> holds \d+ tables{GAIN}'),
    'requests': ('processes', rf'^request_main\(\) is the function of \d+ processes{GAIN} One is <\S+> {PLACE}.*Its parent is requests '),
    'half_closed': ('processes', r'^half_closed_main\(\).*The peer has closed (9\d|100) %'),
    'heartbeats': ('processes', r'^heartbeat_main\(\)'),
    'files': ('descriptors', rf'^files <\S+> holds \d+ descriptors{GAIN}.* is /dev/zero'),
    'unowned': ('descriptors', r'work of unowned <.* is /dev/full'),
    'atoms': ('atoms', r'They come from atoms <.*The newest atom is user_\d+'),
    'threads': ('threads', r'work of threads <'),
    'blocks': ('malloc', r'malloc\(\).*work of blocks <'),
}
if SANITIZER != 'none':  # its allocator keeps what is freed
    del TEXTS['blocks']
KINDS = {kind for kind, _ in TEXTS.values()}
RELEASED = [thing for thing in TEXTS if thing not in ('reminders', 'half_closed', 'heartbeats')]


def start(mode, *things):
    return support.Node(LEAKS, mode, *things, env={**os.environ, 'ES_SCHEDULERS': '2'})


def ask(node, duration_ms, *options):
    """Returns the findings and the notes about growth. On a busy machine, other rules may have more to say."""
    done = node.doctor(ENGSET, '--json', '--for', f'{duration_ms}ms', *options)
    reply = json.loads(done.stdout)
    assert done.returncode == bool(reply['findings']), done
    assert KINDS <= {*reply['examined'], *reply['skipped']}, reply
    return [[each for each in reply[key] if each['kind'] in KINDS] for key in ('findings', 'notes')]


class Leaks(unittest.TestCase):
    def side_by_side(self, check, cases):
        with concurrent.futures.ThreadPoolExecutor(len(cases) if SANITIZER == 'none' else 4) as pool:
            for case, result in [(case, pool.submit(check, case)) for case in cases]:
                with self.subTest(case):
                    result.result()

    def test_each_leak_is_named_with_its_owner(self):
        def check(thing):
            kind, text = TEXTS[thing]
            with start('leak', thing) as node:
                for duration_ms in support.watch_times_ms():
                    findings, notes = ask(node, duration_ms)
                    print(thing, duration_ms, [each['text'] for each in findings + notes])
                    if any(each['processes'] and re.search(text, each['text']) for each in findings):
                        break
                self.assertEqual([each['kind'] for each in findings], [kind])
                self.assertEqual(ask(node, duration_ms, '--skip', kind)[0], [])
        self.side_by_side(check, TEXTS)

    def test_what_is_released_or_expected_is_no_leak(self):
        def check(arguments):
            with start(*arguments) as node:
                for _ in range(2):
                    if arguments[0] == 'bursts':  # late samples can miss each fall: see trend.c
                        support.soon(lambda: not ask(node, 2000)[0])
                    else:
                        self.assertEqual(ask(node, 2000)[0], [])
        # New processes would explain the other gains, and those that of the heap.
        alone = [thing for thing in RELEASED if thing in ('requests', 'blocks')]
        self.side_by_side(check, [('steady', *RELEASED), ('bursts', *RELEASED), ('expected', *(set(RELEASED) - set(alone))),
                                  *(('expected', thing) for thing in alone)])

    def test_a_rising_load_is_a_note(self):
        def check(thing):
            for duration_ms in support.watch_times_ms():
                with start('leak', thing) as node:  # a new one, since the rise ends with the first timeout
                    findings, notes = ask(node, duration_ms)
                print(thing, duration_ms, [each['text'] for each in notes])
                self.assertEqual(findings, [])
                if 'the load may be rising' in str(notes):
                    return
        self.side_by_side(check, ['timeouts', 'visitors', 'connections'])


runner.main(sys.argv[4:])
