"""runs.py - runs one suite once, for one side and one size. Each measure_…() returns the nanoseconds of its rows.

The current directory has the compiled programs, and is the home directory of everything that runs. All traffic is on loopback."""
import concurrent.futures
import contextlib
import ctypes
import functools
import hashlib
import os
import pathlib
import re
import resource
import secrets
import shutil
import subprocess
import sys
import time
from typing import Iterator, NamedTuple

import os_process
import postgres
from harness.python_pool import python_ns
from matrix.toolchain import Program, Toolchain, path_of
from ports import is_listening, reserve_port

LIMIT_S = 900  # only ends a hang
CONNECTIONS = 4
PR_SET_CHILD_SUBREAPER = 36
# A scheduler that spins would count as work.
ERLANG_FLAGS = '+P 1000000 +SDio 1 +sbwt none +sbwtdcpu none +sbwtdio none'
GO_PEER = './go-peer'

Figures = dict[str, float]


class Run(NamedTuple):
    toolchain: Toolchain
    side: str  # plain, guarded or peer
    program: Program | str  # the second is 'Go', 'Erlang' or 'Python'
    name: str  # of the program
    size: int
    rows: list[str]
    row_ms: int  # how long a row is repeated. 0 in a quick run


def prepare_home() -> None:
    pathlib.Path('.erlang.cookie').write_text(secrets.token_hex(16))
    os.chmod('.erlang.cookie', 0o400)
    with open('large.bin', 'wb') as file:
        file.truncate(16 << 20)
    os_process.run('openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', 2, '-keyout', 'key.pem',
                   '-out', 'cert.pem', '-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost,IP:127.0.0.1')
    options = '[{certfile, "cert.pem"}, {keyfile, "key.pem"}, {verify, verify_none}]'
    pathlib.Path('ssl.conf').write_text(f'[{{server, {options}}}, {{client, {options}}}].\n')


@functools.cache
def mapper_port() -> str:
    """Keeps the nodes away from the machine's own port mapper."""
    return str(reserve_port())


def environment(**variables: object) -> dict[str, str]:
    """Without its configuration, OpenSSL prefers the same curve on each system."""
    return {**os.environ, 'HOME': os.getcwd(), 'ERL_EPMD_PORT': mapper_port(), 'ES_START_EPMD': '0', 'ES_DUMP': '0', 'no_proxy': '*',
            'OPENSSL_CONF': '/dev/null', 'ERL_FLAGS': f'+S 1 {ERLANG_FLAGS}', **{name: str(value) for name, value in variables.items()}}


def command_of(run: Run, *erlang_options: object) -> list[object]:
    arguments = [run.size, run.row_ms, *run.rows]
    if isinstance(run.program, Program):
        return [path_of(run.program, run.side), *arguments]
    if run.program == 'Go':
        return [GO_PEER, run.name, *arguments]
    return ['erl', '-noshell', *erlang_options, '-run', 'matrix', 'main', run.name, *arguments]


def output_of(command: list[object], status_max: int = 0, /, **variables: object) -> str:
    words = [str(word) for word in command]
    done = subprocess.run(words, env=environment(**variables), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=LIMIT_S, check=False)
    if not 0 <= done.returncode <= status_max:
        sys.exit(f'{done.stdout}{done.stderr}bench-matrix: {" ".join(words)} failed with status {done.returncode}')
    return done.stdout


def figures_of(command: list[object], **variables: object) -> Figures:
    return {row: float(ns) for row, ns in re.findall(r'^(\w+) ([\d.]+)$', output_of(command, **variables), re.M)}


def started(command: list[object], **variables: object) -> os_process.Child:
    return os_process.Child(*command, log=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=environment(**variables))


def process_ns(pid: int) -> int:
    return time.clock_gettime_ns(~pid << 3 | 2)  # as clock_getcpuclockid(3): all threads, in user mode and in the kernel


