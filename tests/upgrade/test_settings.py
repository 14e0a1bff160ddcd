#!/usr/bin/env python3
"""test_settings.py BUILD - --set and --config, as users type and save them."""
import pathlib
import unittest

from release_node import SCRATCH, compiled, main
import os_process

FILE_BYTES_MAX = 16 << 20


def saved(text: str) -> str:
    path = pathlib.Path(SCRATCH.name) / 'a=b.config'
    path.write_bytes(text.encode())
    return str(path)


class Settings(unittest.TestCase):
    def read(self, *arguments: str, status: int = 0) -> bytes:
        done = os_process.run(compiled('setting.c', package='engset'), *arguments, status=None, input=b'', text=False)
        self.assertEqual(done.returncode, status, done.stderr)
        self.stderr = done.stderr
        return done.stderr if status else done.stdout

    def value(self, text: str, status: int = 0) -> bytes:
        return self.read('--config', saved('#{shop => #{name => ' + text + '}}'), status=status)

    def test_a_value_may_follow_an_equals_sign(self) -> None:
        self.assertEqual(self.read('--config=' + saved('#{shop => #{name => 1}}')), b'1')
        self.assertEqual(self.read('--set=shop.name=1', '--set=shop.name=2', '--settle=3', '--configure'), b'2')
        for option in '--set=', '--config=':
            self.assertIn(b'is missing', self.read(option, 'shop.name=1', status=1))

    def test_names_may_have_blanks_and_quotes_around_them(self) -> None:
        for text in 'shop.name = 1', ' shop . name\t=1 ', "'shop'.'name'=1", 'shop.name\u00a0=\u00a01':
            self.assertEqual(self.read('--set', text), b'1', text)

    def test_a_wrong_setting_is_refused_with_the_cause(self) -> None:
        for text, cause in (('shop. =1', b'NAME.KEY=TERM'), ('name=1.5', b'NAME.KEY=TERM'), ('shop.name=', b'expected a term'),
                            (f'shop.{"k" * 256}=1', b'255 characters')):
            self.assertIn(cause, self.read('--set', text, status=1))

    def test_text_in_a_binary_is_utf8_and_an_escape_is_a_byte(self) -> None:
        for text, expected in (('<<"Müller">>', 'Müller'.encode()), ('<<"東京">>', '東京'.encode()), (r'<<"ü\xfc"/utf8>>', 'üü'.encode()),
                               (r'<<"\xfcü\377", 252, "\"">>', b'\xfc\xc3\xbc\xff\xfc"'), ('{<<"a">>, "東"}', b'{<<"a">>,[26481]}')):
            self.assertEqual((self.value(text), self.read('--set', 'shop.name=' + text)), (expected, expected))

    def test_a_file_may_have_no_settings(self) -> None:
        for text in '', '\n', '\ufeff% #{shop => #{name => 1}}\r\n%':
            self.assertEqual(self.read('--config', saved(text)), b'default')
            self.assertEqual(b'the file is empty' in self.stderr, not text)

    def test_a_carriage_return_ends_a_comment(self) -> None:
        self.assertEqual(self.read('--config', saved('% the shop\r#{shop => #{name => 1}}\r')), b'1')

    def test_an_empty_pipe_is_refused(self) -> None:
        self.assertIn(b'the pipe is empty', self.read('--config', '/dev/stdin', status=1))

    def test_an_integer_has_a_limit(self) -> None:
        self.assertEqual(self.value(f'<<16#{"a1" * 5000}:40000>>'), b'\xa1' * 5000)
        self.assertEqual(self.value(f'<<{7 ** 4000:_}:16000>>'), (7 ** 4000).to_bytes(2000, 'big'))
        for digits in 10_001, 3_000_000:
            self.assertIn(b'column 21: an integer of more than 10000 digits', self.value('9' * digits, status=1))

    def test_a_file_has_a_limit(self) -> None:
        self.assertEqual(self.read('--config', saved('#{shop => #{name => 1}}'.rjust(FILE_BYTES_MAX))), b'1')
        self.assertIn(b'more than 16 MiB', self.read('--config', saved('#{}'.rjust(FILE_BYTES_MAX + 1)), status=1))

    def test_the_binaries_of_a_short_file_have_a_limit(self) -> None:
        self.assertIn(b'more than 16 MiB', self.value('[' + '<<0:16777216>>,' * 8 + '<<0>>]', status=1))

    def test_a_file_may_have_very_many_keys(self) -> None:
        """Quadratic work would take many minutes."""
        self.assertEqual(self.value('1' + ''.join(f', k{i} => {i}' for i in range(300_000))), b'1')


if __name__ == '__main__':
    main()
