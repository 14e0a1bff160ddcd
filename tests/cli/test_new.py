#!/usr/bin/env python3
"""test_new.py BUILD ELIXIR CLASS - `engset new`, installed outside the source tree: each template does what its README says.

ELIXIR is for test_elixir.py."""
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.request

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner
from os_process import Child
from ports import reserve_port

BUILD, ELIXIR = (pathlib.Path(sys.argv.pop(1)).resolve() for _ in range(2))
LIMIT_S = 240
ROOT = tempfile.TemporaryDirectory()


def setUpModule():
    unittest.addModuleCleanup(ROOT.cleanup)
    os_process.run('meson', 'install', '-C', BUILD, '--no-rebuild', '--quiet', '--destdir', ROOT.name, timeout=None)


def line_count(*files):
    return sum(len(file.read_text().splitlines()) for file in files)


class Installed(unittest.TestCase):
    def setUp(self):
        self.folder = self.home = pathlib.Path(tempfile.mkdtemp(prefix='a user ', dir=ROOT.name))
        command, package = (next(pathlib.Path(ROOT.name).rglob(name)) for name in ('bin/engset', 'engset.pc'))
        self.env = {'PATH': f'{command.parent}:{os.environ["PATH"]}', 'HOME': str(self.home), 'LC_ALL': 'C.UTF-8',
                    'PKG_CONFIG_PATH': str(package.parent), 'PKG_CONFIG_SYSROOT_DIR': ROOT.name, 'CC': os.environ.get('CC', 'cc'),
                    'ERL_EPMD_PORT': str(reserve_port()), 'ES_START_EPMD': '0'}

    def attempt(self, command):
        return os_process.run(command, status=None, shell=True, cwd=self.folder, env=self.env, stdin=subprocess.DEVNULL, stderr=subprocess.STDOUT,
                              timeout=LIMIT_S)

    def shell(self, command, status=0):
        result = self.attempt(command)
        self.assertEqual(result.returncode, status, f'{command}\n{result.stdout}')
        self.assertNotIn('warning', result.stdout)
        return result.stdout

    def start(self, command, ready):
        """Runs a command in the background. Returns it, and the first true result of `ready(output)`."""
        process = self.enterContext(Child(f'exec >&2 {command}', shell=True, cwd=self.folder, env=self.env, stdin=subprocess.PIPE, log=True,
                                          start_new_session=True))
        self.addCleanup(self.stop, process)
        output, result = process.soon(lambda: (found := ready(log := process.log())) and (log, found), LIMIT_S)
        self.assertNotIn('warning', output)
        return process, result

    @staticmethod
    def stop(process):
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGTERM)
        process.communicate(timeout=LIMIT_S)

    def make_project(self, arguments):
        self.folder = self.home
        self.shell(f'engset new {arguments}')
        self.folder = self.home / arguments.split()[0]

    def make_run(self, arguments='', child='counter'):
        def is_ready(output):
            return 'takes commands' in output and self.attempt(f'engset inspect web_shop {child}').returncode == 0
        return self.start(f'make run ARGS="{arguments}"', is_ready)[0]

    def follow_readme(self, ports=('7000', '7000'), child='counter'):
        blocks = ''.join(re.findall(r'^```console\n(.*?)^```', (self.folder / 'README.md').read_text(), re.S | re.M))
        for name in ('top', 'observe', 'upgrade'):
            self.assertIn(f'$ engset {name} web_shop', blocks)
        for command, expected in re.findall(r'^\$ (.*)\n((?:[^$].*\n)*)', blocks.replace(*ports), re.M):
            if command.startswith('engset observe'):
                dashboard, address = self.start(command, lambda output: re.search(r'(http://127\.0\.0\.1:\S+)\n', output))
                with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(address[1] + 'api/tree', timeout=LIMIT_S) as page:
                    self.assertIn(child.encode(), page.read())
                self.stop(dashboard)
            elif '--canary' in command:  # its line continues with measurements
                self.assertIn(expected.strip(), self.shell(command))
            else:
                self.assertIn(child if command.startswith('engset tree') else expected, self.shell(command))

    def check_make_test(self):
        output = self.shell('make test')
        self.assertIn('200 seeds passed', output)
        self.shell('sed -i.good "s/total += amount/total = amount/; s/old + amount/amount/" src/counter.c')
        self.assertIn('--replay', self.shell('make -k test CFLAGS=', 2))
        self.shell('mv src/counter.c.good src/counter.c')
        return output


