"""runner.py - finds the tests of a script. ES_TEST_ONLY=PATTERN runs only those whose names match, with * and ?."""
import fnmatch
import os
import shutil
import sys
import unittest

SKIPPED = 77
MISSED = 75  # only a measurement has failed: scripts/test.sh repeats the script once, alone
misses = []


def chosen(tests, name_of=str):
    """Returns the tests that match, and fails if there is none. The pattern may leave out `Class.` and `test_`."""
    pattern = os.environ.get('ES_TEST_ONLY') or '*'
    patterns = [prefix + pattern for prefix in ('', 'test_', '*.', '*.test_')]
    found = [test for test in tests if any(fnmatch.fnmatchcase(name_of(test), each) for each in patterns)]
    if not found:
        sys.exit('\n  '.join([f'ES_TEST_ONLY={pattern} matches no test. The tests are:', *map(name_of, tests)]))
    return found


def functions():
    """The script's functions test_NAME by NAME, for a script without unittest."""
    members = vars(sys.modules['__main__'])
    return {name.removeprefix('test_'): member for name, member in members.items() if name.startswith('test_') and callable(member)}


def cases_of(suite):
    return [case for part in suite for case in cases_of(part)] if isinstance(suite, unittest.TestSuite) else [suite]


class Program(unittest.TestProgram):
    def runTests(self):
        self.test = unittest.TestSuite(chosen(cases_of(self.test), lambda case: case.id().removeprefix('__main__.')))
        self.exit = False
        super().runTests()
        for case, reason in self.result.skipped:  # test-results lists these lines
            print(f'left out: {case.id().removeprefix("__main__.")}: {reason}')
        sys.exit(final_status() if self.result.wasSuccessful() else 1)


def measured(what, value, bound):
    """Checks a number that the load of the machine can disturb. After a miss the script continues, and fails at its end."""
    if value > bound:
        misses.append(what)
        print(f'\nmissed measurement: {what} is {value:g}, expected at most {bound:g}', flush=True)


def final_status():
    """The exit status of a script whose other checks have passed."""
    return MISSED if misses else 0


def main(arguments=None):
    """Runs the script's tests and exits. `arguments` are those of unittest, such as classes; by default the command line."""
    Program(argv=None if arguments is None else [sys.argv[0], *arguments])


def skip(reason):
    print(f'skipped: {reason}')
    sys.exit(SKIPPED)


def need(*programs):
    for program in programs:
        if not shutil.which(program):
            skip(f'{program} is not installed')