def children_ns() -> float:
    """Of the children that have been waited for."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (usage.ru_utime + usage.ru_stime) * 1e9


def command_ns(command: list[object], status_max: int = 0) -> float:
    before = children_ns()
    output_of(command, status_max)
    return children_ns() - before


def measure_program(run: Run) -> Figures:
    return figures_of(command_of(run))


def measure_two_cores(run: Run) -> Figures:
    return figures_of(command_of(run), ERL_FLAGS=f'+S 2 {ERLANG_FLAGS}')


def measure_one_node(run: Run) -> Figures:
    return figures_of(command_of(run), BENCH_PORT=reserve_port())


def measure_two_nodes(run: Run, is_encrypted: bool = False) -> Figures:
    """Without a port mapper, all Erlang nodes listen at the same port. So each has its own address."""
    port = reserve_port()
    variables = {'BENCH_PORT': port, 'BENCH_TLS': 1} if is_encrypted else {'BENCH_PORT': port}

    def node(run: Run, name: str, host: int) -> list[object]:
        encryption = ['-proto_dist', 'inet_tls', '-ssl_dist_optfile', os.path.abspath('ssl.conf')] if is_encrypted else []
        return command_of(run, '-name', f'{name}@127.0.0.{host}', '-start_epmd', 'false', '-erl_epmd_port', port, *encryption,
                          '-kernel', 'inet_dist_use_interface', f'{{127,0,0,{host}}}', 'net_setuptime', 120)

    with started(node(run._replace(rows=['sink']), 'sink', 1), **variables) as sink:
        sink.await_line()
        return figures_of(node(run, 'source', 2), BENCH_OTHER_PID=sink.pid, **variables)


def measure_sqlite(run: Run) -> Figures:
    return figures_of(command_of(run), BENCH_DATABASE=f'{secrets.token_hex(8)}.db')


CLEANUP = contextlib.ExitStack()  # what outlives a run


@functools.cache
def postgres_server() -> postgres.Server:
    return CLEANUP.enter_context(postgres.Server(('-c', 'autovacuum=off')))


def measure_postgres(run: Run) -> Figures:
    name = f'bench_{secrets.token_hex(8)}'
    postgres_server().ask(f'CREATE DATABASE {name}')
    return figures_of(command_of(run), BENCH_DATABASE=f'{postgres_server().uri}?dbname={name}')


def measure_web(run: Run) -> Figures:
    ports = {name: reserve_port() for name in ('plain', 'logged', 'secure')}
    variables = {f'BENCH_{name.upper()}_PORT': port for name, port in ports.items()}
    command = command_of(run)
    if run.side != 'peer':
        command[1:] = [word for name, port in ports.items() for word in ('--set', f'bench.{name}={port}')]
    with started(command, **variables) as server:
        server.soon(lambda: is_listening(ports['plain']), LIMIT_S)
        client = run._replace(program='Go', name='client', size=CONNECTIONS if run.row_ms else 1)
        return figures_of(command_of(client), BENCH_OTHER_PID=server.pid, **variables)


def measure_fetch(run: Run) -> Figures:
    port = reserve_port()
    with started(command_of(run._replace(program='Go', name='origin')), BENCH_PORT=port) as server:
        server.soon(lambda: is_listening(port), LIMIT_S)
        return figures_of(command_of(run), BENCH_PORT=port)


def tree_ns(command: list[object]) -> float:
    """Also counts the descendants that outlive the command. It adopts them, so call it in an OS process of its own."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1), ctypes.c_ulong(0), ctypes.c_ulong(0), ctypes.c_ulong(0))
    before = children_ns()
    output_of(command)
    with contextlib.suppress(ChildProcessError):
        while True:
            os.wait()
    return children_ns() - before


def measure_children(run: Run) -> Figures:
    """Subtracts a run with one child, which has all costs of the start."""
    with concurrent.futures.ProcessPoolExecutor(1) as pool:
        one, more = pool.map(tree_ns, [command_of(run._replace(size=size)) for size in (1, run.size + 1)])
    return {'child_run': max(more - one, 0) / run.size}


def measure_isolated(run: Run) -> Figures:
    if isinstance(run.program, Program):
        return {'isolated_call': float(output_of([path_of(run.program, run.side), run.size]))}
    return {'isolated_call': python_ns(run.size)}


