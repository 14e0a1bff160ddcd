"""stage.py - starts and ends the programs of a soak: exchanges, SIPp, an Erlang node. All are on 127.0.0.1."""
from __future__ import annotations

import atexit
import hashlib
import os
import re
import resource
import secrets
import shutil
import signal
import socket
import subprocess
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Callable, NamedTuple

HERE = Path(__file__).resolve().parent
SCENARIOS = HERE.parent / 'scenarios'
NO_ABORTS = '-default_behaviors', 'none', '-deadcall_wait', 0  # SIPp ignores a message that a scenario does not expect
PATIENCE_S = 120  # only ends a run that hangs


class Broken(Exception):
    """The run cannot go on."""


def free_ports(count: int) -> list[int]:
    """Ports below those that the kernel gives away, so that they stay free while a node is down.

    A socket that does not listen keeps each from other runs. A server with SO_REUSEADDR can still take it."""
    ports: list[int] = []
    port = 10000 + os.getpid() * 19 % 10000
    while len(ports) < count:
        port += 1
        with socket.socket(type=socket.SOCK_DGRAM) as udp, socket.socket() as tcp:
            try:
                udp.bind(('127.0.0.1', port))
                tcp.bind(('127.0.0.1', port))
            except OSError:
                continue
            tcp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            atexit.register(tcp.dup().close)
        ports.append(port)
    return ports


class Figures(NamedTuple):
    """What a node has at one moment."""
    calls: int
    processes: int
    timers: int
    atoms: int
    known_nodes: int
    descriptors: int
    resident_kb: int


@dataclass
class Life:
    """One OS process of an exchange. Times are those of time.time()."""
    journal: Path
    process: subprocess.Popen[bytes]
    killed_at: float | None = None


@dataclass
class Node:
    """An exchange, and the SIPp that calls through it."""
    name: str
    port: int
    caller_port: int = 0
    lives: list[Life] = field(default_factory=list)
    pressed: list[tuple[str, float, float]] = field(default_factory=list)  # what was short, from when, until when
    own_ends: int = 0  # how often it has ended without a kill
    lock: threading.RLock = field(default_factory=threading.RLock)  # held for a kill, or for pressure

    @property
    def process(self) -> subprocess.Popen[bytes]:
        return self.lives[-1].process

    def usage(self) -> tuple[int, int]:
        """Its open descriptors, and its resident memory in kB."""
        return len(os.listdir(f'/proc/{self.process.pid}/fd')), self.resident_kb()

    def resident_kb(self) -> int:
        return int(Path(f'/proc/{self.process.pid}/statm').read_text().split()[1]) * resource.getpagesize() // 1024

    def hang_up(self, call_id: str) -> None:
        """Makes the caller send its BYE now. A caller that waits for an answer ignores that."""
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            udp.sendto(f'HANGUP sip:caller SIP/2.0\r\nTo: <sip:caller>\r\nCall-ID: {call_id}\r\nCSeq: 1 HANGUP\r\n\r\n'.encode(),
                       ('127.0.0.1', self.caller_port))


