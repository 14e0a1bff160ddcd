"""scripted.py - a telephone whose messages a scene chooses. It has no sound.

It does what Debian's baresip cannot do: it answers with any status, and sends INFO, MESSAGE and Replaces.
"""
from __future__ import annotations

import asyncio
import hashlib
import re
from collections import defaultdict
from itertools import count

REPEAT_S = 0.5
SDP = ('application/sdp', 'v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\nt=0 0\r\nm=audio 9 RTP/AVP 0\r\n')
NO_BODY = ('', '')

numbers = count(1)  # for CSeq, tags, branches and Call-IDs


def header(message: str, name: str) -> str:
    return re.search(rf'(?im)^{name}: *(.*?)\r?$', message)[1]


def transaction_of(message: str) -> tuple[str, str]:
    """From has a tag, which names the dialog and the direction."""
    return header(message, 'From'), header(message, 'CSeq')


def md5(*parts: str) -> str:
    return hashlib.md5(':'.join(parts).encode()).hexdigest()


class Scripted(asyncio.DatagramProtocol):
    """One telephone. Its socket is connected to the exchange."""

    def __init__(self, user: str, host: str, password: str) -> None:
        self.user = user
        self.host = host
        self.password = password
        self.uri = f'sip:{user}@{host}'
        self.address = ''
        self.transport: asyncio.DatagramTransport | None = None
        self.dialog: dict[str, str] = {}            # From, To and Call-ID of its requests in the latest call
        self.requests = defaultdict(asyncio.Queue)  # by method: those that no scene has waited for
        self.answers = defaultdict(asyncio.Queue)   # by transaction: final responses
        self.replies: dict[tuple[str, str], str] = {}  # by transaction: what it sends when a message is repeated
        self.messages: list[str] = []

    def connection_made(self, transport) -> None:
        self.transport = transport
        self.address = '%s:%d' % transport.get_extra_info('sockname')

    def datagram_received(self, data: bytes, addr: object) -> None:
        message = data.decode()
        self.messages.append(message)
        first, second, _ = message.split(' ', 2)
        if transaction_of(message) in self.replies:
            self.send(self.replies[transaction_of(message)])
        elif first != 'SIP/2.0':
            if self.messages.count(message) == 1:
                self.requests[first].put_nowait(message)
        elif int(second) >= 200:
            self.answers[transaction_of(message)].put_nowait(message)

    def send(self, message: str) -> None:
        self.messages.append(message)
        self.transport.sendto(message.encode())

    def compose(self, first_line: str, headers: dict[str, str], body: tuple[str, str] = NO_BODY) -> str:
        kind, text = body
        headers = {**headers, 'Contact': headers.get('Contact', f'<sip:line-1@{self.address}>'),
                   'Content-Type': kind, 'Content-Length': str(len(text.encode()))}
        return '\r\n'.join((first_line, *(f'{name}: {value}' for name, value in headers.items() if value), '', text))

    def via(self) -> str:
        return f'SIP/2.0/UDP {self.address};rport;branch=z9hG4bK{next(numbers)}'

    def authorization(self, method: str, uri: str, challenge: str) -> str:
        realm, nonce = (re.search(f'{name}="(.*?)"', challenge)[1] for name in ('realm', 'nonce'))
        digest = md5(md5(self.user, realm, self.password), nonce, '00000001', 'c', 'auth', md5(method, uri))
        return (f'Digest username="{self.user}", realm="{realm}", nonce="{nonce}", uri="{uri}", response="{digest}", '
                'algorithm=MD5, qop=auth, nc=00000001, cnonce="c"')

    async def transact(self, method: str, uri: str, headers: dict[str, str], body: tuple[str, str]) -> str:
        """Repeats a request until it has a final response, and returns that."""
        cseq = next(numbers)
        headers = {'Via': self.via(), **headers, 'CSeq': f'{cseq} {method}'}
        request = self.compose(f'{method} {uri} SIP/2.0', headers, body)
        waiting = asyncio.create_task(self.answers[transaction_of(request)].get())
        while not waiting.done():
            self.send(request)
            await asyncio.wait([waiting], timeout=REPEAT_S)
        answer = waiting.result()
        if method == 'INVITE':
            via = self.via() if answer.startswith('SIP/2.0 2') else headers['Via']
            headers.update(Via=via, To=header(answer, 'To'), CSeq=f'{cseq} ACK')
            self.reply(answer, self.compose(f'ACK {uri} SIP/2.0', headers))
        return answer

    async def ask(self, method: str, uri: str = '', body: tuple[str, str] = NO_BODY, **more: str) -> str:
        """Sends a request to `uri`, or else in its call. Returns the response, which must be a 2xx."""
        number = next(numbers)
        parties = {'From': f'<{self.uri}>;tag={number}', 'To': f'<{uri}>', 'Call-ID': f'{number}@scripted'} if uri else self.dialog
        uri = uri or f'sip:exchange@{self.host}'
        headers = {**parties, **more}
        answer = await self.transact(method, uri, headers, body)
        if answer.startswith('SIP/2.0 401 '):
            headers['Authorization'] = self.authorization(method, uri, answer)
            answer = await self.transact(method, uri, headers, body)
        assert answer.startswith('SIP/2.0 2'), f'{method}: {answer.splitlines()[0]}'
        if method == 'INVITE':
            self.dialog = {**parties, 'To': header(answer, 'To')}
        return answer

    def reply(self, message: str, reply: str) -> None:
        self.replies[transaction_of(message)] = reply
        self.send(reply)

    async def answer(self, method: str, status: str, body: tuple[str, str] = NO_BODY, **more: str) -> str:
        """Waits for a request, answers it, and returns it."""
        request = await self.requests[method].get()
        headers = {name: header(request, name) for name in ('From', 'To', 'Call-ID', 'CSeq')}
        if ';tag=' not in headers['To']:
            headers['To'] += f';tag={next(numbers)}'
        if method == 'INVITE':
            self.dialog = {'From': headers['To'], 'To': headers['From'], 'Call-ID': headers['Call-ID']}
        vias = '\r\nVia: '.join(re.findall(r'(?m)^Via: (.*)\r$', request))
        self.reply(request, self.compose(f'SIP/2.0 {status}', {'Via': vias, **headers, **more}, body))
        return request
