#!/usr/bin/env python3
"""unusual.py EXCHANGE [-v] - sends requests that are unusual or faulty, and checks each answer.

Each row of REQUESTS has a socket of its own, so that an answer is known by where it arrives. All are sent at
once. An answer must also repeat Via, From, Call-ID and CSeq as the request had them. The kinds of messages are
those of RFC 4475, the texts are our own. With -v the answers are printed.
"""
from __future__ import annotations

import asyncio
import re
import select
import socket
import sys
import tempfile
import time
from dataclasses import dataclass, field
from pathlib import Path

from office.exchange import Exchange

sys.path.append(str(Path(__file__).resolve().parents[3] / 'tests/support'))
import runner
from ports import reserve_port

PATIENCE_S = 20     # for all answers together; they take some milliseconds
REPEAT_S = 0.5      # a telephone repeats what got no answer, as SIP's timer A says

OK, NOT_FOUND, BAD = (200,), (404,), (400,)
SILENCE = 0         # allowed where the sender, or what it asked, cannot be known


@dataclass
class Row:
    """One request. {me}, {host} and {n} stand for the sender's address, the exchange's, and a number of its own."""
    name: str
    fits: tuple[int, ...]
    text: str
    has: str = ''                   # a pattern that the answer must have, too
    sent: str = ''
    answers: list[str] = field(default_factory=list)

    def status(self) -> int:
        """The last answer that is final, or 0."""
        final = [int(answer[8:11]) for answer in self.answers if answer[8:11] >= '200']
        return final[-1] if final else SILENCE


def lines(*parts: str, body: str = '') -> str:
    return '\r\n'.join(parts) + '\r\n\r\n' + body


def request(method: str = 'REGISTER', uri: str = 'sip:{host}', *more: str, version: str = 'SIP/2.0', via: str = '',
            limit: str = 'Max-Forwards: 70', sender: str = '', to: str = '', call_id: str = '', cseq: str = '',
            length: str = '', body: str = '') -> str:
    """An ordinary request but for what is given. REGISTER without Contact asks for the registrations."""
    user = 'nobody' if method == 'INVITE' else 'anna'
    return lines(
        f'{method} {uri} {version}',
        via or 'Via: SIP/2.0/UDP {me};rport;branch=z9hG4bK{n}',
        limit,
        sender or 'From: <sip:anna@{host}>;tag=f{n}',
        to or f'To: <sip:{user}@{{host}}>',
        call_id or 'Call-ID: {n}@unusual',
        cseq or f'CSeq: 7 {method}',
        *more,
        length or f'Content-Length: {len(body.encode())}',
        body=body)


def invite(uri: str = 'sip:nobody@{host}', *more: str, **other: str) -> str:
    """To an unknown number: 404 says that it was understood."""
    return request('INVITE', uri, 'Contact: <sip:anna@{me}>', *more, **other)


SDP = 'v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nc=IN IP4 127.0.0.1\r\nt=0 0\r\nm=audio 9 RTP/AVP 0\r\n'
PARTS = ('--cut\r\nContent-Type: text/plain\r\n\r\nhello\r\n--cut\r\nContent-Type: application/sdp\r\n\r\n'
         + SDP + '\r\n--cut--\r\n')

