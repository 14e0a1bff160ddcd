"""source_tree.py - what the tests of the source tree share: the modules, the files, comments taken out, and a verdict."""
from concurrent.futures import ThreadPoolExecutor
import gc
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

SKIPPED = 77

gc.disable()  # these scripts are short, and make millions of objects that live to their end


def arguments():
    """(source root, build root) as Meson gives them."""
    return pathlib.Path(sys.argv[1]).absolute(), pathlib.Path(sys.argv[2]).absolute()


def modules(root):
    """The modules from the ground up, as src/meson.build lists them."""
    text = (root / 'src' / 'meson.build').read_text()
    names = re.search(r'^module_names\s*=\s*\[(.*?)\]', text, re.S | re.M).group(1)
    return re.findall(r"'(\w+)'", names)


def sources(root, *folders, endings=('.c', '.h')):
    found = []
    for folder in folders:
        found += [f for f in (root / folder).rglob('*') if f.suffix in endings and f.is_file()]
    return sorted(found)


def without_comments(text):
    """The same text, as many lines, with blanks for comments; strings stay."""
    pattern = re.compile(r'"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'|/\*.*?\*/|//[^\n]*', re.S)
    return pattern.sub(lambda m: m.group() if m.group()[0] in '"\'' else re.sub(r'[^\n]', ' ', m.group()), text)


def have(*programs):
    """Leaves with "skipped" unless all are there."""
    for program in programs:
        if not shutil.which(program):
            print(f'{program} is not installed')
            sys.exit(SKIPPED)


def run(*command, **options):
    """Runs it; (status, what it said)."""
    if str(command[0]).startswith('clang'):  # with large pages for malloc() it takes a seventh less time
        options.setdefault('env', dict(os.environ, GLIBC_TUNABLES='glibc.malloc.hugetlb=1'))
    # `meson setup` 1.0 rewrites Ninja's log in its working directory, which by default is the build that all tests share.
    if os.path.basename(command[0]) == 'meson' and not options.get('cwd'):
        options['cwd'] = tempfile.gettempdir()
    done = subprocess.run([str(word) for word in command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors='replace', **options)
    return done.returncode, done.stdout


def in_parallel(function, jobs):
    """What it gives for each job, in their order."""
    with ThreadPoolExecutor(os.cpu_count() or 1) as pool:
        return list(pool.map(function, jobs))


def consumer_cflags(root):
    text = (root / 'meson.build').read_text()
    return re.findall(r"'([^']+)'", re.search(r'consumer_cflags\s*=\s*\[(.*?)\]', text, re.S).group(1))


def verdict(faults, looked_at):
    """Prints the faults and leaves; having looked at nothing is a fault too."""
    for fault in faults:
        print(fault)
    print(f'{looked_at} looked at, {len(faults)} faults')
    sys.exit(1 if faults or not looked_at else 0)
