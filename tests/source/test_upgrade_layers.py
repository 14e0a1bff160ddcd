"""test_upgrade_layers.py - in src/upgrade, trial/ uses release/, and release/ never uses trial/, not even through a third directory.

Seeded: a direct and an indirect include must be found.
"""
import re

import source_tree

# Each of these directories includes only its own headers, and those of the directories in its row.
MAY_INCLUDE = {
    'load': {'convert'},
    'release': {'load'},
    'trial': {'load', 'release', 'switch'},
}


def faults_of(name: str, text: str) -> list[str]:
    own = name.partition('/')[0]
    if own not in MAY_INCLUDE:
        return []
    included = re.findall(r'#\s*include\s*"upgrade/(\w+)/', source_tree.without_comments(text))
    return [f'src/upgrade/{name} must not include from {other}/' for other in included if other not in MAY_INCLUDE[own] | {own}]


def seeded() -> list[str]:
    cases = [
        ('trial/a.c', '#include "upgrade/release/b.h"', 0),
        ('release/a.c', '/* #include "upgrade/trial/b.h" */', 0),
        ('release/a.c', '#include "upgrade/trial/b.h"', 1),
        ('release/a.h', '#include "upgrade/command/b.h"', 1),
        ('load/a.h', '#include "upgrade/trial/b.h"', 1),
    ]
    return [f'{name}: expected {count} faults in: {text}' for name, text, count in cases if len(faults_of(name, text)) != count]


if __name__ == '__main__':
    root, _ = source_tree.arguments()
    files = list(source_tree.sources(root, 'src/upgrade'))
    found = [fault for file in files for fault in faults_of(str(file.relative_to(root / 'src/upgrade')), file.read_text())]
    source_tree.verdict(seeded() + found, len(files))