REQUESTS = [
    # ---- legal, and to be taken ----
    Row('folded lines, odd case, short names, blanks before colons', NOT_FOUND, lines(
        'INVITE sip:nobody@{host};odd=parameter SIP/2.0',
        'tO  :', '  "No \\"one\\"" \t<sip:nobody@{host}> ',
        'fRoM: ', '\t<sip:anna@{host}>', '  ;tag  = f{n}',
        'I  :  {n}@unusual',
        'cseq: 0007', '   INVITE',
        'MAX-forwards:0068',
        'v: SIP/2.0/UDP', '  {me} ;branch=z9hG4bK{n}',
        'X-Unknown-Header: \t', '   with:colons;and="quotes"',
        'm:"Anna" <sip:anna@{me}>;unknown=1',
        'l  : 0')),
    Row('blanks and lines between the parts of Via and CSeq', OK, request(
        via='Via: SIP / 2.0\r\n /UDP {me} ; branch =\r\n z9hG4bK{n} ; RPORT', cseq='CSeq: 0007\r\n\tREGISTER')),
    Row('a method made of all signs that one may have', (405, 501), request("Go-!%*_+`.'~", 'sip:anna@{host}')),
    Row('a URI with a name in %-escapes', OK, request(to='To: <sip:%61nn%61@{host}>'), has=r'(?im)^contact:.*sip:anna@'),
    Row('a URI with an escaped NUL', NOT_FOUND, invite('sip:nobody%00@{host}', to='To: <sip:nobody%00@{host}>')),
    Row('a name with % that escapes nothing', OK, request(sender='From: "100%00 %zz" <sip:anna@{host}>;tag=f{n}')),
    Row('a display name that touches the <', OK, request(sender='From: Anna<sip:anna@{host}>;tag=f{n}')),
    Row('a display name of several words', OK, request(sender='From: Anna of  the Office <sip:anna@{host}>;tag=f{n}')),
    Row('a display name with quotes, brackets and a tag', OK,
        request(sender='From: "\\"<sip:x@y>;tag=1\\\\" <sip:anna@{host}>;tag=f{n}')),
    Row('a display name in UTF-8', OK, request(sender='From: "Jörg 張" <sip:anna@{host}>;tag=f{n}')),
    Row('parameters in the name part of a URI', NOT_FOUND, invite('sip:nobody;par=u%40example.org@{host}')),
    Row('a password in a URI', NOT_FOUND, invite('sip:nobody:secret@{host}')),
    Row('From and To without <>', OK, request(sender='From: sip:anna@{host};tag=f{n}', to='To: sip:anna@{host}')),
    Row('more bytes than Content-Length says', OK, request() + 'INVITE sip:not@a.request SIP/2.0\r\n\r\n'),
    Row('no Content-Length', OK, request(length='X-None: 0')),
    Row('empty lines before the request', OK, '\r\n\r\n' + request()),
    Row('Vias of other transports below its own', OK, request(via='\r\n'.join((
        'Via: SIP/2.0/UDP {me};rport;branch=z9hG4bK{n}',
        'Via: SIP/2.0/SCTP one.example.org;branch=z9hG4bK1, SIP/2.0/TLS-SCTP two.example.org:5061;branch=z9hG4bK2',
        'Via: SIP/2.0/PIGEON [2001:db8::9]:7;branch=z9hG4bK3'))), has=r'(?is)sctp.*tls-sctp.*pigeon'),
    Row('headers of 700 bytes', OK, request('REGISTER', 'sip:{host}', 'X-Long: ' + 'long ' * 140,
        'User-Agent: ' + 'x' * 700, sender='From: "' + 'Anna ' * 30 + '" <sip:anna@{host}>;tag=f{n}')),
    Row('a body of several parts', NOT_FOUND,
        invite('sip:nobody@{host}', 'Content-Type: multipart/mixed;boundary="cut"', 'MIME-Version: 1.0', body=PARTS)),
    Row('an offer of 6,000 bytes', NOT_FOUND,
        invite('sip:nobody@{host}', 'Content-Type: application/sdp', body=SDP + 'a=x:filler\r\n' * 490)),
    Row('no offer at all', NOT_FOUND, invite()),
    Row('a date in a zone that SIP does not have', OK, request('REGISTER', 'sip:{host}', 'Date: Fri, 01 Jan 2027 16:00:00 EST')),
    Row('an unknown kind of Authorization', OK, request('REGISTER', 'sip:{host}', 'Authorization: Handshake firm="yes", glove=no')),
    Row('a Contact with parameters of its own', OK, request('REGISTER', 'sip:{host}',
        'Contact: <sip:one@{me};odd=yes;lr>;+sip.instance="<urn:uuid:0>";q=0.3', to='To: <sip:one@{host}>'), has='odd=yes'),
    Row('an end that is further away than a phone can count', OK, request('REGISTER', 'sip:{host}',
        'Contact: <sip:far@{me}>', 'Expires: 4294967295', to='To: <sip:far@{host}>'), has=r'(?i)expires'),
    Row('an old telephone: no branch, no tag, no Max-Forwards', NOT_FOUND,
        invite(via='Via: SIP/2.0/UDP {me}', sender='From: <sip:anna@{host}>', limit='X-Old: yes')),
    Row('a branch with nothing behind its first seven letters', OK, request(via='Via: SIP/2.0/UDP {me};rport;branch=z9hG4bK')),
    Row('a To of another kind', NOT_FOUND, invite(to='To: <isbn:2983792873>')),
    Row('a tel: number as the caller', NOT_FOUND, invite(sender='From: <tel:+49-30-1234>;tag=f{n}')),
    # ---- legal, and not for this exchange ----
    Row('a URI of no known kind', (416,), invite('nobodyknowsthis:opaque')),
    Row('a URI of a kind that is no telephone', (416,), invite('soap.beep://{host}/nobody')),
    Row('tel: in a request', (404, 416), invite('tel:+49-30-1234')),
    Row('the emergency number', (404, 416), invite('urn:service:sos', to='To: <urn:service:sos>')),
    Row('an extension that is required', (420,), invite('sip:nobody@{host}', 'Require: nothingSupportsThis, norThis'),
        has=r'(?im)^unsupported:.*nothingSupportsThis'),
    Row('no more hops', (483,), invite(limit='Max-Forwards: 0')),
    Row('an unknown event', (405, 489, 501), request('SUBSCRIBE', 'sip:anna@{host}', 'Event: rain')),
    Row('a call that is not there', (481,), request('BYE', 'sip:anna@{host}', to='To: <sip:anna@{host}>;tag=none')),
    Row('what the exchange can', OK, request('OPTIONS'), has=r'(?im)^allow:.*\bINVITE\b'),
    # ---- faults whose sender can be known ----
    Row('another version of SIP', (505,), request(version='SIP/7.0')),
    Row('CSeq with another method', BAD, request('OPTIONS', cseq='CSeq: 7 INVITE')),
    Row('a Content-Length below 0', BAD, request(length='Content-Length: -999')),
    Row('a Content-Length beyond the end', BAD, request(length='Content-Length: 9999')),
    Row('two lengths', BAD, request('REGISTER', 'sip:{host}', 'Content-Length: 5')),
    Row('a URI in <>', BAD, invite('<sip:nobody@{host}>')),
    Row('a URI with a blank', BAD, invite('sip:nobody@{host}; lr')),
    Row('a quote without its end', BAD, request('REGISTER', 'sip:{host}', 'Contact: "Anna <sip:anna@{me}>')),
    Row('a Contact that is none', BAD, request('REGISTER', 'sip:{host}', 'Contact: ;;,;')),
    Row('* with an end that is not 0', BAD, request('REGISTER', 'sip:{host}', 'Contact: *', 'Expires: 5')),
    # A strict exchange refuses these, another one takes them.
    Row('Max-Forwards over 255', (400, 404), invite(limit='Max-Forwards: 300')),
    Row('an extension that a proxy must have', (404, 420), invite('sip:nobody@{host}', 'Proxy-Require: noProxyHasThis')),
    Row('headers inside a URI', (400, 404), invite('sip:nobody@{host}?Route=%3Csip:elsewhere%3E')),
    Row('two From', (200, 400), request('REGISTER', 'sip:{host}', 'From: <sip:bob@{host}>;tag=2')),
    Row('a comma in a name without quotes', (200, 400), request(sender='From: Doe, Anna <sip:anna@{host}>;tag=f{n}')),
    Row('two blanks in the first line', (200, 400), request(uri=' sip:{host} ')),
    # ---- the sender, or its request, cannot be known ----
    Row('no Call-ID', (400, SILENCE), request(call_id='X-None: 1')),
    Row('no From and no To', (400, SILENCE), request(sender='X-None: 1', to='X-None: 2')),
    Row('no CSeq', (400, SILENCE), request(cseq='X-None: 1')),
    Row('a number in CSeq that is too big', (400, SILENCE), request(cseq='CSeq: 36893488147419103232 REGISTER')),
    Row('no Via', (SILENCE,), request(via='X-None: 1')),
    Row('an ACK to nothing', (SILENCE,), request('ACK', 'sip:anna@{host}')),
    Row('an answer to nothing', (SILENCE,), request().replace('REGISTER sip:{host} SIP/2.0', 'SIP/2.0 200 OK')),
    Row('noise', (SILENCE,), 'Jan 1 00:00:00 {host} no telephone: wrote this\r\n\r\n'),
]

