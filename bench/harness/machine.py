"""machine.py - describes the machine, and rejects a machine or a working tree whose measurements must not be published."""
import os
import pathlib
import platform
import re
import subprocess
import sys
import time

PUBLISHED = ('README.md', 'bench/README.md', 'bench/chart.svg', 'bench/matrix.md')
BUSY_CORES_MAX = 0.25
SAMPLE_S, SAMPLES_MAX = 2, 5  # the kernel may still be freeing the memory of the last benchmark


def description() -> str:
    arch = platform.machine()
    models = re.findall(r'^(?:model name|CPU part)\s*: *(.*)', pathlib.Path('/proc/cpuinfo').read_text(), re.M)
    memory_gib = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 2**30
    system = platform.freedesktop_os_release()['PRETTY_NAME']
    return f'{(*models, arch)[0]}, {arch}, {os.cpu_count()} cores, {memory_gib:.0f} GiB, {system}, Linux {platform.release()}'


def busy_cores_between(before: str, after: str) -> float:
    """The arguments are two texts of /proc/stat."""
    first, second = ([int(word) for word in text.split()[1:9]] for text in (before, after))
    ticks = [new - old for old, new in zip(first, second)]
    idle = ticks[3] + ticks[4]  # the second is the wait for I/O
    cores = after.count('\ncpu')
    return cores * (sum(ticks) - idle) / max(sum(ticks), 1)


def busy_cores() -> float:
    """The load average would not do: it still counts the benchmarks that have just finished."""
    stat = pathlib.Path('/proc/stat')
    before = stat.read_text()
    time.sleep(SAMPLE_S)
    return busy_cores_between(before, stat.read_text())


def require_quiet() -> None:
    for _ in range(SAMPLES_MAX):
        busy = busy_cores()
        if busy <= BUSY_CORES_MAX:
            return
    sys.exit(f'the machine is loaded: other programs use {busy:.2f} cores, and the limit is {BUSY_CORES_MAX}. '
             'Stop them, and repeat the command')


def clean_commit(root: pathlib.Path) -> str:
    """Returns the commit of the working tree. Only the files in PUBLISHED may differ from it."""
    def git(*arguments: str) -> str:
        done = subprocess.run(['git', '-C', root, '--no-optional-locks', *arguments], capture_output=True, text=True, check=False)
        if done.returncode:
            sys.exit(f'published results need a commit: {done.stderr.strip()}')
        return done.stdout.rstrip()

    if changes := git('status', '--porcelain', '--untracked-files=no', '--', *(f':!{name}' for name in PUBLISHED)):
        sys.exit(f'the working tree has changes. Commit them, and repeat the command:\n{changes}')
    return git('rev-parse', '--short', 'HEAD')
