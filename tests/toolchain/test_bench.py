"""test_bench.py - scripts/bench.sh and bench/readme-bench, in a copy whose programs print fixed figures."""
import os
import re
import shutil
import xml.etree.ElementTree

import source_tree
import user_build

PROGRAM = '''#!/bin/sh
case $1 in
--list) printf '%%s\\n' savina_a savina_b shape_farm_1us shape_farm_10us late_200us spawn_seq skynet big call timers \\
    monitor_restart memory table_a table_b ;;
--list-more) echo memory_burst; echo memory10m ;;
--json)
    case %(name)s:$3 in engset:*) ns=100 ;; go:savina_a) ns=50 ;; erlang:savina_b) ns=800 ;; *) ns=900 ;; esac
    printf '{"bench":"%%s","impl":"%(name)s","version":"1","cores":%%d,"ns_per_op":%%d}\\n' $3 $5 $ns ;;
esac
'''
PROGRAMS = {'engset': 'build/release/bench/engset-bench', 'erlang': 'bench/peers/erlang/run.sh', 'go': 'build/peers/go-peers',
            'tokio': 'build/peers/tokio/target/release/tokio-peers', 'floor': 'build/release/bench/floor'}


def measure(root, temp, *options):
    shutil.copytree(root / 'bench', temp / 'bench')
    shutil.copy(root / 'README.md', temp)
    scripts = {f'bin/{tool}': '#!/bin/sh\n' for tool in ('meson', 'ninja', 'erl', 'erlc', 'go', 'cargo', 'rustc')}
    scripts |= {path: PROGRAM % {'name': name} for name, path in PROGRAMS.items()}
    scripts['scripts/bench.sh'] = (root / 'scripts/bench.sh').read_text()
    for path, text in scripts.items():
        (temp / path).parent.mkdir(parents=True, exist_ok=True)
        (temp / path).write_text(text)
        (temp / path).chmod(0o755)
    status, said = source_tree.run(temp / 'scripts/bench.sh', '--quick', *options,
                                   env=os.environ | {'PATH': f'{temp}/bin:{os.environ["PATH"]}', 'ES_BENCH_REPEAT': '1'})
    assert status == 0, said
    return said


def publish(root, temp):
    """Returns the marks of the sections that have changed."""
    statuses = [source_tree.run(temp / 'bench/readme-bench', *options) for options in (['--check'], [], ['--check'])]
    assert [status for status, _ in statuses] == [1, 0, 0], statuses
    before, after = (dict(re.findall(r'<!-- (bench[a-z ]*) -->(.*?)<!-- /', (top / 'bench/README.md').read_text(), re.S))
                     for top in (root, temp))
    return {mark for mark in before if before[mark] != after[mark]}


def test_the_main_run_fills_both_pages_and_the_chart(root, temp):
    said = measure(root, temp, '--main')
    assert publish(root, temp) == {'bench', 'bench savina', 'bench shapes', 'bench lateness', 'bench memory', 'bench machine'}
    for text in (said, (temp / 'README.md').read_text(), (temp / 'bench/README.md').read_text()):
        assert 'ratios is 2.00.\nThe worst is 0.50, in `savina_a`' in text and 'QUICK' in text, text
    assert re.search('shape_farm_10us.*one core 1.6', said) and not re.search('shape_farm_1us.*one core', said), said
    assert '| memory_burst' in said and 'memory10m' not in said, said
    assert 'savina_b' in xml.etree.ElementTree.parse(temp / 'bench/chart.svg').getroot().itertext()


def test_a_section_changes_only_if_all_its_rows_ran(root, temp):
    measure(root, temp, '--only', 'table_*', '--only', 'savina_a')
    assert publish(root, temp) == {'bench tables'}
    assert (temp / 'README.md').read_text() == (root / 'README.md').read_text()


if __name__ == '__main__':
    user_build.main(globals())
