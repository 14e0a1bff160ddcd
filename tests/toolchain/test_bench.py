"""test_bench.py - scripts/bench.sh and bench/readme-bench, in a copy whose programs print fixed numbers; the committed results; the
tables of scripts/bench-matrix; and the checks of scripts/moved-lines."""
import contextlib
import io
import json
import os
import re
import runpy
import shutil
import sys
import xml.etree.ElementTree

import source_tree
import user_build

PROGRAM = """#!/bin/sh
case $* in
'--list --style react') printf '%%s\\n' savina_ring savina_bank call ;;
--list | '--list '*) printf '%%s\\n' savina_ring savina_bank shape_farm_1us shape_farm_10us broadcast call crash_restart memory choice8 ;;
--list-more) echo memory_burst; echo memory10m ;;
--json*)
    case %(name)s:$3 in engset:*) ns=100 ;; guarded:*) ns=400 ;; go:savina_ring) ns=50 ;; erlang:savina_bank) ns=800 ;; *) ns=900 ;; esac
    case $* in
    *savina_ring*react) ns=25 ;;
    *crash_restart*direct | *choice8*direct) [ ! -e build/ran-%(name)s$3 ] || ns=$((3 * ns)); : >build/ran-%(name)s$3 ;;
    esac
    case $3 in *memory*) unit=bytes ;; *) unit=ns_per_op ;; esac
    case %(name)s in guarded) style='"style":"direct",' ;; *) style= ;; esac
    printf '{"bench":"%%s","impl":"%(name)s","version":"%(version)s","cores":%%d,%%s"%%s":%%d}\\n' $3 $5 "$style" $unit $ns ;;
esac
"""
VERSIONS = {'erlang': 'OTP 7 erts 1', 'go': 'go1.2.3', 'tokio': 'Tokio 1.1 rustc 1'}
PROGRAMS = {'engset': 'build/release/bench/engset-bench', 'erlang': 'bench/peers/erlang/run.sh', 'go': 'build/peers/go-peers',
            'tokio': 'build/peers/tokio/target/release/tokio-peers', 'floor': 'build/release/bench/floor',
            'guarded': 'build/release/bench/engset-bench-guarded'}
