"""test_audited.py SHARED COMPILER - which faults in an audited library are contained, and what is said about the others."""
import pathlib
import re
import signal
import sys
import tempfile
import unittest

import faults
import runner

SHARED, COMPILER = sys.argv[1:3]
SOURCE = (faults.HERE / 'audited.c').read_text()
LINES = {mark[1]: SOURCE.count('\n', 0, mark.start()) + 1 for mark in re.finditer(r'/\* at: (\w+) \*/', SOURCE)}


class Audited(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.build = faults.Build(COMPILER, [], faults.shared(SHARED), folder)
        other = cls.build.compile('libfaults.so', '-fPIC', '-shared', 'library.c')
        main = cls.build.compile('audited.o', '-c', 'audited.c')
        cls.program, cls.next_soname = (
            cls.build.compile('with_' + soname, main, other, cls.build.stand_in(soname), *cls.build.library, f'-Wl,-rpath,{folder}')
            for soname in (faults.AUDITED, faults.AUDITED + '0'))

    def contained(self, case):
        done = self.build.run(self.program, case)
        self.assertEqual((done.returncode, done.stdout), (0, 'its thread has exited\n'), f'{case}: {done.stderr}')
        return done.stderr

    def fatal(self, *command, **variables):
        done = self.build.run(*command, **variables)
        self.assertEqual(done.returncode, -signal.SIGSEGV, f'{command}: {done.stderr}')
        self.assertIn('rule 7', done.stderr)
        return done.stderr

    def test_the_report_names_the_line_of_the_program_and_the_function_of_the_library(self):
        for case, function in {'plain': 'stand_in_read', 'string_function': 'stand_in_measure'}.items():
            report = self.contained(case)
            self.assertRegex(report, rf'\n  at .*\n  called by .*audited\.c:{LINES[case]}\)')
            self.assertRegex(report, rf'\n  library +{function}\+\w+ in {faults.AUDITED}, which is audited')

    def test_callers_that_hold_no_lock_do_no_harm(self):
        for case in 'last_address own_callback in_qsort after_unlock on_big_stack'.split():
            self.contained(case)

    def test_every_other_fault_terminates_the_node(self):
        for case in ('other_address under_lock destructor_under_lock in_initializer in_other_library on_big_stack_in_other_library '
                     'in_coroutine').split():
            self.assertNotIn('es_contain', self.fatal(self.program, case))

    def test_the_only_thread_of_a_node_cannot_retire(self):
        self.fatal(self.program, 'plain', 'simulated')

    def test_the_variable_turns_it_off(self):
        self.fatal(self.program, 'plain', ES_CONTAIN_AUDITED='0')
        done = self.build.run(self.program, 'plain', ES_CONTAIN_AUDITED='no')
        self.assertGreater(done.returncode, 0)
        self.assertIn('ES_CONTAIN_AUDITED must be 0 or 1', done.stderr)

    def test_another_soname_is_not_audited(self):
        self.assertIn(f'es_contain("{faults.AUDITED}0")', self.fatal(self.next_soname, 'plain'))

    def test_each_soname_has_an_audit_and_is_in_the_manual(self):
        sonames = re.findall(r'"(lib\S+\.so\.\d+)"', (faults.ROOT / 'src/proc/fault/audited.c').read_text())
        audits = ' '.join(path.read_text().split('*/')[0] for path in (faults.HERE / 'audit').glob('*.c'))
        section = (faults.ROOT / 'docs/crashes/containment.md').read_text().split('## Audited libraries')[1].split('\n## ')[0]
        for text in audits, section:
            self.assertCountEqual(re.findall(r'lib\w+\.so\.\d+', text), sonames)


runner.main(sys.argv[3:])
