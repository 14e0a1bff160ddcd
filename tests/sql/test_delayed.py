"""test_delayed.py PROGRAM - no checkpoint loses the rows of a writer that restarts the log meanwhile: SQLite's "WAL-reset bug".

The writer is this OS process. It acts while delayed.c is inside its checkpoint."""
import contextlib
import os
import pathlib
import sqlite3
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import runner
from os_process import Child

PROGRAM = os.path.abspath(sys.argv.pop(1))
ORDER = 'INSERT INTO orders VALUES (1)'
LATER_ORDERS = 18


class Delayed(unittest.TestCase):
    def write_beside(self, kind):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        path = pathlib.Path(directory, 'shop.db')
        with contextlib.closing(sqlite3.connect(path, isolation_level=None)) as writer:
            writer.executescript('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF; CREATE TABLE photos (bytes); CREATE TABLE orders (n)')
            with Child(PROGRAM, kind, cwd=directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, log=True) as child:
                for delay, script in (('before lock', f'{ORDER}; PRAGMA wal_checkpoint'),  # copies the whole log
                                      ('after lock', ORDER),  # restarts it
                                      ('done', f'{ORDER};' * LATER_ORDERS)):
                    self.assertEqual(child.stdout.readline(), delay + '\n', child.log())
                    writer.executescript(script)
                    print(file=child.stdin, flush=True)
                self.assertEqual(child.wait(), 0, child.log())
        with contextlib.closing(sqlite3.connect(path)) as reader:
            self.assertEqual(reader.execute('SELECT count(*) FROM orders').fetchall(), [(2 + LATER_ORDERS,)])
            self.assertEqual(reader.execute('PRAGMA integrity_check').fetchall(), [('ok',)])

    def test_the_checkpoint_after_a_commit_of_a_pool_loses_no_row(self):
        self.write_beside('pool')

    def test_the_checkpoint_after_a_commit_of_a_store_loses_no_row(self):
        self.write_beside('store')

    def test_the_checkpoint_of_an_attached_file_loses_no_row(self):
        self.write_beside('attached')

    def test_the_checkpoint_of_a_pragma_loses_no_row(self):
        self.write_beside('PRAGMA wal_checkpoint')

    def test_a_checkpoint_that_takes_the_write_lock_after_a_restart_succeeds(self):
        self.write_beside('PRAGMA wal_checkpoint(TRUNCATE)')


runner.main([])
