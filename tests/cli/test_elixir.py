#!/usr/bin/env python3
"""test_elixir.py BUILD ELIXIR RELEASE - the template elixir of `engset new`, and the Mix compiler of clients/beam.

RELEASE is `installed` for the Elixir in PATH, or `newest` for that of conda-forge, which is installed into the directory ELIXIR."""
import ipaddress
import os
import pathlib
import re
import shutil
import signal
import sys

import test_new
from test_new import ELIXIR, LIMIT_S

import os_process
import procfs
import runner
from waiting import soon

setUpModule = test_new.setUpModule
CLIENT = pathlib.Path(__file__).resolve().parents[2] / 'clients/beam'
DIAGNOSTICS = '''for d <- elem(Mix.Task.rerun("compile.engset", ["--no-all-warnings"]), 1),
    do: IO.puts("diagnostic #{d.severity} #{Path.relative_to_cwd(d.file)} #{inspect(d.position)} #{d.message}")'''.replace('\n', '')
UMBRELLA = '''defmodule Umbrella.MixProject do
  use Mix.Project
  def project, do: [apps_path: "apps"]
end'''


def listeners(pid):
    own = procfs.open_files(pid)
    return {socket.local[0] for socket in procfs.sockets(pid, 'tcp', 'tcp6') if socket.state == procfs.LISTEN and socket.name in own}


