#!/usr/bin/env python3
"""test_verbs.py ENGSET MODULE - proves the options, limits and reports of each verb. MODULE is version 1 of an application.

For `engset test` a shell script takes the place of a program of Engset: it writes the report of a simulated world itself.
"""
import os
import pathlib
import re
import shlex
import shutil
import ssl
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner
from nodes import environment_of, put_version
from os_process import Child

ENGSET, MODULE = (os.path.abspath(sys.argv.pop(1)) for _ in range(2))
CONTRACT = 'contract t { in X(); out Y(); state A { X? -> B; } state B { X? -> C; } state C { Y! -> end; } }'


class InFolder(unittest.TestCase):
    def setUp(self) -> None:
        os.umask(0o022)
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.environment = {name: value for name, value in environment_of(self.folder).items() if not name.startswith('ES_SIM')}

    def engset(self, status: int, *arguments: str) -> tuple[str, str]:
        """Expects this exit status. Returns the standard output and the standard error."""
        done = os_process.run(ENGSET, *arguments, status=None, timeout=200, cwd=self.folder, env=self.environment, input='typed\n')
        self.assertEqual(done.returncode, status, done)
        return done.stdout, done.stderr

    def files(self, folder: str = '.') -> list[str]:
        return sorted(os.listdir(self.folder / folder))


class Command(InFolder):
    def test_each_verb_is_listed_and_has_its_help(self) -> None:
        verbs = re.findall(r'^  (\w+) ', self.engset(0, 'help')[0].partition('Run and upgrade')[2], re.M)  # the others: tests/observe
        self.assertEqual(sorted(verbs), 'admit certs contract load new promote purge reload rollback run status test upgrade'.split())
        for verb in verbs:
            self.assertTrue(self.engset(0, verb, '--help')[0].startswith(f'Usage: engset {verb} '), verb)

    def test_an_unknown_option_is_misuse(self) -> None:
        for verb in 'certs', 'contract', 'test':
            self.assertIn('--nothing', self.engset(2, verb, '--nothing', 'a@b')[1])
        self.assertEqual(self.files(), [])

    def test_the_version_is_that_of_the_header(self) -> None:
        header = (pathlib.Path(__file__).resolve().parents[2] / 'include/engset/base.h').read_text()
        version = '.'.join(re.findall(r'#define ES_VERSION_(?:MAJOR|MINOR|PATCH) +(\d+)', header))
        for word in 'version', '--version':
            self.assertEqual(self.engset(0, word)[0], f'engset {version}\n')

    def test_a_missing_part_of_the_installation_is_named(self) -> None:
        done = os_process.run(shutil.copy(ENGSET, self.folder), 'status', 'a', status=None, timeout=200)
        self.assertEqual(done.returncode, 1)
        self.assertIn(f'{self.folder}/engset-node cannot be started', done.stderr)


class OddForms(InFolder):
    def expect(self, status: int, rows: dict[str, str]) -> None:
        for line, text in rows.items():
            with self.subTest(line):
                self.assertIn(text, ''.join(self.engset(status, *shlex.split(line))))

    def test_certs_contract_and_new_take_odd_names_and_no_abbreviation(self) -> None:
        for name in 'a', '-', '--dot':
            (self.folder / name).write_text(CONTRACT)
        self.expect(0, {'contract a --check': '3 states', 'contract --check -': '3 states', 'contract --check -- --dot': '3 states',
                        'new --template tcp b': 'connection.c', 'new c --template=tcp --': 'connection.c'})
        self.expect(1, {'contract -ox a': 'write x/a.h', 'contract a -o=x': 'write =x/a.h', 'contract -o -- a': 'write --/a.h',
                        'contract -o --help a': 'write --help/a.h'})
        self.expect(2, {'contract a --c': 'no option --c', 'certs --h': 'no option --h', 'new --t tcp d': 'no option --t',
                        'contract --dot= a': '--dot', 'new d --=tcp': 'option', 'certs --help=x': '--help', 'certs a@b --days': '--days'})

    def test_the_subcommands_of_a_release_take_any_value_and_no_abbreviation(self) -> None:
        for options in "--extra ''", '--extra --', '--extra --help', '--extra==', '--timeout=1e1', "--key ' +0x2'", '--again --again':
            self.expect(2, {f'upgrade a {options}': 'needs NODE VERSION'})
        self.expect(2, {'purge --k': 'no option --k', 'upgrade --extra=': 'needs a value', 'upgrade --timeout never': 'needs a number'})

    def test_the_subcommands_that_observe_take_negative_numbers_and_no_empty_value(self) -> None:
        if '  send ' not in self.engset(0, '--help')[0]:
            self.skipTest('built without jansson')
        self.expect(0, {'ps -h': 'Usage'})
        self.expect(2, {'send a b -1 -2.5': "'-2.5' is one", 'send -- a --json -- -h': "'-h' is one", 'log -f a --limit=+0 b': "'b' is one",
                        "log --limit ''": 'needs a value', 'log --fol': 'no option --fol', 'log -f=1': 'takes no value'})


