"""test_static_tls.py - what goes into a version of an application has no thread-locals of its own.

They are compiled as `initial-exec` here. Each load would then use up a part of the 1,600 bytes that the loader has for those, and
after a few upgrades the node could load no more versions.
"""
import re
import sys
from pathlib import Path

import source_tree


def has_thread_locals(path: Path) -> bool:
    status, said = source_tree.run('readelf', '--section-headers', '--wide', path)
    if status:
        sys.exit(said)
    return bool(re.search(r' \.t(bss|data)\b', said))


def main() -> None:
    _, build = source_tree.arguments()
    source_tree.have('readelf')
    modules = sorted(path for folder in ('apps', 'examples') for path in (build / folder).glob('**/*.so'))
    files = [build / 'src' / 'libengset-preempt.a', *modules]
    source_tree.verdict([f'{path.name} has thread-locals' for path in files if has_thread_locals(path)], len(files))


if __name__ == '__main__':
    main()
