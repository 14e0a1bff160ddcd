"""write_steps.py FOLDER OUTPUT - writes C for steps.c that takes each step of each contract in FOLDER.

The steps and the arguments come from the contract files, not from `engset contract`. Its headers, which are beside OUTPUT, give only
the handlers that a state needs. A step is a function: one side sends, and the other side receives and compares each argument.
"""
from __future__ import annotations

import pathlib
import re
import sys

Fields = list[tuple[str, str]]  # type and name


def fields_of(text: str) -> Fields:
    parts = [part.strip().rpartition(' ') for part in re.split('[,;]', text) if part.strip()]
    return [(kind, name) for kind, _, name in parts]


class Contract:
    def __init__(self, name: str, body: str, base: Contract | None, structs: dict[str, Fields]) -> None:
        self.name, self.structs = name, structs
        self.messages: dict[str, Fields] = dict(base.messages) if base else {}
        self.steps: list[tuple[str, str, str, str]] = list(base.steps) if base else []  # state, message, ? or !, next state
        self.messages.update({message: fields_of(fields) for message, fields in re.findall(r'\b(?:in|out) +(\w+)\((.*?)\)', body)})
        for state, steps in re.findall(r'state (\w+) *{(.*?)}', body, re.S):
            for chain, last in re.findall(r'((?:\w+[?!] -> )+)(\w+)', steps):
                here, links = state, re.findall(r'(\w+)([?!])', chain)
                for number, (message, way) in enumerate(links, 1):
                    step = (here, message, way, last if number == len(links) else f'{here}_{message}')
                    self.steps += [] if step in self.steps else [step]
                    here = step[3]
        if {step[1] for step in self.steps} != set(self.messages):
            sys.exit(f'{name}: its messages are not those of its steps')

    def way_to(self, goal: str) -> str:
        """Statements that begin a conversation in `t`, and lead it to a state."""
        ways = {self.steps[0][0]: f'BEGIN(t, {self.name}, {self.steps[0][0]});'}
        while goal not in ways:
            ways.update({after: f'{ways[state]} {self.name}_{state}_{message}_step(t);'
                         for state, message, _, after in self.steps if state in ways and after not in ways})
        return ways[goal]


def value(contract: Contract, kind: str, got: str, number: int) -> tuple[str, str]:
    """An argument, and the condition that `got` is that argument. The condition releases what was moved."""
    array = re.fullmatch(r'(\w+)\[(\d+)\]', kind)
    endpoint = re.fullmatch(r'move (\w+)\.(\w+)@(\w+)', kind)
    if endpoint:
        return f'{endpoint[1]}_in_{endpoint[3]}(&(struct conversation){{0}})->{endpoint[2]}', f'({"_".join(endpoint.groups())}_close({got}), true)'
    if array and array[1] == 'string':
        text = str(number).rjust(int(array[2]) - 1, 'x')
        return f'"{text}"', f'strcmp({got}, "{text}") == 0'
    if array:
        c_type, last = {'bytes': 'uint8_t', 'u16': 'uint16_t'}[array[1]], int(array[2]) - 1
        return f'(({c_type}[{array[2]}]){{[0] = 1, [{last}] = {number}}})', f'{got}[0] == 1 && {got}[{last}] == {number}'
    if kind in contract.structs:
        parts = [value(contract, part, f'{got}.{name}', number + i) for i, (part, name) in enumerate(contract.structs[kind])]
        return f'(({contract.name}_{kind}){{{", ".join(sent for sent, _ in parts)}}})', ' && '.join(same for _, same in parts)
    if re.fullmatch(r'[uif]\d+', kind):
        sent = f'{number}.5' if kind[0] == 'f' else f'-{number}' if kind[0] == 'i' else f'UINT{kind[1:]}_MAX - {number}'
        return sent, f'{got} == {sent}'
    return {'bool': ('true', got),
            'atom': ('go', f'es_atom_equal({got}, go)'),
            'pid': ('es_self()', f'es_pid_equal({got}, es_self())'),
            'term': ('es_lend(ES_T(TEXT))', f'is_the_text({got})'),
            'move bytes': ('es_keep(TEXT)', f'is_the_text({got})'),
            'move object sectors': (f'new_sectors({number})', f'are_the_sectors({got}, {number})')}[kind]