class Node(InFolder):
    def refuses(self, line: str, why: str) -> None:
        said = self.engset(2, *shlex.split(line))[1]
        self.assertIn(why, said)
        self.assertIn(f'engset {line.split()[0]} --help', said)

    def test_each_verb_has_its_number_of_operands(self) -> None:
        for verb, least, most in (('status', 1, 1), ('load', 2, 2), ('upgrade', 2, 2), ('promote', 1, 2), ('rollback', 1, 2),
                                  ('purge', 1, 2), ('reload', 1, 1), ('run', 1, 1), ('admit', 2, 2)):
            self.refuses(verb + ' a' * (least - 1), f'{verb} needs ')
            self.refuses(verb + ' a' * most + ' more', "'more' is one argument too many")

    def test_each_verb_has_its_own_options(self) -> None:
        change = ' all dry-run restart-children verbose json extra timeout skip-busy unchecked'
        for verb, own in (('status', ' all json'), ('load', ''), ('promote', ' all unchecked'), ('purge', ' kill'), ('rollback', change + ' kill'), ('admit', ''),
                          ('reload', ' all dry-run json timeout'),
                          ('upgrade', change.replace('verbose', 'accept-loss verbose') + ' again restart reload-config canary proxy steps step-seconds step-calls'
                           ' max-error-percent key random idle-seconds sticky-cookie sticky-header'),
                          ('run', ' peer peers-dns no-cluster keep-pid notify version operator trial-seconds trial-reductions insecure-files auto-purge hibernate-seconds set set-env set-secret config')):
            listed = re.findall(r'^  --(\S+)', self.engset(0, verb, '--help', '--all')[0], re.M)
            self.assertEqual(listed, ('name cookie-file certs insecure-cleartext insecure-cookie listen' + ('' if verb == 'run' else ' port') + own).split())
        short = self.engset(0, 'upgrade', '--help')[0]
        self.assertEqual(len(re.findall(r'^  --', short, re.M)), 10)
        self.assertIn('--help --all lists the other options', short)
        self.refuses('rollback --kill=no', '--kill takes no value')
        self.refuses('rollback --timeout=x', "--timeout needs a number above 0, not 'x'")
        self.refuses('rollback --again', 'rollback has no option --again')
        self.refuses('status --name', '--name needs a value: NAME')

    def test_a_number_is_above_0_and_a_count_is_whole(self) -> None:
        for option in ('--timeout 0', '--timeout -1', '--timeout 0.0009', '--timeout 5s', '--timeout nan', '--timeout 1e12',
                       '--step-calls 1.5', "--key ''"):
            self.refuses(f'upgrade {option}', f'{option.split()[0]} needs a number above 0')

    def test_steps_rise_from_1_to_100(self) -> None:
        for steps in '0', '101', '10,10', '10,30,20', '10,', '10;20', ','.join(map(str, range(1, 66))):
            self.refuses(f"upgrade --steps '{steps}'", '--steps needs increasing numbers')

    def test_the_options_of_a_proxy_need_its_service(self) -> None:
        for option in '--steps 1', '--step-seconds 1', '--step-calls 1', '--key 1', '--random', '--idle-seconds 1':
            self.refuses(f'upgrade {"n" * 300} 2 {option}', 'need --proxy SERVICE')

    def test_a_name_has_255_bytes_and_a_node_64_operators(self) -> None:
        self.refuses(f'run --name {"n" * 245}', 'run needs FOLDER')
        self.refuses(f'run --name {"n" * 246}', 'is too long')
        self.refuses('run' + ' --operator a' * 65, 'more than 64 operators')


