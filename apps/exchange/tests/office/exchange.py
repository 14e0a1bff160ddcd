"""exchange.py - starts the exchange as a process, and kills it."""
from __future__ import annotations

import asyncio
import os
import re
import socket
from pathlib import Path

PROBE = '\r\n'.join((
    'OPTIONS sip:{to} SIP/2.0',
    'Via: SIP/2.0/UDP {me};rport;branch=z9hG4bKprobe',
    'Max-Forwards: 70',
    'From: <sip:probe@{me}>;tag=probe',
    'To: <sip:{to}>',
    'Call-ID: probe-{me}',
    'CSeq: 1 OPTIONS',
    'Content-Length: 0',
    '', ''))


async def is_answering(port: int) -> bool:
    """Whether something answers SIP on 127.0.0.1:port."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.setblocking(False)
        probe.connect(('127.0.0.1', port))
        me = '%s:%d' % probe.getsockname()
        try:
            probe.send(PROBE.format(to=f'127.0.0.1:{port}', me=me).encode())
            return bool(await asyncio.wait_for(asyncio.get_running_loop().sock_recv(probe, 65535), 0.5))
        except (ConnectionRefusedError, asyncio.TimeoutError):
            return False


class Exchange:
    """The exchange on 127.0.0.1:port. What it prints and keeps is in a folder of its own."""

    def __init__(self, program: str, folder: Path, port: int = 5060) -> None:
        self.program = os.path.abspath(program)
        self.folder = folder
        self.port = port
        self.process: asyncio.subprocess.Process | None = None
        folder.mkdir()

    @property
    def host(self) -> str:
        """What stands after the @ of its telephones."""
        return '127.0.0.1' if self.port == 5060 else f'127.0.0.1:{self.port}'

    def settings(self) -> list[str]:
        journal = self.folder / 'journal.log'
        return ['--folder', str(self.folder / 'kept'), '--port', str(self.port),
                '--set', 'exchange.quiet=true', '--set', f'exchange.log=<<"{journal}">>']

    async def add_user(self, name: str, password: str) -> None:
        """Before the first start: without users the exchange asks for no passwords."""
        adding = await asyncio.create_subprocess_exec(
            self.program, '--folder', str(self.folder / 'kept'), '--add-user', name, stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.STDOUT)
        said, _ = await adding.communicate(password.encode() + b'\n')
        if adding.returncode != 0:
            raise RuntimeError(f'{name} was not added: {said.decode()}')

    async def start(self) -> None:
        """Returns when it answers."""
        with open(self.folder / 'output', 'ab') as output:
            self.process = await asyncio.create_subprocess_exec(
                self.program, *self.settings(), cwd=self.folder, stdin=asyncio.subprocess.DEVNULL,
                stdout=output, stderr=output)
        while not await is_answering(self.port):
            if not self.is_running():
                raise RuntimeError(f'the exchange ended with {self.process.returncode}: {self.said()}')
            await asyncio.sleep(0.01)

    def is_running(self) -> bool:
        return self.process is not None and self.process.returncode is None

    async def kill(self) -> None:
        """SIGKILL, as a crash or a power cut: it can say nothing more."""
        assert self.process
        self.process.kill()
        await self.process.wait()

    async def stop(self) -> int:
        """SIGTERM; the exit status."""
        assert self.process
        self.process.terminate()
        return await self.process.wait()

    async def writes(self, name: str, pattern: str) -> None:
        """Returns when that is in a file of its folder: what it `output`s, or a record in `kept/calls.log`."""
        while not re.search(pattern, self.read(name)):
            await asyncio.sleep(0.01)

    def read(self, name: str) -> str:
        file = self.folder / name
        return file.read_text(errors='replace') if file.exists() else ''

    def said(self) -> str:
        return (self.folder / 'output').read_text(errors='replace')
