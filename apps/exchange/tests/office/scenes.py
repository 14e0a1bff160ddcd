"""scenes.py - what a small office does with its telephones.

A scene waits for what the telephones tell, never for a time. Its description is the sentence that it proves.
"""
from __future__ import annotations

import asyncio
import re
from itertools import product
from typing import Awaitable, Callable
from urllib.parse import quote, unquote

from phone import Phone
from scripted import SDP, Scripted, header
from stage import Stage

Scene = Callable[[Stage], Awaitable[None]]

SCENES: dict[str, Scene] = {}

ROLES = ('caller', 'callee')            # Anna's; see Stage.roles()
FAULTS = ('calm', 'restart', 'outage')  # see Stage.fault()

HUNG_UP = '[0-9.]+ hung-up'

# With these a telephone's offer is longer than 1,024 bytes.
MANY_CODECS = ('g711', 'g722', 'g726', 'gsm', 'l16', 'opus', 'vp8', 'vp9', 'fakevideo')


def scene(*choices: tuple[str, ...]) -> Callable[[Scene], Scene]:
    """Adds a scene to SCENES, once for each combination of the choices."""
    def add(function: Scene) -> Scene:
        SCENES.update({'/'.join((function.__name__, *variant)): function for variant in product(*choices)})
        return function
    return add


# ---- steps ----

async def talk(caller: Phone, called: Phone) -> str:
    """Both have the call, and each hears the other. Returns the caller's Call-ID."""
    events = await asyncio.gather(*(phone.hears(*event) for phone in (caller, called)
                                    for event in (('CALL_ESTABLISHED',), ('CALL_RTPESTAB', 'audio'))))
    return events[0]['id']


async def ring(caller: Phone, called: Phone) -> None:
    await caller.dial(called)
    await called.hears('CALL_INCOMING', caller.uri)
    await caller.hears('CALL_RINGING')


async def connect(caller: Phone, called: Phone) -> str:
    """One telephone calls another, which answers. Returns the caller's Call-ID."""
    await ring(caller, called)
    await called.command('accept')
    return await talk(caller, called)


async def connect_scripted(caller: Phone | Scripted, called: Phone | Scripted) -> None:
    """The same where one of the two is scripted."""
    if isinstance(caller, Scripted):
        calling = asyncio.create_task(caller.ask('INVITE', called.uri, SDP))
        await called.hears('CALL_INCOMING', caller.uri)
        await asyncio.gather(called.command('accept'), calling, called.hears('CALL_ESTABLISHED'))
    else:
        await asyncio.gather(caller.dial(called), called.answer('INVITE', '200 OK', SDP), caller.hears('CALL_ESTABLISHED'))


async def offer(phone: Phone, other: Phone, command: str) -> None:
    """`phone` begins to hold or to resume."""
    for each in (phone, other):
        each.forget('CALL_REMOTE_SDP')
    await phone.command(command)


async def agree(phone: Phone, other: Phone, command: str) -> None:
    """Both have carried out what offer() began."""
    await other.hears('CALL_REMOTE_SDP', 'offer')
    await phone.hears('CALL_REMOTE_SDP', 'answer')
    directions = ('sendonly', 'recvonly') if command == 'hold' else ('sendrecv', 'sendrecv')
    while await phone.direction() != directions[0]:  # baresip 1.1 has the event already when it sends its offer
        await phone.hears('CALL_REMOTE_SDP', 'answer')
    assert await other.direction() == directions[1]


async def finish(phone: Phone, other: Phone) -> None:
    """The call works in both directions: each side holds and resumes. Then `phone` hangs up."""
    for pair, command in product(((phone, other), (other, phone)), ('hold', 'resume')):
        await offer(*pair, command)
        await agree(*pair, command)
    assert not other.has_heard('CALL_CLOSED')
    await phone.command('hangup')
    await asyncio.gather(phone.hears('CALL_CLOSED'), other.hears('CALL_CLOSED'))