class Contract(InFolder):
    def setUp(self) -> None:
        super().setUp()
        (self.folder / 'a.b.contract').write_text(CONTRACT + ' interface i { cast a(); } interface j { cast a(); }')
        (self.folder / 'out').mkdir()

    def test_check_tells_the_room_of_each_side(self) -> None:
        self.assertEqual(self.engset(0, 'contract', '--check', 'a.b.contract')[0].splitlines(),
                         ['t: 3 states, 2 messages; room for messages: 1 to the client, 2 to the server', 'i: 1 calls and casts',
                          'j: 1 calls and casts'])
        self.assertEqual(self.files(), ['a.b.contract', 'out'])

    def test_each_option_writes_its_files_and_can_write_them_again(self) -> None:
        for options, files in (('', 'a.b.c a.b.h'), ('--dot', 'a.b.c a.b.dot a.b.h'), ('--erlang', 'i.erl j.erl t.erl'),
                               ('--elixir --dot', 'a.b.dot i.ex j.ex')):
            for _ in range(2):
                self.engset(0, 'contract', *options.split(), '-o', 'out', './a.b.contract')
                self.assertEqual(self.files('out'), files.split())
            for name in files.split():
                (self.folder / 'out' / name).unlink()

    def test_an_empty_file_is_replaced_and_a_program_is_not(self) -> None:
        (self.folder / 'a.b.h').write_text('')
        (self.folder / 'i.erl').write_text('mine')
        self.engset(0, 'contract', 'a.b.contract')
        self.assertIn('t_new', (self.folder / 'a.b.h').read_text())
        self.engset(1, 'contract', '--erlang', '--elixir', 'a.b.contract')
        self.assertEqual((self.folder / 'i.erl').read_text(), 'mine')

    def test_a_full_disk_leaves_the_old_file_and_no_other(self) -> None:
        (self.folder / 'out/a.b.dot').write_text('Written by: engset contract')
        (self.folder / 'out/a.b.dot.new').symlink_to('/dev/full')
        self.assertIn('out/a.b.dot: No space', self.engset(1, 'contract', '--dot', '-o', 'out', 'a.b.contract')[1])
        self.assertEqual(self.files('out'), ['a.b.c', 'a.b.dot', 'a.b.h'])
        self.assertFalse((self.folder / 'out/a.b.dot').is_symlink())

    def test_the_files_behind_a_wrong_one_are_written(self) -> None:
        for name in 'plain', '.hidden':
            (self.folder / name).write_text(CONTRACT)
        self.assertIn("cannot read 'absent'", self.engset(1, 'contract', '-o', 'out', 'absent', 'plain', '.hidden')[1])
        self.assertEqual(self.files('out'), ['.hidden.c', '.hidden.h', 'plain.c', 'plain.h'])

    def test_a_name_that_is_too_long_is_refused(self) -> None:
        for length in 199, 200:
            (self.folder / ('n' * length + '.contract')).write_text(CONTRACT)
            self.engset(length - 199, 'contract', '-o', 'out', 'n' * length + '.contract')
        self.assertIn('directory name is too long', self.engset(1, 'contract', '-o', './' * 2046, 'a.b.contract')[1])