# Replaces scripts/bench.sh. build/samples.json has the first runs of some rows; all others take 100, 200 or 300 ns.
CANNED_ROWS = f"""#!{sys.executable}
import json, os, pathlib, sys
sys.path.append('bench')
from harness.sections import PRINTED_BY
build = pathlib.Path('build')
names, count = sys.argv[3::2], int(os.environ.get('ES_BENCH_REPEAT', 3))
with open('build/calls', 'a') as calls:
    print(*names, file=calls)
if (build / f'fail-{{names[0]}}').exists():
    sys.exit(3)
samples, results = json.loads((build / 'samples.json').read_text()), []
for name in names + [row for row in PRINTED_BY if PRINTED_BY[row] in names]:
    for program, usual in dict(engset=100, guarded=200, erlang=300, go=300, tokio=300).items():
        left = samples.get(f'{{name}} {{program}}', [])
        runs = [left.pop(0) if left else usual for _ in range(count)]
        if not (build / f'without-{{program}}').exists():
            results.append(dict(bench=name, impl=program, cores=2, style='', unit='bytes' if 'memory' in name else 'ns_per_op', runs=runs))
(build / 'samples.json').write_text(json.dumps(samples))
machine = dict(model='Abacus', arch='wood', cores=2, used='0,1', memory='1 GiB', system='Debian', kernel='Linux')
(build / 'bench.json').write_text(json.dumps(dict(results=results, machine=machine, unsteady=0, versions=dict({VERSIONS}, compiler='cc 1'))))
"""
CANNED_HTTP = """#!/bin/sh
echo "$1" >>build/calls
case $1 in --main) title=HTTP ;; --bodies) title='Bodies and connections' ;; --sql) title='JSON and SQL' ;; esac
[ ! -e build/skip$1 ] || exit 0
[ ! -e build/load$1 ] || : >build/loaded
printf '## %s\\n\\n| | Engset | guarded | Go 1.2.3 | ratio to Go |\\n|---|---:|---:|---:|---:|\\n' "$title"
row() { echo "| $1: requests per CPU second | 100,000 | $2 | 40,000 | 2.50 |"; }
[ "$1" = --sql ] || row 'plaintext, 1 core' 80,000
query() { row "$1" "$2"; echo "| $1: PostgreSQL's CPU µs per request | 40 | 50 | 45 | 1.13 |"; }
[ "$1" != --sql ] || { query 'one query' 20,000; query '20 queries' 12,000; query '100 rows' 36,000; query '20 updates' 25,000; }
"""
CANNED_KV = """#!/bin/sh
printf '## kv and Redis\\n\\n| | Engset | Redis 7.0 | ratio to Redis |\\n|---|---:|---:|---:|\\n| GET | 2.00 µs | 3.00 µs | 1.50 |\\n'
"""
CANNED_LOAD = """

def busy_cores():
    return 1.0 if pathlib.Path('build/loaded').exists() else 0.0
"""
# Runs scripts/bench-matrix with one suite, whose rows have these costs for a size n.
CANNED_MATRIX = """
import os, runpy, sys, types
main = runpy.run_path('bench/matrix/bench-matrix')['main']
from matrix import runs, suites, toolchain
from harness import machine
ROWS = {
    'twice': (suites.each, lambda n: 200, lambda n: 100),
    'five_times': (suites.one, lambda n: 5 * n, lambda n: n),
    'quadratic': (suites.each, lambda n: n, lambda n: 100),
    'both_quadratic': (suites.each, lambda n: n, lambda n: n),
    'just_flat': (suites.each, lambda n: {10: 100, 1000: 220}[n], lambda n: 200),
    'just_steep': (suites.each, lambda n: {10: 100, 1000: 230}[n], None),
    'body_10': (lambda *row: suites.one(*row, size=10), lambda n: 100, lambda n: 9000),
    'body_100': (lambda *row: suites.one(*row, size=100), lambda n: 1600, lambda n: 9000),
}
def measure(run):
    factor = 3 if run.side == 'guarded' else 1
    return {row: factor * ROWS[row][2 if run.side == 'peer' else 1](run.size) for row in run.rows if row != os.environ.get('LOST')}
rows = {name: kind('an operation', peer is not None) for name, (kind, _, peer) in ROWS.items()}
suites.SUITES.clear()
for name, sizes, is_fixed in ('sized', (10, 1000), False), ('fixed', (1,), True):
    suites.SUITES[name] = suites.Suite('items', sizes, (), 'Python', {row: rows[row] for row in rows if bool(rows[row].size) == is_fixed}, measure)
tools = types.SimpleNamespace(has_package=lambda package: package != os.environ.get('MISSING'), title=lambda: 'Engset 1', compiler=['cc'],
                              pkg_config=lambda *_: '2', compile_contract=lambda: None)
main.__globals__.update(Toolchain=lambda *_: tools, output_of=lambda *_: '7')
runs.prepare_home = toolchain.go_version = tuple
machine.busy_cores = lambda: float(os.environ.get('BUSY', 0))
sys.argv += ['--no-rebuild']
main()
"""
MATRIX_SUMMARY = """
- Rows that take more than 5 times their peer's time: 1 of 12.
    - `sized` `quadratic`, size 1,000: 10.00
- Rows that take more than 2 times their peer's time: 3 of 12, including the 1 above.
    - `sized` `five_times`, size 10: 5.00
    - `sized` `five_times`, size 1,000: 5.00
- Rows whose cost grows more than 15 times for ten times the size, while their peer's does not: 3.
    - `sized` `quadratic`, from size 10 to 1,000: 100.0 times; the peer's 10.0
    - `sized` `just_steep`, from size 10 to 1,000: 15.2 times; no peer
    - `fixed` `body_100`, from size 10 to 100: 16.0 times; the peer's 1.0
"""
GENERATED = ('README.md', 'bench/README.md', 'bench/chart.svg')
UNITS = {'': 1, 'ns': 1, 'µs': 1e3, 'ms': 1e6, 's': 1e9, 'bytes': 1, 'KB': 1e3, 'MB': 1e6, 'GB': 1e9, '%': 1, '/s': 1}


