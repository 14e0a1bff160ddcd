"""test_settings.py PROGRAM - which file the setting of a database names."""
import os
import pathlib
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner

PROGRAM = os.path.abspath(sys.argv.pop(1))


class Settings(unittest.TestCase):
    def written(self, *arguments, existing=(), status=0, **variables):
        """Returns the databases that a run has written to."""
        with tempfile.TemporaryDirectory() as directory:
            for name in existing:
                pathlib.Path(directory, name).touch()
            done = os_process.run(PROGRAM, *arguments, status=status, cwd=directory, env={**os.environ, **variables})
            self.log = done.stderr
            return [file.name for file in pathlib.Path(directory).iterdir() if file.read_bytes().startswith(b'SQLite')]

    def test_a_variable_is_a_name_whatever_it_looks_like(self):
        for text, name in ('data.db', 'data.db'), ('data', 'data'), ('2024', '2024'), ('"data.db"', 'data.db'):
            self.assertEqual(self.written(SHOP_DATABASE=text), [name])
            self.assertNotIn('shop.database', self.log)

    def test_a_line_end_creates_no_second_database(self):
        for end in '\r', '\n', '\r\n':
            self.assertEqual(self.written(existing=['data.db'], SHOP_DATABASE='data.db' + end), ['data.db'])
            self.assertNotIn('existing database', self.log)

    def test_undefined_is_no_file_name(self):
        self.assertEqual(self.written('--set', 'shop.database=undefined'), ['default.db'])

    def test_a_database_that_has_such_a_name_is_still_used(self):
        for name in 'data.db\r', 'undefined', 'nil':
            self.assertEqual(self.written(existing=['data.db', name], SHOP_DATABASE=name), [name])
            self.assertIn(f'using the existing database "{name.strip()}"', self.log)

    def test_none_names_a_file_with_a_warning(self):
        self.assertEqual(self.written('--set', 'shop.database=none'), ['none'])
        self.assertIn('write ./none', self.log)
        self.assertEqual(self.written('--set', 'shop.database=./none'), ['none'])
        self.assertNotIn('shop.database', self.log)

    def test_a_name_that_looks_like_a_variable_or_a_server_opens_only_an_existing_file(self):
        for name, warning in ('${DATABASE_URL}', 'looks like a variable'), ('127.0.0.1', 'looks like the address'):
            self.assertEqual(self.written(status=1, SHOP_DATABASE=name), [])
            self.assertIn(warning, self.log)
            self.assertEqual(self.written(existing=[name], SHOP_DATABASE=name), [name])
            self.assertIn(f'"{name}" {warning}', self.log)

    def test_the_log_names_the_file(self):
        self.written(SHOP_DATABASE='data.db')
        self.assertRegex(self.log, r'orders uses the SQLite file /\S+/data\.db')
        self.assertNotIn('looks like', self.log)

    def test_a_misspelt_key_fails_the_start(self):
        self.assertEqual(self.written('--set', 'shop.databse=sesame.db', status=1), [])
        self.assertIn('shop.databse: did you mean shop.database?', self.log)
        self.assertNotIn('sesame', self.log)

    def test_no_file_is_named_after_a_mistake(self):
        for text in 'null', 'nil', 'false', '[]', '{sqlite, "a.db"}', '"a.db', ' ':
            self.assertEqual(self.written(status=1, SHOP_DATABASE=text), [])
        self.assertEqual(self.written(SHOP_DATABASE='"[a]"'), ['[a]'])

    def test_another_term_is_rejected_and_not_shown(self):
        self.assertEqual(self.written('--set', 'shop.database={sesame}', status=1), [])
        self.assertIn('shop.database must be', self.log)
        self.assertNotIn('sesame', self.log)


runner.main([])