class Seeds(InFolder):
    def seeds(self, status: int, options: str, script: str) -> tuple[str, str]:
        """In `script`, report LINE... writes the report, and pass that of a world that has ended."""
        (self.folder / 'p').write_text('report() { printf "%s\\n" "$@" 1<> /proc/self/fd/$ES_SIM_REPORT; }\n'
                                       'pass() { report "end 0 trace abc"; }\n' + script)
        return self.engset(status, 'test', '--timeout', '100000', *shlex.split(options), 'sh', 'p')

    def noted(self) -> list[str]:
        return (self.folder / 'notes').read_text().split()

    def test_seeds_begin_at_1_are_100_and_each_50th_runs_twice(self) -> None:
        out = self.seeds(0, '', 'echo $ES_SIM >> notes; pass')[0]
        self.assertEqual(sorted(map(int, self.noted())), sorted([*range(1, 101), 50, 100]))
        self.assertRegex(out, r'^100 seeds passed, \d+\.\d s of processor time; 2 ran twice and went the same way\n$')

    def test_a_seed_has_64_bits_and_may_be_hexadecimal(self) -> None:
        self.assertRegex(self.seeds(0, '--first 0XFFFFFFFFFFFFFFFF --seeds 1', 'echo $ES_SIM >> notes; pass')[0], r'^1 seed passed, [^;]*$')
        self.assertEqual(self.noted(), [str(2**64 - 1)])

    def test_a_wrong_number_names_its_option(self) -> None:
        for option, value in ('first', '-1'), ('seeds', ''), ('replay', str(2**64)), ('timeout', '5s'), ('jobs', '0xg'):
            self.assertIn(f"--{option} wants a number, not '{value}'", self.engset(2, 'test', f'--{option}', value, 'true')[1])
        self.assertIn('go with --replay', self.engset(2, 'test', '--turns', 'true')[1])

    def test_any_number_of_jobs_runs_each_seed_once(self) -> None:
        for jobs in 0, 1000:
            self.seeds(0, f'--jobs {jobs} --first 7 --seeds 2', 'echo $ES_SIM >> notes; pass')
        self.assertEqual(sorted(self.noted()), ['7', '7', '8', '8'])

    def test_no_seed_begins_after_one_has_failed(self) -> None:
        out = self.seeds(1, '--jobs 1 --faults cut,kill', 'echo $ES_SIM >> notes; pass; [ $ES_SIM != 3 ] || exit 7')[0]
        self.assertEqual(self.noted(), ['1', '2', '3'])
        self.assertEqual(out.splitlines()[:3], ['seed 3 failed: exit status 7',
                                                '  again:  engset test --replay 3 --faults cut,kill --timeout 100000 sh p',
                                                '  no fault was injected: it fails by its order alone'])
        self.assertIn('\n2 seeds passed', out)

    def test_of_seeds_that_fail_at_one_time_the_lowest_is_told(self) -> None:
        # Seed 2 ends first and seed 3 last: each waits until the command has taken the exit status of the one before it.
        script = '''echo $$ > new$ES_SIM; mv new$ES_SIM pid$ES_SIM
            case $ES_SIM in 1) other=pid2;; 3) other=pid1;; *) exit 1;; esac
            until [ -e $other ] && [ ! -e /proc/$(cat $other) ]; do sleep 0.01; done; exit 1'''
        self.assertTrue(self.seeds(1, '--jobs 3', script)[0].startswith('seed 1 failed'))

    def test_a_second_run_that_fails_or_differs_is_a_failure(self) -> None:
        for second in 'pass; exit 1', 'report "end 0 trace abd"':
            out = self.seeds(1, '--first 50 --seeds 1', f'if [ -e once ]; then rm once; {second}; else : > once; pass; fi')[0]
            self.assertRegex(out, r'^seed 50 went two ways.*\n  again:  engset test --replay 50 .*\n0 seeds passed')

    def test_a_run_reads_nothing_and_only_the_end_of_its_errors_is_shown(self) -> None:
        lines = ''.join(f'{i}\n' for i in range(1, 3001)) + 'last'
        out, err = self.seeds(1, '--seeds 1', 'read line && exit 2; echo printed; seq 3000 >&2; printf last >&2; exit 1')
        self.assertIn('exit status 1\n' + ''.join(f'  | {line}\n' for line in lines[-2047:].split('\n')) + '  again:', out)
        self.assertNotIn('printed', out + err)

    def test_a_replay_shows_the_output_and_passes_its_options_on(self) -> None:
        script = 'echo $ES_SIM $ES_SIM_TRACE ${ES_SIM_FAULTS-own} ${ES_SIM_STRIKES-all}; report "inject cut@1" "end 0 trace abc"'
        out, err = self.seeds(0, '--replay 5', script)
        self.assertEqual(out, '5 1 own all\n')
        self.assertIn('seed 5: passed, 1 faults injected, trace abc\n', err)
        self.assertEqual(self.seeds(0, '--replay 0 --turns --faults cut --strikes cut@1', script)[0], '0 2 cut cut@1\n')
        self.assertIn('seed 5: signal 15 (Terminated), 0 faults injected\n', self.seeds(1, '--replay 5', 'kill $$')[1])

    def test_the_options_behind_the_program_are_its_own(self) -> None:
        self.assertEqual(self.engset(1, 'test', '--replay', '1', 'echo', 'a', '--turns', '--seeds')[0], 'a --turns --seeds\n')

    def test_a_long_report_is_read_to_its_end(self) -> None:
        out = self.seeds(1, '--seeds 1 --no-shrink', 'IFS=,; report $(seq -s , -f "inject cut@%g" 1000); exit 1')[0]
        self.assertIn('\n  1000 faults injected\n', out)

    def test_the_faults_that_are_enough_are_listed_up_to_12(self) -> None:
        for count in 12, 13:
            strikes = ','.join(f'cut@{i}' for i in range(count))
            out = self.seeds(1, '--seeds 1', 'report ' + ' '.join(f'"inject {strike}"' for strike in strikes.split(',')) +
                             f' "end 0 trace abc"; [ "${{ES_SIM_STRIKES-{strikes}}}" != {strikes} ]')[0]
            self.assertIn(f'  {count} of {count} faults are enough' + (f': {strikes}\n' if count == 12 else '\n'), out)
            self.assertNotIn('--strikes', out)

    def test_a_failure_that_needs_no_fault_is_replayed_without_them(self) -> None:
        out = self.seeds(1, '--seeds 1', 'report "inject cut@1"; exit 1')[0]
        self.assertIn("none of them is needed: it fails by its order alone\n"
                      "  without them:  engset test --replay 1 --timeout 100000 --strikes '' sh p\n", out)


