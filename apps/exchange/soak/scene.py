"""scene.py - what single.py, failover.py and upgrade.py share: exchanges, callers, the callee bob, and the end of a run."""
import argparse
import os
import re
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple, TextIO

from calls import TRANSACTION_S, Call, Lines, Telephones
from stage import PATIENCE_S, SCENARIOS, Broken, Life, Node, Stage

STOP_SIGNALS = signal.SIGINT, signal.SIGTERM, signal.SIGHUP
LAST_LINES = 8  # of a program that has failed


def number(text: str, least: int = 0) -> int:
    if not re.fullmatch('[0-9]{1,6}', text) or int(text) < least:
        raise argparse.ArgumentTypeError(f"needs a number from {least} to 999999, not '{text}'")
    return int(text)


def positive(text: str) -> int:
    return number(text, 1)


def program(text: str) -> Path:
    if not shutil.which(path := Path(text).resolve()):
        raise argparse.ArgumentTypeError(f'{text} is no program')
    return path


class Caller(NamedTuple):
    """One SIPp. `node` has the caller's name, and the port of its exchange."""
    node: Node
    process: subprocess.Popen[bytes]


class Scene(Stage, ABC):
    """A run without Erlang. Without a folder its logs are deleted unless it fails."""

    def __init__(self, folder: Path | None, *names: str) -> None:
        if not shutil.which('sipp'):
            print('sipp is missing (Debian: sip-tester)', file=sys.stderr)
            sys.exit(2)
        super().__init__(Path(folder or tempfile.mkdtemp(prefix='exchange-')).resolve(), *names)
        self.is_kept, self.telephones = bool(folder), Telephones(self.folder, [])
        os.umask(0o022)  # a node refuses a release that others can write
        self.folder.mkdir(parents=True, exist_ok=True)
        if not (cookie := self.folder / '.erlang.cookie').exists():
            cookie.touch(0o600)
            cookie.write_text(secrets.token_hex(16))

    def heading(self, text: str) -> None:
        print(f'\n{text}', file=self.report, flush=True)

    def say(self, text: str) -> None:
        print(f'  {text}', file=self.report, flush=True)

    def text(self, name: str) -> str:
        return (self.folder / name).read_text(errors='replace') if (self.folder / name).exists() else ''

    def remove(self, *names: str) -> None:
        """Removes what an earlier run has left."""
        for name in names:
            shutil.rmtree(self.folder / name, ignore_errors=True)
            (self.folder / name).unlink(missing_ok=True)

    def wait(self, seconds: float, condition: Callable[[], bool]) -> None:
        """A check follows, so a timeout does not end the run."""
        with suppress(Broken):
            self.until('', condition, seconds)
        self.check()

    # ---- programs ----

    def start(self, name: str, *command: object, **pipes: Any) -> subprocess.Popen[bytes]:
        """Each program has its own session, so that Ctrl-C leaves their order to end()."""
        return super().start(name, *command, start_new_session=True, **pipes)

    def start_exchange(self, node: Node, office: str, *command: object, **pipes: Any) -> None:
        journal = self.folder / f'{node.name}.log'
        if not node.lives:
            self.remove(journal.name, f'{node.name}.out', f'{office}/store', f'{office}/calls.log')
            journal.touch()
        settings = f'port={node.port}', f'log=<<"{journal.name}">>', f'folder=<<"{office}">>'
        process = self.start(node.name, *command, *(word for setting in settings for word in ('--set', f'exchange.{setting}')), **pipes)
        node.lives.append(Life(journal, process))
        if pid_file := os.environ.get('EXCHANGE_PID_FILE'):  # for the demo's dashboard
            Path(pid_file).write_text(f'{process.pid}\n')
        self.until('the exchange listens', lambda: f' 0100007F:{node.port:04X} ' in Path('/proc/net/udp').read_text())

    def stop_exchanges(self) -> None:
        """They hang up the remaining calls while the telephones still listen."""
        self.needed.clear()
        for process in (node.process for node in self.nodes if node.lives):
            process.terminate()
            with suppress(subprocess.TimeoutExpired):
                process.wait(60)

    # ---- telephones ----

    def register_bob(self, node: Node) -> None:
        self.remove('callee.log')
        self.start_callee(1)
        sipp = self.start_sipp('register', f'{SCENARIOS}/register', self.spare_ports.pop(), f'127.0.0.1:{node.port}', '-s', 'bob',
                               '-key', 'port', self.callee_port, '-m', 1, '-timeout_error', '-timeout', PATIENCE_S)
        if sipp.wait():
            raise Broken('bob could not register')
        del self.needed['register']

    def dial(self, name: str, exchange: Node, hold_ms: int, *options: object) -> Caller:
        """Starts a caller, and waits until its first call has begun."""
        node = Node(name, exchange.port)
        with socket.socket(type=socket.SOCK_DGRAM) as sip, socket.socket(type=socket.SOCK_DGRAM) as control:
            for udp in sip, control:
                udp.bind(('127.0.0.1', 0))
                self.spare_ports.append(udp.getsockname()[1])
        self.remove(f'{name}.caller.log')
        caller = Caller(node, self.start_caller(node, hold_ms, *options))
        self.telephones.callers.append((node, Lines(self.folder / f'{name}.caller.log')))
        self.until('a call has begun', lambda: self.calls_of(caller))
        del self.needed[f'{name}.caller']
        return caller

    def start_load(self, name: str, node: Node, rate: int, hold_ms: int, *options: object) -> Caller:
        return self.dial(name, node, hold_ms, '-r', rate, '-l', rate * (hold_ms // 1000 + 3), *options)

    def calls_of(self, caller: Caller) -> dict[str, Call]:
        self.telephones.read()
        return {call_id: call for call_id, call in self.telephones.calls.items() if call.node is caller.node}

    def settle(self, caller: Caller) -> dict[str, Call]:
        """Returns its calls when no telephone has one of them any more, or when SIP has given up."""
        self.wait(TRANSACTION_S, lambda: not any(call.is_unsettled for call in self.calls_of(caller).values()))
        return self.calls_of(caller)

    def call_once(self, node: Node, user: str = 'bob', *options: object) -> Call:
        call, = self.settle(self.dial(f'call{len(self.telephones.callers)}', node, 100, '-m', 1, '-s', user, *options)).values()
        return call

    def examples(self, call_ids: list[str]) -> str:
        """The end of a sentence about calls that break a rule."""
        if not call_ids:
            return ''
        reason = re.search(f' lost {re.escape(call_ids[0])} (.*)', ''.join(self.text(f'{node.name}.log') for node in self.nodes))
        return f'; exceptions: {len(call_ids)}, such as {call_ids[0]}' + (f' ({reason[1]})' if reason else '')

    # ---- a run ----

    @abstractmethod
    def play(self) -> None:
        """Raises Broken if something does not hold."""

    def end(self) -> None:
        self.stop_exchanges()
        super().end()

    def run(self, command: str, report: TextIO = sys.stdout) -> int:
        """Plays the scene, ends its programs, and returns the exit status. No signal cuts the end short."""
        self.report = report
        for stop in STOP_SIGNALS:
            signal.signal(stop, signal.default_int_handler)
        try:
            self.play()
            return 0
        except KeyboardInterrupt:
            return 130
        except Broken as failure:
            self.is_kept = True
            name = next((name for name, process in self.needed.items() if process.poll() is not None), self.nodes[0].name)
            print(f'{command}: {failure}', f'The logs are in {self.folder}. The end of {name}.out:',
                  *(f'  {line}' for line in self.text(f'{name}.out').splitlines()[-LAST_LINES:]), sep='\n', file=sys.stderr)
            return 1
        finally:
            signal.pthread_sigmask(signal.SIG_BLOCK, STOP_SIGNALS)
            self.end()
            if not self.is_kept:
                shutil.rmtree(self.folder)
            signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)


def require(holds: object, failure: str) -> None:
    if not holds:
        raise Broken(failure)
