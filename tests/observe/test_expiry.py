#!/usr/bin/env python3
"""test_expiry.py BUILD - the metrics and `engset doctor` say when certificates expire, and when retired versions are large."""
import json
import pathlib
import re
import shutil
import socket
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / 'upgrade'))
from release_node import Node, flags_of, main
import os_process
import runner
import support

DOORS = pathlib.Path(__file__).resolve().parent / 'fixtures/doors.c'
DAY_S = 86400
NOW_S = int(time.time())
OWN = 'certs/app@127.0.0.1.pem'
CONFIG = '''[ca]
default_ca = ours
[ours]
database = index
serial = serial
new_certs_dir = .
default_md = sha256
unique_subject = no
policy = names
[names]
commonName = supplied
[authority]
basicConstraints = critical,CA:TRUE
[own]
subjectAltName = IP:127.0.0.1
'''


def at(days):
    return NOW_S + int(days * DAY_S)


def date(days):
    return time.strftime('%Y-%m-%d %H:%M UTC', time.gmtime(at(days)))


class Expiry(Node):
    """Times are days from now. Each certificate is valid for long, until a test issues it again."""

    def setUp(self):
        super().setUp()
        (self.home / 'certs').mkdir()
        (self.home / 'openssl.cnf').write_text(CONFIG)
        (self.home / 'index').touch()
        self.write('certs/ca.pem', self.issue(-100, 1000, 'root'))
        for name, end in (OWN, 100), ('front.pem', 200), ('back.pem', 300):
            self.write(name, self.issue(-1, end))
        shutil.copy(self.home / 'own.key', self.home / 'certs/app@127.0.0.1.key')
        self.version(1)

    def openssl(self, line):
        return os_process.run('openssl', *line.split(), cwd=self.home).stdout

    def issue(self, start, end, name='own', by='root', subject=None):
        """Returns a certificate for the key `name`, which signs it if it is `by`."""
        if not (self.home / f'{name}.key').exists():
            self.openssl(f'req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={subject or name} -keyout {name}.key -out {name}.csr')
        start, end = (time.strftime('%Y%m%d%H%M%SZ', time.gmtime(at(days))) for days in (start, end))
        text = self.openssl(f'ca -batch -notext -config openssl.cnf -rand_serial -in {name}.csr -startdate {start} -enddate {end} -keyfile {by}.key '
                            f'{"-selfsign" if name == by else f"-cert {by}.crt"} -extensions {"own" if name == "own" else "authority"}')
        self.write(f'{name}.crt', text)
        return text

    def write(self, name, *certificates):
        (self.home / name).write_text(''.join(certificates))

    def version(self, number, *flags, front='front.pem'):
        self.build(number, str(DOORS), f'-DFRONT="{front}"', *flags, *flags_of('engset-tls'))

    def by_pid(self, subcommand, *arguments, status=0):
        return self.engset(subcommand, self.node.pid, *arguments, '--timeout', '100s', status=status)

    def reload(self, *listeners):
        for listener in listeners:
            self.assertEqual(self.by_pid('call', listener, 'reload').strip(), 'ok')

    def expect_days(self, **expected):
        series = re.findall(r'^engset_certificate_expiry_timestamp_seconds\{kind="(\w+)",name="(\w*)"\} (\d+)$', self.by_pid('metrics'), re.M)
        self.assertCountEqual(series, [('cluster', '', str(at(days))) if name == 'cluster' else ('listener', name, str(at(days)))
                                       for name, days in expected.items()])

    def doctor(self, kind, *skipped):
        """Returns the findings and the notes of that kind. It skips the rules that a busy machine may break."""
        options = [word for rule in (*support.OF_DELAY, *skipped) for word in ('--skip', rule)]
        done = os_process.run(self.ENGSET, 'doctor', self.node.pid, '--for', '500ms', '--timeout', '100s', '--json', *options, status=None)
        reply = json.loads(done.stdout)
        self.assertEqual(done.returncode, bool(reply['findings']))
        return [[entry['text'] for entry in reply[key] if entry['kind'] == kind] for key in ('findings', 'notes')]

    def test_the_cluster_has_what_its_files_contain_now(self):
        self.start('--certs', 'certs')
        self.expect_days(cluster=100, front=200, back=300)
        self.write(OWN, self.issue(-1, 400))
        self.expect_days(cluster=400, front=200, back=300)
        self.write(OWN, 'damaged')
        self.expect_days(front=200, back=300)
        (self.home / OWN).unlink()
        self.expect_days(front=200, back=300)

    def test_a_listener_has_what_it_serves_until_it_stops(self):
        self.start()
        self.write('front.pem', self.issue(-1, 400))
        self.write('back.pem', 'damaged')
        self.assertIn('no certificate', self.by_pid('call', 'back', 'reload'))
        self.reload('left')
        self.expect_days(front=200, back=300)
        self.by_pid('kill', 'right')
        self.soon(lambda: 'right' not in self.by_pid('tree'))
        self.expect_days(front=400, back=300)

    def test_a_listener_that_drains_has_no_series(self):
        self.start()
        port = int(re.search(r':(\d+)', self.by_pid('call', 'back', 'get_address'))[1])
        with socket.create_connection(('127.0.0.1', port)):
            self.soon(lambda: 'engset_connections 1' in self.by_pid('metrics'))
            self.expect_days(front=200, back=300)
            self.node.terminate()
            self.soon(lambda: 'name="back"' not in self.by_pid('metrics'))
            self.assertIn('engset_connections 1', self.by_pid('metrics'))

    def test_an_upgrade_and_a_rollback_change_the_certificate(self):
        self.write('next.pem', self.issue(-1, 400))
        self.version(2, front='next.pem')
        self.start()
        self.engset('upgrade', 'app', 2)
        self.expect_days(front=400, back=300)
        self.engset('rollback', 'app')
        self.engset('purge', 'app')
        self.expect_days(front=200, back=300)

    def test_an_issuer_that_expires_earlier_counts(self):
        middle = self.issue(-1, 50, 'middle')
        for name in OWN, 'front.pem':
            self.write(name, self.issue(-1, 400, by='middle'), middle)
        self.start('--certs', 'certs')
        self.expect_days(cluster=50, front=50, back=300)
        self.write('certs/ca.pem', self.issue(-100, 40, 'root'))
        self.reload('back')
        self.expect_days(cluster=40, front=50, back=40)

    def test_an_authority_that_has_been_replaced_or_renewed_does_not_count(self):
        others = self.issue(-100, 1, 'old', 'old', subject='root'), self.issue(-100, 2000, 'new', 'new', subject='root')
        self.write('certs/ca.pem', *others, self.issue(-100, 2, 'root'), self.issue(-1, 150, 'root'), self.issue(-100, 3, 'root'))
        self.start('--certs', 'certs')
        self.expect_days(cluster=100, front=200, back=150)

    def test_doctor_has_a_note_within_30_days_and_a_finding_in_the_last_tenth(self):
        self.write(OWN, self.issue(-800, 31))
        self.write('front.pem', self.issue(-71, 29))
        self.write('back.pem', self.issue(-0.89, 0.11))
        self.start('--certs', 'certs')
        notes = [f'The certificate of the listener front expires at {date(29)}.', f'The certificate of the listener back expires at {date(0.11)}.']
        self.assertEqual(self.doctor('certificate'), [[], notes])
        self.write(OWN, self.issue(-91, 9))
        self.write('back.pem', self.issue(-2, -1))
        self.reload('back')
        findings = [f'The certificate of the cluster expires at {date(9)}.', f'The certificate of the listener back expired at {date(-1)}.']
        self.assertEqual(self.doctor('certificate'), [findings, notes[:1]])
        self.assertEqual(self.doctor('certificate', 'certificate'), [[], []])
        self.by_pid('call', 'excuser', 'certificate')
        self.assertEqual(self.doctor('certificate'), [[], []])

    def test_a_short_lived_certificate_does_not_hide_its_authority(self):
        self.write('certs/ca.pem', self.issue(-1000, 20, 'root'))
        self.write(OWN, self.issue(0, 1))
        self.start('--certs', 'certs')
        findings, notes = self.doctor('certificate')
        self.assertEqual(findings, [f'The certificate of an authority of the {user} expires at {date(20)}.' for user in ('cluster', 'listener back')])
        self.assertEqual(notes, [f'The certificate of the cluster expires at {date(1)}.'])

    def test_doctor_suggests_a_purge_from_100_mb_of_retired_versions(self):
        for number in 1, 2:
            self.version(number, '-DBALLAST_BYTES=50000000')
        self.version(3)
        self.start()
        for number, notes in (2, []), (3, ['Retired versions take 100 MB. `engset purge` unloads them.']):
            self.engset('upgrade', 'app', number)
            self.engset('promote', 'app')
            self.soon(lambda: f'version {number - 1} is retired' in self.log())
            self.assertEqual(self.doctor('release'), [[], notes])
        self.by_pid('call', 'excuser', 'release')
        self.assertEqual(self.doctor('release'), [[], []])
        self.by_pid('kill', 'excuser')
        self.soon(lambda: self.doctor('release') == [[], notes])
        self.engset('purge', 'app')
        self.soon(lambda: all(f'version {number} is unloaded' in self.log() for number in (1, 2)))
        self.assertEqual(self.doctor('release'), [[], []])


if not shutil.which('openssl'):
    runner.skip('certificates need the program openssl')
main()