@unittest.skipUnless(shutil.which('openssl'), 'certificates need the program openssl')
class Certificates(InFolder):
    def shown(self, name: str) -> str:
        return os_process.run('openssl', 'x509', '-noout', '-text', '-in', self.folder / name, timeout=200).stdout

    def days_of(self, shown: str) -> int:
        start, end = (ssl.cert_time_to_seconds(time) for time in re.findall(r'Not (?:Before|After ): (.*)', shown))
        return round((end - start) / 86400)

    def test_each_node_gets_its_files_and_the_authority_is_kept(self) -> None:
        self.assertEqual(self.engset(0, 'certs', 'a@127.0.0.1', 'b@localhost')[0], 'certs/a@127.0.0.1.pem\ncerts/b@localhost.pem\n')
        authority = (self.folder / 'certs/ca.pem').read_text()
        self.engset(0, 'certs', '--days', '1', 'c@::1')
        self.assertEqual((self.folder / 'certs/ca.pem').read_text(), authority)
        self.assertEqual([name for name in self.files('certs') if name[0] == 'a'],
                         ['a@127.0.0.1.key', 'a@127.0.0.1.pem', 'a@127.0.0.1.ssl_dist.conf'])
        for name in 'certs', *(f'certs/{name}' for name in self.files('certs')):
            self.assertEqual((self.folder / name).stat().st_mode & 0o077, 0, name)
        for node, names, days in (('a@127.0.0.1', 'DNS:127.0.0.1, IP Address:127.0.0.1', 825), ('b@localhost', 'DNS:localhost', 825),
                                  ('c@::1', 'DNS:::1, IP Address:0:0:0:0:0:0:0:1', 1)):
            shown = self.shown(f'certs/{node}.pem')
            self.assertIn(f' {names}\n', shown)
            self.assertIn('TLS Web Server Authentication, TLS Web Client Authentication', shown)
            self.assertEqual(self.days_of(shown), days)
        self.assertGreater(self.days_of(self.shown('certs/ca.pem')), 825)
        files = (f'{{certfile,"{self.folder}/certs/c@::1.pem"}},{{keyfile,"{self.folder}/certs/c@::1.key"}},'
                 f'{{cacertfile,"{self.folder}/certs/ca.pem"}},{{verify,verify_peer}}')
        versions = "{versions,['tlsv1.3','tlsv1.2']}"
        self.assertEqual(''.join((self.folder / 'certs/c@::1.ssl_dist.conf').read_text().split('\n', 1)[1].split()),
                         ''.join(f'[{{server,[{files},{{fail_if_no_peer_cert,true}},{versions}]}},{{client,[{files},{versions}]}}].'.split()))

    def test_an_authority_whose_key_is_elsewhere_is_not_replaced(self) -> None:
        for there, missing in ('ca.pem', 'ca.key'), ('ca.key', 'ca.pem'):
            (self.folder / there).write_text('kept')
            self.assertIn(f'cannot read ./{missing}', self.engset(1, 'certs', '--folder', '.', 'a@b')[1])
            self.assertEqual(self.files(), [there])
            self.assertEqual((self.folder / there).read_text(), 'kept')
            (self.folder / there).unlink()

    def put_authority(self, days: int) -> None:
        self.engset(0, 'certs', '--folder', '.', 'a@b')
        os_process.run('openssl', 'x509', '-in', 'ca.pem', '-key', 'ca.key', '-days', str(days), '-out', 'ca.pem', cwd=self.folder)

    def test_an_expired_authority_signs_nothing(self) -> None:
        self.put_authority(0)  # OpenSSL 3.5 rejects a negative number
        before = {name: (self.folder / name).read_bytes() for name in self.files()}
        out, err = self.engset(1, 'certs', '--folder', '.', 'a@b')
        self.assertEqual(out, '')
        self.assertRegex(err, r'^error: the authority ./ca.pem expired at 2\d{3}-\d\d-\d\d \d\d:\d\d UTC.*new authority with --folder')
        self.assertEqual({name: (self.folder / name).read_bytes() for name in self.files()}, before)

    def test_an_authority_that_expires_first_signs_with_a_warning(self) -> None:
        self.put_authority(10)
        self.assertEqual(self.engset(0, 'certs', '--folder', '.', '--days', '9', 'a@b'), ('./a@b.pem\n', ''))
        out, err = self.engset(0, 'certs', '--folder', '.', '--days', '11', 'a@b')
        self.assertEqual(out, './a@b.pem\n')
        self.assertRegex(err, '^warning: the authority ./ca.pem expires at .*new authority with --folder')
        self.assertEqual(self.days_of(self.shown('a@b.pem')), 11)

    def test_an_authority_whose_expiry_is_unknown_signs_nothing(self) -> None:
        self.put_authority(10)
        (self.folder / 'openssl').write_text('#!/bin/sh\necho notAfter=soon')
        (self.folder / 'openssl').chmod(0o700)
        self.environment['PATH'] = str(self.folder)
        self.assertIn('does not show when ./ca.pem expires: notAfter=soon', self.engset(1, 'certs', '--folder', '.', 'c@d')[1])

    def test_a_new_authority_outlasts_its_certificates(self) -> None:
        self.assertEqual(self.engset(0, 'certs', '--days', '7300', 'a@b')[1], '')
        self.assertGreater(self.days_of(self.shown('certs/ca.pem')), 7300)

    def test_a_node_and_a_command_join_with_the_files_of_their_names(self) -> None:
        self.engset(0, 'certs', 'app@127.0.0.1', 'me@127.0.0.1')
        put_version(self.folder / 'app/1', MODULE)
        with Child(ENGSET, 'run', 'app', '--certs', 'certs', cwd=self.folder, env=self.environment, stdout=subprocess.DEVNULL,
                   stderr=subprocess.PIPE) as node:
            line = next(line for line in node.stderr or () if 'takes commands' in line or 'OpenSSL' in line)
            if 'OpenSSL' in line:
                self.skipTest('this build has no OpenSSL')
            self.assertIn(r'"a\u001bb\u007f\u202e\u009bü" is not a version',
                          self.engset(1, 'load', 'app', 'a\x1bb\x7f\u202e\x9bü', '--name', 'me', '--certs', 'certs')[1])
            self.assertIn('certs/other@127.0.0.1.pem: No such file',
                          self.engset(1, 'status', 'app', '--name', 'other', '--certs', 'certs')[1])
            self.assertIn('running version 1', self.engset(0, 'status', 'app', '--certs', 'certs')[0])

    def test_a_node_listens_at_the_address_that_is_given(self) -> None:
        put_version(self.folder / 'app/1', MODULE)
        self.assertIn('192.0.2.1', self.engset(1, 'run', 'app', '--listen', '192.0.2.1', '--insecure-cleartext')[1])  # no address of this machine

    def test_misuse_makes_no_file(self) -> None:
        for name in 'a', '@b', 'a@', 'a@b@c', 'x/a@b', 'a b@c', 'a@' + 'b' * 254:
            self.assertIn("is not a node's name", self.engset(2, 'certs', 'right@host', name)[1])
        for line in '', '--days 0 a@b', f'--folder {"f" * 1000} a@b':
            self.assertTrue(self.engset(2, 'certs', *line.split())[1].startswith('Usage:'))
        self.assertEqual(self.files(), [])

    def test_a_failure_is_told_with_its_cause(self) -> None:
        self.assertIn('cannot create the directory x/y', self.engset(1, 'certs', '--folder', 'x/y', 'a@b')[1])
        for name in 'ca.pem', 'ca.key':
            (self.folder / name).write_text('damaged')
        out, err = self.engset(1, 'certs', '--folder', '.', 'A-z_0.9@b')
        self.assertEqual(out, '')
        self.assertIn('ca.pem', err)
        self.assertEqual([name for name in self.files() if name.endswith(('request', 'extensions', 'conf'))], [])
        self.environment['PATH'] = str(self.folder)
        self.assertIn('Install the package openssl', self.engset(1, 'certs', 'a@b')[1])


runner.main()
