"""test_sanitized.py - a program that was built with ThreadSanitizer is told at its start that the library was not, and others are told nothing."""
import os
import pathlib
import shutil
import tempfile

import source_tree

PROGRAM = '#include <engset.h>\nES_MAIN(args)\n{\n}\n'
SANITIZERS = {'': None, '-fsanitize=address': None, '-fsanitize=thread': 'ThreadSanitizer'}


def said_at_start(root, build, temp, option):
    source, program = temp / 'program.c', temp / 'program'
    source.write_text(PROGRAM)
    libraries = build / 'src'
    options = [*source_tree.consumer_cflags(root), *option.split()]
    status, said = source_tree.run('cc', *options, '-I', root / 'include', source, '-L', libraries, '-lengset', '-o', program)
    if status:
        return said
    # ThreadSanitizer wants a plain address space.
    plain = ['setarch', '-R'] if shutil.which('setarch') and source_tree.run('setarch', '-R', 'true')[0] == 0 else []
    return source_tree.run(*plain, program, env=dict(os.environ, LD_LIBRARY_PATH=str(libraries)))[1]


def main():
    root, build = source_tree.arguments()
    source_tree.have('cc')
    faults = []
    with tempfile.TemporaryDirectory() as name:
        for option, sanitizer in SANITIZERS.items():
            said = said_at_start(root, build, pathlib.Path(name), option)
            wanted = f'this program was built with {sanitizer} and libengset was not' if sanitizer else ''
            if said.count('this program was built with') != bool(sanitizer) or wanted not in said:
                faults.append(f'cc {option}: the program said\n{said}')
    source_tree.verdict(faults, len(SANITIZERS))


if __name__ == '__main__':
    main()
