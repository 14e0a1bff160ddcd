"""stacks.py - prints the stacks of a test that hangs.

`stacks.py PID` does so for each descendant of PID and each other member of its session, and then kills them."""
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time

PROCESSES_MAX, LINES_MAX = 12, 150  # a test may have thousands of threads
GDB_LIMIT_S, ABORT_LIMIT_S = 20, 3
GDB_SCRIPT = pathlib.Path(__file__).resolve().parents[2] / 'src/gdb/engset-gdb.py'


def read(path: str) -> str:
    """Returns '' if the OS process has exited."""
    try:
        return pathlib.Path('/proc', path).read_text(errors='replace')
    except OSError:
        return ''


def stat_of(pid: int) -> list[str]:
    """The fields after the name: state, parent, process group, session and so on."""
    return read(f'{pid}/stat').rpartition(') ')[2].split()


def processes_of(root: int) -> list[int]:
    """Returns the descendants of `root` and the other members of a session that it leads, except the caller."""
    stats = {int(name): stat_of(int(name)) for name in os.listdir('/proc') if name.isdigit()}
    stats = {pid: stat for pid, stat in stats.items() if stat and stat[0] != 'Z' and pid != os.getpid()}
    found = [root] + [pid for pid, stat in stats.items() if int(stat[3]) == root and pid != root]
    for parent in found:
        found += [pid for pid, stat in stats.items() if int(stat[1]) == parent and pid not in found]
    return found[1:]


def threads_of(pid: int) -> list[str]:
    lines = []
    for task in sorted(pathlib.Path(f'/proc/{pid}/task').glob('*')):
        state = stat_of(int(task.name))[:1]
        lines.append(f'thread {task.name} ({read(f"{task}/comm").strip()}): state {"".join(state)}, in {read(f"{task}/wchan")}')
    return lines


def backtraces_of(pid: int) -> list[str]:
    """Returns nothing if gdb is not installed or may not attach."""
    if not shutil.which('gdb'):
        return []
    commands = ['thread apply all bt 20', f'source {GDB_SCRIPT}', 'engset processes']
    environment = {'PATH': os.environ['PATH'], 'LC_ALL': 'C.UTF-8', 'PYTHONDONTWRITEBYTECODE': '1'}  # without a test's LD_PRELOAD
    try:
        output = subprocess.run(['gdb', '-nx', '-batch', '-p', str(pid), *(f'--ex={command}' for command in commands)], env=environment,
                                stdin=subprocess.DEVNULL, capture_output=True, text=True, errors='replace', timeout=GDB_LIMIT_S).stdout
    except subprocess.TimeoutExpired:
        return []
    return [line for line in output.splitlines() if line and not line.startswith('[')] if '#0 ' in output else []


def is_python(pid: int) -> bool:
    return os.path.basename(os.path.realpath(f'/proc/{pid}/exe')).startswith('python')


def print_stacks(pids: list[int]) -> None:
    for pid in pids[:PROCESSES_MAX]:
        print(f'-- OS process {pid}: {read(f"{pid}/cmdline").replace(chr(0), " ")[:200]}')
        with contextlib.suppress(OSError):
            lines = [] if is_python(pid) else backtraces_of(pid)
            print('\n'.join((lines or threads_of(pid))[:LINES_MAX]), flush=True)


def print_children() -> None:
    """For a test that has waited in vain for a program that it has started."""
    print('hang: the test has waited in vain')
    print_stacks(processes_of(os.getpid()))


def signal_all(pids: list[int], number: int) -> None:
    for pid in pids:
        with contextlib.suppress(OSError):
            os.kill(pid, number)


def abort(pids: list[int]) -> None:
    """At SIGABRT, Python prints its traceback, and a node writes a crash dump. Neither needs gdb."""
    signal_all(pids, signal.SIGABRT)
    deadline = time.monotonic() + ABORT_LIMIT_S
    while time.monotonic() < deadline and any(stat_of(pid)[:1] not in ([], ['Z']) for pid in pids):
        time.sleep(0.02)
    signal_all(pids, signal.SIGKILL)


if __name__ == '__main__':
    hanging = processes_of(int(sys.argv[1]))
    print_stacks(hanging)
    abort(hanging)