def copy_with(root, temp, scripts):
    shutil.copytree(root / 'bench', temp / 'bench')
    shutil.copy(root / 'README.md', temp)
    for path, text in scripts.items():
        (temp / path).parent.mkdir(parents=True, exist_ok=True)
        (temp / path).write_text(text)
        (temp / path).chmod(0o755)


def run_in(temp, *command, **variables):
    environment = {name: value for name, value in os.environ.items() if not name.startswith(('ES_BENCH_', 'GIT_'))}
    return source_tree.run(*command, cwd=temp, env=environment | {'PATH': f'{temp}/bin:{os.environ["PATH"]}', **variables})


def output_in(temp, *command, **variables):
    status, said = run_in(temp, *command, **variables)
    assert status == 0, said
    return said


def copy_with_fixed_programs(root, temp):
    scripts = {f'bin/{tool}': '#!/bin/sh\n' for tool in ('meson', 'ninja', 'erl', 'erlc', 'go', 'cargo', 'rustc')}
    scripts |= {path: PROGRAM % {'name': name, 'version': VERSIONS.get(name, '1')} for name, path in PROGRAMS.items()}
    copy_with(root, temp, scripts | {'scripts/bench.sh': (root / 'scripts/bench.sh').read_text(), 'build/release/bench/steady': '#!/bin/sh\n'})


def commit(temp):
    output_in(temp, 'git', '-c', 'user.name=test', '-c', 'user.email=test@localhost', '-c', 'commit.gpgsign=false',
              'commit', '--quiet', '--no-verify', '--allow-empty', '--all', '--message=test')
    return output_in(temp, 'git', 'rev-parse', '--short', 'HEAD').strip()


def copy_with_canned_scripts(root, temp, samples=None):
    """Returns the commit of the copy."""
    source_tree.have('git')
    copy_with(root, temp, {'scripts/bench.sh': CANNED_ROWS, 'scripts/bench-http': CANNED_HTTP, 'scripts/bench-kv': CANNED_KV,
                           'build/samples.json': json.dumps(samples or {}),
                           'bench/harness/machine.py': (root / 'bench/harness/machine.py').read_text() + CANNED_LOAD, 'build/calls': ''})
    output_in(temp, 'git', 'init', '--quiet')
    output_in(temp, 'git', 'add', 'scripts', *GENERATED)
    return commit(temp)


def calls(temp):
    """The parts and the repeats since the last call."""
    lines = (temp / 'build/calls').read_text().splitlines()
    (temp / 'build/calls').write_text('')
    return lines


def is_unchanged(root, temp):
    return all((root / name).read_text() == (temp / name).read_text() for name in GENERATED)


def assert_rejected(root, temp, reason, **variables):
    status, said = run_in(temp, temp / 'bench/readme-bench', **variables)
    assert status == 1 and reason in said, said
    assert is_unchanged(root, temp), 'run bench/readme-bench --refresh'


def cells_of(line):
    return [cell.strip() for cell in line.strip()[1:-1].split('|')]


def cells_after(text, label):
    return cells_of(next(line for line in text.splitlines() if line.startswith('|') and label in line))[1:]


