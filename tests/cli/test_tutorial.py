#!/usr/bin/env python3
"""test_tutorial.py BUILD ELIXIR - runs the commands of the README, the tutorial and the web recipes as they are written, on an installed Engset.

tests/source/doc-samples runs the programs of pages 1 to 7 in the plain build, test_new.py the projects of `engset new`,
test_contract_page.py the mistakes of the page on contracts, and scripts/test-bare `make demo`, `make test` and `make install`."""
import pathlib
import re
import shutil
import sys
import time
import unittest

sys.dont_write_bytecode = True
import test_http
import test_new
import os_process
import runner
from ports import is_listening, reserve_port

SOURCE = pathlib.Path(__file__).resolve().parents[2]
setUpModule = test_new.setUpModule


class Page:
    def __init__(self, pattern):
        path, = SOURCE.glob(pattern)
        self.text = path.read_text()

    def blocks(self, kind):
        return re.findall(rf'^```{kind}\b.*?\n(.*?)^```', self.text, re.S | re.M)

    def commands(self, start):
        """The block of commands that begins with `start`."""
        block, = (block for block in self.blocks('sh') if block.startswith(start))
        return block

    def quote(self, text):
        """Returns `text`, which the page must contain."""
        assert text in self.text, f'the page lacks: {text}'
        return text


README = Page('README.md')
TUTORIAL = {number: Page(f'docs/tutorial/{number}-*.md') for number in range(1, 11)}
RECIPES = Page('docs/web/project.md')


def pattern_of(block):
    """In the output that a page shows, `...` stands for anything."""
    return '(?s)' + '.*?'.join(map(re.escape, block.strip().strip('.').split('...')))


