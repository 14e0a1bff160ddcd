"""test_bench.py - scripts/bench.sh and bench/readme-bench, in a copy whose programs print fixed figures."""
import os
import re
import shutil
import xml.etree.ElementTree

import source_tree
import user_build

PROGRAM = '''#!/bin/sh
case $* in
'--list --style react') printf '%%s\\n' savina_a savina_b call ;;
--list | '--list '*) printf '%%s\\n' savina_a savina_b shape_farm_1us shape_farm_10us late_200us spawn_seq skynet big call timers \\
    radix_channels crash_restart monitor_restart memory table_a table_b ;;
--list-more) echo memory_burst; echo memory10m ;;
--json*)
    case %(name)s:$3 in engset:*) ns=100 ;; go:savina_a) ns=50 ;; erlang:savina_b) ns=800 ;; go:big) ns=80 ;; *) ns=900 ;; esac
    case $* in
    *savina_a*react) ns=25 ;;
    *crash_restart*direct) [ ! -e build/crashed$5 ] || ns=300; : >build/crashed$5 ;;
    esac
    printf '{"bench":"%%s","impl":"%(name)s","version":"%(version)s","cores":%%d,"ns_per_op":%%d}\\n' $3 $5 $ns ;;
esac
'''
VERSIONS = {'erlang': 'OTP 7 erts 1', 'go': 'go1.2.3', 'tokio': 'Tokio 1.1 rustc 1'}
PROGRAMS = {'engset': 'build/release/bench/engset-bench', 'erlang': 'bench/peers/erlang/run.sh', 'go': 'build/peers/go-peers',
            'tokio': 'build/peers/tokio/target/release/tokio-peers', 'floor': 'build/release/bench/floor'}


def measure(root, temp, *options, repeat=1):
    shutil.copytree(root / 'bench', temp / 'bench')
    shutil.copy(root / 'README.md', temp)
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
    assert publish(root, temp) == {'bench', 'bench savina', 'bench radix', 'bench shapes', 'bench lateness', 'bench memory',
                                   'bench machine'}
    for text in (said, (temp / 'README.md').read_text(), (temp / 'bench/README.md').read_text()):
        assert_has_both_means(text, (' (2.00 to 2.00)', ' (4.00 to 4.00)'))
        assert 'QUICK' in text, text
        assert not re.search(r'\d (met|short)\b', text), text
    assert re.search(r'savina_a +\| +100 \| +25.0 \|.*\| +0.50 \| +0.50 to 0.50 \| +2.00 \|', said), said
    assert re.search(r'radix_channels.*\| +9.00 \|', said), said
    readme = (temp / 'README.md').read_text()
    assert re.search(r'has crashed +\| +~200 \|.*6.00 × \| +3.00 to 9.00 \|', readme), readme  # the ratio of the medians is 4.50
    assert re.search(r'`big`: our worst .*0.80 ×', readme), readme
    goals = (temp / 'build/bench.md').read_text()
    assert re.search('shape_farm_10us.*one core 1.6', goals) and not re.search('shape_farm_1us.*one core', goals), goals
    assert '| memory_burst' in said and 'memory10m' not in said, said
    assert {'Savina, es_receive', 'Savina, es_react', 'savina_b', 'Erlang/OTP 7', 'Go 1.2.3'} <= chart_texts(temp)


def test_one_main_section_alone_reaches_both_pages_and_the_chart(root, temp):
    assert_has_both_means(measure(root, temp, '--only', 'savina_*'))
    assert publish(root, temp) == {'bench savina'}
    assert_has_both_means((temp / 'README.md').read_text())
    if len(os.sched_getaffinity(0)) > 1:  # the other sections of the chart are for two cores
        assert {'savina_b', 'spawn_seq'} <= chart_texts(temp)


def test_a_section_changes_only_if_all_its_rows_ran(root, temp):
    measure(root, temp, '--only', 'table_*', '--only', 'savina_a')
    assert publish(root, temp) == {'bench tables'}
    assert (temp / 'README.md').read_text() == (root / 'README.md').read_text()


if __name__ == '__main__':
    user_build.main()
