#!/usr/bin/env python3
"""unusual_answers.py EXCHANGE - calls telephones that answer in unusual ways, and checks what the caller hears.

Each row of CALLS has two telephones, a caller and a callee. What the caller must hear is a final answer
with one of the statuses of the row. The kinds of messages are those of RFC 4475, the texts are our own.
"""
from __future__ import annotations

import asyncio
import re
import socket
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from office.exchange import Exchange
from unusual import SDP, acknowledgement, invite, request
import runner
from ports import reserve_port

# What a response repeats of its request.
REPEATED = re.compile(r'(?im)^(?:via|v|from|f|to|t|call-id|i|cseq)\s*:.*\r\n')

PATIENCE_S = 20  # for one message; it takes some milliseconds

BUSY = 'SIP/2.0 486 Busy Here\r\n{repeated}Content-Length: 0\r\n\r\n'
MOVED = 'SIP/2.0 302 Moved\r\n{repeated}Contact: %s\r\nContent-Length: 0\r\n\r\n'


@dataclass
class Call:
    """How the called telephone answers. {repeated} are the headers that an answer repeats, {user} is its number."""
    name: str
    fits: tuple[int, ...]
    answers: tuple[str, ...]


CALLS = [
    Call('a reason in several scripts, with signs', (486,), (BUSY.replace('Busy Here', 'besetzt = 2**3 % занято 忙; "x'),)),
    Call('no reason', (486,), (BUSY.replace('Busy Here', ''),)),
    Call('an unknown refusal', (400, 499), (BUSY.replace('486', '499'),)),
    Call('an unknown final refusal', (600, 699), (BUSY.replace('486', '699'),)),
    Call('unknown progress', (486,), (BUSY.replace('486', '199'), BUSY)),
    Call('short names and folded lines', (200,), (
        'SIP/2.0 200 OK\r\n{repeated}m:\r\n <sip:{user}@{me}>\r\nc: application/sdp\r\nl:\r\n\t%d\r\n\r\n%s' % (len(SDP), SDP),)),
    Call('a status that is too big, then a good one', (486,), (BUSY.replace('486', '4294967301'), BUSY)),
    Call('an answer that came by another way, then a good one', (486,), (
        'SIP/2.0 200 OK\r\nVia: SIP/2.0/UDP 192.0.2.1;branch=z9hG4bKother\r\n{repeated}Content-Length: 0\r\n\r\n', BUSY)),
    Call('an answer without CSeq, then a good one', (486,), ('SIP/2.0 200 OK\r\nContent-Length: 0\r\n\r\n', BUSY)),
    Call('elsewhere, which is the same telephone', (302, 404, 408, 480, 482, 486, 500), (MOVED % '<sip:{user}@{host}>', BUSY)),
    Call('elsewhere, which is no telephone', (302, 404, 416, 480), (MOVED % '<mailto:anna@example.org>',)),
]

def telephone(port: int) -> tuple[socket.socket, str]:
    """A socket to the exchange, and its own address."""
    made = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    made.connect(('127.0.0.1', port))
    made.settimeout(PATIENCE_S)
    return made, '%s:%d' % made.getsockname()


def receive(at: socket.socket, pattern: str) -> str:
    """The first message that begins so. Others are passed over."""
    while True:
        text = at.recv(65535).decode('utf-8', 'replace')
        if re.match(pattern, text):
            return text


def status_heard(call: Call, user: str, port: int) -> int:
    """Plays the call. The status of the answer that the caller gets."""
    (called, me), (caller, his) = telephone(port), telephone(port)
    host = f'127.0.0.1:{port}'

    def fill(text: str, at: str) -> str:
        return text.replace('{me}', at).replace('{host}', host).replace('{n}', f'{user}-{at}').replace('{user}', user)

    with called, caller:
        called.send(fill(request('REGISTER', 'sip:{host}', 'Contact: <sip:{user}@{me}>', to='To: <sip:{user}@{host}>'), me).encode())
        receive(called, 'SIP/2.0 200 ')
        caller.send(fill(invite('sip:{user}@{host}', to='To: <sip:{user}@{host}>'), his).encode())
        asked = receive(called, 'INVITE ')
        repeated = re.sub(r'(?im)^(to:.*)\r\n', r'\1;tag=called\r\n', ''.join(REPEATED.findall(asked)))
        for answer in call.answers:
            called.send(fill(answer, me).replace('{repeated}', repeated).encode())
        final = receive(caller, r'SIP/2\.0 [2-6]')
        caller.send(acknowledgement(final).encode())
        return int(final[8:11])


async def main() -> int:
    program = sys.argv[1]
    chosen = runner.chosen(CALLS, lambda call: call.name)
    bad = 0
    with tempfile.TemporaryDirectory() as folder:
        exchange = Exchange(program, Path(folder, 'exchange'), reserve_port())
        await exchange.start()
        try:
            for number, call in enumerate(chosen):
                try:
                    status = status_heard(call, f'odd{number}', exchange.port)
                except socket.timeout:
                    status = 0
                good = status in call.fits
                bad += not good
                print(f'{"ok  " if good else "FAIL"} {call.name}: {status or "silence"}' + ('' if good else f' instead of {call.fits}'))
            if not exchange.is_running():
                bad += 1
                print(f'FAIL the exchange has ended: {exchange.said()}')
        finally:
            await exchange.kill()
    print(f'{len(chosen)} calls, {bad} faults')
    return 1 if bad else 0


if __name__ == '__main__':
    sys.exit(asyncio.run(main()))