async def ask_and_transfer(stage: Stage) -> tuple[Phone, Scripted, Phone]:
    """Anna holds Bob, calls Carol, and connects the two. Returns the three."""
    (anna, carol), bob = await asyncio.gather(stage.registered('anna', 'carol'), stage.scripted('bob'))
    await connect_scripted(*stage.roles(anna, bob))
    first_call = bob.dialog
    await asyncio.gather(anna.command('hold'), bob.answer('INVITE', '200 OK', SDP))
    replaces = await anna.replaces(await connect(anna, carol))
    await anna.command('line', '1')
    async with stage.fault():
        await anna.command('transfer', f'<{carol.uri}?Replaces={quote(replaces)}>')
    uri, replaces = header(await bob.answer('REFER', '202 Accepted'), 'Refer-To').strip('<>').split('?Replaces=')
    assert f'c=IN IP4 {carol.ip}' in await bob.ask('INVITE', uri, SDP, Replaces=unquote(replaces))
    await anna.hears('CALL_CLOSED')
    await asyncio.gather(bob.ask('BYE', **first_call), anna.hears('CALL_CLOSED'))
    return anna, bob, carol


# ---- a call that is up ----

@scene()
async def call(stage: Stage) -> None:
    """Both hear each other, the other is told when one hangs up, and there is a record of it."""
    anna, bob = await stage.registered('anna', 'bob')
    await anna.dial(bob)
    await bob.hears('CALL_INCOMING', anna.uri)
    await anna.hears('CALL_RINGING')
    await bob.command('accept')
    await talk(anna, bob)
    await anna.command('hangup')
    await bob.hears('CALL_CLOSED')
    await connect(bob, anna)
    await anna.command('hangup')
    await bob.hears('CALL_CLOSED')
    for caller, called in ((anna, bob), (bob, anna)):
        await stage.exchange.writes('kept/calls.log', f'{caller.user} {called.user} [0-9.]+ hung-up')


@scene()
async def video(stage: Stage) -> None:
    """Telephones with many codecs see each other."""
    anna, bob = stage.phone('anna'), stage.phone('bob')
    await asyncio.gather(anna.start(*MANY_CODECS), bob.start(*MANY_CODECS))
    await connect(anna, bob)
    await asyncio.gather(anna.hears('CALL_RTPESTAB', 'video'), bob.hears('CALL_RTPESTAB', 'video'))


@scene(ROLES, FAULTS)
async def hang_up(stage: Stage) -> None:
    """Bob is told when Anna hangs up, and there is a record of the call."""
    anna, bob = await stage.registered('anna', 'bob')
    await connect(*stage.roles(anna, bob))
    async with stage.fault():
        await anna.command('hangup')
    await bob.hears('CALL_CLOSED')
    await stage.records(*stage.roles(anna, bob), HUNG_UP)


@scene(ROLES, FAULTS)
async def hold(stage: Stage) -> None:
    """A telephone that is put on hold is told so, and is taken back."""
    anna, bob = await stage.registered('anna', 'bob')
    await connect(*stage.roles(anna, bob))
    for command in ('hold', 'resume'):
        async with stage.fault():
            await offer(anna, bob, command)
        await agree(anna, bob, command)
    await finish(bob, anna)


@scene(ROLES, FAULTS)
async def digits(stage: Stage) -> None:
    """Bob gets the digits that Anna sends by INFO."""
    anna, (bob,) = await asyncio.gather(stage.scripted('anna'), stage.registered('bob'))
    await connect_scripted(*stage.roles(anna, bob))
    for digit in '47':
        async with stage.fault():
            sending = asyncio.create_task(anna.ask('INFO', body=('application/dtmf-relay', f'Signal={digit}\r\nDuration=100\r\n')))
        await asyncio.gather(sending, bob.hears('CALL_DTMF_START', digit))
    await asyncio.gather(anna.ask('BYE'), bob.hears('CALL_CLOSED'))


@scene(ROLES, FAULTS)
async def transfer(stage: Stage) -> None:
    """Anna gives Bob on to Carol, and is out of the call. Carol and the record have Bob's number."""
    anna, bob, carol = await stage.registered('anna', 'bob', 'carol')
    await connect(*stage.roles(anna, bob))
    async with stage.fault():
        await anna.command('transfer', carol.uri)
    await carol.hears('CALL_INCOMING', bob.uri)
    await carol.command('accept')
    await asyncio.gather(talk(bob, carol), anna.hears('CALL_CLOSED'), bob.hears('CALL_CLOSED'))
    await bob.select_last_call()
    await finish(carol, bob)
    await stage.records(bob, carol, HUNG_UP)


