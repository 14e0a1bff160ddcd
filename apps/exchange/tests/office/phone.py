"""phone.py - a baresip telephone without devices, driven through its module ctrl_tcp.

It hears a sine as its microphone, and has no loudspeaker. The module sends each event as a JSON object in a
netstring, and takes commands in the same form.
"""
from __future__ import annotations

import asyncio
import json
import re
import shutil
from pathlib import Path
from typing import Any, Dict

Event = Dict[str, Any]

CONTROL_PORT = 4444
MODULES = ('ausine', 'aubridge', 'menu', 'ctrl_tcp')

CONFIG = '''\
sip_listen {ip}:{port}
net_interface {ip}
dns_server 127.0.0.1:53
rtp_ports {rtp}-{rtp_end}
ctrl_tcp_listen {ip}:{control}
call_max_calls {calls}
audio_path {folder}
audio_source ausine,440
ausrc_srate 48000
ausrc_channels 2
audio_player aubridge,nobody
audio_alert aubridge,nobody
video_source fakevideo,nil
video_display fakevideo,nil
video_size 64x64
video_fps 5
statmode_default off
module_path {modules}
'''


class Gone(Exception):
    """The telephone's process has ended."""


def modules_folder() -> Path | None:
    """Where the system keeps baresip's modules, if it has baresip."""
    if not shutil.which('baresip'):
        return None
    for place in ('/usr/lib', '/usr/lib64', '/usr/local/lib', '/usr/lib/*'):
        for folder in Path('/').glob(place[1:] + '/baresip/modules'):
            if all((folder / f'{name}.so').exists() for name in MODULES):
                return folder
    return None


