#!/usr/bin/env python3
"""test_representation.py BUILD - the layout check sees changes that keep each offset and each size."""
import platform
import shutil

from release_node import BUILD, Node, main
import os_process

BIG = '__attribute__((scalar_storage_order("big-endian")))'
HEADER = '#include <stdint.h>\ntypedef int wide_int __attribute__((aligned(32)));\ntypedef float four __attribute__((vector_size(16)));\n'

# The members before and after, and the refusal. # is the number of the case.
CASES = [
    ('enum { A#, B# = 3 } m : 2;', 'enum { A#, B# = 3, C# = -1 } m : 2;', 'm is a bit-field whose enum turns signed'),
    ('enum { A#, B# } m : 2;', 'enum { A#, B#, C# } m : 2;', None),
    ('enum { A#, B# } m;', 'enum { A#, B#, C# = -1 } m;', None),
    ('struct { long a[8]; } *m;', 'struct { _Alignas(64) long a[8]; } *m;', '*m changes its alignment from 8 to 64 bytes'),
    ('struct { long a[8]; } *m;', 'struct __attribute__((aligned(64))) { long a[8]; } *m;', 'alignment from 8 to 64'),
    ('struct { struct { char a[32]; } b[2]; } *m;', 'struct { struct { _Alignas(32) char a[32]; } b[2]; } *m;', 'alignment from 1 to 32'),
    ('int *m;', 'wide_int *m;', 'alignment from 4 to 32'),
    ('float (*m)[4];', 'four *m;', 'alignment from 4 to 16'),
    ('struct { long a; } *m;', 'struct { _Alignas(8) long a; } *m;', None),
    ('struct { void *a; } *m;', 'struct { _Alignas(8) void *a; } *m;', None),
    ('wide_int *m;', 'wide_int *m;', None),
]
if platform.machine() == 'x86_64':  # elsewhere the two are the same
    CASES += [('long double m;', '__float128 m;', 'm changes from long double to'), ('__float128 m[2];', 'long double m[2];', 'to long double')]
GCC_CASES = [(f'struct {{ {member}; }} m;', f'struct {BIG} {{ {member}; }} m;', 'changes its byte order')
             for member in ('int a', 'uint16_t a[2]', 'double a', 'unsigned a : 3', 'unsigned char a : 3')]
GCC_CASES += [('struct { char a[4]; } m;', f'struct {BIG} {{ char a[4]; }} m;', None), ('double m;', '_Float64 m;', None)]


class Representation(Node):
    def check(self, compiler, cases):
        for side in 0, 1:
            source = HEADER + ''.join(f'struct {{ {case[side]} }} *esi_type_state_#, *esi_type_persistent_#;\n'.replace('#', str(number))
                                      for number, case in enumerate(cases))
            os_process.run(compiler, '-g', '-w', '-shared', '-o', self.home / str(side), '-xc', '-', input=source)
        printed = os_process.run(BUILD / 'src/cli/engset-types', '0', '1', cwd=self.home).stdout
        results = {(key, kind): text for key, kind, text in (line.split(' ', 2) for line in printed.splitlines())}
        for number, (old, new, refusal) in enumerate(cases):
            with self.subTest(old=old, new=new):
                for key in f'state_{number}', f'copyable_{number}':
                    if refusal:
                        self.assertIn(refusal, results.get((key, 'differs'), ''))
                    else:
                        self.assertIn((key, 'same'), results)
                if refusal:
                    self.assertNotEqual(results[f'persistent_{number}', 'older'], results[f'persistent_{number}', 'newer'])

    def test_the_types_of_each_compiler(self):
        for compiler, cases in ('gcc', CASES + GCC_CASES), ('clang', CASES):
            if shutil.which(compiler):
                with self.subTest(compiler):
                    self.check(compiler, cases)
            else:
                print(f'left out: {compiler}, which is not installed')

    def test_a_node_refuses_such_a_change(self):
        self.build(1, 'account.c', '-DOWNER=char name[64]')
        self.build(2, 'account.c', '-DOWNER=_Alignas(64) char name[64]')
        self.start()
        self.assertIn('*owner changes its alignment from 1 to 64 bytes', self.engset('upgrade', 'app', '2', status=1))


if __name__ == '__main__':
    main()
