#!/usr/bin/env python3
"""test_layout_generated.py BUILD - 200 pairs of state types with one change each. A node refuses the harmful ones, and accepts the others.

Each compiler gets all pairs at -O0 and at -O2. The short run has one pair for each kind of change, and shares them out."""
import os
import random
import shutil

from release_node import Node, main

SCALARS = ('int8_t', 'uint8_t', 'int16_t', 'uint16_t', 'int32_t', 'uint32_t', 'int64_t', 'uint64_t', 'float', 'double', 'bool', 'es_term',
           'es_atom', 'es_pid')

# The members before and after. $S and $T are two different types, and # is the number of the pair. A refusal names `here`.
HARMFUL = (
    ('$S here, other;', '$S other, here;'),
    ('$S here;', '$T here;'),
    ('int64_t here;', 'double here;'),
    ('int32_t here;', 'uint32_t here;'),
    ('es_term here;', 'es_atom here;'),
    ('$S *here;', '$T *here;'),
    ('$S *here;', '$S **here;'),
    ('$S here;', '$T here_now;'),
    ('int64_t first; char second; int64_t last;', 'int64_t first; char second, here; int64_t last;'),
    ('$S here;', '$S first, here;'),
    ('$S first, here;', '$S first;'),
    ('$S here[2][3];', '$S here[3][2];'),
    ('$S here[4];', '$S here[5];'),
    ('unsigned here : 3, other : 4;', 'unsigned here : 4, other : 3;'),
    ('unsigned here : 1, other : 1;', 'unsigned other : 1, here : 1;'),
    ('int64_t first; char second; int here;', 'int64_t first; char second; int here __attribute__((packed));'),
    ('enum { A#, B# } here;', 'enum { C#, A#, B# } here;'),
    ('enum { A# = -1, B# } here;', 'enum { A# = -2, B# = 0 } here;'),
    ('enum { A#, B# } here;', 'enum { A# } here;'),
    ('enum { A# } here;', 'enum { A#, B# = 1L << 40 } here;'),
    ('struct { $S a; } *here;', 'struct { $S a, b; } *here;'),
    ('struct { $S a, b; } *here;', 'union { $S a, b; } *here;'),
    ('struct { int count; $S all[]; } *here;', 'struct { int count; $T all[]; } *here;'),
    ('union { char a; } *here;', 'union { char a; double b; } *here;'),
    ('int (*here)($S);', 'int (*here)($T);'),
    ('int (*here)($S);', 'int (*here)($S, int);'),
    ('es_chan(int64_t) here;', 'es_chan(double) here;'),
    ('struct one# *here;', 'struct other# *here;'),
)
HARMLESS = (
    ('$S here;', '$S here;'),
    ('$S here;', '$S renamed;'),
    ('$S *here;', 'const $S *volatile here;'),
    ('int32_t here;', '_Atomic int here;'),
    ('long here;', 'long long here;'),
    ('char here[2][3];', '__typeof__(char[3]) here[2];'),
    ('enum { A#, B# } here;', 'enum { A#, B#, C# } here;'),
    ('enum { A# = 200, B# = 1 } here;', 'enum { B# = 1, A# = 200, C# = -1 } here;'),
    ('enum { A#, B# } here;', 'enum { A#, C# } here;'),
    ('union { double a; char b; } here;', 'union { char b; float c; double a; } here;'),
    ('int64_t a, b;', 'struct { int64_t a, b; };'),
    ('struct one# { $S a; } here;', 'struct other# { $S a; } here;'),
    ('struct one# { $S a; } *here;', 'struct one# *here;'),
    ('void *here;', '$S *here;'),
    ('unsigned a : 3, b : 9;', 'unsigned a : 3; unsigned renamed : 9;'),
    ('FILE *file; pthread_mutex_t lock; es_chan($S) a;', 'FILE *file; pthread_mutex_t lock; es_chan($S) b;'),
)
# How a struct refers to the one within it.
HOLDERS = ('@ in;', '@ *in;', '@ in[3];', '@ **in;', 'const @ *in[2];', 'union { @ *in; int none; };', '@ *(*in)(void);', 'es_chan(@) in;')


def pair(number):
    """Returns whether the change is harmful, and the two sources of a server."""
    chance = random.Random(number)
    change = (HARMFUL + HARMLESS)[number % len(HARMFUL + HARMLESS)]
    text, members = '', '%'
    for level in range(chance.randint(1, 4)):
        tag = f'struct level{level}_#'
        others = [f'{chance.choice(SCALARS + (tag + " *",))} m{i}{chance.choice(("", "", "[3]"))};' for i in range(chance.randint(0, 5))]
        others.insert(chance.randint(0, len(others)), members)
        text += f'{tag} {{ {" ".join(others)} }};\n'
        members = chance.choice(HOLDERS).replace('@', tag)
    text += f'ES_SERVER(server#, {tag}, .call = NULL);\n'
    one, other = chance.sample(SCALARS, 2)
    return change in HARMFUL, *(text.replace('%', m).replace('$S', one).replace('$T', other).replace('#', str(number)) for m in change)


class Generated(Node):
    def version(self, name, servers, compiler, level):
        source = self.home / f'{name}.c'
        source.write_text('#include <engset.h>\n#include <stdio.h>\n' + ''.join(servers) + 'ES_SUPERVISOR(root, .intensity = 1);\n'
                          'ES_APPLICATION(app, .version = VERSION, .supervisor = &root);\n')
        self.build(name, str(source), level, compiler=compiler)

    def check(self, share, compiler, level):
        compilers = [name for name in ('gcc', 'clang') if shutil.which(name)]
        compiler = compiler if compiler in compilers else compilers[0]  # `make test` installs no clang
        is_long = os.environ.get('ES_ROUNDS_DIVISOR', '1') == '1'
        pairs = [pair(number) for number in (range(200) if is_long else range(share, len(HARMFUL + HARMLESS), 4))]
        self.version(1, (old for _, old, _ in pairs), compiler, level)
        self.start()
        for name, (is_harmful, old, new) in enumerate(pairs, 10):
            if is_harmful:
                with self.subTest(old=old, new=new):
                    self.version(name, new, compiler, level)
                    self.assertRegex(self.engset('upgrade', 'app', str(name), '--dry-run', status=1), r'has another type .*\(.*here')
                self.engset('purge', 'app')
        for name, other in enumerate(compilers, 2):  # a change of the compiler is harmless, too
            self.version(name, (old if is_harmful else new for is_harmful, old, new in pairs), other, level)
            self.assertNotRegex(self.engset('upgrade', 'app', str(name)), 'no debug information|engset-types')
            self.engset('rollback', 'app')

    def test_gcc_without_optimisation(self):
        self.check(0, 'gcc', '-O0')

    def test_gcc_with_optimisation(self):
        self.check(1, 'gcc', '-O2')

    def test_clang_without_optimisation(self):
        self.check(2, 'clang', '-O0')

    def test_clang_with_optimisation(self):
        self.check(3, 'clang', '-O2')


if __name__ == '__main__':
    main()
