#!/usr/bin/env python3
"""test_cycle_kinds.py ENGSET HANGS STATIC_LINK - proves that a program that hangs logs who waits for whom, and at which line."""
import concurrent.futures
import functools
import os
import pathlib
import re
import subprocess
import sys
import threading

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import runner
from os_process import Child

ENGSET, HANGS, STATIC_LINK = sys.argv[1:4]
AT = {mark: rf'at [^\n]*{name}:{number}\)'
      for name in ('hanging_program.c', 'static_link.c')
      for number, line in enumerate(pathlib.Path(__file__).with_name(name).read_text().splitlines(), 1)
      for mark in re.findall(r'@(\w+)', line)}
PID = r'<[\d.]+>'
PROVED = r'ERR deadlock: \d processes'
SEND = f'left sends {AT["send"]} to {PID} right'
BACK = f'right sends {AT["back"]} to {PID} left'
CALL = f'left calls {PID} right {AT["call"]}'
CALL_BACK = f'right calls {PID} left {AT["call"]}'
MUTEX = f'left locks a mutex {AT["mutex"]} held by {PID} right'
TIMEOUT = 'no answer in time; deadlock'
UNUSED = [f'left sends {AT["send"]}.*no process has used it', f'right sends {AT["back"]}', 'waits for a message']
CYCLES = {
    'channels': [SEND, BACK],
    'maker': [SEND, BACK],
    'hibernate': [SEND, BACK],
    'call': [CALL, BACK],
    'call back': [CALL, CALL_BACK],
    'call back timeout': [CALL, CALL_BACK, TIMEOUT],
    'par': [f'left waits in es_par {AT["par"]} for its branch', f'> sends {AT["send"]} to {PID} right', BACK],
    'barrier': [f'left waits in a barrier {AT["barrier"]} for {PID} right', BACK],
    'mutex': [MUTEX, BACK],
    'mutex back timeout': [MUTEX, CALL_BACK, TIMEOUT],
    'mailbox': [f'left sends {AT["mailbox"]} to the full mailbox of {PID} right', BACK],
    'contract': [f'left receives {AT["contract"]} from {PID} right', BACK],
}


def check(case, expected, forbidden=None, is_real=False, command=(HANGS,), **more):
    """Reads the output until all that is expected has come; with `forbidden`, to its end. Returns the failure."""
    environment = dict(os.environ, CASE=case, **more, **({} if is_real else {'ES_SIM': '1'}))
    output, missing = '', expected
    with Child(*command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as child:
        patience = threading.Timer(60, child.kill)
        patience.start()
        for line in child.stdout:
            output += line
            missing = [pattern for pattern in missing if not re.search(pattern, line)]
            if (not missing and not forbidden) or len(output) > 100000:
                break
        patience.cancel()
    if missing or (forbidden and re.search(forbidden, output, re.S)):
        return f'FAIL {case} (real: {is_real}): missing {missing}, forbidden {forbidden}\n{output[:1500]}'
    return None


def add(*arguments, **options):
    runs.append(functools.partial(check, *arguments, **options))


runs = []
add('static', [PROVED, f'calls {PID} {AT["static"]}'], is_real=True, command=[STATIC_LINK])
for words, lines in CYCLES.items():
    add(words, [PROVED, *lines], is_real=True)
for words, lines in CYCLES.items():
    add(words, [PROVED, *lines])
    add(words + ' timer', [PROVED, *lines])
    add(words + ' timer slow ask', ['cycles: 0'], 'deadlock: ')
add('mailbox limited timer', ['simulated with seed'], 'deadlock: ')
add('timer ask', [PROVED, 'cycles: 1', '^deadlock: 2'], 'ERR deadlock.*ERR deadlock|suspected')
for words in 'shared', 'maker unused':
    add(words, [PROVED, SEND, BACK])
    add(words + ' timer ask', ['cycles: 1', '^suspected deadlock: 2', SEND, BACK], 'ERR')
add('unused', UNUSED, 'deadlock: ')
add('unused timer', UNUSED, ES_SIM_LIST_MS='1')
add('the list comes before the kill', ['^75000$'], is_real=True,
    command=[ENGSET, 'test', '--replay', '1', '--timeout', '100000', 'printenv', 'ES_SIM_LIST_MS'])
runs = runner.chosen(runs, lambda run: run.args[0])
with concurrent.futures.ThreadPoolExecutor(16) as pool:
    failures = list(filter(None, pool.map(lambda run: run(), runs)))
print(*failures, f'{len(runs)} runs, {len(failures)} failed', sep='\n')
sys.exit(bool(failures))
