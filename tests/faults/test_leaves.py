"""test_leaves.py COMMAND... - checks the leaf functions against the disassembly and the debug symbols of glibc on x86-64.

COMMAND runs leaves.c. No variant is executed, so the test covers those of all processors. To check the glibc of another root directory:

    test_leaves.py ROOT/usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2 --library-path ROOT/usr/lib/x86_64-linux-gnu BUILD/tests/faults/leaves
"""
import bisect
import collections
import functools
import os
import pathlib
import re
import subprocess
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import runner

COMMAND = sys.argv[1:]
ABORTS = {'__stack_chk_fail', '__stack_chk_fail_local', '__chk_fail', '__assert_fail', '__libc_assert_fail', 'abort'}
LOCKS = re.compile(r'lock |xchg .*\(|cmpxchg|syscall|xbegin')
FLOW = re.compile(r'(?:(?:bnd|notrack|repz|data16|addr32|cs|ds|rex\S*) +)*(?:(?P<padding>nop|pause|xchg +%ax,%ax)|(?P<return>ret|jmp +\*)|'
                  r'(?P<jump>jmp)|(?P<branch>j|loop)|(?P<call>call)|(?P<trap>int3|hlt|ud2)|(?P<next>))')
Instruction = collections.namedtuple('Instruction', 'address flow target text')


def output(*command):
    return subprocess.check_output(command, text=True, env={**os.environ, 'LC_ALL': 'C'})


def instruction_of(address, text):
    flow = FLOW.match(text).lastgroup
    is_direct = flow in ('jump', 'branch', 'call') and '#' not in text and '<' in text
    return Instruction(int(address, 16), flow, int(text.split()[-2], 16) if is_direct else 0, text)


class Libc:
    """A function is the address of a debug symbol or a PLT entry, and extends to the next one."""

    def __init__(self):
        path, *self.leaf_names = output(*COMMAND, 'names').splitlines()
        build_id = re.search(r'Build ID: (\w\w)(\w+)', output('readelf', '-n', path))
        symbols = build_id and pathlib.Path(path).resolve().parents[1] / 'debug/.build-id' / build_id[1] / f'{build_id[2]}.debug'
        if not symbols or not symbols.exists():
            runner.skip('libc6-dbg is not installed')
        listing = output('objdump', '-d', '--no-show-raw-insn', path)
        self.code = [instruction_of(*row) for row in re.findall(r'(?m)^ +(\w+):\t(.*)', listing)]
        self.addresses = [each.address for each in self.code]
        self.stubs = {int(at, 16): name for at, name in re.findall(r'(?m)^(\w+) <(.*)@plt>:', listing)}
        self.names = collections.defaultdict(set, {at: {f'{name}@plt'} for at, name in self.stubs.items()})
        for at, name in re.findall(r'(?m)^(\w+) [tTWi] ([^@\n]+)', output('nm', symbols)):
            self.names[int(at, 16)].add(name)
        self.functions = [*sorted(self.names), sys.maxsize]
        exports = re.findall(r'(?m)^(\w+) ([TWi]) (\w+)@@', output('nm', '-D', path))
        self.resolvers = {name: int(at, 16) for at, kind, name in exports if kind == 'i' and name in self.leaf_names}
        self.plain = {name: int(at, 16) for at, kind, name in exports if kind != 'i' and name in self.leaf_names}

    def name(self, function):
        return min(self.names[function], key=len)

    def function_at(self, address):
        return self.functions[bisect.bisect(self.functions, address) - 1]

    def between(self, start, end):
        return self.code[bisect.bisect_left(self.addresses, start):bisect.bisect_left(self.addresses, end)]

    def end(self, function):
        return self.functions[bisect.bisect(self.functions, function)]

    @functools.cache
    def body(self, function):
        code = [each for each in self.between(function, self.end(function)) if each.flow != 'padding']
        # The rest of a PLT entry is for lazy binding.
        return code[:1] if function in self.stubs else code

    def variants(self, name):
        """The functions whose addresses the IFUNC resolver takes."""
        taken = [re.match(r'lea .*# (\w+)', each.text) for each in self.body(self.resolvers[name])]
        return {int(found[1], 16) for found in taken if found} & self.names.keys()

    def reach(self, *functions):
        """All that runs until the functions return, call through a pointer, or abort."""
        found, work = set(), list(functions)
        while work:
            function = work.pop()
            if function in found or self.names[function] & ABORTS:
                continue
            found.add(function)
            body = self.body(function)
            work += [self.function_at(each.target) for each in body if each.target]
            if function not in self.stubs and (not body or body[-1].flow in ('next', 'branch')):
                work.append(self.end(function))
        return found


