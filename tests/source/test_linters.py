"""test_linters.py - test_new_code.py finds a planted fault of each kind, and exempts the code of the first release.

The faults are planted in a small repository with the project's linter settings. It has two commits, which stand for
FIRST_RELEASE and SINCE, and uncommitted changes.
"""
import json
import pathlib
import re
import subprocess
import tempfile

import source_tree
from test_new_code import PROGRAMS, TEMPLATES, Tree, lint

SHEBANG = '#!/usr/bin/env python3\n'
UNTYPED = 'def untyped(x):\n    return x\n'
DIVISION = 'static inline double half(int n)\n{\n    return 1.0 * (n / 2);\n}\n'


def function(*statements):
    return '#include <stdlib.h>\n#include "base/alloc.h"\nvoid f(int *n);\nvoid f(int *n)\n{\n' + '\n'.join(['++*n;', *statements, '}\n'])


# File: its text in each of the three states (None: absent; the last one given stays), and the expected finding.
FILES = {
    'scripts/old.py': (['import os\n' + UNTYPED, 'import os\n' + UNTYPED, 'import os\n' + UNTYPED + 'print()\n'], None),
    'scripts/old_changed.py': (['pass\n', 'pass\n', 'pass\nprint(typo)\n'], 'undefined name'),
    'scripts/changed.py': ([None, 'pass\n', 'pass\nprint(typo)\n'], 'undefined name'),
    'scripts/before_since.py': ([None, 'import sys\n'], 'imported but unused'),
    'scripts/untracked.py': ([None, None, 'import sys\n'], 'imported but unused'),
    'scripts/no-suffix': ([None, SHEBANG + 'import sys\n'], 'imported but unused'),
    'scripts/no-suffix-types': ([None, SHEBANG + 'count: int = ""\n'], 'Incompatible types'),
    'scripts/same_name.py': ([None, UNTYPED], 'missing a type annotation'),
    'src/same_name.py': ([None, UNTYPED], 'missing a type annotation'),
    'tests/untyped.py': ([None, UNTYPED], None),
    'tests/typo.py': ([None, 'print(typo)\n'], 'undefined name'),
    'docs/page.js': ([None, 'typo();\n'], 'no-undef'),
    'third_party/library.js': ([None, 'typo();\n'], None),
    TEMPLATES + 'chat/page.js': ([None, 'typo();\n'], 'no-undef'),
    TEMPLATES + 'chat/room.c': ([None, '#include "room.h"\nstatic int unused;\n'], 'unused-variable'),
    TEMPLATES + 'chat/room.h': ([None, DIVISION], 'integer-division'),
    'src/old.c': ([DIVISION, DIVISION, DIVISION + 'int added;\n'], None),
    'src/user.c': ([None, '#include "sql/outer.h"\n'], None),
    'src/sql/outer.h': ([None, '#include "sql/inner.h"\n'], None),
    'src/sql/inner.h': ([None, '', DIVISION], 'integer-division'),
    'src/store.c': ([None, function(), function('*n = *n == *n;')], 'redundant-expression'),
    'src/leak.c': ([None, function(), function('*n = !malloc(1);')], 'unix.Malloc'),
    'src/wrapped_leak.c': ([None, function(), function('*n = !esi_alloc(1);')], 'unix.Malloc'),
    'src/lost_free.c': ([None, function('void *p = malloc(1);', 'free(p);'), function('void *p = malloc(1);')], 'unix.Malloc'),
    'src/no_leak.c': ([None, function(), function('esi_free(esi_alloc(1));')], None),
}


def write(file, text):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


def plant(project, root, build):
    def git(*arguments):
        settings = ['-c', 'user.name=test', '-c', 'user.email=test@example.invalid', '-c', 'commit.gpgSign=false']
        subprocess.run(['git', '-C', root, *settings, *arguments], check=True)

    for name in '.clang-tidy', '.eslintrc.json', 'src/base/alloc.h':
        write(root / name, (project / name).read_text())
    git('init', '--quiet')
    for state in range(3):
        for name, (texts, _) in FILES.items():
            text = texts[min(state, len(texts) - 1)]
            if text is not None:
                write(root / name, text)
        if state < 2:
            git('add', '.')
            git('commit', '--quiet', '--message=state')
    commands = [{'directory': str(root), 'file': str(file), 'arguments': ['cc', '-Isrc', '-c', str(file)]} for file in root.glob('src/*.c')]
    write(build / 'compile_commands.json', json.dumps(commands))


if __name__ == '__main__':
    source_tree.have(*PROGRAMS)
    with tempfile.TemporaryDirectory() as directory:
        root, build = (pathlib.Path(directory, name).resolve() for name in ('tree', 'build'))
        plant(source_tree.arguments()[0], root, build)
        report = '\n'.join(lint(Tree(root, 'HEAD~', 'HEAD'), build)[0])
    faults = []
    for name, (_, expected) in FILES.items():
        findings = '\n'.join(re.findall(rf'{re.escape(name)}:\d+:.*', report))
        if expected and expected not in findings:
            faults.append(f'{name}: expected "{expected}", but the report is:\n{report}')
        if not expected and findings:
            faults.append(f'{name}: expected no finding, but got:\n{findings}')
    source_tree.verdict(faults, len(FILES))
