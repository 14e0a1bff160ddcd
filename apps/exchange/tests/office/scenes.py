"""scenes.py - what a small office does with its telephones.

A scene waits for what the telephones tell, never for a time. Its description is the sentence that it proves.
"""
from __future__ import annotations

import asyncio
import re
from typing import Awaitable, Callable

from phone import Phone
from stage import Stage

Scene = Callable[[Stage], Awaitable[None]]

# With these a telephone's offer is longer than 1,024 bytes.
MANY_CODECS = ('g711', 'g722', 'g726', 'gsm', 'l16', 'opus', 'vp8', 'vp9', 'fakevideo')


async def talk(caller: Phone, called: Phone) -> None:
    """Both have the call, and each hears the other."""
    await asyncio.gather(*(phone.hears(*event) for phone in (caller, called)
                           for event in (('CALL_ESTABLISHED',), ('CALL_RTPESTAB', 'audio'))))


async def connect(caller: Phone, called: Phone) -> None:
    """One telephone calls another, which answers."""
    await caller.dial(called)
    await called.hears('CALL_INCOMING', caller.uri)
    await called.command('accept')
    await talk(caller, called)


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


async def video(stage: Stage) -> None:
    """Telephones with many codecs see each other."""
    anna, bob = stage.phone('anna'), stage.phone('bob')
    await asyncio.gather(anna.start(*MANY_CODECS), bob.start(*MANY_CODECS))
    await connect(anna, bob)
    await asyncio.gather(anna.hears('CALL_RTPESTAB', 'video'), bob.hears('CALL_RTPESTAB', 'video'))


async def hold(stage: Stage) -> None:
    """A telephone that is put on hold is told so, and is taken back."""
    anna, bob = await stage.registered('anna', 'bob')
    await connect(anna, bob)
    for command, directions in (('hold', ('sendonly', 'recvonly')), ('resume', ('sendrecv', 'sendrecv'))):
        for phone in (anna, bob):
            phone.forget('CALL_REMOTE_SDP')
        await anna.command(command)
        await bob.hears('CALL_REMOTE_SDP', 'offer')
        await anna.hears('CALL_REMOTE_SDP', 'answer')
        assert (await anna.direction(), await bob.direction()) == directions


async def transfer(stage: Stage) -> None:
    """Anna gives a caller on to Carol, and is out of the call."""
    anna, bob, carol = await stage.registered('anna', 'bob', 'carol')
    await connect(bob, anna)
    await anna.command('transfer', carol.uri)
    await carol.hears('CALL_INCOMING')
    await carol.command('accept')
    await asyncio.gather(talk(bob, carol), anna.hears('CALL_CLOSED'), bob.hears('CALL_CLOSED'))
    await carol.command('hangup')
    await bob.hears('CALL_CLOSED')


async def forwarding(stage: Stage) -> None:
    """A telephone answers 302, and the exchange calls the number that it names."""
    anna, carol = await stage.registered('anna', 'carol')
    bob = await stage.diverter('bob', target=carol)
    await anna.command('dial', bob.uri)
    await carol.hears('CALL_INCOMING', anna.uri)
    await carol.command('accept')
    await talk(anna, carol)


async def busy(stage: Stage) -> None:
    """A caller of a telephone that is in a call is told that it is busy; the call goes on."""
    anna, bob, carol = stage.phone('anna'), stage.phone('bob'), stage.phone('carol')
    await asyncio.gather(anna.start(), bob.start(calls=1), carol.start())
    await connect(anna, bob)
    await carol.dial(bob)
    await carol.hears('CALL_CLOSED', '486')
    await bob.command('hangup')
    await anna.hears('CALL_CLOSED')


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


async def other_port(stage: Stage) -> None:
    """A telephone that lost its power comes back at another port, and is called there."""
    anna, bob = await stage.registered('anna', 'bob')
    await bob.cut_the_cable()
    await bob.start(port=5080)
    await connect(anna, bob)


async def restart(stage: Stage) -> None:
    """The exchange is killed and started again: calls go on, either side can end them, and all can be called."""
    exchange = await stage.own_exchange(5070)
    anna, bob, carol, dave = await stage.registered('anna', 'bob', 'carol', 'dave')
    await asyncio.gather(connect(anna, bob), connect(carol, dave))
    await exchange.kill()
    await exchange.start()
    await anna.command('hangup')
    await dave.command('hangup')
    await asyncio.gather(bob.hears('CALL_CLOSED'), carol.hears('CALL_CLOSED'))
    await connect(bob, carol)


async def passwords(stage: Stage) -> None:
    """A telephone with the password registers and calls; one that guesses Bob's is noted, and does not get his calls."""
    exchange = await stage.own_exchange(5071, anna='first-secret', bob='second-secret')
    anna, bob, stranger = stage.phone('anna'), stage.phone('bob'), stage.phone('bob')
    await asyncio.gather(anna.start(password='first-secret'), bob.start(password='second-secret'),
                         stranger.start(password='first-secret', until='REGISTERING'))
    await exchange.writes('output', rf'password.*{re.escape(stranger.ip)}\b')
    await connect(anna, bob)
    assert not stranger.has_heard('REGISTER_OK') and not stranger.has_heard('CALL_INCOMING')


SCENES: tuple[Scene, ...] = (call, video, hold, transfer, forwarding, busy, one_number, other_port, restart, passwords)