@contextlib.contextmanager
def crowded_node(run: Run) -> Iterator[os_process.Child]:
    """The release directory `release` has the versions 1 and 2, and the node runs the first."""
    assert isinstance(run.program, Program)
    shutil.rmtree('release', ignore_errors=True)
    for version in '1', '2':
        directory = pathlib.Path('release', version)
        directory.mkdir(parents=True)
        module = shutil.copy(path_of(run.program._replace(suffix=version), run.side), directory / 'bench.so')
        (directory / 'SHA256SUMS').write_text(f'{hashlib.sha256(module.read_bytes()).hexdigest()}  bench.so\n')
    with started([run.toolchain.command, 'run', 'release', '--version', 1], BENCH_SERVERS=run.size) as node:
        node.await_line()
        node.soon(lambda: os_process.run(run.toolchain.command, 'status', 'release', status=None, env=environment()).returncode == 0, LIMIT_S)
        yield node


def measure_commands(run: Run) -> Figures:
    """Counts the node and the command together."""
    figures = {}
    with crowded_node(run) as node:
        engset, pause_s = run.toolchain.command, 1 if run.row_ms else 0
        patience = ['--timeout', f'{LIMIT_S}s']
        commands: dict[str, list[object]] = {
            **{name: [engset, name, node.pid, *patience] for name in ('ps', 'top', 'doctor', 'tree', 'metrics')},
            'idle': ['sleep', pause_s],
            'status': [engset, 'status', 'release'],
            'inspect': [engset, 'inspect', node.pid, 'crowd', *patience],
            'upgrade': [engset, 'upgrade', 'release', 2],
        }
        time.sleep(pause_s)  # the new servers give back their stacks
        for row in run.rows:
            before = process_ns(node.pid)
            status_max = 1 if row == 'doctor' else 0  # it may find something
            figures[row] = command_ns(commands[row], status_max) + process_ns(node.pid) - before
    return figures


def c_server(clauses: int, is_one_function: bool) -> str:
    def function(number: int, body: str) -> str:
        return (f'es_answer call{number}(es_pid *self, es_term request)\n{{\n    int64_t id, a, b;\n    es_bin name;\n'
                f'{body}    return es_unknown(request);\n}}\n')

    bodies = [f'    if (es_match(request, ES_TUPLE(kind{i}, &id, &name, ES_TUPLE(&a, &b)))) {{\n'
              '        es_send(*self, ES_TUPLE(seen, id, name));\n'
              f'        return es_reply(ES_TUPLE(ok, ES_MAP("id", id, "sum", a + b + {i})));\n    }}\n' for i in range(clauses)]
    if is_one_function:
        bodies = [''.join(bodies)]
    atoms = ''.join(f'ES_ATOMS(kind{i});\n' for i in range(clauses))
    return '#include <engset.h>\nES_ATOMS(ok, seen);\n' + atoms + ''.join(function(i, body) for i, body in enumerate(bodies))


def erlang_server(clauses: int) -> str:
    bodies = [f'call(Self, {{kind{i}, Id, Name, {{A, B}}}}) ->\n    Self ! {{seen, Id, Name}},\n'
              f'    {{ok, #{{<<"id">> => Id, <<"sum">> => A + B + {i}}}}};\n' for i in range(clauses)]
    return '-module(server).\n-export([call/2]).\n' + ''.join(bodies) + 'call(_, _) -> unknown.\n'


def measure_compiler(run: Run) -> Figures:
    if run.side == 'peer':
        pathlib.Path('server.erl').write_text(erlang_server(run.size))
        return dict.fromkeys(run.rows, command_ns(['erlc', 'server.erl']))
    figures = {}
    for row in run.rows:
        pathlib.Path('server.c').write_text(c_server(run.size, row == 'one_function'))
        figures[row] = command_ns([*run.toolchain.compiler, '-O2', '-g', '-c', 'server.c', *run.toolchain.flags(run.side)])
    return figures
