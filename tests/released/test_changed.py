#!/usr/bin/env python3
"""test_changed.py - each line under "Changed" after 0.4.0 has a case, or a reason in without_case.txt."""
import re
import sys

import case_file
from releases import ROOT


def changed_lines():
    text = (ROOT / 'CHANGELOG.md').read_text()
    sections = re.findall(r'^### Changed\n(.*?)(?=^#|\Z)', text, re.M | re.S)
    return [' '.join(line.split()) for section in sections for line in re.findall(r'^- (.*(?:\n  .*)*)', section, re.M)]


def main():
    lines = changed_lines()
    reasons = (ROOT / 'tests/released/without_case.txt').read_text()
    beginnings = re.findall(r'^([^#\s].*)\n +\S', reasons, re.M)
    beginnings += [beginning for case in case_file.read_all() for beginning in case.all('Changed')]
    faults = [f'no case and no reason (tests/released/README.md): {line}' for line in lines if not line.startswith(tuple(beginnings))]
    for beginning in beginnings:
        count = sum(line.startswith(beginning) for line in lines)
        if count != 1:
            faults.append(f'{count} lines under "Changed" begin with: {beginning}')
    assert lines
    sys.exit('\n'.join(faults) or 0)


if __name__ == '__main__':
    main()
