"""test_proc_interface.py - other modules use only the parts of src/proc that its README lists for them.

Inline functions bring private declarations along, so the names of the scheduler's structures are checked too. An entry
that no file needs is a fault as well: the lists can only shrink.
"""
import pathlib
import re
import tempfile

import source_tree

# These files are older than the interface. They may use the scheduler's structures, and these private headers.
OLDER = {
    'behaviour/pool.c': 'call/timeout_history.h',
    'link/link.c': 'schedule/deferred_kill.h',
    'link/monitor.c': 'mailbox/skip.h schedule/worker.h',
    'link/timer.c': 'schedule/wheel.h',
    'link/timer_book.c': 'node/node.h',
    'link/timer_book.h': 'schedule/timer.h',
    'log/handler.c': 'node/counters.h node/node.h schedule/worker.h',
    'log/logger.c': 'node/node.h',
    'port/active.c': 'schedule/worker.h',
    'port/blocking.c': 'schedule/deadline.h schedule/worker.h',
    'port/child.c': 'schedule/worker.h',
    'port/child_server.c': 'schedule/worker.h',
    'port/descriptor.c': 'schedule/worker.h',
    'port/edge.c': 'schedule/worker.h',
    'port/fd.c': 'schedule/deadline.h schedule/worker.h',
    'port/file.c': 'schedule/worker.h',
    'port/pause.c': 'schedule/worker.h',
    'port/resolve.c': 'schedule/worker.h',
    'port/stream.c': 'schedule/worker.h',
    'simulate/simulate.c': 'node/node.h',
    'simulate/trace.c': 'node/node.h',
    'simulate/turns.c': 'node/node.h process/root.h schedule/deferred_kill.h schedule/scheduler.h',
    'simulate/world.h': 'schedule/rules.h',
    'supervise/child.c': 'schedule/worker.h',
    'supervise/decision.c': 'fault/decide.h',
    'supervise/stop.c': 'node/node.h',
    'supervise/supervisor.h': 'fault/decide.h',
}

STRUCTURES = re.compile(r'\b(esi_node|esi_node_options|esi_scheduler|esi_worker\w*|last_worker|ESI_WORKERS_MAX)\b')
OWNER_OF_STRUCTURES = 'schedule/worker.h'


def interface(root):
    """Returns the headers for every module, and a dictionary of those for particular modules."""
    general, particular = set(), {}
    for line in (root / 'src/proc/README.md').read_text().splitlines():
        row = re.match(r'\| `(\w+/?)` \|(?:.*\|)?(.*)\|$', line)
        if not row:
            continue
        subject, headers = row.group(1), re.findall(r'`([\w/]+\.h)`', row.group(2))
        if subject.endswith('/'):
            general |= {subject + header for header in headers}
        else:
            particular[subject] = set(headers)
    return general, particular


def faults_in(root, older):
    general, particular = interface(root)
    unused = {(None, header) for header in general}
    unused |= {(module, header) for module, headers in particular.items() for header in headers}
    unused |= {(name, header) for name, headers in older.items() for header in headers.split()}
    faults = []
    files = [f for f in source_tree.sources(root, 'src') if not f.is_relative_to(root / 'src/proc')]
    for file in files:
        name = str(file.relative_to(root / 'src'))
        module = name.split('/')[0]
        allowed = general | particular.get(module, set()) | set(older.get(name, '').split())
        text = source_tree.without_comments(file.read_text())
        for header in re.findall(r'#\s*include\s*"proc/([^"]+)"', text):
            unused -= {(None, header), (module, header), (name, header)}
            if header not in allowed:
                faults.append(f'src/{name}: proc/{header} is not meant for {module}: see src/proc/README.md')
        if name not in older and OWNER_OF_STRUCTURES not in allowed:
            for word in sorted(set(STRUCTURES.findall(text))):
                faults.append(f'src/{name}: {word} is private to proc: ask schedule/current.h or node/status.h')
    faults += sorted(f'proc/{header} is listed for {user or "every module"}, but not used' for user, header in unused)
    return faults, len(files)


def seeded():
    """Returns what the check gets wrong in small trees."""
    good = '#include "proc/node/status.h"\n#include "proc/node/ends.h"\n/* esi_node */\nesi_node_is_up();\n'
    cases = [
        ({}, 0),
        ({'link/b.c': '#include "proc/schedule/worker.h"'}, 1),
        ({'log/b.c': '#include "proc/node/ends.h"'}, 1),
        ({'link/b.c': 'return esi_node.is_sim;'}, 1),
        ({'link/b.h': 'esi_worker_self()->current'}, 1),
        ({'link/a.c': '#include "proc/node/status.h"'}, 1),
        ({'log/old.c': ''}, 1),
    ]
    missed = []
    for changes, expected in cases:
        with tempfile.TemporaryDirectory() as directory:
            root = pathlib.Path(directory)
            tree = {
                'proc/README.md': '| `node/` | see `node.h` | `status.h` |\n| `link` | `node/ends.h` |\n',
                'link/a.c': good,
                'log/old.c': '#include "proc/node/node.h"\nesi_node.is_sim',
            }
            for name, text in (tree | changes).items():
                (root / 'src' / name).parent.mkdir(parents=True, exist_ok=True)
                (root / 'src' / name).write_text(text)
            found, _ = faults_in(root, {'log/old.c': 'node/node.h'})
            if len(found) != expected:
                missed.append(f'{changes}: expected {expected} faults, found {found}')
    return missed


if __name__ == '__main__':
    top, _ = source_tree.arguments()
    faults, count = faults_in(top, OLDER)
    source_tree.verdict(seeded() + faults, count)