def step_function(contract: Contract, step: tuple[str, str, str, str], headers: str) -> str:
    state, message, way, after = step
    sender, receiver = ('client', 'server') if way == '?' else ('server', 'client')
    sends, receives = f'{contract.name}_{sender}_{state}', f'{contract.name}_{receiver}_{state}'
    values = [value(contract, kind, f'm.{message}.{name}', 2 + 10 * i) for i, (kind, name) in enumerate(contract.messages[message])]
    arguments = ', '.join([f't->{sender}'] + [sent for sent, _ in values])

    def keep(side: str, end: str) -> str:
        return f't->{side} = NULL;' if after == 'end' else f't->{side} = ({contract.name}_{side}_{after} *){{{end}}};'

    lines = [f'static void {contract.name}_{state}_{message}_step(struct conversation *t)', '{']
    if f'#define {sends}_SEND_{message}(' in headers:
        lines += [f'{sends}_SEND_{message}({arguments})', f'ES_ON(SENT{"" if after == "end" else ", next"}) {keep(sender, "next")}',
                  'ES_ON(NOT_SUPPORTED, same) EXPECT(!same);', 'ES_ON_END']
    else:
        call = f'{sends}_send_{message}({arguments})'
        lines += [f'{call};' if after == 'end' else '', keep(sender, call)]
    lines += [f'{receives}_RECV(t->{receiver}, m)']
    for name, has_next in re.findall(r'ES_ON\((\w+)(, next)?\)', headers.split(f' {receives}_RECV(s, m)\n')[1].split('ES_ON_END')[0]):
        checks = ''.join(f'EXPECT({same}); ' for _, same in values) + f'{keep(receiver, "next")} t->arrived++;'
        lines += [f'ES_ON({name}{has_next}) ' + (checks if name == message else 'EXPECT(!next);' if has_next else 'EXPECT(false);')]
    return '\n'.join(lines + ['ES_ON_END', '}'])


def main() -> None:
    folder, output = pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2])
    contracts: dict[str, Contract] = {}
    lines, headers, moved = [], '', set()
    for file in sorted(folder.glob('*.contract')):
        text = re.sub('//.*', '', file.read_text())
        structs = {name: fields_of(fields) for name, fields in re.findall(r'^struct (\w+) {(.*?)}', text, re.M)}
        for name, base, body in re.findall(r'^contract (\w+)(?: extends (\w+))?[^{]*{(.*?)^}', text, re.M | re.S):
            contracts[name] = Contract(name, body, contracts.get(base), structs)
        moved |= set(re.findall(r'move (\w+)\.\w+@(\w+)', text))
        headers += (output.parent / f'{file.stem}.h').read_text()
        lines += [f'#include "{file.stem}.h"']
    lines += [f'static struct conversation *{name}_in_{state}(struct conversation *t);' for name, state in sorted(moved)]
    lines += [step_function(contract, step, headers) for contract in contracts.values() for step in contract.steps]
    lines += [f'static struct conversation *{name}_in_{state}(struct conversation *t) {{ {contracts[name].way_to(state)} return t; }}' for name, state in sorted(moved)]
    lines += [f'enum {{ CONTRACT_COUNT = {len(contracts)} }};']
    for name, contract in contracts.items():
        lines += [f'static void take_{name}(struct conversation *t)', '{']  # one frame for all would fill the stack
        for state, message, _, after in contract.steps:
            closing = '' if after == 'end' else f' {name}_client_{after}_close(t->client); {name}_server_{after}_close(t->server);'
            way = f'{contract.way_to(state)} TAKE(t, {name}_{state}_{message}_step);{closing}'
            moves_an_endpoint = any('@' in kind for sent in re.findall(r'_([^_]+)_step', way) for kind, _ in contract.messages[sent])
            lines += [f'if (es_pid_is_none(t->proxies)) {{ {way} }}' if moves_an_endpoint else way]
        lines += ['}']
    lines += ['static void take_each_step(struct conversation *t)', '{', *(f'take_{name}(t);' for name in contracts)]
    output.write_text('\n'.join(lines + ['}']) + '\n')


if __name__ == '__main__':
    main()
