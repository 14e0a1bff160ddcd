"""test_words.py - the newer modules, their tests and the newer pages use the field's standard terms.

A name that a public header or a lower module declares is exempt, since it cannot change. No new C file, in any module, opens
with "see x.h". Seeded: each kind of fault must be found, and ordinary English must pass.
"""
import re

import source_tree

MODULES = ('chan', 'contract', 'deadlock', 'cluster', 'isolate', 'upgrade', 'inspect', 'trace', 'observe')
OLDER = '49bcc2c'  # its pages keep their words, and its files their openings
MOVED = {'src/proc/node/fork.c', 'src/supervise/child_list.c'}  # it has these under another path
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


def opens_without_job(text):
    return re.match(r'(/\*|//) \S+ - [Ss]ee ', text)


def faults_of(text, exempt):
    for number, line in enumerate(text.splitlines(), 1):
        line = re.sub(r'(?:->|\.)room(?=\[| = {)', '', line)  # of struct es_contract, which generated files name
        line = re.sub(r'talk/0|-type talk', '', line)  # a type that generated Erlang modules export
        line = re.sub(r'\w+_\w+|[\w/]+\.[ch]\b', lambda name: '' if name[0] in exempt else name[0], line)
        for word, better in BETTER.items():
            found = re.search(f'(?<![a-z])({word})(?![a-z])', line, re.I)
            if found:
                yield number, f'"{found[0]}": write {better}'


def newer(root, files):
    status, said = source_tree.run('git', '-C', root, 'ls-tree', '-r', '--name-only', OLDER)
    if status:
        print('the history is not here, so only the newer modules are checked')
        return []
    older = set(said.splitlines()) | MOVED
    return [file for file in files if str(file.relative_to(root)) not in older]


if __name__ == '__main__':
    root, _ = source_tree.arguments()
    source_tree.have('git')
    files = source_tree.sources(root, *(f'{top}/{module}' for top in ('src', 'tests') for module in MODULES),
                                endings=('.c', '.h', '.py', '.erl', '.contract', '.md'))
    files += newer(root, [page for page in sorted((root / 'docs').rglob('*.md')) if not page.name.startswith('engset')])
    headers = set(source_tree.sources(root, 'include', 'src', 'tests/support', endings=('.h',))) - set(files)
    exempt = {name for header in headers for name in re.findall(r'\b(?i:esi?_\w+)', header.read_text())}
    exempt |= {'/'.join(header.relative_to(root).parts[1:]) for header in headers}
    exempt |= set(re.findall(r'\w+', (root / 'bench/goals.tsv').read_text()))  # the names of benchmarks
    exempt |= {'carrier_size', 'carriers_size', 'max_carrier_size'}  # atoms of Erlang's allocators
    faults = [f'{file.relative_to(root)}:{number}: {fault}' for file in files for number, fault in faults_of(file.read_text(), exempt)]
    new_files = newer(root, source_tree.sources(root, 'src', 'include', 'apps', 'examples', 'bench', 'tests', endings=('.c', '.h', '.S')))
    faults += [f'{file.relative_to(root)}:1: say what the file does, not only where its header is'
               for file in sorted({*files, *new_files}) if opens_without_job(file.read_text())]
    faults += [f'not found: {bad}' for bad in ('bool is_far;', 'LINES_MOST', 'a Carrier') if not any(faults_of(bad, exempt))]
    if not opens_without_job('/* a.c - see a.h. */'):
        faults.append('not found: an opening without a job')
    faults += [f'found in good text: {fault}' for _, fault in faults_of('as far as esi_talk_post() has at most two properties', exempt)]
    source_tree.verdict(faults, len(files))
