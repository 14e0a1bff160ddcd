"""stage.py - what a scene has: the exchange, and telephones whose numbers no other scene uses."""
from __future__ import annotations

import asyncio
from itertools import count
from pathlib import Path

from diverter import Diverter
from exchange import Exchange
from phone import Phone

lines = count(2)  # 127.0.1.2, 127.0.1.3, ...


class Stage:
    """One scene's part of the office."""

    def __init__(self, name: str, program: str, exchange: Exchange, folder: Path) -> None:
        self.name = name
        self.program = program
        self.exchange = exchange
        self.folder = folder
        self.phones: list[Phone] = []
        folder.mkdir()

    async def own_exchange(self, port: int, **passwords: str) -> Exchange:
        """For a scene that kills it, or has passwords. Call it before the scene has telephones."""
        self.exchange = Exchange(self.program, self.folder / 'exchange', port)
        for user, password in passwords.items():
            await self.exchange.add_user(f'{self.name}-{user}', password)
        await self.exchange.start()
        return self.exchange

    def phone(self, user: str) -> Phone:
        """A telephone that has not been started. Several may have one number."""
        line = next(lines)
        made = Phone(self.folder / f'{user}-{line}', line, f'{self.name}-{user}', self.exchange.host)
        self.phones.append(made)
        return made

    async def registered(self, *users: str) -> list[Phone]:
        """Telephones that have been started."""
        made = [self.phone(user) for user in users]
        await asyncio.gather(*(phone.start() for phone in made))
        return made

    async def diverter(self, user: str, target: Phone) -> Diverter:
        made = Diverter(f'{self.name}-{user}', self.exchange.host, target.uri)
        await made.start(self.exchange.port)
        return made

    def story(self) -> str:
        """What its telephones waited for, had heard and had sent."""
        parts = []
        for phone in self.phones:
            heard = ' '.join(f"{event['type']}({event.get('param', '')})" for event in phone.heard)
            parts.append(f'--- {phone.user} at {phone.ip} waits for: {phone.waits_for or "nothing"}; has heard: {heard}')
            parts.append(phone.sip())
        return '\n'.join(parts)
