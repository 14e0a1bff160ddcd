#!/usr/bin/env python3
"""interface.py BUILD - writes the baseline of the ABI. The tests of this folder compare the headers with it.

The baseline is text, since what abidw writes depends on the machine and on its own version:

  declarations.txt   the structs, typedefs, functions and variables of all public headers, in C
  constants.txt      the values of enumerators and macros, and the size and alignment of each struct
  guarded.txt        the symbols of libengset-guarded, most of which no header declares

For abidiff, each list of declarations becomes a small shared object with a pointer to everything in it. So it also sees the
structs that only macros reach, and the libraries need no debug information. source/exports checks that the libraries have
what the headers declare, and source/symbols the versions of their symbols.
"""
import pathlib
import re
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
BASELINE = HERE / 'baseline'
CC = ['cc', '-std=gnu17', '-D_GNU_SOURCE', '-DES_ANALYZE', '-DES_GUARDED', '-DES_NO_MARK', '-DESI_RUNTIME', '-w']
SYSTEM_HEADERS = 'locale poll pthread signal stddef stdint stdio sys/resource sys/socket'.split()

ATTRIBUTE = re.compile(r'__asm__\(\)|__attribute__\s*\(\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)\)|\b_Noreturn\b')
STRUCT = re.compile(r'struct (\w+) \{(.*)\}')
ENUM = re.compile(r'enum (\w* ?)\{(.*)\}')
INTEGER = re.compile(r'(?:[-+~|<() ]|u?int64_t|\d\w*)+')
RESERVED = 'unsigned char esi_reserved['
FORMULAS = ['ESI_HEADER(1,1)', 'ESI_NIL_WORD', 'ESI_ANY_WORD', 'ESI_RX_TYPED', 'ES_VARINT', 'ES_TLS_SYSTEM', 'ES_CHILD_FD(0)',
            'ES_CHILD_SIGNALED(0)']
MAY_CHANGE = re.compile(r'ES_VERSION_|ES_FAULTS_|ESI_AM_COUNT|ESI_HIDES_MACROS')


def output(*command, text=None):
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, text=True, check=True).stdout


