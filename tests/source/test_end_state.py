"""test_end_state.py - only the files of proc/process/end_state.h use the flags of a process's end, and one file writes each.

Files of the first release may still read a flag. Seeded: each kind of fault must be found.
"""
import re

import source_tree

STATE, CHANGE = 'proc/process/end_state.h', 'proc/process/end_change.h'
DEFERRAL = 'proc/schedule/deferred_kill'
STRANDED = 'proc/schedule/stranded'

# The flags, the file that writes them, and the other file that may read them.
MACHINE = [
    ('is_doomed is_deferring is_ending ends_itself is_faulted was_interrupted', CHANGE, STATE),
    ('kept_defers is_cut_short has_exceeded_limit is_killed_by_limit ESI_ORIGIN_STRANDED ESI_ORIGIN_ZOMBIE', CHANGE, STATE),
    ('ESI_FLAG_EXIT_SENT', 'proc/mailbox/signal.c', STATE),
    ('kills_due overdue_slice killed_slice', DEFERRAL + '.h', DEFERRAL + '.c'),
    ('deferred_slice kill_deferred_since', DEFERRAL + '.c', DEFERRAL + '.h'),
    ('is_stranded continues_stranded may_leave_stranded', STRANDED + '.c', STRANDED + '.h'),
]

OLDER_READERS = '''behaviour/state.c behaviour/statem.c link/exit_signal.c link/link.c link/monitor.c link/timer.c port/blocking.c
    port/connect.c port/edge.c port/fd.c port/listen.c proc/mailbox/receive.c proc/mailbox/signal.c proc/schedule/wait.c
    proc/schedule/worker.c simulate/turns.c'''.split()

# Fields of other structs that have such a name.
NAMESAKES = {('supervise/application_controller.c', 'is_ending'), ('cli/verb_test.c', 'is_cut_short')}


def uses(flag, statement):
    if flag.isupper():
        return re.search(rf'\b{flag}\b(?! =)', statement)
    return re.search(rf'(->|\.){flag}\b', statement)


def writes(flag, statement):
    if flag.isupper():
        return re.search(rf'([|&^]=|atomic_(fetch|store|exchange|compare))[^;]*\b{flag}\b', statement)
    assignment = rf'\b{flag}\s*([-+|&^]?=(?!=)|\+\+|--)'
    return re.search(rf'{assignment}|atomic_(fetch|store|exchange|compare)\w*\(\s*&[^,]*\b{flag}\b', statement)


def faults_of(name, text):
    for statement in re.split(r'[;{}]', source_tree.without_comments(text)):
        for flags, writer, reader in MACHINE:
            for flag in flags.split():
                if name == writer or (name, flag) in NAMESAKES or flag not in statement or not uses(flag, statement):
                    continue
                if writes(flag, statement):
                    yield f'src/{name}: only {writer} writes {flag}'
                elif name != reader and name not in OLDER_READERS:
                    yield f'src/{name}: {flag} has a named test: see src/{STATE}'


def seeded():
    cases = [
        ('link/new.c', 'if (esi_process_is_doomed(p)) /* p->is_doomed */ is_ending = true;', 0),
        ('link/new.c', 'if (p->is_doomed) return;', 1),
        ('link/new.c', 'return w->use.kills_due;', 1),
        ('link/new.c', 'return flags & ESI_FLAG_EXIT_SENT;', 1),
        ('link/link.c', 'return p->is_doomed == true;', 0),
        ('link/link.c', 'p->is_doomed = true;', 1),
        ('link/link.c', 'p->origin |= ESI_ORIGIN_ZOMBIE;', 1),
        ('link/link.c', 'atomic_fetch_or(&p->flags,\n ESI_FLAG_EXIT_SENT);', 1),
        (DEFERRAL + '.h', 'w->deferred_slice--;', 1),
        (STRANDED + '.h', 'atomic_store_explicit(&w->continues_stranded, true, memory_order_relaxed);', 1),
    ]
    return [f'{name}: expected {count} faults in: {text}' for name, text, count in cases if len(list(faults_of(name, text))) != count]


def stale_entries(sources):
    """A flag that has been renamed would no longer be checked."""
    for flags, writer, _ in MACHINE:
        for flag in flags.split():
            if not writes(flag, sources[writer]):
                yield f'src/{writer} does not write {flag}'
    for name in OLDER_READERS:
        if not any(uses(flag, sources[name]) for flags, _, _ in MACHINE for flag in flags.split()):
            yield f'src/{name} needs no exemption any more'


if __name__ == '__main__':
    root, _ = source_tree.arguments()
    texts = {str(file.relative_to(root / 'src')): file.read_text() for file in source_tree.sources(root, 'src')}
    found = [fault for name, text in texts.items() for fault in faults_of(name, text)]
    source_tree.verdict(seeded() + found + list(stale_entries(texts)), len(texts))