class Pages(test_new.Installed):
    def setUp(self):
        super().setUp()
        self.env['LD_LIBRARY_PATH'] = str(pathlib.Path(self.env['PKG_CONFIG_PATH']).parent)

    def save_program(self, page, name):
        (self.folder / name).write_text(page.blocks('c')[0])

    def wait_for_log(self, block):
        deadline = time.monotonic() + test_new.LIMIT_S
        for line in block.splitlines():
            while not re.search(pattern_of(line), log := (self.folder / 'log').read_text()):
                self.assertLess(time.monotonic(), deadline, f'the log lacks: {line}\n{log}')
                time.sleep(0.1)

    def wait_for_terminal(self, command, block):
        """The command prints exactly these lines on a terminal."""
        pattern = r'\n'.join('.*'.join(map(re.escape, line.split('...'))) for line in block.splitlines())
        deadline = time.monotonic() + test_new.LIMIT_S
        while not re.fullmatch(pattern, output := self.shell(f"NO_COLOR=1 script -qec '{command}' /dev/null </dev/null").replace('\r', '').rstrip()):
            self.assertLess(time.monotonic(), deadline, f'the page has\n{block}but the command prints\n{output}')
            time.sleep(0.1)

    def start_node(self, command):
        (self.folder / 'log').write_text('')
        node, _ = self.start(f'>>log 2>&1 {command}', lambda _: True)
        self.wait_for_log('takes commands')
        return node

    def build_release(self):
        """Builds the versions of page 9. Returns the command that starts the first one."""
        shutil.copytree(SOURCE / 'examples/upgrade', self.folder, dirs_exist_ok=True)
        *build, run = TUTORIAL[9].commands('for ').splitlines()
        self.shell('\n'.join(['set -e', *build]))
        return run

    def test_the_readme_program_reports_the_line_of_its_crash(self):
        self.serve(README.blocks('c')[0], README.commands('cc '))
        self.follow_console(README.blocks('console')[0])
        self.wait_for_log(README.blocks('text')[0])

    def test_the_readme_names_targets_and_man_pages_that_exist(self):
        shutil.copy(SOURCE / 'Makefile', self.folder)
        for target in set(re.findall(r'(?:^|`)make ([\w-]+)', README.text, re.M)):
            self.assertIn('scripts/', self.shell(f'make --dry-run {target}'))
        for section, name in re.findall(r'`man (?:(\d) )?(\w+)`', README.text):
            self.assertTrue(list(self.home.parent.rglob(f'man?/{name}.{section or 1}*')), name)

    def test_the_readme_looks_into_a_node_and_upgrades_it(self):
        self.build_release()
        run, upgrade, rollback = README.commands('engset run').splitlines()
        node = self.start_node(run)
        self.wait_for_log('version 1 has counted')
        doctor, top, inspect, observe = README.commands('engset doctor').replace('4711', str(node.pid)).splitlines()
        self.assertIn('watched for', self.attempt(doctor).stdout)  # on a busy machine it may have findings
        self.assertIn('counter', self.shell(top))
        self.assertIn('mailbox', self.shell(inspect))
        self.start(observe, lambda output: 'http://127.0.0.1:' in output)
        self.assertIn('version 2 runs', self.shell(upgrade))
        self.assertIn('version 1 runs', self.shell(rollback))

    def test_the_command_of_page_1_makes_guarded_programs_that_print_what_pages_1_to_6_show(self):
        command = TUTORIAL[1].commands('cc ')
        self.env['ES_LOG'] = 'text'  # as on a terminal
        for number in range(1, 7):
            page = TUTORIAL[number]
            outputs = re.findall(r'^It prints:\n\n```text\n(.*?)^```', page.text, re.S | re.M)
            self.assertTrue(outputs)
            for program, output in zip(page.blocks('c'), outputs, strict=True):
                with self.subTest(page=number, output=output):
                    (self.folder / 'hello.c').write_text(program)
                    self.assertEqual(self.shell(f'{command.strip()} 2>log'), output)
                    self.assertIn('libengset-guarded', self.shell('readelf --dynamic hello'))
                    if number == 2:
                        self.assertRegex((self.folder / 'log').read_text(), pattern_of(page.blocks('text')[1]))

    def test_page_7_finds_the_race_and_its_cure_passes(self):
        page = TUTORIAL[7]
        self.save_program(page, 'race.c')
        search, replay = page.blocks('sh')
        _, failure, turns = page.blocks('text')
        self.assertRegex(self.shell(search, 1), pattern_of(failure))
        self.assertRegex(self.shell(replay, 1), pattern_of(turns))
        self.shell(replay.replace('--turns', page.quote('--chart race.svg')), 1)
        self.assertIn('{set,10}', (self.folder / 'race.svg').read_text())
        self.shell("sed -i 's/set,/add,/; s/balance_of(to) + 10/10/; s/balance = 0/&, amount/; "
                   "s/&balance)) {/\\&amount)) { balance += amount;/' race.c")
        self.assertIn('1000 seeds passed', self.shell(search))

    @unittest.skipUnless(shutil.which('erl'), 'needs Erlang')
    def test_page_8_calls_a_new_project_from_the_erlang_shell(self):
        page = TUTORIAL[8]
        self.start('epmd -address 127.0.0.1', lambda _: self.attempt('epmd -names').returncode == 0)
        self.make_project(page.quote('engset new shop').split()[-1])
        self.start('make run', lambda _: self.attempt('engset inspect shop counter').returncode == 0)
        steps = re.findall(r'^(\S+> )(.*\n)(.*)', page.blocks('text')[0], re.M)
        self.assertEqual(len(steps), 3)
        (self.folder / 'typed').write_text(''.join(command for _, command, _ in steps))
        output = self.shell(page.quote('erl -name e1@127.0.0.1') + ' -kernel inet_dist_use_interface "{127,0,0,1}" <typed')
        for prompt, _, result in steps:
            self.assertRegex(output, pattern_of(prompt + result))

    @unittest.skipUnless(shutil.which('erl'), 'needs Erlang')
    def test_page_8_sends_to_erlang_and_calls_it(self):
        page = TUTORIAL[8]
        self.save_program(page, 'hello.c')
        self.start('epmd -address 127.0.0.1', lambda _: self.attempt('epmd -names').returncode == 0)
        register = page.quote('register(reader, self())')
        self.start_node(page.quote('erl -name e1@127.0.0.1') + ' -noshell -kernel inet_dist_use_interface "{127,0,0,1}" '
                        f"""-eval '{register}, io:put_chars("takes commands"), receive Message -> io:write(Message) end.'""")
        self.assertIn(page.quote('[3,2,1]'), self.shell(TUTORIAL[1].commands('cc ')))
        self.wait_for_log(page.quote('{news,42}'))

    def test_the_page_on_contracts_builds_the_coffee_bar(self):
        page = Page('docs/processes/contracts.md')
        self.save_program(page, 'coffee.c')
        (self.folder / 'bar.contract').write_text(page.blocks('contract')[0])
        self.shell(page.commands('engset contract'))
        self.assertEqual(self.shell(page.commands('cc ')), page.blocks('text')[0])

    def test_page_9_upgrades_and_remembers_the_bad_version(self):
        page = TUTORIAL[9]
        started, dry_run, upgraded, crashed, versions = page.blocks('text')
        node = self.start_node(self.build_release())
        self.wait_for_log(started)
        output = self.shell(page.commands('engset upgrade'))
        for line in dry_run.splitlines():
            self.assertIn(line, output)
        self.shell(page.quote('engset upgrade counter 2'))
        self.wait_for_log(upgraded)
        self.shell(page.quote('engset promote counter'))
        self.shell(page.quote('engset upgrade counter 3'))
        self.wait_for_log(re.sub(r'<[\d.]+>|\+0x\w+', '...', crashed))
        self.wait_for_terminal(page.quote('engset status counter'), re.sub(r'for \d+ s', 'for ... s', versions))
        self.stop(node)
        self.start_node(page.quote('engset run release --name counter'))
        self.wait_for_log('version 2 has counted')
        status = self.shell(page.quote('engset status counter'))
        self.assertIn(page.quote('the known good version is 2'), status)
        self.assertIn(page.quote('3            refused: '), status)

    def serve(self, program, commands):
        """Builds and starts a web server at a free port, and returns it. `commands` are those that compile and run it."""
        missing = [name for name in test_http.LIBRARIES if os_process.run('pkg-config', '--exists', name, status=None).returncode]
        if missing or not shutil.which('curl'):
            self.skipTest('it needs curl, and the libraries of the template http')
        test_http.link_system_headers()
        build, run = commands.splitlines()
        self.port = str(reserve_port())
        (self.folder / re.search(r'\w+\.c', build)[0]).write_text(program.replace('8080', self.port))
        self.shell(build)
        server, _ = self.start(f'>log 2>&1 {run}', lambda _: is_listening(int(self.port)))
        return server

    def follow_console(self, block):
        for command, expected in re.findall(r'^\$ (.*)\n((?:[^$].*\n)*)', block.replace('8080', self.port), re.M):
            self.assertEqual(self.shell(command), expected)

    def test_page_10_serves_notes_and_survives_a_crash(self):
        page = TUTORIAL[10]
        started, report = page.blocks('text')
        self.serve(page.blocks('c')[0], page.commands('cc '))
        self.wait_for_log(started.replace('8080', self.port))
        self.follow_console(page.blocks('console')[0])
        self.wait_for_log(report)

    def test_each_web_recipe_responds_as_shown(self):
        self.env.update([RECIPES.quote('SITE_API_KEY=sesame').split('=')])
        self.assertEqual(len(RECIPES.blocks('c')), 3)
        for program, console in zip(RECIPES.blocks('c'), RECIPES.blocks('console'), strict=True):
            program = program.replace('WINDOW_MS = 60000', 'WINDOW_MS = 6000000')  # the machine may be busy
            server = self.serve(program, RECIPES.commands('cc '))
            self.follow_console(console)
            self.stop(server)


if __name__ == '__main__':
    runner.main()