class Server(Installed):
    def test_the_readme_holds(self):
        self.make_project('Web-Shop')
        self.check_make_test()
        node = self.make_run()
        self.assertIn('runs already', self.shell('make run', 2))
        self.follow_readme()
        self.assertIn('version 2 exists', self.shell('make release VERSION=2', 2))
        self.shell('sed -i "s/total, limit;/total, limit, more;/" src/counter.c && make release')
        self.shell('engset upgrade web_shop 3', 1)
        self.shell('''echo 'ES_CONVERT_FIELDS(counter_server, "1");' >>src/counter.c && make release VERSION=1.4.0''')
        self.shell('engset upgrade web_shop 1.4.0 && engset promote web_shop && engset stop web_shop')
        self.assertEqual(node.wait(LIMIT_S), 0)
        self.shell('sed -i /ES_CONVERT/d src/counter.c && make release RELEASE=../web_shop')
        self.assertIn('web_shop.limit is 0, and must be an integer from 1', self.shell('engset run ../web_shop --set web_shop.limit=0', 1))
        self.make_run()
        self.assertIn('Welcome', self.shell('engset call web_shop counter hello'))

    def test_an_edit_compiles_only_what_it_affects(self):
        def compiled(edit, options=''):
            output = self.shell(f'{edit} && make -j CFLAGS=-O0 {options}')
            return sorted(pathlib.Path(name).stem for name in re.findall(r' -c -o \S+ (\S+)', output)), ' -o build/test-guarded ' in output
        everything = ['application', 'counter', 'test']
        self.make_project('shop')
        self.assertEqual(compiled(':'), (everything, True))
        self.assertEqual(compiled('make release CFLAGS='), ([], False))
        self.assertEqual(compiled('echo >>src/counter.c'), (['counter'], True))
        self.assertEqual(compiled('''echo '#include "extra.h"' >src/extra.c && touch src/extra.h'''), (['extra'], True))
        self.assertEqual(compiled('echo >>src/extra.h'), (['extra'], True))
        self.assertEqual(compiled('rm src/extra.h && echo >src/extra.c'), (['extra'], True))
        self.assertEqual(compiled('rm src/extra.c'), ([], True))
        self.assertEqual(compiled(':', '''CPPFLAGS="-DTEXT='\\"a b\\"'"'''), (everything, True))
        self.assertEqual(compiled(':', 'GUARDED=0'), (everything, False))

    def test_the_test_is_built_from_any_sources_that_a_release_accepts(self):
        self.make_project('shop')
        self.env['CFLAGS'] = '-O0'
        (self.home / 'beside.c').write_text('int beside(int *at) { return *at; }')
        self.shell("echo 'int packed;' >packed.c && $CC -fPIC -c packed.c && ar rcs packed.a packed.o")
        self.shell("echo 'SOURCES += ../beside.c packed.a' >>Makefile")
        for guarded in 1, 0:
            self.assertIn(' ../beside.c\n', self.shell(f'make GUARDED={guarded}'))
        self.shell('touch ../beside.c && make && make GUARDED=0')

    def test_a_checkout_for_windows_keeps_the_line_ends(self):
        for template, file in ('server', 'Makefile'), ('entities', 'kubernetes/pod.sh'):
            self.make_project(f'my_{template} --template {template}')
            self.shell('git init -q -b main && git add -A && git -c user.name=a -c user.email=a@example.org commit -qm a')
            self.shell('git -c core.autocrlf=true clone -q . copy')
            self.assertNotIn(b'\r', (self.folder / 'copy' / file).read_bytes())

    def test_each_build_is_guarded_unless_the_makefile_turns_that_off(self):
        self.make_project('shop')
        self.shell('sed -i "s/es_par {/((volatile char *)malloc(20))[20] = 1; &/" test/test.c')
        line = self.shell('grep -n malloc test/test.c').split(':')[0]
        for option, status in ('', 2), ('GUARDED=0', 0):
            output = self.shell(f'make test SEEDS=1 CFLAGS=-g {option}', status)
            self.assertEqual(f'test.c:{line}' in output, status != 0, output)
        for value in '0', '1':
            self.shell(f'sed "s/^GUARDED ?= 1$/GUARDED ?= {value}/" Makefile >edited.mk && make -f edited.mk release CFLAGS=')
            self.assertEqual('libengset-guarded' in self.shell('readelf --dynamic build/shop.so'), value == '1')
        self.assertIn('0 or 1', self.shell('make test GUARDED=no', 2))
        self.assertIn('`ulimit -v`', self.shell('ulimit -v 4000000; make test CFLAGS=-g', 2))

        self.shell('mkdir plain && cp "$PKG_CONFIG_PATH/engset.pc" plain && make clean')
        self.addCleanup(shutil.rmtree, self.folder / 'plain')  # setUp() would find it
        self.env |= {'PKG_CONFIG_PATH': '', 'PKG_CONFIG_LIBDIR': 'plain'}
        self.assertIn('no guarded build: add GUARDED=0', self.shell('make test', 2))
        self.shell('make test SEEDS=1 CFLAGS= GUARDED=0')

    @unittest.skipUnless(shutil.which('erl'), 'needs Erlang')
    def test_erlang_calls_the_project_as_in_the_tutorial(self):
        page = (pathlib.Path(__file__).resolve().parents[2] / 'docs/tutorial/8-new-project.md').read_text()
        calls, results = zip(*re.findall(r'^\(e1\S+> (.*)\.\n(.*)', page.replace('shop@', 'web_shop@'), re.M))
        self.start('epmd -address 127.0.0.1', lambda _: self.attempt('epmd -names').returncode == 0)
        self.make_project('web-shop')
        self.make_run()
        output = self.shell('erl -noshell -name e1@127.0.0.1 -dist_listen false '
                            f'-eval "io:write([{", ".join(calls)}]), halt()."')
        self.assertIn(','.join(results).split('<')[0], output)