class Leaves(unittest.TestCase):
    def admitted(self, *arguments):
        ranges = [[int(word, 16) for word in line.split()] for line in output(*COMMAND, 'admit', *arguments).splitlines()]
        return {each.address for start, end in ranges for each in libc.between(start, end) if each.flow != 'padding'}

    def check(self, entries, admitted):
        """Returns the functions that are admitted although `entries` do not reach them."""
        reached = libc.reach(*entries)
        missing = {libc.name(function) for function in reached for each in libc.body(function) if each.address not in admitted}
        self.assertEqual(missing, set(), 'reached, but not admitted')
        leaf_stubs = {f'*ABS*+{at:#x}' for at in libc.resolvers.values()}
        self.assertEqual({libc.stubs[at] for at in reached & libc.stubs.keys()} - leaf_stubs, set(), 'called through the PLT, but no leaf')
        functions = {libc.function_at(at) for at in admitted if at >= libc.functions[0]} - libc.stubs.keys()
        self.assertEqual({libc.name(function) for function in functions if libc.names[function] & ABORTS}, set(), 'admitted, but aborts')
        self.assertEqual(self.locking(*functions), set(), 'admitted, but takes a lock')
        return {libc.name(function) for function in functions - reached}

    def locking(self, *functions):
        return {libc.name(function) for function in libc.reach(*functions) for each in libc.body(function) if LOCKS.match(each.text)}

    def test_each_variant_admits_exactly_what_it_reaches(self):
        self.assertIn('wmemset', libc.resolvers)
        for name in libc.resolvers:
            self.assertGreater(len(libc.variants(name)), 1, name)
            for variant in libc.variants(name):
                with self.subTest(name=name, variant=libc.name(variant)):
                    self.assertEqual(self.check([variant], self.admitted(name, f'{variant:x}')), set(), 'admitted, but not reached')
        print(f'{sum(len(libc.variants(name)) for name in libc.resolvers)} variants of {len(libc.resolvers)} functions')

    def test_the_whole_set_is_complete_and_takes_no_lock(self):
        admitted = self.admitted()
        self.assertEqual([name for name, at in libc.plain.items() if at not in admitted], [])
        self.check([at for name, at in libc.plain.items() if not re.search('ato|strto[^k]|search|find|walk', name)], admitted)

    def test_this_check_recognizes_locks(self):
        for name in 'malloc', 'fputs', 'localtime_r', 'pthread_spin_lock':
            self.assertTrue(self.locking(*[at for at, names in libc.names.items() if name in names]), name)

    def test_the_decoder_agrees_with_objdump(self):
        expected = {f'{each.address:x} {each.flow} {each.target:x}' for each in libc.code}
        decoded = set(output(*COMMAND, 'decode').splitlines())
        self.assertGreater(len(decoded), 0.9 * len(expected))  # the rest is padding between functions
        self.assertEqual([(line, libc.name(libc.function_at(int(line.split()[0], 16)))) for line in sorted(decoded - expected)], [])


runner.need('objdump', 'nm', 'readelf')
libc = Libc()
runner.main([])
