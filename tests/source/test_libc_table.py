"""test_libc_table.py ROOT BUILD [--write] - the table in replacements.md agrees with the registry.

With --write it rewrites the table. libc_table.c prints the registry.
"""
import collections
import difflib
import pathlib
import re
import sys

import source_tree

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process

PAGE = 'src/proc/libc/replacements.md'
HEAD = '| functions | scopes and replacements, from the caller to libc |\n|---|---|\n'


def read_chains(program):
    """The replacements of each function of libc, in their order."""
    chains = collections.defaultdict(list)
    for line in os_process.run(program).stdout.splitlines():
        name, scope, purpose, note = line.split('\t')
        if not re.match('esi?_', name):  # a guarded build also checks calls of Engset
            chains[name].append(f'**{scope}**{" †" if note == "hides" else ""}: {purpose}')
    return chains


def is_variant(name, names):
    """Is it only another form of one of `names`?"""
    plain = re.sub(r'^__(isoc\d\d_)?|_unlocked|_chk$|64', '', name)
    return plain != name and plain in names


def make_table(chains):
    """Functions with equal chains share a row."""
    groups = collections.defaultdict(list)
    for name in sorted(chains, key=lambda name: (name.lstrip('_').lower(), name)):
        groups['<br>'.join(chains[name])].append(name)
    table = HEAD
    for chain, names in sorted(groups.items()):
        shown = ' '.join(f'`{name}`' for name in names if not is_variant(name, names))
        table += f'| {shown} | {chain} |\n'
    return table


if __name__ == '__main__':
    root, build = source_tree.arguments()
    chains = read_chains(build / 'tests/source/libc_table')
    text = (root / PAGE).read_text()
    wanted = text.partition(HEAD)[0] + make_table(chains)  # the table ends the page
    faults = []
    if '--write' in sys.argv:
        (root / PAGE).write_text(wanted)
    elif text != wanted:
        sys.stdout.writelines(difflib.unified_diff(text.splitlines(True), wanted.splitlines(True), PAGE, 'the registry', n=0))
        faults.append(f'{PAGE} differs from the registry. Run: python3 {root}/tests/source/test_libc_table.py {root} {build} --write')
    source_tree.verdict(faults, len(chains))
