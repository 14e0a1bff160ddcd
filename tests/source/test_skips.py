"""test_skips.py - a test that cannot be played says why: skip_since("...") of tests/support/case.h, never a bare skip()."""
import re

import source_tree

if __name__ == '__main__':
    root, _ = source_tree.arguments()
    files = [f for f in source_tree.sources(root, 'tests', 'apps') if f.name != 'case.h']
    faults = []
    for file in files:
        for number, line in enumerate(source_tree.without_comments(file.read_text()).splitlines(), 1):
            if re.search(r'\bskip\(\)', line):
                faults.append(f'{file.relative_to(root)}:{number}: skips without saying why')
    source_tree.verdict(faults, len(files))