class Stage:
    """Starts the programs in `folder`, and ends them."""

    def __init__(self, folder: Path, *names: str) -> None:
        self.folder = folder
        mapper, self.callee_port, *self.spare_ports = free_ports(9)
        self.nodes = [Node(name, self.spare_ports.pop()) for name in names]
        self.env = os.environ | {'HOME': str(folder), 'ERL_EPMD_PORT': str(mapper), 'TERM': 'dumb'}
        self.started: list[subprocess.Popen[bytes]] = []
        self.needed: dict[str, subprocess.Popen[bytes]] = {}  # none of these may end

    def start(self, name: str, *command: object, **pipes: Any) -> subprocess.Popen[bytes]:
        with open(self.folder / f'{name}.out', 'ab') as out:
            streams: dict[str, Any] = {'stdin': subprocess.DEVNULL, 'stdout': out, 'stderr': out} | pipes
            process = subprocess.Popen([str(word) for word in command], cwd=self.folder, env=self.env, **streams)
        self.started.append(process)
        self.needed[name] = process
        return process

    def end(self) -> None:
        for process in self.started:
            process.kill()
        for process in self.started:
            process.wait()

    def check(self) -> None:
        for name, process in list(self.needed.items()):
            if process.poll() is not None and name in self.needed:
                raise Broken(f'{name} has ended with status {process.returncode}')

    def until(self, what: str, condition: Callable[[], Any], patience_s: float = PATIENCE_S) -> Any:
        """Waits until `condition` gives something true, and returns that."""
        begun = time.monotonic()
        while not (result := condition()):
            self.check()
            waited_s = time.monotonic() - begun
            if waited_s > patience_s:
                raise Broken(f'waited in vain until {what}')
            time.sleep(min(0.05 + waited_s / 20, 1))
        return result

    def start_sipp(self, name: str, scenario: str, port: int, *options: object,
                   **popen: Any) -> subprocess.Popen[bytes]:
        (self.folder / f'{name}.log').touch()
        return self.start(name, 'sipp', '-sf', f'{scenario}.xml', '-i', '127.0.0.1', '-bind_local', '-p', port, '-ci', '127.0.0.1',
                          '-cp', self.spare_ports.pop(), '-nostdin', '-buff_size', 4 << 20, '-watchdog_interval', 0, '-trace_err',
                          '-error_file', f'{name}.err', '-trace_logs', '-log_file', f'{name}.log', *options,
                          stdout=subprocess.DEVNULL, **popen)

    def start_callee(self, ring_ms: int, *options: object, **popen: Any) -> None:
        self.start_sipp('callee', f'{SCENARIOS}/callee', self.callee_port, '-d', ring_ms, *NO_ABORTS, *options, **popen)
        self.until('the callee listens', lambda: f' 0100007F:{self.callee_port:04X} ' in Path('/proc/net/udp').read_text())

    def start_caller(self, node: Node, hold_ms: int, *options: object, is_random: bool = False, **popen: Any) -> subprocess.Popen[bytes]:
        """With `is_random`, `hold_ms` is the mean of an exponential distribution: calls end at an even rate however they began."""
        node.caller_port = self.spare_ports.pop()
        fixed_ms, mean_ms = (0, hold_ms) if is_random else (hold_ms, 0)
        return self.start_sipp(f'{node.name}.caller', f'{SCENARIOS}/caller', node.caller_port, f'127.0.0.1:{node.port}', '-s', 'bob',
                               '-key', 'fixed_ms', fixed_ms, '-key', 'mean_ms', mean_ms, *NO_ABORTS, '-oocsn', 'ooc_default',
                               *options, **popen)


