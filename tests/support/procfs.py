"""procfs.py - reads /proc. An OS process or a thread may end at any time: lists then leave it out."""
import collections
import contextlib
import ipaddress
import os
import pathlib
import sys

GONE = FileNotFoundError, ProcessLookupError, PermissionError
ESTABLISHED, LISTEN = '01', '0A'
Socket = collections.namedtuple('Socket', 'local remote state name')


def path(pid, name):
    return pathlib.Path(f'/proc/{pid}/{name}')


def read(pid, name):
    return path(pid, name).read_text(errors='replace')


def numbers(pid, folder):
    """The entries of `fd` or `task`."""
    return [int(name) for name in os.listdir(path(pid, folder))]


def status(pid):
    """The fields of the file `status`, with single blanks; {} after the end."""
    with contextlib.suppress(*GONE):
        fields = (line.partition(':') for line in read(pid, 'status').split('\n'))
        return {name: ' '.join(value.split()) for name, _, value in fields if name}
    return {}


def has_ended(pid):
    return status(pid).get('State', 'Z').startswith('Z')


def threads(pid):
    """The status of each thread, the oldest first."""
    with contextlib.suppress(*GONE):
        return [found for thread in numbers(pid, 'task') if (found := status(f'{pid}/task/{thread}'))]
    return []


def having(field, value):
    """The OS processes in whose status that field begins with `value`."""
    pids = [int(name) for name in os.listdir('/proc') if name.isdigit()]
    return [pid for pid in pids if status(pid).get(field, '').split()[:1] == [str(value)]]


def children(pid):
    return having('PPid', pid)


def open_files(pid):
    found = []
    for descriptor in numbers(pid, 'fd'):
        with contextlib.suppress(FileNotFoundError):
            found.append(os.readlink(path(pid, f'fd/{descriptor}')))
    return found


def address_of(text):
    digits, _, port = text.partition(':')
    packed = b''.join(int(digits[i:i + 8], 16).to_bytes(4, sys.byteorder) for i in range(0, len(digits), 8))
    return str(ipaddress.ip_address(packed)), int(port, 16)


def sockets(pid, *protocols):
    """All sockets in the network namespace of `pid`. An end is (address, port), and a name is as in open_files()."""
    rows = [line.split() for protocol in protocols for line in read(pid, f'net/{protocol}').splitlines()[1:]]
    return [Socket(address_of(row[1]), address_of(row[2]), row[3], f'socket:[{row[9]}]') for row in rows]