class Elixir(test_new.Installed):
    def setUp(self):
        super().setUp()
        self.addCleanup(shutil.rmtree, self.home, ignore_errors=True)  # the next setUp() would find a bundle's bin/engset
        self.temporary = self.home / 'tmp'
        self.temporary.mkdir()
        self.env |= {'TMPDIR': str(self.temporary), 'CFLAGS': '-O0',
                     'ERL_AFLAGS': '+S 2:2 +sbwt none +sbwtdcpu none +sbwtdio none'}

    def edit(self, name, old, new):
        file = self.folder / name
        self.assertIn(old, file.read_text('latin-1'))
        file.write_text(file.read_text('latin-1').replace(old, new), 'latin-1')

    def line_of(self, text):
        return (self.folder / 'src/counter.c').read_text('latin-1').split(text)[0].count('\n') + 1

    def evaluate(self, iex, expression):
        """Returns what IEx prints for the expression, and its value."""
        before = len(iex.log())
        iex.stdin.write(f'IO.puts("value" <> ": " <> inspect(try do {expression} rescue error -> Exception.message(error) end) <> " end")\n')
        iex.stdin.flush()
        found = iex.soon(lambda: re.search(r'(.*)value: (.*) end\n', iex.log()[before:], re.S), LIMIT_S)
        return found[1], found[2]

    def value(self, iex, expression):
        return self.evaluate(iex, expression)[1]

    def check_distribution(self, iex):
        pids = [self.value(iex, pid).strip('"') for pid in ('System.pid()', 'Engset.Node.os_pid(:web_shop)')]
        addresses = {address for pid in pids for address in listeners(int(pid))}
        self.assertIn('127.0.0.1', addresses)
        self.assertEqual([address for address in addresses if not ipaddress.ip_address(address).is_loopback], [])
        self.assertRegex(self.shell('epmd -names'), r'\nname web_shop_\w+ at')
        self.assertNotIn('engset_vm', self.shell('epmd -names'))
        cookie = self.value(iex, 'Atom.to_string(Node.get_cookie())')
        self.assertRegex(cookie, '^"[0-9A-F]{64}"$')
        name = self.value(iex, 'Atom.to_string(WebShop.Application.node_name())').strip('"')
        iex.soon(lambda: f'the node {name} takes commands' in iex.log(), LIMIT_S)
        self.assertIn('running version 0.1.0', self.evaluate(iex, 'Engset.Node.command!(:web_shop, ["status"])')[0])
        self.assertIn('failed with status 1', self.value(iex, 'Engset.Node.command!(:web_shop, ["upgrade", "7"])'))

    def check_edits(self, iex):
        self.assertEqual(self.value(iex, '{WebShop.Counter.add(2), recompile(), WebShop.Counter.get()}'), '{{:ok, 2}, :noop, {:ok, 2}}')
        times = (self.folder / 'src/counter.c').stat()
        self.edit('src/counter.c', '"Hello"', '"Howdy"')
        os.utime(self.folder / 'src/counter.c', ns=(times.st_atime_ns, times.st_mtime_ns))
        output, value = self.evaluate(iex, '{recompile(), WebShop.Counter.hello()}')
        self.assertIn('Compiling 1 file (.c)', output)
        self.assertEqual(value, '{:ok, "Howdy"}')

        (self.folder / 'my $#greeting.h').write_text('#define GREETING "Hi"\n')
        self.edit('src/counter.c', '#include "counter.h"', '#include "counter.h"\n#include "../my $#greeting.h"')
        self.edit('src/counter.c', '"Howdy"', 'GREETING')
        self.assertEqual(self.value(iex, '{recompile(), recompile()}'), '{:ok, :noop}')
        self.edit('my $#greeting.h', 'Hi', 'Ho')
        self.assertEqual(self.value(iex, '{recompile(), WebShop.Counter.hello()}'), '{:ok, "Ho"}')

        self.edit('src/application.c', 'limit => 1000000', 'limit => 0')
        for _ in range(2):
            self.assertIn('does not start with the new code', self.evaluate(iex, DIAGNOSTICS)[0])
        self.edit('src/application.c', 'limit => 0', 'limit => 10')
        self.assertEqual(self.value(iex, '{recompile(), WebShop.Counter.add(11)}'), '{:ok, {:error, :out_of_range}}')
        self.edit('src/application.c', 'limit => 10', 'limit => 1000000')

    def check_diagnostics(self, iex):
        good = 'return es_reply(GREETING);'
        line = self.line_of(good)
        for bad, expected in (('return es_reply(ES_TUPLE(ok, totl)); /* caf\xe9 */', rf'error src/counter.c {{{line}, \d+}} .*totl'),
                              ('{ es_answer absent(void); return absent(); }', rf'error src/counter.c {line} undefined reference .*absent')):
            self.edit('src/counter.c', good, bad)
            self.assertRegex(self.evaluate(iex, DIAGNOSTICS)[0], f'diagnostic {expected}')
            self.edit('src/counter.c', bad, good)
        self.edit('src/counter.c', good, f'{{ int unused; {good} }}')
        for _ in range(2):
            self.assertRegex(self.evaluate(iex, DIAGNOSTICS)[0], rf'diagnostic warning src/counter.c {{{line}, \d+}} unused')
        self.assertEqual(self.value(iex, 'elem(Mix.Task.rerun("compile.engset", ["--warnings-as-errors"]), 0)'), ':error')
        self.edit('src/counter.c', 'int unused; ', '')

    def check_options(self, iex):
        for option, advice in (('gaurded: true', 'got: [:gaurded]'), ('cflags: "-O3"', 'list of strings'),
                               ('packages: ["absent"]', 'cannot find absent')):
            compile_with = f'Mix.ProjectStack.merge_config(engset: [{option}]); Mix.Task.rerun("compile.engset")'
            self.assertIn(advice, self.value(iex, compile_with))

    def test_mix_builds_and_runs_the_code_as_it_is_now(self):
        self.make_project('web-shop --template elixir')
        self.env['MIX_ENV'] = 'test'  # one build serves all commands
        iex, _ = self.start('iex -S mix', lambda output: 'iex(' in output)
        self.check_distribution(iex)
        self.check_edits(iex)
        self.check_diagnostics(iex)
        self.check_options(iex)
        self.shell('mix format --check-formatted')
        self.assertRegex(self.shell('mix test'), '2 tests, 0 failures|: 2 passed')  # beside the first VM

        node = int(self.value(iex, 'Engset.Node.os_pid(:web_shop)'))
        iex.stop(signal.SIGKILL)
        soon(lambda: procfs.has_ended(node) and not list(self.temporary.glob('engset-*')), 'the node or its directory remains')

        self.assertIn('3 seeds passed', self.shell('mix engset.test --seeds 3'))
        self.edit('src/counter.c', 'total += amount', 'total = amount')
        self.assertIn('--replay', self.shell('mix engset.test --seeds 1 --no-shrink', 1))
        self.edit('src/counter.c', 'total = amount', 'totl = amount')
        self.assertIn('Compilation of the C code failed', self.shell('mix test', 1))

    def test_two_applications_of_an_umbrella_share_one_client(self):
        self.shell('mkdir apps && cd apps && engset new one --template elixir && engset new two --template elixir && mix new plain')
        self.shell(f'cp -rL "{CLIENT}" engset_program')
        (self.home / 'mix.exs').write_text(UMBRELLA)
        for app in ('one', 'two'):
            self.edit(f'apps/{app}/mix.exs', 'path: "engset_program"', 'path: "../../engset_program"')
        del self.env['ES_START_EPMD']
        self.assertIn('[ok: 1, ok: 2]', self.shell('mix run -e "IO.inspect([One.Counter.add(1), Two.Counter.add(2)])"'))
        soon(lambda: self.attempt('epmd -names').returncode != 0, 'a port mapper outlives the VM')
        self.assertEqual(self.shell('mix engset.test --seeds 2').count('2 seeds passed'), 2)

    def follow_release_steps(self):
        readme = (self.folder / 'README.md').read_text()
        build, start = re.search(r'^```sh\n(MIX_ENV.*)\n(.*)\n```', readme, re.M).groups()
        self.shell(build)
        release = self.home / 'web_shop-0.1.0'
        files = {file: file.lstat().st_mtime_ns for file in release.rglob('*')}
        self.assertEqual([file for file in files if file.is_symlink()], [])
        self.start(f'env PATH=/usr/bin:/bin {start}', lambda output: 'takes commands' in output and self.attempt(
            f'"{release}/bin/web_shop" rpc "{{:ok, 0}} = WebShop.Counter.get()"').returncode == 0)
        for command, expected in re.findall(r'^\$ (.*)\n((?:[^$`].*\n)*)', readme, re.M):
            self.assertIn('counter' if '"tree"' in command else expected, self.shell(command))
        self.assertEqual({file: file.lstat().st_mtime_ns for file in release.rglob('*')}, files)
        return release

    def test_a_release_needs_no_engset_and_survives_crashes_and_upgrades(self):
        self.start('epmd -address 127.0.0.1', lambda _: self.attempt('epmd -names').returncode == 0)
        self.env |= {'RELEASE_DISTRIBUTION': 'name', 'RELEASE_NODE': 'shop@127.0.0.1'}
        self.env['ERL_AFLAGS'] += ' -kernel inet_dist_use_interface {127,0,0,1}'
        self.make_project('web-shop --template elixir')
        self.edit('src/counter.c', '    return es_unknown(request);', '''    if (es_match(request, es_am_kill))
                  ((volatile char *)malloc(20))[20] = 1;
                  return es_unknown(request);''')
        self.edit('src/counter.c', '#include "counter.h"', '#include "counter.h"\n#include <stdlib.h>')
        release = self.follow_release_steps()

        (self.home / 'crash.exs').write_text(f'''
            await = fn await, done? -> unless (try do done?.() catch _, _ -> false end), do: (Process.sleep(20); await.(await, done?)) end
            upgrade = &Engset.Node.upgrade!(:web_shop, &1, "{self.home}/web_shop-0.2.0", ["--again"])
            upgrade.("0.2.0")
            Engset.Node.command!(:web_shop, ["promote"])
            try do upgrade.("0.3.0") rescue error -> IO.puts(error.message) end

            pid = Engset.Node.os_pid(:web_shop)
            IO.write(File.read!("/proc/#{{pid}}/maps"))
            try do GenServer.call({{:counter, Engset.Node.name(:web_shop)}}, :kill) catch :exit, reason -> IO.inspect(reason) end
            await.(await, fn -> WebShop.Counter.get() == {{:ok, 0}} end)
            ^pid = Engset.Node.os_pid(:web_shop)

            :os.cmd(~c"kill -KILL #{{pid}}")
            await.(await, fn -> Engset.Node.os_pid(:web_shop) != pid and WebShop.Counter.get() == {{:ok, 0}} end)
            IO.puts("after the crash: " <> WebShop.Counter.hello())''')
        output = self.shell(f'''"{release}/bin/web_shop" rpc 'Code.eval_file("{self.home}/crash.exs")' ''')
        self.assertIn('web_shop-0.3.0/priv/engset/release/0.3.0 has no C code', output)
        self.assertIn('after the crash: Welcome', output)
        mapped = set(re.findall(r' (/.*(?:libengset|engset-node).*)', output))
        self.assertTrue(mapped)
        self.assertEqual([file for file in mapped if not file.startswith(f'{release.resolve()}/')], [])

    def test_a_fallback_library_is_used_only_if_the_machine_lacks_it(self):
        self.shell('''mkdir bin lib system && echo 'int two(void) { return 2; }' | $CC -xc - -shared -fPIC -o system/libtwo.so &&
            echo 'int two(void); int one(void) { return two(); }' | $CC -xc - -shared -fPIC -o system/libone.so -Lsystem -ltwo &&
            echo 'int one(void); int main(void) { return one(); }' | $CC -xc - -o bin/engset -Lsystem -lone -ltwo''')
        (self.home / 'bundle.exs').write_text('''
            System.put_env("LD_LIBRARY_PATH", Path.expand("system"))
            Engset.Bundle.link("linked", "bin", "lib")
            {_, 0} = System.cmd("cp", ["-rL", "linked", "copy"])
            bundle = Path.expand("copy")
            for name <- ["libone.so", "libtwo.so", "none"] do
              [{_, path}] = env = Engset.Bundle.environment(bundle, [])
              {_, 2} = System.cmd(Engset.Bundle.command(bundle), [], env: env)
              IO.inspect(for [_, name] <- Regex.scan(~r"fallback/([^:]+)", path), do: name)
              File.rm("system/" <> name)
            end''')
        self.assertEqual(self.shell(f'elixir -r "{CLIENT}/lib/bundle.ex" bundle.exs').splitlines(),
                         ['[]', '["libone.so"]', '["libone.so", "libtwo.so"]'])

    def test_concurrent_callers_start_distribution_once(self):
        self.shell(f'erlc "{CLIENT}/src/engset_distribution.erl"')
        start = 'fun() -> ok = engset_distribution:start("127.0.0.1"), exit({node(), erlang:get_cookie()}) end'
        output = self.shell(f"""erl -noshell -eval 'Refs = [element(2, spawn_monitor({start})) || _ <- lists:seq(1, 8)],
            io:format("~p", [lists:usort([receive {{_, Ref, _, _, Result}} -> Result end || Ref <- Refs])]), halt().'""")
        self.assertRegex(output, r"^\[\{'engset_vm_\w+@127.0.0.1',\s*'[0-9A-F]{64}'\}\]$")


if __name__ == '__main__':
    if sys.argv.pop(1) == 'newest':
        if not (ELIXIR / 'bin/mix').exists():
            runner.need('micromamba')
            os_process.run('micromamba', 'create', '-q', '-y', '-p', ELIXIR, '-c', 'conda-forge', 'elixir', timeout=None)
        os.environ['PATH'] = f'{ELIXIR}/bin:{os.environ["PATH"]}'
    runner.need('mix', 'pkg-config')
    runner.main()
