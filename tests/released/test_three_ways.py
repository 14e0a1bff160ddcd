#!/usr/bin/env python3
"""test_three_ways.py BUILD - each program in cases/ works with the last release, as the same binary with this build, and recompiled."""
import concurrent.futures
import contextlib
import os
import pathlib
import shutil
import sys
import tempfile

import releases  # it sets the path of the next modules
import case_file
import nodes
import os_process
import postgres
import runner
from ports import reserve_port
from releases import Engset
from waiting import PATIENCE_S

BUILD = pathlib.Path(sys.argv[1]).resolve()
TODAY = Engset.built(BUILD)
CASES_AT_ONCE = 4  # they mostly wait
CC = os.environ.get('CC', 'cc')


class LeftOut(Exception):
    pass


@contextlib.contextmanager
def postgres_with_tls():
    if not postgres.INITDB or not shutil.which('openssl'):
        raise LeftOut('PostgreSQL or openssl is not installed')
    server = postgres.Server(('-c', 'ssl=on', '-c', 'ssl_cert_file=../cert', '-c', 'ssl_key_file=../key'))
    os_process.run(shutil.which('openssl'), 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=test',
                   '-keyout', 'key', '-out', 'cert', **server.how)
    with server:
        yield {'DATABASE': f'{server.uri}?sslmode=require'}


NEEDS = {None: lambda: contextlib.nullcontext({}), 'PostgreSQL with TLS': postgres_with_tls}


class Trial:
    """The runs of one case."""

    def __init__(self, case, work, library, env):
        self.case, self.work, self.library, self.env = case, work, library, env
        self.upgrade = case.get('Upgrade')
        self.port = reserve_port()

    def compile(self, engset):
        packages = self.case.get('Packages', 'engset').split() + (['engset-module'] if self.upgrade else [])
        found = engset.flags(packages)
        if not found:
            raise LeftOut(f'one of {packages} is missing')
        directory = pathlib.Path(tempfile.mkdtemp(dir=self.work))
        builds = range(1, int(self.case.get('Builds', 2 if self.upgrade else 1)) + 1)
        for build in builds:
            os_process.run(CC, '-O1', '-Wall', '-Werror', f'-DBUILD={build}', f'-DVERSION="{build}"', f'-DPORT={self.port}',
                           '-o', directory / str(build), self.case.source, *found, '-Wl,--as-needed', self.library)
        return [directory / str(build) for build in builds]

    def run_programs(self, programs, home, env):
        for program in programs:
            with os_process.Child(program, cwd=home, env=env, log=home / 'log', start_new_session=True) as child:
                status = child.wait(2 * PATIENCE_S)
            assert status == 0, f'build {program.name} has exited with status {status}'
            assert (home / 'passed').exists(), f'build {program.name} has not reached pass()'
            (home / 'passed').unlink()

    def run_upgrade(self, engset, modules, home, env):
        for module in modules:
            nodes.put_version(home / 'release' / module.name, module)
        with os_process.Child(engset.command, 'run', 'release', '--version', 1, '--name', 'app', cwd=home, env=env, log=home / 'log') as node:
            node.soon(lambda: 'takes commands' in node.log() and (home / 'release/record').exists())
            status, line = {'succeeds': (0, 'version 2 runs'), 'fails': (1, 'version 1 stays')}[self.upgrade]
            output = os_process.output(engset.command, 'upgrade', 'app', 2, status=status, cwd=home, env=env)
            assert line in output, output
            reply = os_process.output(engset.command, 'call', 'app', 'checker', 'check', '--timeout', PATIENCE_S, cwd=home, env=env)
            assert reply.strip() == 'ok', reply

    def run(self, way, engset, programs):
        home = pathlib.Path(tempfile.mkdtemp(dir=self.work))
        (home / 'log').touch()
        env = nodes.environment_of(home) | engset.env | self.env | {'ES_DUMP': '0'}
        try:
            assert f'{engset.libraries[0]}/libengset.so' in os_process.output('ldd', programs[0], env=env), 'it loads another Engset'
            if self.upgrade:
                self.run_upgrade(engset, programs, home, env)
            else:
                self.run_programs(programs, home, env)
            if engset is TODAY:
                self.check_log((home / 'log').read_text())
        except Exception as error:
            raise AssertionError(f'{way}: {error}\n{(home / "log").read_text()[-3000:]}') from None

    def check_log(self, log):
        for text in self.case.all('Logged'):
            assert text in log, f'the log lacks "{text}"'
        for text in self.case.all('Not logged'):
            assert text not in log, f'the log has "{text}"'

    def run_all_ways(self, release):
        programs = self.compile(release)
        self.run('the control with the release', release, programs)
        self.run('the binary of the release', TODAY, programs)
        self.run('recompiled', TODAY, self.compile(TODAY))


def check(case, release, work, library):
    """Returns whether the case has failed."""
    try:
        with NEEDS[case.get('Needs')]() as env:
            Trial(case, work, library, env).run_all_ways(release)
        print(f'ok {case.name}', flush=True)
    except LeftOut as reason:
        print(f'left out: {case.name}: {reason}', flush=True)
    except AssertionError as error:
        print(f'FAILED {case.name}: {error}', flush=True)
        return True
    return False


def main():
    os.umask(0o022)
    cases = runner.chosen(case_file.read_all(), lambda case: case.name)
    release = Engset.installed(releases.install(BUILD))
    with tempfile.TemporaryDirectory() as name, concurrent.futures.ThreadPoolExecutor(CASES_AT_ONCE) as pool:
        work = pathlib.Path(name)
        library = work / 'libforeign.so'
        os_process.run(CC, '-shared', '-fPIC', '-o', library, case_file.CASES / 'support/foreign.c')
        failures = list(pool.map(lambda case: check(case, release, work, library), cases))
    sys.exit(any(failures))


if __name__ == '__main__':
    main()
