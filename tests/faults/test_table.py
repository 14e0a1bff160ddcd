"""test_table.py SHARED STATIC COMPILER WAY - each row of the table of bugs in containment.md holds, and correct calls stay correct.

WAY names how the program is compiled and linked: the calls of libc differ in their names and in their instructions.
"""
import os
import pathlib
import sys
import tempfile

import faults
import runner

WAYS = {
    'plain': [],
    'fortified': ['-D_FORTIFY_SOURCE=2', '-Wl,-z,relro,-z,now', '-fcf-protection'],
    'unoptimised': ['-O0', '-fno-pie', '-no-pie'],
    'static_runtime': ['-fno-plt'],
}

if __name__ == '__main__':
    shared, static, compiler, way = sys.argv[1:]
    flags = [flag for flag in WAYS[way] if flag != '-fcf-protection' or os.uname().machine == 'x86_64']
    library = [str(pathlib.Path(static).resolve())] if way == 'static_runtime' else faults.shared(shared)
    bugs = list(faults.fates_in_the_manual())
    names = runner.chosen([*bugs, 'correct'])
    with tempfile.TemporaryDirectory() as folder:
        build = faults.Build(compiler, flags, library, pathlib.Path(folder))
        wrong = faults.check_bugs(build, left_out=set(bugs) - set(names))
        if 'correct' in names:
            wrong += faults.check_correct(build)
        faults.source_tree.verdict(wrong, len(names))
