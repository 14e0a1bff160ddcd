#!/usr/bin/env python3
"""doctor.py EXCHANGE ENGSET [RUNS] - `engset doctor` names nothing while SIPp makes 200 calls a second.

The tables of the exchange fill during the first runs. A machine with other work may not carry that load. Then it is true
that a mailbox grows, that the schedulers or the keeper lag, or that the listener never waits:
such a run does not count, and the callers slow down."""
import contextlib
import itertools
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / 'tests/support'))
import os_process
from os_process import Child
from ports import reserve_port

EXCHANGE, ENGSET = map(os.path.abspath, sys.argv[1:3])
RUNS = int(sys.argv[3]) if sys.argv[3:] else 5
PATIENCE_S = 200
SCENARIOS = pathlib.Path(__file__).resolve().parents[1] / 'scenarios'


def is_overload(finding):
    if finding['kind'] in ('timeouts', 'bottleneck', 'no_reply', 'backlog'):
        return any(process['name'] == 'keeper' for process in finding['processes'])
    return finding['kind'] in ('mailbox', 'overload') or (finding['kind'] == 'spinning' and finding['processes'][0]['name'] == 'listener')


def carries(stack, rate):
    folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
    port, callee, *ports = (reserve_port() for _ in range(7))

    def start(program, arguments):
        return stack.enter_context(Child(*program, *arguments.split(), cwd=folder, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                         env={**os.environ, 'TERM': 'dumb'}))

    def sipp(scenario, own_port, arguments):
        return start(['sipp', f'127.0.0.1:{port}', '-sf', SCENARIOS / f'{scenario}.xml'],
                     f'-i 127.0.0.1 -bind_local -ci 127.0.0.1 -nostdin -timeout 200s -p {own_port} -cp {ports.pop()} {arguments}')

    exchange = start([EXCHANGE], f'--folder kept --port {port} --set exchange.quiet=true --set exchange.log=<<"journal.log">>')
    sipp('uas', callee, '-d 1')
    assert sipp('register', ports.pop(), f'-s bob -key port {callee} -m 1').wait() == 0
    caller = sipp('uac', ports.pop(), f'-s bob -r {rate} -d 6000 -l 2500 -m 40000')
    records, runs = folder / 'kept/calls.log', 0
    while runs < RUNS or not records.exists() or records.read_text().count('hung-up') < rate:
        assert caller.poll() is None
        done = os_process.run(ENGSET, 'doctor', str(exchange.pid), '--json', '--timeout', '60s', status=None, stderr=None)
        print(f'{rate} calls a second: {done.stdout}', end='', flush=True)
        if any(map(is_overload, json.loads(done.stdout)['findings'])):
            return False
        assert done.returncode == 0
        runs += 1
    return True


def main():
    deadline = time.monotonic() + PATIENCE_S
    for rate in itertools.chain((200, 50), itertools.repeat(10)):
        with contextlib.ExitStack() as stack:
            if carries(stack, rate):
                return
        assert time.monotonic() < deadline, 'doctor finds overload at every rate'


main()
