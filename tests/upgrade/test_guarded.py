#!/usr/bin/env python3
"""test_guarded.py BUILD - `engset run` with versions that are guarded builds."""
import os
import re
import signal
import subprocess

from release_node import ENGSET, FIXTURES, Node, compiled, flags_of, main
import os_process
import procfs
from os_process import Child


def line_of(comment: str) -> str:
    lines = (FIXTURES / 'overrun.c').read_text().splitlines()
    return f'overrun.c:{next(number for number, line in enumerate(lines, 1) if f"/* {comment} */" in line)}'


class Guarded(Node):
    def guarded(self, version: int) -> None:
        self.build(version, 'overrun.c', *flags_of('engset-guarded'))

    def plain(self, version: int) -> None:
        self.build(version, 'overrun.c')

    def is_guarded(self, pid: int = 0) -> bool:
        assert self.node
        return 'libengset-guarded' in procfs.read(pid or self.node.pid, 'maps')

    def restart(self, version: int) -> int:
        pid = self.upgrade_by_restart('app', version)
        self.soon(lambda: 'drains' not in self.engset('status', 'app'))
        return pid

    def check_overrun(self, version: int) -> None:
        """The server `a` ends with its line and starts again. `b` keeps its state."""
        calls = int(self.ask('b', 'count').split()[1])
        reports = self.log().count('heap buffer overflow')
        self.assertIn('failed', self.ask('a', 'overrun'))
        self.soon(lambda: self.ask('a', 'count') == f'{version}: 1')
        self.assertEqual(self.ask('b', 'count'), f'{version}: {calls + 1}')
        report = rf'heap buffer overflow\n +at .*{line_of("overruns")}\)(?s:.*?)decision'
        self.soon(lambda: len(re.findall(report, self.log())) == reports + 1)
        self.assertNotIn('warning', self.log())

    def test_a_heap_overflow_ends_only_its_process_also_after_upgrades(self) -> None:
        self.guarded(1)
        self.start()
        self.check_overrun(1)
        self.assertIn(line_of('allocates'), self.log())
        self.guarded(2)
        self.plain(3)
        self.engset('upgrade', 'app', '2')
        self.engset('promote', 'app')
        self.check_overrun(2)
        self.engset('upgrade', 'app', '3')
        self.assertEqual(self.ask('b', 'count'), '3: 5')
        self.engset('rollback', 'app')
        self.check_overrun(2)

    def test_a_change_from_a_guarded_to_a_plain_version_warns(self) -> None:
        self.guarded(1)
        self.guarded(2)
        for version in 3, 4, 5:
            self.plain(version)
        self.start()
        self.assertNotIn('guarded', self.engset('upgrade', 'app', '2'))
        self.engset('promote', 'app')
        warning = 'warning: version 2 is a guarded build, and {} is not'
        self.assertIn(warning.format(3), self.engset('upgrade', 'app', '3', '--dry-run'))
        self.assertIn(warning.format(3), self.engset('upgrade', 'app', '3'))
        self.assertNotIn('guarded', self.engset('upgrade', 'app', '4', '--dry-run'))
        self.assertNotIn('guarded', self.engset('rollback', 'app'))
        self.assertNotIn('guarded', self.engset('upgrade', 'app', '6', '--restart', status=1))
        output = self.engset('upgrade', 'app', '5', '--restart')
        [pid] = map(int, re.findall(r'runs in the OS process (\d+)', output))
        self.addCleanup(os.kill, pid, signal.SIGKILL)
        self.assertIn(warning.format(5), output)

    def test_an_unloaded_version_leaves_nothing_that_ends_correct_code(self) -> None:
        for version in 1, 2:
            self.guarded(version)
        self.start()
        self.assertIn('failed', self.ask('a', 'past_global'))
        self.soon(lambda: 'global buffer overflow' in self.log())
        self.engset('upgrade', 'app', '2')
        self.engset('promote', 'app')
        self.engset('purge', 'app')
        self.assertEqual(self.ask('b', 'past_global'), '-1', self.log())
        self.check_overrun(2)  # of a block that the unloaded version has allocated

    def test_a_proxy_tries_a_guarded_version(self) -> None:
        self.plain(1)
        self.guarded(2)
        self.start()
        command = [ENGSET, 'upgrade', 'app', '2', '--proxy', 'a', '--accept-loss', 'top/a', '--steps', '100', '--step-seconds', '0.01', '--step-calls', '1',
                   '--idle-seconds', '0.01']
        with Child(*command, env=self.env, stdout=subprocess.DEVNULL) as upgrade:
            self.soon(lambda: self.ask('a', 'count') and upgrade.poll() is not None)
        self.assertEqual(upgrade.returncode, 0, self.log())
        self.engset('promote', 'app')
        self.check_overrun(2)

    def test_a_plain_node_takes_a_guarded_version_only_by_a_restart(self) -> None:
        self.plain(1)
        self.start()
        self.assertFalse(self.is_guarded())
        self.guarded(2)
        self.assertRegex(self.engset('upgrade', 'app', '2', status=1), r'app\.so is a guarded build.*--restart.*engset-guarded\n')
        self.assertEqual(self.ask('a', 'count'), '1: 1')
        self.assertTrue(self.is_guarded(self.restart(2)))
        self.engset('promote', 'app')
        self.check_overrun(2)
        self.engset('rollback', 'app')
        self.assertEqual(self.ask('b', 'count'), '1: 3')
        (self.home / 'app/2/SHA256SUMS').unlink()
        self.assertFalse(self.is_guarded(self.restart(1)))

    def test_a_guarded_library_in_a_version_counts_too(self) -> None:
        self.plain(1)
        self.start()
        self.plain(2)
        library = compiled('../../guarded/module.c', '-Wl,-soname,libown.so', *flags_of('engset-guarded'))
        os_process.run(f'cp {library} libown.so && sha256sum --binary libown.so app.so > SHA256SUMS', shell=True, cwd=self.home / 'app/2')
        self.assertRegex(self.engset('upgrade', 'app', '2', status=1), r'libown\.so is a guarded build.*--restart')
        self.assertTrue(self.is_guarded(self.restart(2)))

    def test_damaged_versions_beside_a_plain_one_do_not_matter(self) -> None:
        for version in range(1, 6):
            self.plain(version)
        module = (self.home / 'app/1/app.so').read_bytes()
        (self.home / 'app/2/app.so').write_bytes(module[:100])
        (self.home / 'app/3/app.so').write_bytes(module[:16] + b'\xff' * len(module))
        for name in '4/app.so', '5/SHA256SUMS':
            (self.home / 'app' / name).unlink()
            os.mkfifo(self.home / 'app' / name)
        self.start()
        self.assertFalse(self.is_guarded())

    def test_a_start_under_a_limit_of_the_address_space_names_the_limit(self) -> None:
        self.guarded(1)
        done = os_process.run('sh', '-c', 'ulimit -v 4000000 && exec "$0" run app', ENGSET, status=None, cwd=self.home, env=self.env)
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stderr, r'\A.*`ulimit -v`.*\n\Z')


if __name__ == '__main__':
    main()