def assert_ratios_are_quotients(page):
    """Computes each as a reader would, without the code that has written it."""
    count = 0
    for table in re.findall(r'(?:^\|.*\n)+', page, re.M):
        headings, _, *rows = map(cells_of, table.splitlines())
        for row in rows:
            printed = {heading: cell for heading, cell in zip(headings[1:], row[1:]) if cell != '-'}
            numbers = {re.sub(r' [\d.]+$', '', heading): float(number.replace(',', '')) * UNITS[unit]
                       for heading, cell in printed.items() for number, _, unit in [cell.lstrip('~').partition(' ')]}
            for heading in printed:
                if found := re.fullmatch(r'(?:(\S+) )?ratio(?: to (\S+))?', heading):
                    peers = [found[2]] if found[2] else ['Erlang', 'Go'] if 'es_react' in headings else ['Erlang', 'Go', 'Tokio']
                    ours, theirs = numbers[found[1] or 'Engset'], min(numbers[peer] for peer in peers if peer in numbers)
                    quotient = ours / theirs if row[0].endswith('per CPU second') else theirs / ours
                    assert abs(numbers[heading] - quotient) < 0.00501, (heading, row)
                    count += 1
    assert count > 100, count


def chart_texts(path):
    return set(xml.etree.ElementTree.parse(path).getroot().itertext())


def test_the_committed_pages_agree_with_their_medians_and_their_stamp(root, temp):
    assert_ratios_are_quotients((root / 'bench/README.md').read_text())
    copy_with(root, temp, {})
    (temp / 'bench/chart.svg').write_text('stale')
    output_in(temp, temp / 'bench/readme-bench', '--refresh')
    assert is_unchanged(root, temp), 'run bench/readme-bench --refresh'


def test_the_main_run_prints_tables_and_draws_a_chart(root, temp):
    copy_with_fixed_programs(root, temp)
    only = [word for name in ('savina_*', 'shape_*', 'broadcast', 'crash_restart', 'memory*') for word in ('--only', name)]
    said = output_in(temp, temp / 'scripts/bench.sh', '--quick', '--main', *only, ES_BENCH_REPEAT='2')
    assert '`es_receive` the geometric mean is 2.00. Engset is ahead in 1 of 2; the worst ratio is 0.50 (ring)' in said, said
    assert '`es_react` the geometric mean is 4.00. Engset is ahead in 2 of 2; the worst ratio is 2.00 (ring)' in said, said
    assert 'QUICK' in said and '`memory_burst`' in said and 'memory10m' not in said, said
    assert cells_after(said, '`broadcast`')[:2] == ['100 ns', '400 ns'], said
    crash = cells_after(said, '`crash_restart`')
    assert crash[:2] + crash[-2:] == ['~200 ns', '~800 ns', '4.50', '1.12'], said
    goals = (temp / 'build/bench.md').read_text()
    assert re.search('shape_farm_10us.*one core 1.6', goals) and not re.search('shape_farm_1us.*one core', goals), goals
    assert {'Savina, es_receive', 'Savina, es_react', 'bank', 'Erlang/OTP 7', 'Go 1.2.3'} <= chart_texts(temp / 'build/bench.svg')


def test_the_publisher_reads_and_repeats_the_runs_of_the_real_script(root, temp):
    copy_with_fixed_programs(root, temp)
    said = output_in(temp, sys.executable, '-c', 'from harness import measure; measure.PEERS = ("erlang", "go"); '  # Tokio needs its crates
                     'print(measure.measure_sections((measure.Section("A", {"choice8": "row"}),))["tables"]["bench a"])', PYTHONPATH='bench')
    assert cells_after(said, 'row')[:2] == ['300 ns', '900 ns'] and 'repetition 2 of 2' in said, said


