"""test_results.py - tests/support/test-results counts what the tests say, and its last line is the sum."""
import json
import pathlib
import tempfile

import source_tree

TESTS = [
    ('engset:simulate / simulate/links', '250 seeds passed, 0.5 s of processor time\nscenario_links: 250 seeds, 2 ms', 'OK'),
    ('engset:simulate / simulate/links/valgrind', '5 seeds passed, 3.7 s of processor time\n', 'OK'),
    ('engset:simulate / simulate/names', 'seed 8 failed: exit status 1\n7 seeds passed, 0.1 s of processor time\n', 'FAIL'),
    ('engset:exchange+simulate / exchange/seeds/faults', '1200 seeds passed, 9 s of processor time\n', 'OK'),
    ('engset:cli / cli/command', '99 seeds passed, but of no scenario\n', 'OK'),
    ('engset:simulate / simulate/run', 'no word of seeds', 'SKIP'),
]
AGAIN = [('engset:port / port/file', '', 'FAIL'), ('engset:port / port/fd', '', 'OK')]  # by tests/surroundings/run
WANTED = 'simulated worlds: 1,462 seeds, 262 over 2 scenarios and 1,200 of the exchange (minimal 1,462)'

if __name__ == '__main__':
    root, _ = source_tree.arguments()
    with tempfile.TemporaryDirectory() as folder:
        build = pathlib.Path(folder, 'build')
        (build / 'minimal' / 'meson-logs').mkdir(parents=True)
        (build / 'log').mkdir()
        (build / 'log' / 'minimal.label').write_text('gcc minimal\n')
        for file, tests in (('log/minimal', TESTS), ('minimal/meson-logs/nohup-surroundings', AGAIN)):
            lines = [json.dumps({'name': name, 'stdout': said, 'result': result}) for name, said, result in tests]
            (build / f'{file}.json').write_text('\n'.join(lines) + '\n')
        (build / 'log' / 'check.txt').write_text('FAILED: tests/a.c.o\n')  # it did not compile: no test ran
        status, said = source_tree.run(root / 'tests/support/test-results', 'minimal', 'check', cwd=folder)
    faults = []
    if WANTED not in said.splitlines():
        faults.append('the seeds are not counted: ' + said)
    if '  again:  tests/surroundings/run --in nohup build/minimal port/file' not in said.splitlines():
        faults.append('nothing says how to repeat a test in its surroundings: ' + said)
    if 'skipped  simulate/run  in minimal: no word of seeds' not in said.splitlines():
        faults.append('a test that was skipped is not named: ' + said)
    if 'FAILED  the build check: no test ran' not in said.splitlines():
        faults.append('nothing says that a build has no results: ' + said)
    if said.splitlines()[-1] != '5 passed, 3 failed, 1 skipped' or status != 1:
        faults.append(f'status {status}, last line: {said.splitlines()[-1]}')
    source_tree.verdict(faults, len(TESTS) + len(AGAIN))
