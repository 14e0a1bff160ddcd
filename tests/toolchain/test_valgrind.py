"""test_valgrind.py - valgrind has nothing to say about correct programs, and knows the library's functions."""
import pathlib
import re

import source_tree
import user_build

BUILD = source_tree.arguments()[1]
EXAMPLES = ['behaviours/counter_server', 'channels/sieve', 'io/echo_server']
FACILITIES = """
#include <engset.h>
static void sleeper(void)
{
    es_hibernate();
}
ES_MAIN(args)
{
    es_ref watch;
    es_term bytes;
    es_info info;
    es_child child;
    int status;
    es_pid pid = es_spawn_monitor(&watch, sleeper);
    while (es_process_info(pid, &info) && info.state != ES_STATE_HIBERNATED)
        es_sleep(1);
    es_send(pid, 1);
    es_receive es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, es_am_normal)) {}
    if (es_file_read_all(args.values[0], &bytes) != ES_OK ||
        es_child_start(&(es_child_options){.program = "true"}, &child) != ES_OK ||
        es_child_wait(child, INT64_MAX, &status) != ES_OK)
        exit(1);
}
"""


def under_valgrind(source: pathlib.Path, temp: pathlib.Path, *options: str) -> str:
    """What valgrind and the program say."""
    program = temp / source.stem
    status, said = source_tree.run('gcc', '-g', source, '-o', program, *user_build.flags_of(BUILD, 'engset') or [])
    if status == 0:
        status, said = source_tree.run('valgrind', *options, program, env=user_build.environment_for(BUILD))
    return f'{said}\nstatus {status}'


def is_silent(said: str) -> bool:
    return set(re.findall(r'ERROR SUMMARY: (\d+)', said)) == {'0'} and 'warning' not in said.lower() and said.endswith('status 0')


def test_a_restarted_server_has_no_error(root: pathlib.Path, temp: pathlib.Path) -> str:
    said = under_valgrind(root / 'tests/support/restarts_counter.c', temp, '--leak-check=full')
    return '' if is_silent(said) else said


def test_examples_have_no_error(root: pathlib.Path, temp: pathlib.Path) -> str:
    return '\n'.join(said for name in EXAMPLES if not is_silent(said := under_valgrind(root / f'examples/{name}.c', temp)))


def test_hibernation_files_and_child_programs_have_no_error(root: pathlib.Path, temp: pathlib.Path) -> str:
    source = temp / 'facilities.c'
    source.write_text(FACILITIES)
    said = under_valgrind(source, temp)
    return '' if is_silent(said) else said


def test_an_error_is_shown_with_the_functions_of_the_library(root: pathlib.Path, temp: pathlib.Path) -> str:
    source = temp / 'wrong.c'
    source.write_text('#include <engset.h>\nES_MAIN(args) { volatile char *byte = malloc(1); byte[1] = 0; }\n')
    said = under_valgrind(source, temp)
    return '' if 'Invalid write' in said and re.search(r'by 0x\w+: process_main \(worker\.c:', said) else said


def test_the_library_needs_no_header_of_valgrind(root: pathlib.Path, temp: pathlib.Path) -> str:
    """A library that is built on a machine without valgrind must tell it about stacks, too."""
    return ' '.join(str(f) for f in source_tree.sources(root, 'src') if '<valgrind/' in f.read_text())


if __name__ == '__main__':
    source_tree.have('valgrind')
    user_build.main()