@scene(ROLES, FAULTS)
async def attended_transfer(stage: Stage) -> None:
    """Anna asks Carol first, and then Bob takes her place. Each of the three pairs has a record."""
    anna, bob, carol = await ask_and_transfer(stage)
    await stage.records(*stage.roles(anna, bob), HUNG_UP)
    await stage.records(anna, carol, '[0-9.]+ transferred')
    bob.requests.clear()  # baresip resumes the first call when the second ends
    async with stage.fault():
        await carol.command('hold')
    assert 'a=sendonly' in await bob.answer('INVITE', '200 OK', SDP)
    await asyncio.gather(bob.ask('BYE'), carol.hears('CALL_CLOSED'))
    await stage.records(bob, carol, HUNG_UP)


@scene()
async def second_transfer(stage: Stage) -> None:
    """After such a transfer Bob gives Carol on to Dave. The NOTIFY that tells him of it names his REFER."""
    (_, bob, carol), (dave,) = await asyncio.gather(ask_and_transfer(stage), stage.registered('dave'))
    cseq, _ = header(await bob.ask('REFER', **{'Refer-To': f'<{dave.uri}>'}), 'CSeq').split()
    assert header(await bob.answer('NOTIFY', '200 OK'), 'Event') == f'refer;id={cseq}'
    await dave.hears('CALL_INCOMING', carol.uri)


# ---- a call that rings ----

@scene(FAULTS)
async def answer(stage: Stage) -> None:
    """Bob answers, and both have the call."""
    anna, bob = await stage.registered('anna', 'bob')
    await ring(anna, bob)
    async with stage.fault():
        await bob.command('accept')
    await talk(anna, bob)
    await finish(bob, anna)
    await stage.records(anna, bob, HUNG_UP)


@scene(FAULTS)
async def cancel(stage: Stage) -> None:
    """Anna gives up, and Bob's telephone stops ringing."""
    anna, bob = await stage.registered('anna', 'bob')
    await ring(anna, bob)
    async with stage.fault():
        await anna.command('hangup')
    await asyncio.gather(bob.hears('CALL_CLOSED'), anna.prints('SIP/2.0 487 '))
    await stage.records(anna, bob, '- cancelled')


@scene(FAULTS)
async def reject(stage: Stage) -> None:
    """Bob rejects the call, and Anna is told."""
    anna, bob = await stage.registered('anna', 'bob')
    await ring(anna, bob)
    async with stage.fault():
        await bob.command('hangup')
    await anna.hears('CALL_CLOSED', '486')
    await stage.records(anna, bob, '- busy')


@scene()
async def decline(stage: Stage) -> None:
    """One telephone of a number answers 603: the other stops ringing, and the caller is told."""
    (anna, desk), mobile = await asyncio.gather(stage.registered('anna', 'bob'), stage.scripted('bob'))
    await ring(anna, desk)
    await mobile.answer('INVITE', '603 Decline')
    await asyncio.gather(anna.hears('CALL_CLOSED', '603'), desk.hears('CALL_CLOSED'))
    await stage.records(anna, desk, '- refused-603')


@scene()
async def forwarding(stage: Stage) -> None:
    """A telephone answers 302, and the exchange calls the number that it names."""
    anna, carol = await stage.registered('anna', 'carol')
    bob = await stage.scripted('bob')
    await anna.command('dial', bob.uri)
    await bob.answer('INVITE', '302 Moved Temporarily', Contact=f'<{carol.uri}>')
    await carol.hears('CALL_INCOMING', anna.uri)
    await carol.command('accept')
    await talk(anna, carol)
    assert (await carol.prints(r'(?ms)^INVITE .*?^To: (.*?)$'))[1] == f'<sip:carol@127.0.0.1:{stage.exchange.port}>'


@scene()
async def busy(stage: Stage) -> None:
    """A caller of a telephone that is in a call is told that it is busy; the call goes on."""
    anna, bob, carol = stage.phone('anna'), stage.phone('bob'), stage.phone('carol')
    await asyncio.gather(anna.start(), bob.start(calls=1), carol.start())
    await connect(anna, bob)
    await carol.dial(bob)
    await carol.hears('CALL_CLOSED', '486')
    await bob.command('hangup')
    await anna.hears('CALL_CLOSED')


@scene()
async def one_number(stage: Stage) -> None:
    """Both telephones of a number ring, the first to answer has the call, and one can leave without the other."""
    anna, desk, mobile = await stage.registered('anna', 'bob', 'bob')
    await anna.dial(desk)
    await asyncio.gather(desk.hears('CALL_INCOMING', anna.uri), mobile.hears('CALL_INCOMING', anna.uri))
    await mobile.command('accept')
    await asyncio.gather(talk(anna, mobile), desk.hears('CALL_CLOSED'))
    await anna.command('hangup')
    await mobile.hears('CALL_CLOSED')
    await desk.command('uadel', desk.uri)
    await connect(anna, mobile)


