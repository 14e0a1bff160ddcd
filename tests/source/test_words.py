"""test_words.py - the newer modules, their tests and the newer pages use the field's standard terms.

A name that a public header or a lower module declares is exempt, since it cannot change. None of these files opens with only
"see x.h". Seeded: each kind of fault must be found, and ordinary English must pass.
"""
import re

import source_tree

MODULES = ('chan', 'contract', 'deadlock', 'cluster', 'isolate', 'upgrade', 'inspect', 'trace', 'observe')
OLDER = '49bcc2c'  # its pages keep their words
BETTER = {
    r'(?<!as )(?<!so )(?<!how )(?<!too )(?<!by )far(?! (more|less|fewer|from|too))': 'remote',
    'carriers?': 'connection process',
    'ties?': 'remote link',
    'cargo': 'payload',
    'talks?(?! to| over| with| by)': 'conversation',
    'choosers?': 'waiter',
    'room': 'capacity, free space, unbuffered',
    'wish(es)?': 'options, arguments',
    'interludes?': 'safe point',
    '(?-i:MOST)': 'MAX',
    'circles?': 'cycle',
    'time-outs?': 'timeout',
    '(?-i:Use:)': 'Usage:',
    'that is no process': 'outside the runtime',
}


def faults_of(text, exempt):
    if re.match(r'/\* \S+ - see \S+\.h\b', text):
        yield 1, 'say what the file does, not only where its header is'
    for number, line in enumerate(text.splitlines(), 1):
        line = re.sub(r'(?:->|\.)room(?=\[| = {)', '', line)  # of struct es_contract, which generated files name
        line = re.sub(r'talk/0|-type talk', '', line)  # a type that generated Erlang modules export
        line = re.sub(r'\w+_\w+|[\w/]+\.[ch]\b', lambda name: '' if name[0] in exempt else name[0], line)
        for word, better in BETTER.items():
            found = re.search(f'(?<![a-z])({word})(?![a-z])', line, re.I)
            if found:
                yield number, f'"{found[0]}": write {better}'


def newer_pages(root):
    status, said = source_tree.run('git', '-C', root, 'ls-tree', '-r', '--name-only', OLDER)
    if status:
        print('the history is not here, so no page is checked')
        return []
    return [page for page in sorted((root / 'docs').rglob('*.md'))
            if str(page.relative_to(root)) not in said.splitlines() and not page.name.startswith('engset')]


if __name__ == '__main__':
    root, _ = source_tree.arguments()
    source_tree.have('git')
    files = source_tree.sources(root, *(f'{top}/{module}' for top in ('src', 'tests') for module in MODULES),
                                endings=('.c', '.h', '.py', '.erl', '.contract', '.md')) + newer_pages(root)
    headers = set(source_tree.sources(root, 'include', 'src', 'tests/support', endings=('.h',))) - set(files)
    exempt = {name for header in headers for name in re.findall(r'\b(?i:esi?_\w+)', header.read_text())}
    exempt |= {'/'.join(header.relative_to(root).parts[1:]) for header in headers}
    exempt |= set(re.findall(r'\w+', (root / 'bench/goals.tsv').read_text()))  # the names of benchmarks
    exempt |= {'carrier_size', 'carriers_size', 'max_carrier_size'}  # atoms of Erlang's allocators
    faults = [f'{file.relative_to(root)}:{number}: {fault}' for file in files for number, fault in faults_of(file.read_text(), exempt)]
    faults += [f'not found: {bad}' for bad in ('bool is_far;', 'LINES_MOST', 'a Carrier', '/* a.c - see a.h. */') if not any(faults_of(bad, exempt))]
    faults += [f'found in good text: {fault}' for _, fault in faults_of('as far as es_alt_talk() has at most two properties', exempt)]
    source_tree.verdict(faults, len(files))
