#!/usr/bin/env python3
"""test_manual.py ARCHIVE ENGSET - the programs of the last release's README and tutorial compile and run unchanged."""
import pathlib
import sys
import tempfile

import releases  # it sets the path of the next module
import os_process


def main():
    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name)
        releases.extract(directory, 'README.md', 'docs/tutorial')
        pages = sorted(directory.rglob('*.md'))
        assert len(pages) > 10, pages
        print(os_process.output(sys.executable, releases.ROOT / 'tests/source/doc-samples', '--library', sys.argv[1], '--engset', sys.argv[2],
                                *pages, timeout=None))


if __name__ == '__main__':
    main()