class Rules(Installed):
    """The variables and targets that engset.mk promises."""

    def prepend(self, *lines):
        makefile = self.folder / 'Makefile'
        makefile.write_text(makefile.read_text().replace('\ninclude ', '\n'.join(['', *lines, 'include '])))

    def append(self, *lines):
        with open(self.folder / 'Makefile', 'a') as makefile:
            print(*lines, sep='\n', file=makefile)

    def test_an_http_project_is_small(self):
        self.make_project('shop --template http')
        self.assertLessEqual(line_count(*self.folder.glob('src/*')), 340)
        self.assertLessEqual(line_count(self.folder / 'Makefile'), 20)

    def test_no_two_templates_repeat_a_handler(self):
        bodies = []
        for template in 'http', 'chat', 'entities':
            self.make_project(f'my_{template} --template {template}')
            for file in self.folder.glob('src/*.c'):
                bodies += re.findall(r'^[\w ]*void \w+\(es_http \*\w+\)\n(\{.*?^})', file.read_text(), re.S | re.M)
        self.assertGreater(len(bodies), 15)
        self.assertEqual([body for body in bodies if bodies.count(body) > 1], [])

    def test_the_makefile_and_the_command_line_choose_the_release_but_the_environment_does_not(self):
        def release(options=''):
            return re.search(r'-t "(.*?)"', self.shell(f'make -n release {options}'))[1]
        self.make_project('shop')
        self.env |= {'RELEASE': 'stable', 'VERSION': '12'}
        self.shell('mkdir -p build/release/4 build/release/10 dist/6')
        self.assertEqual(release(), 'build/release/11')
        self.prepend('RELEASE = dist')
        self.assertEqual(release(), 'dist/7')
        self.prepend('VERSION = 1.2')
        self.assertEqual(release(), 'dist/1.2')
        self.assertEqual(release('RELEASE=other VERSION=3'), 'other/3')

    def test_flags_and_libraries_reach_both_builds_from_either_side_of_the_include(self):
        self.make_project('shop')
        for name in 'first', 'last':
            (self.folder / f'{name}.pc').write_text(f'Name: a\nDescription: a\nVersion: 1\nCflags: -DOF_{name}\nLibs: -L/{name} -l{name}\n')
        self.env['PKG_CONFIG_PATH'] += ':.'
        for add, name in (self.prepend, 'first'), (self.append, 'last'):
            add(f'LIBRARIES += {name}', *(f'{variable} += -{variable}_{name}' for variable in ('CPPFLAGS', 'CFLAGS', 'LDFLAGS', 'LDLIBS')))
        for target, output in ('', 'build/test-guarded'), ('release', 'build/shop.so'):
            command = re.search(f'^my-cc .* -o {output} .*', self.shell(f'make -n CC=my-cc {target}'), re.M)[0]
            for name in 'first', 'last':
                self.assertRegex(command, f'-CPPFLAGS_{name} .*-DOF_{name} .*-CFLAGS_{name} .*-LDFLAGS_{name} '
                                          f'.* -o .*-LDLIBS_{name} .*-l{name} .*-rpath=\\S*/{name}')

    def test_a_project_extends_the_rules(self):
        self.make_project('shop')
        self.append('START := nice $(START)', '$(call object,src/counter.c): table.txt', 'table.txt: ; echo making $@ for $(TEST)')
        self.assertIn('making table.txt for build/test-guarded\n', self.shell('make -n'))
        self.assertIn('\nnice engset run build/release --name shop --no-cluster\n', self.shell('make -n run ARGS=--no-cluster'))
        self.shell('mkdir -p build/release && make clean && test ! -e build')

    def test_an_error_names_what_is_missing(self):
        self.make_project('shop')
        self.assertIn('set NAME', self.shell('make NAME=', 2))
        self.assertIn('a library is missing', self.shell('make LIBRARIES=absent', 2))
        self.assertIn('set PKG_CONFIG_PATH', self.shell('PKG_CONFIG_PATH= PKG_CONFIG_LIBDIR=. make', 2))


