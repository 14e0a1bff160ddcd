"""test_format.py - .clang-format settles braces and spaces; the tree agrees with it.

A short run looks at the files that have changed since the commit SINCE of test_new_code.py, unless the rules have changed, too."""
import os
import pathlib
import re
import sys

import source_tree
from test_new_code import SINCE

VERSION = 14  # that of Debian 12
AT_ONCE = 50  # files a call: starting clang-format takes longer than reading one


def to_look_at(root: pathlib.Path, files: list[pathlib.Path]) -> list[pathlib.Path]:
    status, changed = source_tree.run('git', '-C', root, 'diff', '--name-only', SINCE) if (root / '.git').exists() else (1, '')
    if status or '.clang-format' in changed or os.environ.get('ES_ROUNDS_DIVISOR', '1') == '1':
        return files
    _, unknown = source_tree.run('git', '-C', root, 'ls-files', '--others', '--exclude-standard')
    names = {*changed.splitlines(), *unknown.splitlines(), 'include/engset.h'}  # a check of no file fails
    return [file for file in files if str(file) in names]


if __name__ == '__main__':
    root, _ = source_tree.arguments()
    source_tree.have('clang-format')
    if f'version {VERSION}.' not in source_tree.run('clang-format', '--version')[1]:
        print(f'the layout is that of clang-format {VERSION}; other versions differ from it')
        sys.exit(source_tree.SKIPPED)
    files = source_tree.sources(root, 'src', 'include', 'tests', 'apps', 'examples', 'bench')
    # What must not compile need not be pretty.
    files = [f.relative_to(root) for f in files if 'compile' not in f.relative_to(root).parts]
    files = to_look_at(root, files)
    calls = [files[i:i + AT_ONCE] for i in range(0, len(files), AT_ONCE)]
    faults = []
    for status, said in source_tree.in_parallel(lambda names: source_tree.run('clang-format', '--dry-run', '-Werror', *names, cwd=root), calls):
        first = {}
        for line in said.splitlines():
            place = re.match(r'([^:\s][^:]*):\d+:\d+: ', line)
            if place:
                first.setdefault(place[1], line)
        faults += [f'{line}\n    settle it: clang-format -i {name}' for name, line in first.items()]
        if status and not first:
            faults.append(said)
    source_tree.verdict(faults, len(files))
