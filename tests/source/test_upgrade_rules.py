"""test_upgrade_rules.py - each field of each public specification has a rule in src/upgrade/plan/rules.c, or in its library."""
import re

import source_tree


def members(body):
    """Yields the type and the name of each member of a struct."""
    for declaration in map(str.strip, body.split(';')):
        if function := re.search(r'\(\*(\w+)\)', declaration):
            yield 'function', function[1]
        elif declaration and not re.search('ESI_RESERVED|esi_removed|esi_unused', declaration):
            for declarator in declaration.split(','):
                yield 'pointer' if '*' in declarator else declaration.split()[0], re.findall(r'\w+', declarator)[-1]


def fields(structs, name):
    """An embedded struct counts member by member, unless it is a specification itself."""
    for kind, member in members(structs[name]):
        if kind in structs and not kind.endswith('_spec'):
            yield from (f'{member}.{inner}' for inner in fields(structs, kind))
        else:
            yield member


if __name__ == '__main__':
    root, _ = source_tree.arguments()
    headers = ''.join(source_tree.without_comments(file.read_text()) for file in (root / 'include/engset').glob('*.h'))
    structs = dict(re.findall(r'typedef struct (\w+) \{(.*?)\} \1;', headers, re.S))
    wanted = [(name, field) for name in structs if name.endswith('_spec') or name == 'es_application' for field in fields(structs, name)]
    tables = ''.join((root / 'src' / name).read_text() for name in ('upgrade/plan/rules.c', 'http/spec_fields.c'))
    rules = re.findall(r'FIELD\((es_\w+), ([\w.]+),', tables)
    faults = [f'{name}.{field} has {rules.count((name, field))} rules' for name, field in wanted if rules.count((name, field)) != 1]
    faults += [f'{name}.{field} was not found in the headers' for name, field in rules if (name, field) not in wanted]
    hashed = re.findall(r'tls->(\w+)', (root / 'src/listener/socket.c').read_text())
    faults += [f'settings_hash_tls() lacks {field}' for field in fields(structs, 'es_tls_options') if field not in hashed]
    source_tree.verdict(faults, len(wanted))