def complaints(*command, text=None):
    """Returns what a command prints if it fails, and otherwise nothing."""
    done = subprocess.run(command, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return f'{done.stdout}{command[0]}: status {done.returncode}\n' if done.returncode else ''


def includes(headers):
    return ''.join(f'#include <{header.relative_to(headers)}>\n' for header in sorted(headers.rglob('*.h')))


def statements(text):
    """Splits C at the semicolons outside braces, and leaves out the definitions of functions."""
    found, start, depth = [], 0, 0
    for token in re.finditer(r'[{};]', text):
        depth += {'{': 1, '}': -1, ';': 0}[token[0]]
        if depth > 0:
            continue
        statement = ' '.join(text[start:token.end()].split())
        if token[0] == ';':
            found.append(statement)
            start = token.end()
        elif re.match(r'[^{]*\) \{', statement):
            start = token.end()
    return found


def read(headers):
    """Returns the declarations of the headers, and the expressions whose values programs contain."""
    code, constants, is_ours = '', list(FORMULAS), False
    for line in output(*CC, '-E', '-dD', '-I', headers, '-', text=includes(headers)).splitlines():
        if file := re.match(r'# \d+ "(.*)"', line):
            is_ours = file[1].startswith(str(headers))
        elif is_ours and (macro := re.match(r'#define (ESI?_\w+) (.+)', line)):
            constants += [macro[1]] if INTEGER.fullmatch(macro[2]) else []
        elif is_ours and not line.startswith('#'):
            code += re.sub(r'"[^"]*"', '', line.replace('__attribute__((visibility("default")))', 'extern')) + ' '
    numbers = dict(re.findall(r'(ESI?_\w+) = (\d+) ?[,}]', code))
    code = re.sub(r'(?<=\[)\w+(?=\])', lambda length: numbers.get(length[0], length[0]), code)  # of an array
    declarations = []
    for statement in statements(re.sub(r'extern +extern', 'extern', ATTRIBUTE.sub('', code))):
        if enum := ENUM.search(statement):  # an enum may get more values, so its type stands without them
            constants += re.findall(r'(?:^|,) ?(\w+)', enum[2])
            constants += [f'sizeof(enum {enum[1].strip()})'] if enum[1] else []
            statement = ENUM.sub('int', statement)
        if struct := STRUCT.search(statement):
            constants += [f'sizeof(struct {struct[1]})', f'_Alignof(struct {struct[1]})']
        if re.match(r'(typedef|struct|extern) ', statement) and '__typeof__' not in statement:
            declarations.append(statement)
    return declarations, [constant for constant in constants if not MAY_CHANGE.match(constant)]


def structs(declarations):
    """Returns the members of each struct."""
    return {struct[1]: statements(struct[2]) for struct in map(STRUCT.search, declarations) if struct}


def without_new_fields(declarations, baseline):
    """Gives the fields behind those of the baseline back to the reserve. constants.txt checks that they fit there."""
    old = structs(baseline)

    def fold(struct):
        members = old.get(struct[1], [''])
        if not members[-1].startswith(RESERVED):
            return struct[0]
        kept = statements(struct[2])[:len(members) - 1]
        return f'struct {struct[1]} {{ {" ".join(kept)} {members[-1]} }}'

    return [STRUCT.sub(fold, declaration) for declaration in declarations]


def compile_probe(declarations, file):
    symbols = {re.search(r'(\w+) ?[(\[;]', line)[1] for line in declarations if line.startswith('extern')}
    lines = [f'#include <{header}.h>' for header in SYSTEM_HEADERS] + declarations
    lines += [f'struct {name} *struct_{name};' for name in structs(declarations)]
    lines += [f'__typeof__({name}) *symbol_{name};' for name in sorted(symbols)]
    source = file.with_suffix('.c')
    source.write_text('\n'.join(lines) + '\n')
    output(*CC, '-gdwarf-4', '-shared', '-fPIC', source, '-o', file)
    return file


def false_conditions(headers, conditions):
    checks = ''.join(f'_Static_assert({condition}, "{condition}");\n' for condition in conditions)
    return complaints(*CC, '-fsyntax-only', '-I', headers, '-xc', '-', text=includes(headers) + checks)


def differences(headers):
    """Returns the changes in `headers` that break a program of the baseline, as text."""
    baseline = statements((BASELINE / 'declarations.txt').read_text())
    today = without_new_fields(read(headers)[0], baseline)
    with tempfile.TemporaryDirectory() as folder:
        old = compile_probe(baseline, pathlib.Path(folder, 'old.so'))
        new = compile_probe(today, pathlib.Path(folder, 'new.so'))
        # Without --harmless, a field in the place of another one of its type would pass as a new name.
        report = complaints('abidiff', '--no-default-suppression', '--no-added-syms', '--harmless', old, new)
    return report + false_conditions(headers, (BASELINE / 'constants.txt').read_text().splitlines())


def add_fields(headers):
    """Gives each struct that can grow a field `added`, as CONTRIBUTING.md describes it."""
    def grow(reserved):
        size = int(reserved[1])
        padding = size % 8
        return f'int64_t added; ESI_RESERVED({size - padding - 8})' if size >= 16 else reserved[0]

    for header in headers.rglob('*.h'):
        header.write_text(re.sub(r'ESI_RESERVED\((\d+)\)', grow, header.read_text()))


def guarded_symbols(build):
    symbols = output('nm', '--dynamic', '--defined-only', '--format=just-symbols', build / 'src/libengset-guarded.so').split()
    return sorted(symbol for symbol in symbols if not symbol.startswith(('__start_', '__stop_')))


def values(headers, constants):
    """Returns a line `CONSTANT == VALUE` for each constant."""
    prints = ''.join(f'printf("{constant} == %lld\\n", (long long)({constant}));\n' for constant in constants)
    with tempfile.TemporaryDirectory() as folder:
        # Some headers declare atoms. Without their constructors, the program needs no library.
        program = f'{includes(headers)}int main(void) {{ {prints} }}'
        output(*CC, '-O1', '-Dconstructor(priority)=unused', '-I', headers, '-xc', '-', '-o', f'{folder}/values', text=program)
        return output(f'{folder}/values')


def write_baseline(build):
    headers = ROOT / 'include'
    declarations, constants = read(headers)
    (BASELINE / 'constants.txt').write_text(values(headers, constants))
    text = re.sub(r'([{;]) ', r'\1\n    ', '\n'.join(declarations)).replace('    }', '}')
    (BASELINE / 'declarations.txt').write_text(text + '\n')
    (BASELINE / 'guarded.txt').write_text('\n'.join(guarded_symbols(build)) + '\n')


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    write_baseline(pathlib.Path(sys.argv[1]))
