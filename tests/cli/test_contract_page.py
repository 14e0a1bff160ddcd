#!/usr/bin/env python3
"""test_contract_page.py ENGSET LIBRARY PAGE - does the first example of the page on contracts do what the page says?

Writes the page's files, runs `engset contract`, and compiles and runs the program with gcc and clang. Then makes the page's mistakes: each
compiler must refuse them at their line, with the label or the option that the page shows.
"""
import importlib.machinery
import importlib.util
import pathlib
import os
import shutil
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process

ENGSET, LIBRARY, PAGE = (pathlib.Path(name).resolve() for name in sys.argv[1:4])
ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.dont_write_bytecode = True
loader = importlib.machinery.SourceFileLoader('doc_samples', str(ROOT / 'tests/source/doc-samples'))
spec = importlib.util.spec_from_loader('doc_samples', loader)
assert spec
samples = importlib.util.module_from_spec(spec)
loader.exec_module(samples)
FLAGS = [str(flag) for flag in samples.FLAGS]

failures = 0


def expect(holds: bool, what: str, seen: str) -> None:
    global failures
    print('ok  ' if holds else 'FAIL', what)
    if not holds:
        failures += 1
        print(seen)


def build(compiler: str, text: str, folder: pathlib.Path) -> subprocess.CompletedProcess[str]:
    (folder / 'coffee.c').write_text(text)
    return os_process.run(compiler, *FLAGS, '-O1', 'coffee.c', 'bar.c', '-o', 'coffee', str(LIBRARY), '-pthread', '-lm', status=None, cwd=folder,
                          stderr=subprocess.STDOUT, env={'LC_ALL': 'C', 'PATH': os.environ['PATH']})


def replaced(text: str, old: str, new: str) -> str:
    assert old in text, f'{old} is not in the program'
    return text.replace(old, new, 1)


blocks = samples.blocks(PAGE)
contract = next(text for _, info, text, _ in blocks if info.startswith('contract '))
program = next(text for _, info, text, _ in blocks if info.endswith('coffee.c'))
outputs = [text.strip() for _, info, text, _ in blocks if info == 'text']
errors = [text for text in outputs if text.startswith('error:')]
mistakes = {
    'Closed is not handled': replaced(program, '        ES_ON(Closed) puts("another day, then");\n', ''),
    'paid at the counter': replaced(program, 'bar_client_Paying_send_Pay(paying, m.Price.cents)',
                                    'bar_client_Paying_send_Pay(counter, 250)'),
    'paid twice': replaced(program, '            bar_client_Served_RECV(served, m2)\n',
                           '            served = bar_client_Paying_send_Pay(paying, 1);\n            bar_client_Served_RECV(served, m2)\n'),
}
refused = {'Closed is not handled': 'bar_client_Asked_RECV(', 'paid at the counter': '(counter, 250)', 'paid twice': '(paying, 1)'}
with tempfile.TemporaryDirectory() as name:
    folder = pathlib.Path(name)
    (folder / 'bar.contract').write_text(contract)
    done = os_process.run(ENGSET, 'contract', 'bar.contract', status=None, cwd=folder, stderr=subprocess.STDOUT)
    expect(done.returncode == 0, 'engset contract writes the files', done.stdout)
    for compiler in ('gcc', 'clang'):
        if not shutil.which(compiler):
            print(f'left out: {compiler}, which is not installed')
            continue
        done = build(compiler, program, folder)
        expect(done.returncode == 0 and not done.stdout, f'{compiler} takes the program', done.stdout)
        ran = os_process.run(folder / 'coffee', status=None, timeout=60, stderr=None)
        expect(ran.stdout.strip() == outputs[0], f'what {compiler} makes prints what the page says', ran.stdout)
        for (what, text), error in zip(mistakes.items(), errors, strict=True):
            if compiler == 'clang' and what == 'paid twice':
                continue  # the page says so
            done = build(compiler, text, folder)
            line = text.count('\n', 0, text.index(refused[what])) + 1
            expect(done.returncode != 0 and samples.says_the_same(f'coffee.c:{line}: {error}', done.stdout),
                   f'{compiler} refuses: {what}', done.stdout)
sys.exit(1 if failures else 0)