def header(text: str, name: str, short: str) -> list[str]:
    """The values of a header, without what may be written anew: blanks, <> and zeros at their start."""
    unfolded = re.sub(r'\r\n[ \t]+', ' ', text.lstrip('\r\n').partition('\r\n\r\n')[0])
    return [re.sub(r'^\s*0+(?=\d)|[\s<>]', '', value) for value in re.findall(rf'(?im)^(?:{name}|{short})[ \t]*:(.*)$', unfolded)]


def acknowledgement(answer: str) -> str:
    """For the answer to an INVITE, which is repeated until this comes."""
    via, sender, to, call_id, cseq = (re.search(rf'(?im)^{name}:.*$', answer) for name in
                                      ('via', 'from', 'to', 'call-id', 'cseq'))
    if not (via and sender and to and call_id and cseq):
        return ''
    return lines('ACK sip:nobody@127.0.0.1 SIP/2.0', *(found[0].rstrip() for found in (via, sender, to, call_id)),
                 cseq[0].rstrip().replace('INVITE', 'ACK'), 'Max-Forwards: 70', 'Content-Length: 0')


def ask_all(rows: list[Row], port: int) -> None:
    """Sends all, and collects answers until each row that must have one has it."""
    places: dict[int, tuple[socket.socket, Row]] = {}
    poll = select.poll()
    for number, row in enumerate(rows):
        place = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        place.connect(('127.0.0.1', port))
        me = '%s:%d' % place.getsockname()
        row.sent = row.text.replace('{me}', me).replace('{host}', f'127.0.0.1:{port}').replace('{n}', f'u{number}')
        places[place.fileno()] = place, row
        poll.register(place, select.POLLIN)
    waiting = {descriptor for descriptor, (_, row) in places.items() if SILENCE not in row.fits}
    end = time.monotonic() + PATIENCE_S
    while waiting and time.monotonic() < end:
        for place, row in places.values():
            if not row.answers:
                place.send(row.sent.encode())
        repeat = time.monotonic() + REPEAT_S
        while waiting and time.monotonic() < repeat:
            for descriptor, _ in poll.poll(max(0, int(1000 * (repeat - time.monotonic())))):
                place, row = places[descriptor]
                answer = place.recv(65535).decode('utf-8', 'replace')
                row.answers.append(answer)
                if row.status() != SILENCE:
                    waiting.discard(descriptor)
                    if re.search(r'(?im)^cseq:.*INVITE', answer):
                        place.send(acknowledgement(answer).encode())
    for place, _ in places.values():
        place.close()


