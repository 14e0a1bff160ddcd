#!/usr/bin/env python3
"""test_manual.py ENGSET MAN3 ENGSET.1 - the man pages and the completions have each name, subcommand and option."""
import pathlib
import re
import shutil
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner

ROOT = pathlib.Path(__file__).resolve().parents[2]
ENGSET, MAN3, MAN1 = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(3))
MAN7 = ROOT / 'man/engset.7'
TEMPLATES = (['new', 'shop', '--template', ''], ['server', 'tcp', 'http', 'chat', 'entities', 'elixir'])


def output(*command):
    return os_process.output(*command, cwd=MAN3.parent)


OPTIONS = {name: re.findall(r'^  (-\S+)', output(ENGSET, name, '--help', '--all'), re.M) for name in re.findall(r'^  (\w+) ', output(ENGSET, '--help'), re.M)}


class Pages(unittest.TestCase):
    def test_each_subcommand_has_its_options(self):
        sections = MAN1.read_text().replace('\\-', '-').split('.SS engset ')[1:]
        self.assertEqual({text.split()[0]: re.findall(r'^\\fB(-[-\w]+)', text, re.M) for text in sections}, OPTIONS)

    def test_each_name_of_the_reference_and_of_the_overview_has_a_page(self):
        listed = ''.join(re.findall(r'^  \[`.*', (ROOT / 'docs/reference/README.md').read_text(), re.M))
        names = re.findall(r'`((?:es|ES)_\w+)`', listed) + re.findall(r'([-\w]+) "?\(3\)', MAN7.read_text())
        self.assertGreater(len(names), 500)
        self.assertEqual([name for name in names if not (MAN3 / f'{name}.3').exists()], [])

    @unittest.skipUnless(shutil.which('groff'), 'groff-base is not installed')
    def test_groff_has_no_warning_and_a_further_name_leads_to_its_page(self):
        self.assertEqual(output('groff', '-man', '-Tutf8', '-ww', '-z', MAN1, MAN7, *MAN3.iterdir()), '')
        self.assertIn('Starts a process that runs', output('groff', '-man', '-Tascii', '-P-cbou', MAN3 / 'es_spawn_link.3'))


class Completions(unittest.TestCase):
    def test_bash_completes_subcommands_and_options(self):
        script = '. "$0"; COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); _engset "$1" "${!#}"; echo "${COMPREPLY[*]}"'
        for words, expected in [(['r'], ['reload', 'rollback', 'run']), TEMPLATES] + [([name, '-'], ['--help', *options]) for name, options in OPTIONS.items()]:
            self.assertEqual(output('bash', '-c', script, ROOT / 'src/cli/completion/engset', ENGSET, *words).split(), expected)

    @unittest.skipUnless(shutil.which('zsh'), 'zsh is not installed')
    def test_zsh_gets_subcommands_and_options(self):
        script = '_describe() { print -l -- ${${(P)2}%%:*} }; words=("$@") CURRENT=$# PREFIX=$@[-1]; . $0'
        for words, expected in [([''], list(OPTIONS)), TEMPLATES] + [([name, '-'], options) for name, options in OPTIONS.items()]:
            self.assertEqual(output('zsh', '-fc', script, ROOT / 'src/cli/completion/_engset', ENGSET, *words).split(), expected)


if __name__ == '__main__':
    runner.main()