def test_one_run_writes_every_table_with_one_stamp(root, temp):
    head = copy_with_canned_scripts(root, temp)
    output_in(temp, temp / 'bench/readme-bench')
    page, readme = ((temp / name).read_text() for name in ('bench/README.md', 'README.md'))
    assert re.findall(r'commit ([0-9a-f]{7,})', page) == [head] and 'Abacus' in page and 'Erlang/OTP 7, Go 1.2.3, Tokio 1.1' in page, page
    assert cells_after(page, '`broadcast`') == ['100 ns', '200 ns', '300 ns', '300 ns', '300 ns', '3.00', '1.50'], page
    assert cells_after(page, '| GET |') == ['2.00 µs', '3.00 µs', '1.50'], page
    assert ('starts in about 200 ns. The HTTP server is about 2.0 times as fast as Go. '
            'With PostgreSQL queries it is 0.5 to 0.9 times as fast as Go, if') in readme, readme
    assert cells_after(readme, 'one PostgreSQL query') == ['10 µs', '50 µs', 'Go 25 µs'], readme
    assert 'the guarded build is 1.5 times as fast' in readme and readme.count('our worst') == 1, readme
    assert {'ping-pong', 'Erlang/OTP 7', 'Go 1.2.3'} <= chart_texts(temp / 'bench/chart.svg')
    output_in(temp, temp / 'bench/readme-bench', '--refresh')
    for edited, error in (page.replace('300 ns', '301 ns', 1), 'not from the run'), (page + '\n| a |\n|---|\n', 'does not measure'):
        (temp / 'bench/README.md').write_text(edited)
        status, said = run_in(temp, temp / 'bench/readme-bench', '--refresh')
        assert status == 1 and error in said, said


def test_equal_ratios_are_not_claimed_as_a_range(root, temp):
    copy_with_canned_scripts(root, temp)
    (temp / 'scripts/bench-http').write_text(re.sub(r'(12|36|25),000', '20,000', CANNED_HTTP))
    commit(temp)
    output_in(temp, temp / 'bench/readme-bench')
    assert 'queries it is about 0.7 times as fast as Go, if' in (temp / 'README.md').read_text()


def test_the_headline_is_rounded_and_never_better_than_the_plain_build(root, temp):
    copy_with_canned_scripts(root, temp, {'spawn_seq guarded': [50] * 7})
    script = CANNED_HTTP.replace('100,000', '57,900').replace('| 40 | 50 | 45 |', '| 52 | 10 | 45 |')
    (temp / 'scripts/bench-http').write_text(re.sub(r'(12|20|36|25),000', '80,000', script))
    commit(temp)
    output_in(temp, temp / 'bench/readme-bench')
    readme = (temp / 'README.md').read_text()
    assert 'about 100 ns. The HTTP server is about 1.5 times as fast as Go. With PostgreSQL queries it is about as fast as Go,' in readme, readme


def test_a_row_that_the_guarded_build_wins_is_repeated_at_most_twice(root, temp):
    copy_with_canned_scripts(root, temp, {'call guarded': [90, 90, 110, 110, 110], 'timers guarded': [90] * 7, 'big guarded': [97] * 3})
    output_in(temp, temp / 'bench/readme-bench')
    page = (temp / 'bench/README.md').read_text()
    assert [line for line in calls(temp) if line.startswith(('big', 'call', 'timers'))] == ['call timers', 'timers']
    assert [cells_after(page, name)[1] for name in ('`call`', '`timers`', '`big`')] == ['110 ns', '90.0 ns', '97.0 ns'], page


def test_http_and_kv_repeat_a_row_that_the_guarded_build_wins(root, temp):
    script = f'''
import runpy
for path in 'bench/http/bench-http', 'bench/kv/bench-kv':
    alternate = runpy.run_path({str(root)!r} + '/' + path)['alternate']
    runs = [alternate({{'Engset': 100, 'guarded': guarded}}, lambda figure: [figure], 3) for guarded in (90, 97, 103, 110)]
    print([len(each['guarded']) for each in runs])
'''
    assert output_in(temp, sys.executable, '-c', script).splitlines() == ['[3, 3, 3, 7]', '[7, 3, 3, 3]']  # rates, and times