def fault_of(row: Row) -> str:
    """What is wrong with the answer, or nothing."""
    status = row.status()
    if status not in row.fits:
        wanted = ' or '.join(str(each) if each else 'silence' for each in row.fits)
        return f'{status or "silence"} instead of {wanted}'
    if status == SILENCE:
        return ''
    answer = row.answers[-1]
    for name, short in (('from', 'f'), ('call-id', 'i'), ('cseq', 'c_')):
        asked, told = header(row.sent, name, short), header(answer, name, short)
        if asked[:1] != told[:1]:
            return f'{name} is {told} instead of {asked}'
    if len(','.join(header(row.sent, 'via', 'v')).split(',')) != len(','.join(header(answer, 'via', 'v')).split(',')):
        return 'it has other Vias'
    return '' if re.search(row.has, answer) else f'the answer has no {row.has}'


async def main() -> int:
    """Registers anna, so that a query has an answer, and sends the query."""
    program, words = sys.argv[1], sys.argv[2:]
    rows = runner.chosen(REQUESTS, lambda row: row.name)
    with tempfile.TemporaryDirectory() as folder:
        exchange = Exchange(program, Path(folder, 'exchange'), reserve_port())
        await exchange.start()
        try:
            ask_all([Row('anna', OK, request('REGISTER', 'sip:{host}', 'Contact: <sip:anna@{me}>'))], exchange.port)
            ask_all(rows, exchange.port)
        finally:
            status = await exchange.stop()
    bad = 0
    for row in rows:
        fault = fault_of(row)
        bad += bool(fault)
        print(f'{"FAIL" if fault else "ok  "} {row.name}: {fault or row.status() or "silence"}')
        if fault or '-v' in words:
            print(row.sent, *row.answers, sep='\n')
    print(f'{len(rows)} requests, {bad} with a wrong answer; the exchange ended with {status}')
    return 1 if bad or status != 0 else 0


if __name__ == '__main__':
    sys.exit(asyncio.run(main()))