class Editing(Installed):
    def test_clang_reports_each_mistake_briefly(self):
        runner.need('clang')
        self.make_project('shop')
        self.shell('sed -i "s/ok, self->total/ok, self->totl/" src/counter.c')
        output = self.shell('make -s release CC=clang GUARDED=0', 2)
        self.assertEqual(output.count('error: '), 2, output)
        self.assertLessEqual(len(output.splitlines()), 2 * 15, output)

    def check_with_clangd(self, *files):
        for file in files:
            output = self.attempt(f'clangd --check={file} --check-lines=1-1').stdout
            self.assertIn('All checks completed, 0 errors', output)

    def test_clangd_understands_each_template_before_the_first_build(self):
        runner.need('clangd')
        for template, header in ('server', 'counter'), ('tcp', 'counter'), ('elixir', 'counter'), ('http', 'api'), ('chat', 'chat'), \
                ('entities', 'orders'):
            self.make_project(f'my_{template} --template {template}')
            if template not in ('http', 'chat', 'entities') or self.attempt('pkg-config --exists engset-http engset-sql').returncode == 0:
                self.check_with_clangd('src/application.c', f'src/{header}.h', 'test/test.c')

    def test_a_build_gives_clangd_the_new_flags_but_not_those_of_gcc(self):
        runner.need('clangd')
        self.make_project('shop')
        self.shell('mkdir "my headers" && echo "int own(void);" >"my headers/own.h" && echo "#include <own.h>" >>src/counter.c')
        self.shell('''make release GUARDED=1 CPPFLAGS="-I'my headers'" CFLAGS=-fno-omit-frame-pointer''')
        self.assertNotRegex((self.folder / 'compile_flags.txt').read_text(), '(?m)^-(f|specs|Wp,)')
        self.check_with_clangd('src/counter.c')