class Cluster(Stage):
    """Two exchanges, the Erlang node, and three SIPp."""

    def __init__(self, folder: Path, engset: Path, node_program: Path, modules: list[Path]) -> None:
        super().__init__(folder, 'one', 'two')
        self.engset, self.node_program, self.modules = engset, node_program, modules
        self.callers: list[subprocess.Popen[bytes]] = []
        self.asking = threading.Lock()

    def start_cluster(self) -> None:
        cookie = self.folder / '.erlang.cookie'
        cookie.write_text(secrets.token_hex(16))
        cookie.chmod(0o400)
        self.start('epmd', 'epmd', '-address', '127.0.0.1')
        subprocess.run(['erlc', '-o', self.folder, HERE / 'faults.erl'], check=True, cwd=self.folder)
        self.until('the port mapper answers',
                   lambda: subprocess.run(['epmd', '-names'], env=self.env, capture_output=True, check=False).returncode == 0)
        self.start('erlang', 'erl', '-noshell', '-start_epmd', 'false', '+S', '1', '+sbwt', 'none', '+sbwtdcpu', 'none', '+sbwtdio', 'none',
                   '-name', 'faults@127.0.0.1', '-kernel', 'inet_dist_use_interface', '{127,0,0,1}', '-pa', self.folder,
                   '-run', 'faults', 'main', self.callee_port, *(f'{node.name}@127.0.0.1' for node in self.nodes),
                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        for node in self.nodes:
            for number, module in enumerate(self.modules, 1):
                version = self.folder / node.name / f'{number}.0.0'
                version.mkdir(parents=True)
                shutil.copyfile(module, version / 'exchange.so')
                (version / 'SHA256SUMS').write_text(f'{hashlib.sha256(module.read_bytes()).hexdigest()}  exchange.so\n')
            self.start_node(node)

    def start_node(self, node: Node) -> None:
        journal = self.folder / f'{node.name}.{len(node.lives) + 1}.journal'
        others = ','.join(f'{other.name}@127.0.0.1' for other in self.nodes if other is not node)
        texts = {'log': journal.name, 'folder': f'{node.name}.office', 'node': f'{node.name}@127.0.0.1', 'nodes': others}
        settings = [f'{key}=<<"{text}">>' for key, text in texts.items()] + [f'port={node.port}', 'quiet=true']
        process = self.start(node.name, self.node_program, node.name, texts['node'],
                             *(word for setting in settings for word in ('--set', f'exchange.{setting}')))
        node.lives.append(Life(journal, process))

    def ask(self, term: str) -> str:
        """Gives the Erlang node a command of faults.erl, and returns its answer."""
        erlang = self.needed['erlang']
        assert erlang.stdin and erlang.stdout
        with self.asking:
            erlang.stdin.write(f'{term}.\n'.encode())
            erlang.stdin.flush()
            for line in erlang.stdout:
                if line.startswith(b'answer '):
                    return line.decode().split()[1]
        raise Broken('the Erlang node has ended')

    def figures(self, node: Node) -> Figures:
        """Waits until the node answers, and knows the called telephone."""
        def numbers() -> re.Match[str] | None:
            return re.fullmatch(r'{([\d,]+)}', self.ask(f"{{figures, '{node.name}@127.0.0.1'}}"))

        found = self.until(f'node {node.name} answers', numbers)
        return Figures._make([*map(int, found[1].split(',')), *node.usage()])

    def command(self, node: Node, verb: str, *arguments: str) -> tuple[bool, str]:
        """Gives a command by `engset`. Returns whether it has succeeded, and what it has said."""
        done = subprocess.run([self.engset, verb, node.name, *arguments], env=self.env, stdin=subprocess.DEVNULL, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        with open(self.folder / 'commands.out', 'a', encoding='utf-8') as out:
            out.write(f'{time.strftime("%T")} engset {verb} {node.name} {" ".join(arguments)}\n{done.stdout}')
        return done.returncode == 0, done.stdout

    # ---- faults that come from the operating system ----

    def kill(self, node: Node) -> None:
        """Kills the node by SIGKILL, and starts it again at once."""
        with node.lock:
            life = node.lives[-1]
            node.own_ends += life.process.poll() is not None
            life.killed_at = time.time()
            life.process.kill()
            life.process.wait()
            self.start_node(node)
            self.figures(node)
            del self.needed[node.name]

    def watch_nodes(self) -> None:
        """Starts the nodes again that have ended by themselves. From the first fault on, such an end does not end the run."""
        for node in self.nodes:
            if node.lock.acquire(blocking=False):
                self.needed.pop(node.name, None)
                if node.process.poll() is not None:
                    self.kill(node)
                node.lock.release()

    def press(self, node: Node, what: str, seconds: float) -> None:
        """For that time the node gets no more `memory` from the kernel, or no new `descriptors`."""
        kind, low = (resource.RLIMIT_DATA, 1) if what == 'memory' else (resource.RLIMIT_NOFILE, 3)
        with node.lock:
            if node.process.poll() is not None:
                return
            begun = time.time()
            before = resource.prlimit(node.process.pid, kind)
            resource.prlimit(node.process.pid, kind, (low, before[1]))
            time.sleep(seconds)
            resource.prlimit(node.process.pid, kind, before)
            node.pressed.append((what, begun, time.time()))

    # ---- the telephones ----

    def start_telephones(self, calls: int, rate: int, hold_s: float, ring_ms: int) -> None:
        """The callers begin at most `rate` calls a second together, whenever they have fewer than `calls`."""
        self.start_callee(ring_ms)
        self.callers = [self.start_caller(node, round(hold_s * 1000), '-r', rate // 2, '-l', calls // 2, is_random=True)
                        for node in self.nodes]

    def stop_calling(self) -> None:
        """The callers begin no more calls, and end with their last one."""
        for node, caller in zip(self.nodes, self.callers):
            del self.needed[f'{node.name}.caller']
            caller.send_signal(signal.SIGUSR1)