class Phone:
    """One telephone. Its address is 127.0.1.line, so that each has all ports for itself."""

    def __init__(self, folder: Path, line: int, user: str, host: str, password: str) -> None:
        self.folder = folder
        self.line = line
        self.ip = f'127.0.1.{line}'
        self.uri = f'sip:{user}@{host}'
        self.user = user
        self.password = password
        self.waits_for = ''
        self.heard: list[Event] = []   # events that no scene has waited for yet
        self.answers: asyncio.Queue[Event] = asyncio.Queue()
        self.news = asyncio.Event()
        self.process: asyncio.subprocess.Process | None = None
        self.control: asyncio.StreamWriter | None = None
        self.reader: asyncio.Task[None] | None = None
        folder.mkdir()

    async def start(self, *codecs: str, port: int = 5060, calls: int = 4, until: str = 'REGISTER_OK') -> None:
        """Returns when the telephone is registered, or has heard `until` instead."""
        modules = modules_folder()
        rtp = 10000 + 100 * self.line
        config = CONFIG.format(ip=self.ip, port=port, rtp=rtp, rtp_end=rtp + 98, control=CONTROL_PORT, calls=calls,
                               folder=self.folder, modules=modules)
        wanted = [f'module {name}.so' for name in ('ausine', 'aubridge', *(codecs or ('g711',)))]
        wanted += ['module_app menu.so', 'module_app ctrl_tcp.so']
        (self.folder / 'config').write_text(config + '\n'.join(wanted) + '\n')
        with open(self.folder / 'errors', 'ab') as errors:
            self.process = await asyncio.create_subprocess_exec(
                'baresip', '-4', '-s', '-f', str(self.folder), cwd=self.folder,
                stdin=asyncio.subprocess.DEVNULL, stdout=asyncio.subprocess.PIPE, stderr=errors)
        await self.until_ready()
        events, self.control = await asyncio.open_connection(self.ip, CONTROL_PORT)
        self.reader = asyncio.create_task(self.read(events))
        # Only now, so that the event of its registration is not missed.
        await self.command('uanew', f'<{self.uri}>;regint=600;auth_pass={self.password}')
        await self.hears(until)

    async def until_ready(self) -> None:
        """Its control port is open when it says so. What it prints goes on into a file."""
        assert self.process and self.process.stdout
        said = b''
        while b'baresip is ready' not in said:
            line = await self.process.stdout.readline()
            if not line:
                raise Gone(f'{self.user}: {said.decode(errors="replace")}')
            said += line
        self.printing = asyncio.create_task(self.keep(said, self.process.stdout))

    async def keep(self, said: bytes, output: asyncio.StreamReader) -> None:
        with open(self.folder / 'output', 'ab', buffering=0) as file:
            while said:
                file.write(said)
                said = await output.read(65536)

    async def read(self, events: asyncio.StreamReader) -> None:
        """Sorts what it sends into answers and events, until it ends."""
        try:
            while True:
                size = int((await events.readuntil(b':'))[:-1])
                said = json.loads((await events.readexactly(size + 1))[:-1])
                if said.get('response'):
                    self.answers.put_nowait(said)
                else:
                    self.heard.append(said)
                    self.news.set()
        except (asyncio.IncompleteReadError, ConnectionResetError):
            self.heard.append({'type': 'GONE'})
            self.news.set()
            self.answers.put_nowait({'ok': False, 'data': 'it has ended'})

    async def command(self, name: str, parameters: str = '') -> str:
        """Carries it out, and returns what baresip says to it."""
        assert self.control
        order = {'command': name, **({'params': parameters} if parameters else {})}
        text = json.dumps(order).encode()
        self.control.write(b'%d:%s,' % (len(text), text))
        self.waits_for = f'the answer to {name}'
        answer = await self.answers.get()
        self.waits_for = ''
        # baresip 1.1 resumes a call, and then reports that it has found no other call to put on hold.
        if not answer['ok'] and (name, answer['data']) != ('resume', 'Invalid argument'):
            raise RuntimeError(f'{self.user}: {name} {parameters}: {answer["data"]}')
        return str(answer['data'])

    def has_heard(self, kind: str, about: str = '') -> Event | None:
        """The first event of that type whose parameter begins so, of those that no scene has waited for."""
        for event in self.heard:
            if event['type'] == kind and str(event.get('param', '')).startswith(about):
                return event
        return None

    async def hears(self, kind: str, about: str = '') -> Event:
        """Waits for that event, and takes it away."""
        self.waits_for = f'{kind} {about}'.strip()
        while True:
            event = self.has_heard(kind, about)
            if event:
                break
            if self.has_heard('GONE'):
                raise Gone(f'{self.user} ended, and should have told {self.waits_for}')
            self.news.clear()
            await self.news.wait()
        self.heard.remove(event)
        self.waits_for = ''
        return event

    def forget(self, kind: str) -> None:
        """What it has heard of that type so far does not count."""
        self.heard = [event for event in self.heard if event['type'] != kind]

    async def dial(self, other: Phone) -> None:
        await self.command('dial', other.uri)

    async def show_as(self, uri: str) -> None:
        """Its next calls have `uri` in From, and its own user and password."""
        host = self.uri.partition('@')[2]
        await self.command('uadel', self.uri)  # baresip 1.1 would prefer the account that is registered
        await self.command('uanew', f'<{uri}>;regint=0;outbound="sip:{host}";auth_user={self.user};auth_pass={self.password}')
        await self.command('uafind', uri)

    async def prints(self, pattern: str) -> re.Match[str]:
        """Waits until that is in its output."""
        while not (found := re.search(pattern, self.sip())):
            await asyncio.sleep(0.01)
        return found

    async def replaces(self, call_id: str) -> str:
        """The value of Replaces (RFC 3891) for a call that it has made."""
        found = await self.prints(rf'SIP/2.0 200 .*\nVia: .*\nFrom: .*tag=(\w+)\nTo: .*tag=(\w+)\nCall-ID: {call_id}\n')
        return f'{call_id};from-tag={found[1]};to-tag={found[2]}'

    async def select_last_call(self) -> None:
        """baresip 1.1 has no current call after another one has ended. Version 1.0 lists no id, and needs none."""
        found = re.search(r', id (\S+)\]', await self.command('listcalls'))
        if found:
            await self.command('callfind', found[1])

    async def direction(self) -> str:
        """What was agreed for the sound of the current call: sendrecv, sendonly, recvonly or inactive."""
        found = re.search(r'audio dir=(\w+)', await self.command('audio_debug'))
        return found[1] if found else 'no sound'

    async def cut_the_cable(self) -> None:
        """Kills the telephone. It sends no message, and its registration stays."""
        assert self.process and self.control and self.reader
        self.process.kill()
        await self.process.wait()
        await self.reader
        self.control.close()
        self.heard.clear()
        self.answers = asyncio.Queue()

    def sip(self) -> str:
        """The SIP messages that it sent and got."""
        output = self.folder / 'output'
        return output.read_text(errors='replace') if output.exists() else ''