class Tcp(Installed):
    def test_the_readme_holds_and_a_connection_outlives_the_upgrade(self):
        port = str(reserve_port())
        self.make_project('web-shop --template tcp')
        self.check_make_test()
        self.make_run(f'--set web_shop.listen={port}', 'listener')
        self.shell('engset call web_shop listener count_children')  # it answers when it listens
        with socket.create_connection(('127.0.0.1', int(port)), LIMIT_S) as client, client.makefile() as replies:
            self.follow_readme(('7000', port))
            client.sendall(b'GET\nQUIT\n')
            self.assertEqual(replies.read(), 'OK 2\nGOODBYE 2\n')

    def test_a_request_that_crashes_closes_only_its_connection_however_often(self):
        port = reserve_port()
        self.make_project('web-shop --template tcp')
        self.shell('sed -i "s/^ *[*]out = old + amount;/if (amount == 13) *(volatile int *)0 = 1; &/" src/counter.c')
        self.make_run(f'--set web_shop.listen={port}', 'listener')
        self.shell('engset call web_shop listener count_children')
        with socket.create_connection(('127.0.0.1', port), LIMIT_S) as client, client.makefile() as replies:
            for count in range(1, 21):
                with socket.create_connection(('127.0.0.1', port), LIMIT_S) as victim:
                    victim.sendall(b'ADD 13\n')
                    self.assertEqual(victim.recv(99), b'')
                client.sendall(b'ADD 1\n')
                self.assertEqual(replies.readline(), f'OK {count}\n')


class Names(Installed):
    def test_a_keyword_or_a_name_of_libc_or_of_the_template_is_valid(self):
        for name in ('int', 'errno', 'main', 'counter', 'test', 'my_app_' + 'x' * 33):
            self.make_project(name)
            self.shell('make test SEEDS=1 CFLAGS=-Wall')

    def test_a_wrong_command_line_is_refused_and_makes_nothing(self):
        for cause, rows in {'begins with a letter': ['""', '.', '/', '9lives', '"a b"', 'a.b', 'café', "'a$b'", '-- -a'],
                            'at most 40': ['x' * 41], 'too long': ['x/' * 3000], 'Engset reserves': ['es', 'ES-start', 'undefined'],
                            'Erlang uses': ['logger --template elixir'], 'one NAME': ['', 'a tcp'], 'has no option --force': ['a --force'],
                            'server, tcp, http, chat, entities or elixir': ['a --template udp', 'a --template']}.items():
            for arguments in rows:
                self.assertIn(cause, self.shell(f'engset new {arguments}', 2))
        self.assertEqual(os.listdir(self.home), [])

    def test_nothing_is_overwritten(self):
        self.shell('engset new "$PWD/shop/" && echo mine | tee file shop/Makefile && ln -s absent link')
        for name in ('shop', 'file', 'link'):
            self.assertIn('it exists', self.shell(f'engset new {name}', 1))
        self.assertEqual(self.shell('cat file shop/Makefile; ls').split(), ['mine', 'mine', 'file', 'link', 'shop'])

    def test_a_write_that_fails_leaves_no_part_of_a_project(self):
        self.assertIn('File too large', self.shell('trap "" XFSZ; ulimit -f 8; engset new shop --template elixir', 1))
        self.assertIn('No such file', self.shell('engset new absent/shop', 1))
        self.assertEqual(os.listdir(self.home), [])


if __name__ == '__main__':
    runner.need('make', 'pkg-config', *{'Tcp': ['nc']}.get(sys.argv[1], []))
    runner.main()