@scene()
async def other_port(stage: Stage) -> None:
    """A telephone that lost its power comes back at another port, and is called there."""
    anna, bob = await stage.registered('anna', 'bob')
    await bob.cut_the_cable()
    await bob.start(port=5080)
    await connect(anna, bob)


@scene()
async def reject_at_other_port(stage: Stage) -> None:
    """Such a telephone rejects a call. The caller is told before the INVITE to the old port has timed out."""
    anna, bob = await stage.registered('anna', 'bob')
    await bob.cut_the_cable()
    old_port = await stage.unregistered('bob', (bob.ip, 5060))
    await bob.start(port=5080)
    await ring(anna, bob)
    await bob.command('hangup')
    await anna.hears('CALL_CLOSED', '486')
    assert len(old_port.messages) < 7  # the seventh is the last, 31.5 s after the first


# ---- the exchange, and who may use it ----

@scene()
async def restart(stage: Stage) -> None:
    """The exchange is killed and started again: calls go on, either side can end them, and all can be called."""
    exchange = stage.exchange
    anna, bob, carol, dave = await stage.registered('anna', 'bob', 'carol', 'dave')
    await asyncio.gather(connect(anna, bob), connect(carol, dave))
    await stage.kill_exchange()
    await exchange.start()
    await anna.command('hangup')
    await dave.command('hangup')
    await asyncio.gather(bob.hears('CALL_CLOSED'), carol.hears('CALL_CLOSED'))
    await connect(bob, carol)


@scene()
async def passwords(stage: Stage) -> None:
    """A telephone with the password registers and calls; one that guesses Bob's is noted, and does not get his calls."""
    anna, bob = await stage.registered('anna', 'bob')
    stranger = stage.phone('bob')
    stranger.password = anna.password
    await stranger.start(until='REGISTERING')
    await stage.exchange.writes('output', rf'password.*{re.escape(stranger.ip)}\b')
    await connect(anna, bob)
    assert not stranger.has_heard('REGISTER_OK') and not stranger.has_heard('CALL_INCOMING')


@scene()
async def hidden_number(stage: Stage) -> None:
    """Anna calls with her password and without her number. Bob does not see it, and the record has it."""
    anna, bob = await stage.registered('anna', 'bob')
    await anna.show_as('sip:anonymous@anonymous.invalid')
    await anna.dial(bob)
    await bob.hears('CALL_INCOMING', 'sip:anonymous@anonymous.invalid')
    await bob.command('accept')
    await talk(anna, bob)
    await finish(bob, anna)
    assert 'anna' not in bob.sip()
    await stage.records(anna, bob, HUNG_UP)


@scene()
async def wrong_number(stage: Stage) -> None:
    """Anna calls with her password and Carol's number. She gets 403, and the log names both."""
    anna, bob = await stage.registered('anna', 'bob')
    await anna.show_as(f'sip:carol@{stage.exchange.host}')
    await anna.dial(bob)
    await anna.hears('CALL_CLOSED', '403')
    await stage.exchange.writes('output', '403 for carol .* anna')
    assert not bob.has_heard('CALL_INCOMING')


@scene()
async def text(stage: Stage) -> None:
    """A text arrives with the numbers of both, and its sender is told so."""
    anna, bob = await asyncio.gather(stage.scripted('anna'), stage.scripted('bob'))
    _, got = await asyncio.gather(anna.ask('MESSAGE', bob.uri, ('text/plain', 'Lunch?')), bob.answer('MESSAGE', '200 OK'))
    assert header(got, 'From').startswith(f'<{anna.uri}>') and header(got, 'To') == f'<{bob.uri}>'
    assert got.endswith('\r\n\r\nLunch?')


@scene()
async def keep_alive(stage: Stage) -> None:
    """Keep-alives are not logged as garbage, and other bytes are."""
    anna = await stage.scripted('anna')
    for datagram in ('\r\n\r\n', '\r\n', '\0\0\0\0', 'this is no SIP'):
        anna.send(datagram)
    await stage.exchange.writes('journal.log', r'garbage \d+\n')
    assert re.findall(r'garbage (\d+)', stage.exchange.read('journal.log')) == ['1']
