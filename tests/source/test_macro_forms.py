"""test_macro_forms.py - the compiler agrees with the typed forms that the reference shows for macros.

Each form of an expression or a statement becomes a function that has its parameters, and uses the macro with them. The result
must have the type of the form. Forms of declarations, which have a NAME or FIELDS, are left out.
Seeded: a macro without a form, a form without a macro, and a wrong type must be found.
"""
import re
import runpy

import source_tree

PRELUDE = '''#include <engset.h>
#include <engset/contract.h>
#include <engset/http.h>
#include <engset/sql.h>
#include <engset/tls.h>
typedef struct { int n; } T;
ES_STRUCT(T, n);
typedef es_term VALUE, PATTERN, BYTES;
typedef es_pid DESTINATION;
'''
ENCLOSING = {'es_alt_': 'es_alt', 'es_case': 'es_receive', 'es_after': 'es_receive', 'es_branch': 'es_par'}


def use_of(number, name, form, module):
    """A function that uses the macro as the form says. Empty: the form is left out."""
    if re.search(r'\b(NAME|FIELDS|SEGMENT|TYPE(?! T[,)]))\b|^TYPE', form) or name.isupper() and form.startswith(name):
        return ''
    result, _, rest = form.partition(f'{name}(')
    parameters = [it for it in module['split_arguments'](rest[:rest.rindex(')')]) if it not in ('...', 'void')]
    if any('format' in it or '[]' in it for it in parameters):  # these must be literals
        return ''
    call = f'{name}({", ".join(module["name_of"](it)[0] for it in parameters)})'
    result = result.replace('ES_NORETURN', '')
    if not result:
        body = call + (' {}' if form.endswith('}') else ';')
    elif result.strip() == 'void':
        body = f'{call};'
    else:
        body = f'__auto_type got = {call}; {result} *same = &got;'
    enclosing = ''.join(word for prefix, word in ENCLOSING.items() if name.startswith(prefix))
    declared = ', '.join(it for it in parameters if it != 'TYPE T') or 'void'
    return f'void use_{number}({declared}) {{ {enclosing} {{ {body} }} }}\n'


def compile_faults(root, text):
    command = ('cc', '-std=gnu11', '-fsyntax-only', '-DES_NO_STRICT', '-Werror=incompatible-pointer-types', '-Werror=int-conversion',
               '-I', root / 'include', '-x', 'c', '-')
    status, output = source_tree.run(*command, input=PRELUDE + text)
    if not status:
        return []
    lines = (PRELUDE + text).split('\n')
    numbers = sorted({int(number) for number in re.findall(r'^<stdin>:(\d+):', output, re.M)})
    return [*(lines[number - 1] for number in numbers), *re.findall(r'.*error.*', output)]


def main():
    root, _ = source_tree.arguments()
    source_tree.have('cc')
    reference = runpy.run_path(str(root / 'scripts/reference'))
    module, forms = reference['MACRO_FORMS'], reference['forms']()
    public = [(name, form) for name in forms.macros if name.startswith(('es_', 'ES_')) for form in forms.of(name)]
    uses = [use for number, (name, form) in enumerate(public) if (use := use_of(number, name, form, module))]
    faults = forms.faults() + compile_faults(root, ''.join(uses))

    if not compile_faults(root, use_of(0, 'es_call', 'es_err es_call(DESTINATION to, VALUE x, int64_t timeout_ms);', module)):
        faults.append('not found: a wrong type')
    forms.add('#define es_seeded(x) ((x) + 1)')
    del forms.macros['es_spawn']
    for seeded in ('es_seeded has no typed form', 'es_spawn is no macro'):
        if not any(seeded in fault for fault in forms.faults()):
            faults.append(f'not found: {seeded}')
    source_tree.verdict(faults, len(uses))


if __name__ == '__main__':
    main()