def test_a_ratio_is_the_quotient_of_the_printed_medians(root, temp):
    # The median of the three ratios is 1.17, and the quotient of the exact medians 1.03.
    copy_with_canned_scripts(root, temp, {'call engset': [1004, 1200, 850], 'call go': [1200, 1036, 995],
                                          'call erlang': [5000] * 3, 'call tokio': [5000] * 3, 'call guarded': [2000] * 3})
    output_in(temp, temp / 'bench/readme-bench')
    page = (temp / 'bench/README.md').read_text()
    assert cells_after(page, '`call`') == ['1.00 µs', '2.00 µs', '5.00 µs', '1.04 µs', '5.00 µs', '1.04', '0.52'], page
    assert_ratios_are_quotients(page)


def test_a_noisy_row_is_repeated_at_most_twice_and_then_marked(root, temp):
    copy_with_canned_scripts(root, temp, {'call go': [300, 900, 300], 'timers engset': [100, 900, 100, 900, 100, 900, 100]})
    output_in(temp, temp / 'bench/readme-bench')
    page = (temp / 'bench/README.md').read_text()
    assert [line for line in calls(temp) if line.startswith(('call', 'timers'))] == ['call timers', 'timers']
    assert cells_after(page, '`call`')[3] == '300 ns' and cells_after(page, '`timers`')[0] == '~100 ns', page


def test_http_repeats_and_marks_noisy_rows_and_prints_quotients(root, temp):
    script = f"""
import runpy
http = runpy.run_path({str(root / 'bench/http/bench-http')!r})
table = http['Table']('HTTP', ['Engset'])
table.names, table.ratios = ['Engset', 'Go'], http['RATIOS'][:1]
for label, ours in ('calm', [38, 40, 30]), ('outlier', [38, 10, 38, 38, 38]), ('noisy', [38, 10] * 4):
    runs = http['alternate']({{'Engset': iter(ours), 'Go': iter([23, 18, 26, 23, 23, 23, 23])}}, lambda rates: [next(rates)], 3)
    table.row(f'{{label}}, {{len(runs["Go"])}} runs', {{name: [rate for rate, in each] for name, each in runs.items()}}, is_rate=True)
"""
    said = output_in(temp, sys.executable, '-c', script)
    for line in '| calm, 3 runs | 38 | 23 | 1.65 |', '| outlier, 5 runs | 38 | 23 | 1.65 |', '| noisy, 7 runs | ~38 | 23 | 1.65 |':
        assert line in said, said


def test_a_loaded_machine_is_rejected(root, temp):
    copy_with_canned_scripts(root, temp)
    (temp / 'build/loaded').touch()
    assert_rejected(root, temp, 'the machine is loaded')
    assert not calls(temp)
    (temp / 'build/loaded').rename(temp / 'build/load--bodies')
    assert_rejected(root, temp, 'the machine is loaded')
    assert calls(temp) == ['--main', '--bodies']
    for name in 'loaded', 'load--bodies':
        (temp / 'build' / name).unlink()
    output_in(temp, temp / 'bench/readme-bench')
    assert calls(temp)[0] == '--bodies'
    busy_cores_between = runpy.run_path(str(root / 'bench/harness/machine.py'))['busy_cores_between']
    stat = 'cpu  {} 0 {} {} {} 0 0 0 0 0\ncpu0 1\ncpu1 1\nintr 1\n'
    assert busy_cores_between(stat.format(10, 10, 10, 10), stat.format(70, 50, 300, 20)) == 0.5


def test_a_changed_tree_or_an_incomplete_run_is_rejected(root, temp):
    copy_with_canned_scripts(root, temp)
    (temp / 'scripts/bench-http').write_text(CANNED_HTTP + '# changed\n')
    assert_rejected(root, temp, 'scripts/bench-http')
    commit(temp)
    assert_rejected(root, temp, 'unset ES_BENCH_REPEAT', ES_BENCH_REPEAT='1')
    assert not calls(temp)
    for cause, reason in ('skip--sql', 'no table'), ('without-tokio', 'lacks tokio'), ('fail-ring100k', 'status 3'):
        (temp / 'build' / cause).touch()
        assert_rejected(root, temp, reason)
        (temp / 'build' / cause).unlink()


