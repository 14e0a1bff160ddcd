"""test_bench.py - scripts/bench.sh and bench/readme-bench, in a copy whose programs print fixed numbers; and the checks of
scripts/moved-lines."""
import contextlib
import io
import os
import re
import runpy
import shutil
import xml.etree.ElementTree

import source_tree
import user_build

PROGRAM = '''#!/bin/sh
case $* in
'--list --style react') printf '%%s\\n' savina_a savina_b call ;;
--list | '--list '*) printf '%%s\\n' savina_a savina_b shape_farm_1us shape_farm_10us late_200us spawn_seq skynet big call timers \\
    radix_channels crash_restart fault_restart monitor_restart memory server_memory table_a table_b ;;
--list-more) echo memory_burst; echo memory10m ;;
--json*)
    case %(name)s:$3 in engset:*) ns=100 ;; guarded:*) ns=400 ;; go:savina_a) ns=50 ;; erlang:savina_b) ns=800 ;; go:big) ns=80 ;; *) ns=900 ;; esac
    case $* in
    *savina_a*react) ns=25 ;;
    *crash_restart*direct) [ ! -e build/crashed-%(name)s$5 ] || ns=$((3 * ns)); : >build/crashed-%(name)s$5 ;;
    esac
    case $3 in *memory*) unit=bytes ;; *) unit=ns_per_op ;; esac
    case %(name)s in guarded) style='"style":"direct",' ;; *) style= ;; esac
    printf '{"bench":"%%s","impl":"%(name)s","version":"%(version)s","cores":%%d,%%s"%%s":%%d}\\n' $3 $5 "$style" $unit $ns ;;
esac
'''
VERSIONS = {'erlang': 'OTP 7 erts 1', 'go': 'go1.2.3', 'tokio': 'Tokio 1.1 rustc 1'}
PROGRAMS = {'engset': 'build/release/bench/engset-bench', 'erlang': 'bench/peers/erlang/run.sh', 'go': 'build/peers/go-peers',
            'tokio': 'build/peers/tokio/target/release/tokio-peers', 'floor': 'build/release/bench/floor',
            'guarded': 'build/release/bench/engset-bench-guarded'}
HTTP_TABLE = '''| | Engset | guarded | Go 1.2.3 | nginx 4.5 | ratio to Go |
|---|---:|---:|---:|---:|---:|
| plaintext, 1 core: requests per CPU second | 100,100 | 50,000 | 80,000 | 125,000 | 9.99 |
'''
README_LINES_MAX = 20


def copy_pages(root, temp):
    shutil.copytree(root / 'bench', temp / 'bench')
    shutil.copy(root / 'README.md', temp)


def measure(root, temp, *options, repeat=1):
    copy_pages(root, temp)
    scripts = {f'bin/{tool}': '#!/bin/sh\n' for tool in ('meson', 'ninja', 'erl', 'erlc', 'go', 'cargo', 'rustc')}
    scripts |= {path: PROGRAM % {'name': name, 'version': VERSIONS.get(name, '1')} for name, path in PROGRAMS.items()}
    scripts['scripts/bench.sh'] = (root / 'scripts/bench.sh').read_text()
    for path, text in scripts.items():
        (temp / path).parent.mkdir(parents=True, exist_ok=True)
        (temp / path).write_text(text)
        (temp / path).chmod(0o755)
    status, said = source_tree.run(temp / 'scripts/bench.sh', '--quick', *options,
                                   env=os.environ | {'PATH': f'{temp}/bin:{os.environ["PATH"]}', 'ES_BENCH_REPEAT': str(repeat)})
    assert status == 0, said
    return said


def publish(root, temp):
    """Returns the marks of the sections that have changed."""
    statuses = [source_tree.run(temp / 'bench/readme-bench', *options) for options in (['--check'], [], ['--check'])]
    assert [status for status, _ in statuses] == [1, 0, 0], statuses
    return changed_marks(root, temp)


def speed_table(top):
    return re.search(r'<!-- bench -->\n(.*)<!-- /bench -->', (top / 'README.md').read_text(), re.S)[1]


def changed_marks(root, temp):
    before, after = (dict(re.findall(r'<!-- (bench[a-z ]*) -->(.*?)<!-- /', (top / 'bench/README.md').read_text(), re.S))
                     for top in (root, temp))
    return {mark for mark in before if before[mark] != after[mark]}


def assert_has_both_means(text, ranges=('', '')):
    assert f'`es_receive` the geometric mean is 2.00{ranges[0]}. Engset is ahead in 1 of 2; the worst ratio is 0.50, in `savina_a`' in text, text
    assert f'`es_react` the geometric mean is 4.00{ranges[1]}. Engset is ahead in 2 of 2; the worst ratio is 2.00, in `savina_a`' in text, text


