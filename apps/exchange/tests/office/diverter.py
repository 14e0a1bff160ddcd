"""diverter.py - a telephone that sends its callers elsewhere: it answers each INVITE with 302 and a Contact.

Debian's baresip follows a 302, but cannot send one.
"""
from __future__ import annotations

import asyncio
import re

# What a response repeats of its request.
REPEATED = re.compile(r'(?im)^(?:via|v|from|f|to|t|call-id|i|cseq)\s*:.*\r\n')
REGISTER = '\r\n'.join((
    'REGISTER sip:{host} SIP/2.0',
    'Via: SIP/2.0/UDP {me};rport;branch=z9hG4bKdiverter-{user}',
    'Max-Forwards: 70',
    'From: <sip:{user}@{host}>;tag=diverter',
    'To: <sip:{user}@{host}>',
    'Call-ID: diverter-{user}',
    'CSeq: 1 REGISTER',
    'Contact: <sip:{user}@{me}>',
    'Expires: 600',
    'Content-Length: 0',
    '', ''))


class Diverter(asyncio.DatagramProtocol):
    """One number, whose calls go to `target`."""

    def __init__(self, user: str, host: str, target: str) -> None:
        self.user = user
        self.host = host
        self.uri = f'sip:{user}@{host}'
        self.target = target
        self.registered: asyncio.Future[str] = asyncio.get_running_loop().create_future()
        self.transport: asyncio.DatagramTransport | None = None

    async def start(self, port: int) -> None:
        """Returns when it is registered."""
        loop = asyncio.get_running_loop()
        host, _, at = self.host.partition(':')
        self.transport, _ = await loop.create_datagram_endpoint(
            lambda: self, local_addr=('127.0.0.1', 0), remote_addr=(host, int(at or port)))
        me = '%s:%d' % self.transport.get_extra_info('sockname')
        self.transport.sendto(REGISTER.format(user=self.user, host=self.host, me=me).encode())
        answer = await self.registered
        if not answer.startswith('SIP/2.0 200 '):
            raise RuntimeError(f'{self.user} is not registered: {answer}')

    def datagram_received(self, data: bytes, addr: object) -> None:
        text = data.decode()
        if text.startswith('SIP/2.0 '):
            if not self.registered.done():
                self.registered.set_result(text)
        elif text.startswith('INVITE '):
            assert self.transport
            repeated = ''.join(REPEATED.findall(text))
            repeated = re.sub(r'(?im)^((?:to|t)\s*:.*)\r\n', r'\1;tag=elsewhere\r\n', repeated)
            self.transport.sendto(f'SIP/2.0 302 Moved Temporarily\r\n{repeated}Contact: <{self.target}>\r\n'
                                  'Content-Length: 0\r\n\r\n'.encode())
