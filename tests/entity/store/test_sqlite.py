"""test_sqlite.py BUILD - libengset-sqlite: conformance.py, its file, and its lock."""
import contextlib
import os
import pathlib
import resource
import shutil
import sqlite3
import tempfile
import unittest

import conformance
from conformance import OK, REFUSED, Failure, count


class SQLite(conformance.Conformance, unittest.TestCase):
    STORE = 'sqlite'
    REFUSALS = [(f"CREATE TRIGGER t AFTER INSERT ON engset_rows WHEN length(new.state) = 3 BEGIN SELECT RAISE({how}, 'not_bad'); END",
                 'DROP TRIGGER t') for how in ('ABORT', 'FAIL', 'ROLLBACK')]

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.address = self.folder / 'my state ä?.db'

    def sql(self, script):
        with contextlib.closing(sqlite3.connect(self.address)) as database:
            database.executescript(script)

    @contextlib.contextmanager
    def locked(self, store):
        store.call('timeout', 100)
        with contextlib.closing(sqlite3.connect(self.address)) as database:
            database.execute('BEGIN IMMEDIATE')
            yield

    def test_only_the_owner_may_read_the_files(self):
        self.holder()
        self.assertEqual([file.stat().st_mode & 0o777 for file in self.folder.iterdir()], [0o600] * 4)

    def test_one_os_process_at_a_time_has_the_file_by_any_name(self):
        first, second, link = self.open(), self.driver(), self.folder / 'link'
        link.symlink_to(self.address)
        second.call('timeout', 50)
        self.assertRaisesRegex(Failure, 'ES_EINVAL: another OS process', second.call, 'open', 'counters', 4, link)
        first.call('kill')
        self.open(address=link)

    def test_a_path_that_cannot_be_a_database_is_refused(self):
        self.assertRaisesRegex(Failure, 'ES_EINVAL.*No such file', self.open, address=self.folder / 'no/file')
        self.assertRaisesRegex(Failure, 'ES_EINVAL.*Is a directory', self.open, address=self.folder)

    def test_the_default_file_has_all_rows_after_a_stop(self):
        self.assertIn('count=1', count('key', cwd=self.folder))
        shutil.copy(self.folder / 'counters.db', self.address)
        self.assertIn('count=2', count('key', self.address))

    def test_a_service_does_not_start_on_a_file_that_is_in_use(self):
        self.open()
        self.assertIn('another OS process runs this service', count('key', self.address))

    def test_the_library_is_taken_from_the_folder_of_libengset(self):
        for library in 'libengset.so.?', 'libengset-sqlite.so.?':
            copy = pathlib.Path(shutil.copy(next((conformance.BUILD / 'src').glob(library)), self.folder))
        env = {**os.environ, 'LD_LIBRARY_PATH': str(self.folder)}
        self.assertIn('count=1', count('key', self.address, env=env))
        copy.write_text('')
        self.assertRegex(count('key', self.address, env=env), r'install libengset-sqlite\d, or build Engset with -Dsqlite=enabled')

    def fill(self):
        store = self.holder()
        keys = [bytes([i]) for i in range(100)]
        store.commit(*((0, 1, key, 0, key * 300) for key in keys))
        store.close()
        return keys, self.address.read_bytes()

    def test_a_file_that_is_cut_or_foreign_is_refused_and_unchanged(self):
        whole = self.fill()[1]
        for damaged in b'name,balance\n', b'x', b'\xef\xbb\xbf' + whole, whole[:50], whole[:8192], whole[:-100], whole.replace(b'\n', b'\r\n'):
            with self.subTest(size=len(damaged)):
                self.address.write_bytes(damaged)
                self.assertRaisesRegex(Failure, 'ES_EINVAL.*Restore it', self.open)
                self.assertEqual(self.address.read_bytes(), damaged)

    def test_a_page_of_zeros_fails_only_its_rows(self):
        keys, whole = self.fill()
        page = whole.rindex(keys[50] * 300) // 4096 * 4096
        self.address.write_bytes(whole[:page] + bytes(4096) + whole[page + 4096:])
        store = self.open()
        self.assertEqual(store.load(keys[1], keys[50], keys[99]), [(1, keys[1] * 300), REFUSED, (1, keys[99] * 300)])
        self.assertEqual(store.commit(*((0, 1, keys[i], 1, bytes(300)) for i in (1, 50, 99))), [OK, REFUSED, OK])

    def test_a_full_disk_fails_the_commit_and_loses_nothing(self):
        store = self.holder()
        store.commit((0, 1, b'a', 0, b'1'))
        resource.prlimit(store.process.pid, resource.RLIMIT_FSIZE, (200000, 200000))
        self.assertRaisesRegex(Failure, 'disk', store.commit, (0, 1, b'a', 1, bytes(300000)))
        self.assertEqual(self.open().load(b'a'), [(1, b'1')])

    def test_a_name_that_looks_like_a_variable_or_a_server_creates_no_file(self):
        for name, is_rejected in ('${DATABASE_URL}', True), ('127.0.0.1:5432', True), ('./127.0.0.1:5432', False):
            with tempfile.TemporaryDirectory() as directory:
                output = count('key', name, cwd=directory)
                self.assertEqual('count=1' in output, not is_rejected, output)
                self.assertEqual(f'"{name}" looks like' in output, is_rejected, output)
                self.assertEqual(os.listdir(directory) == [], is_rejected)


if __name__ == '__main__':
    conformance.main('sqlite')