def test_an_interrupted_run_continues_only_on_the_same_commit(root, temp):
    copy_with_canned_scripts(root, temp)
    (temp / 'build/fail-ring100k').touch()
    assert_rejected(root, temp, 'status 3')
    parts = calls(temp)
    commit(temp)
    assert_rejected(root, temp, 'status 3')
    assert calls(temp) == parts
    (temp / 'build/fail-ring100k').unlink()
    for expected in parts[-1:], parts:  # a finished run leaves nothing to continue
        output_in(temp, temp / 'bench/readme-bench')
        assert calls(temp) == expected


def run_matrix(root, temp, *arguments, **variables):
    return run_in(temp, sys.executable, '-Bc', CANNED_MATRIX, *arguments, PYTHONPATH=str(root / 'tests/support'), **variables)


def test_the_matrix_names_the_slow_rows_and_those_that_grow_too_fast(root, temp):
    copy_with(root, temp, {})
    status, said = run_matrix(root, temp)
    assert status == 0 and said.endswith(MATRIX_SUMMARY), said
    assert cells_after(said, '`twice`') == ['10', '200 ns', '600 ns', '100 ns', '2.00'], said
    status, said = run_matrix(root, temp, 'sized:70:quadratic', '--side=plain')
    assert status == 0 and cells_after(said, '`quadratic`') == ['70', '70.0 ns', '-', '-', '-'] and 'twice' not in said, said
    for choice, error in ('other', 'no suite'), ('sized::other', 'no row'), ('sized:0', 'positive'), ('fixed:5', 'fixed sizes'):
        status, said = run_matrix(root, temp, choice)
        assert status == 2 and error in said, said


def test_the_matrix_publishes_only_a_whole_run_and_keeps_the_rest_of_its_page(root, temp):
    head = copy_with_canned_scripts(root, temp)
    output_in(temp, 'git', 'add', 'bench/matrix.md')
    page = temp / 'bench/matrix.md'
    before = page.read_text()
    for variable, value, error in (('BUSY', '1', 'is loaded'), ('MISSING', 'engset-guarded', 'need all suites'), ('LOST', 'twice', 'no row twice'),
                                   ('ES_BENCH_REPEAT', '1', 'fixed number')):
        status, said = run_matrix(root, temp, '--publish', **{variable: value})
        assert status != 0 and error in said and page.read_text() == before, said
    for _ in range(2):
        status, said = run_matrix(root, temp, '--publish')
        assert status == 0, said
    opening, results, end = re.split('<!-- /?bench matrix -->', page.read_text())
    assert before.startswith(opening) and before.endswith(end)
    assert re.findall(r'commit (\w+)', results) == [head] and '- Machine: ' in results and results.endswith(MATRIX_SUMMARY), results
    (temp / 'scripts/bench-kv').write_text('changed')
    status, said = run_matrix(root, temp, '--publish')
    assert status == 1 and 'has changes' in said, said


def test_a_known_miss_of_moved_lines_fails_only_if_it_gets_worse(root, _):
    script = runpy.run_path(str(root / 'scripts/moved-lines'))

    def check(name, *totals):
        row = {(mode, n): {script['Cause'](0, 1, 1): total if mode == 'one' else 0}
               for mode in script['MODES'] for n, total in zip(script['SCHEDULERS'], totals)}
        with contextlib.redirect_stderr(io.StringIO()) as said:
            return ' '.join(script['faults_of'](name, row)), said.getvalue()

    assert 'not flat' in check('call', 0, 0.8, 8.5)[0]
    for totals, note in ((0, 0.8, 8.5), 'a known miss'), ((0, 5, 8.5), 'a known miss'), ((0, 0, 0.05), 'is gone'):
        faults, said = check('many_to_one', *totals)
        assert not faults and note in said, (totals, faults, said)
    for totals in (0, 0.8, 10), (0, 10, 8.5):
        assert 'worse' in check('many_to_one', *totals)[0], totals


if __name__ == '__main__':
    user_build.main()
