#!/usr/bin/env python3
"""test_copy.py - tests/seeded/run copies the objects of a build, and does not read the files that other tests keep beside them."""
import os
import pathlib
import runpy
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / 'support'))
import runner

RUN = runpy.run_path(str(HERE / 'run'))
NEEDED = {'.ninja_deps', '.ninja_log', 'build.ninja', 'meson-private/coredata.dat', 'src/libengset.a', 'tests/test_one',
          'tests/test_one.p/one.c.o'}
OF_OTHER_TESTS = {'releases/0.5.0.work/build/one.c.o.d', 'mypy/cache', 'engset-crash-1.dump', 'tests/test_two.p/two.c.o'}


class Copy(unittest.TestCase):
    def test_only_the_inputs_of_the_program_are_read(self):
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        objects = home / 'objects'
        for name in NEEDED | OF_OTHER_TESTS:
            (objects / name).parent.mkdir(parents=True, exist_ok=True)
        for name in NEEDED:
            (objects / name).touch()
        for name in OF_OTHER_TESTS:
            os.mkfifo(objects / name)  # copying fails, as it does for a file that has just been removed

        RUN['copy_objects'](objects, home, 'tests/test_one')

        copy = home / RUN['BUILD']
        self.assertEqual({str(path.relative_to(copy)) for path in copy.rglob('*') if not path.is_dir()}, NEEDED)


if __name__ == '__main__':
    runner.main()
