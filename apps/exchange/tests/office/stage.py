"""stage.py - what a scene has: an exchange of its own, which asks for passwords, and telephones."""
from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager
from itertools import count
from typing import AsyncIterator

from exchange import Exchange
from phone import Phone
from scripted import Scripted

PASSWORDS = {user: f'secret-of-{user}' for user in ('anna', 'bob', 'carol', 'dave')}

lines = count(2)  # 127.0.1.2, 127.0.1.3, ...


class Stage:
    """One scene's office. `variant` has words of ROLES and FAULTS in scenes.py."""

    def __init__(self, exchange: Exchange, variant: tuple[str, ...]) -> None:
        self.exchange = exchange
        self.variant = variant
        self.phones: list[Phone] = []
        self.scripts: list[Scripted] = []

    def phone(self, user: str) -> Phone:
        """A telephone that has not been started. Several may have one number."""
        line = next(lines)
        made = Phone(self.exchange.folder / f'{user}-{line}', line, user, self.exchange.host, PASSWORDS[user])
        self.phones.append(made)
        return made

    async def registered(self, *users: str) -> list[Phone]:
        """Telephones that have been started."""
        made = [self.phone(user) for user in users]
        await asyncio.gather(*(phone.start() for phone in made))
        return made

    async def unregistered(self, user: str, address: tuple[str, int] = ('127.0.0.1', 0)) -> Scripted:
        """A scripted telephone that has sent nothing."""
        made = Scripted(user, self.exchange.host, PASSWORDS[user])
        await asyncio.get_running_loop().create_datagram_endpoint(
            lambda: made, local_addr=address, remote_addr=('127.0.0.1', self.exchange.port))
        self.scripts.append(made)
        return made

    async def scripted(self, user: str) -> Scripted:
        """A scripted telephone that is registered."""
        made = await self.unregistered(user)
        await made.ask('REGISTER', made.uri)
        return made

    def roles(self, anna: Phone, other: Phone) -> tuple[Phone, Phone]:
        """The caller and the callee of this variant."""
        return (other, anna) if 'callee' in self.variant else (anna, other)

    async def kill_exchange(self) -> None:
        """SIGKILL, when the store is written. A call waits only 400 ms for that, a registration as long as it takes."""
        await self.scripted('dave')
        await self.exchange.kill()

    @asynccontextmanager
    async def fault(self) -> AsyncIterator[None]:
        """Kills the exchange if the variant says so. It starts again before the block (restart) or after it (outage)."""
        if 'restart' in self.variant or 'outage' in self.variant:
            await self.kill_exchange()
        if 'restart' in self.variant:
            await self.exchange.start()
        yield
        if 'outage' in self.variant:
            await self.exchange.start()

    async def records(self, caller: Phone, callee: Phone, end: str) -> None:
        """Returns when calls.log has that call. `end` is a pattern for its seconds and how it ended."""
        await self.exchange.writes('kept/calls.log', f'Z {caller.user} {callee.user} {end} ')

    async def close(self) -> None:
        """Leaves the processor to the other scenes."""
        for program in (self.exchange, *self.phones):
            if program.process and program.process.returncode is None:
                program.process.kill()
                await program.process.wait()
        for script in self.scripts:
            script.transport.close()

    def story(self) -> str:
        """What the exchange wrote, and what its telephones waited for, had heard and had sent."""
        parts = [f'--- {name}\n{self.exchange.read(name)}' for name in ('output', 'journal.log', 'kept/calls.log')]
        for phone in self.phones:
            heard = ' '.join(f"{event['type']}({event.get('param', '')})" for event in phone.heard)
            parts.append(f'--- {phone.user} at {phone.ip} waits for: {phone.waits_for or "nothing"}; has heard: {heard}')
            parts.append(phone.sip())
        for script in self.scripts:
            parts += [f'--- {script.user} at {script.address}', *script.messages]
        return '\n'.join(parts)