def chart_texts(temp):
    return set(xml.etree.ElementTree.parse(temp / 'bench/chart.svg').getroot().itertext())


def test_the_main_run_fills_both_pages_and_the_chart(root, temp):
    said = measure(root, temp, '--main', repeat=2)
    assert publish(root, temp) == {'bench', 'bench savina', 'bench shapes', 'bench lateness', 'bench memory', 'bench machine'}
    for text in (said, (temp / 'bench/README.md').read_text()):
        assert_has_both_means(text, (' (2.00 to 2.00)', ' (4.00 to 4.00)'))
        assert 'In the guarded build the geometric mean is 0.50' in text, text
        assert 'QUICK' in text, text
        assert not re.search(r'\d (met|short)\b', text), text
    assert re.search(r'savina_a +\| +100 \| +25.0 \|.*\| +0.50 \| +2.00 \| +0\.\d\d \|$', said, re.M), said
    assert re.search(r'crash_restart +\| +~200 \| +~800 \|.* 6.00 \| +3.00 to 9.00 \| +1.50 \|', said), said  # medians of ratios
    table = speed_table(temp)
    assert re.search(r'`abort\(\)`.* \| 200 ns \| 800 ns \| Erlang 900 ns, Go 900 ns', table), table
    assert 'idle server | 100 bytes | 400 bytes | Erlang 900 bytes' in table, table
    assert 'runs at 2.0 × the speed' in table and '4.0 × with `es_react()`, and 0.50 × guarded' in table, table
    assert 'QUICK' in table and not re.search(r'~|NOISY|\d to \d', table), table
    goals = (temp / 'build/bench.md').read_text()
    assert re.search('shape_farm_10us.*one core 1.6', goals) and not re.search('shape_farm_1us.*one core', goals), goals
    assert '| memory_burst' in said and 'memory10m' not in said, said
    assert {'Savina, es_receive', 'Savina, es_react', 'savina_b', 'Erlang/OTP 7', 'Go 1.2.3'} <= chart_texts(temp)
    assert source_tree.run(temp / 'bench/readme-bench', 'echo', f'## HTTP\n\n{HTTP_TABLE}')[0] == 0
    table = speed_table(temp)
    assert '`savina_a` (our worst main result) | 100 ns | 400 ns | Go 50 ns' in table and table.count('our worst') == 1, table
    assert table.count('\n') <= README_LINES_MAX, table


def test_one_main_section_alone_reaches_both_pages_and_the_chart(root, temp):
    assert_has_both_means(measure(root, temp, '--only', 'savina_*'))
    assert publish(root, temp) == {'bench savina'}
    assert 'runs at 2.0 × the speed' in speed_table(temp), speed_table(temp)
    if len(os.sched_getaffinity(0)) > 1:  # the other sections of the chart are for two cores
        assert {'savina_b', 'spawn_seq'} <= chart_texts(temp)


def test_a_section_changes_only_if_all_its_rows_ran(root, temp):
    measure(root, temp, '--only', 'table_*', '--only', 'savina_a')
    assert publish(root, temp) == {'bench tables'}
    assert (temp / 'README.md').read_text() == (root / 'README.md').read_text()


def test_the_tables_of_a_script_reach_both_pages(root, temp):
    copy_pages(root, temp)
    (temp / 'output').write_text(f'## HTTP\n\n{HTTP_TABLE}\nA remark.\n\n## Posted messages\n\n| a |\n|---|\n')
    status, said = source_tree.run(temp / 'bench/readme-bench', 'cat', 'output', cwd=temp, env=os.environ | {'ES_BENCH_REPEAT': '7'})
    assert status == 0 and 'A remark.' in said, said
    assert changed_marks(root, temp) == {'bench http', 'bench posted messages'}
    assert f'<!-- bench http -->\n{HTTP_TABLE}\n`ES_BENCH_REPEAT=7 cat output`, ' in (temp / 'bench/README.md').read_text()
    table = speed_table(temp)
    assert '| 10 µs | 20 µs | nginx 8.0 µs, Go 12 µs |' in table and 'nginx 4.5.' in table, table


def test_a_script_that_fails_or_prints_an_unknown_table_changes_nothing(root, temp):
    copy_pages(root, temp)
    for script, error in ((f'echo "## HTTP\n\n{HTTP_TABLE}"; exit 3', 'status 3'), ('echo skipped', 'no table'),
                          (f'echo "## HTTP\n\n{HTTP_TABLE}\n## Other\n\n| a |"', '<!-- bench other -->')):
        status, said = source_tree.run(temp / 'bench/readme-bench', 'sh', '-c', script)
        assert status == 1 and error in said, said
        assert not changed_marks(root, temp)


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
