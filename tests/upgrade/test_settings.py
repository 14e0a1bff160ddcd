#!/usr/bin/env python3
"""test_settings.py BUILD - settings from the command line, files and the environment, as users type and save them."""
import os
import pathlib
import unittest

from release_node import SCRATCH, compiled, main
import os_process

FILE_BYTES_MAX = 16 << 20
STRINGS = (
    ('"a" % one\n "b"', '[97,98]'),
    ('<<"a" "b", "c">>', 'abc'),
    ('"""\n  a\n  """ "b"', '[97,98]'),
    ('"""\n"""', '[]'),
    ('<<"""\n a\n """>>', 'a'),
    ('~"""  \n  a\\n\n\n   "b"\n  """', 'a\\n\n\n "b"'),
    ('~"""\r\n\ta\r\n\r\n\tb\r\n\t"""', 'a\r\n\r\nb'),
    ('~""""\n"""\n""""', '"""'),
    ('~b"""\n a\\tb\n """', 'a\tb'),
    ('~"ü\\t"', 'ü\t'),
    ('~""', ''),
    ('~b"""\n a\\\n """', 'a'),
    *((f'~{opening}a{closing}', 'a') for opening, closing in ('()', '||', "''", '``', '##')),
    ('~b[a\\]]', 'a]'),
    ('~B/a\\/', 'a\\'),
    ('~s{\\t}', '[9]'),
    ('~S<\\t>', '[92,116]'),
)


def saved(text: str, encoding: str = 'utf-8') -> str:
    path = pathlib.Path(SCRATCH.name) / 'a=b.config'
    path.write_bytes(text.encode(encoding))
    return str(path)


class Settings(unittest.TestCase):
    def read(self, *arguments: str, status: int = 0, program: str = 'setting.c', **variables: str) -> bytes:
        done = os_process.run(compiled(program, package='engset'), *arguments, status=None, input=b'', text=False,
                              env={**os.environ, **variables})
        self.assertEqual(done.returncode, status, done.stderr)
        self.stderr = done.stderr
        return done.stderr if status else done.stdout

    def value(self, text: str, status: int = 0) -> bytes:
        return self.read('--config', saved('#{shop => #{name => ' + text + '}}'), status=status)

    def test_a_value_may_follow_an_equals_sign(self) -> None:
        self.assertEqual(self.read('--config=' + saved('#{shop => #{name => 1}}')), b'1')
        self.assertEqual(self.read('--set=shop.name=1', '--set=shop.name=2'), b'2')
        for option in '--set=', '--config=':
            self.assertIn(b'is missing', self.read(option, 'shop.name=1', status=1))

    def test_an_unknown_argument_is_an_error_unless_the_program_has_its_own_main(self) -> None:
        for argument, shown in ('--confg', '--confg'), ('--settle=sesame', '--settle...'), ('shop.config', 'shop.config'), ('x://u:sesame@h', 'x...'):
            self.assertIn(f"unknown argument '{shown}': use --config FILE".encode(), self.read('--set', 'shop.name=1', argument, status=1))
        own = compiled('setting.c', '-DHAS_OWN_MAIN', package='engset')
        self.assertEqual(os_process.run(own, '--confg', '--set', 'shop.name=1', 'file', '--settle=3', input='').stdout, '1')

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

    def test_a_file_without_a_term_is_an_error(self) -> None:
        for text in '', '\n', '\ufeff% #{shop => #{name => 1}}\r\n%':
            self.assertIn(b'a=b.config: the file is empty, or has only comments', self.read('--config', saved(text), status=1))
        for text in '#{}', '[].':
            self.assertEqual(self.read('--config', saved(text)), b'default')
        self.read('--config', saved('%{shop: %{name: 1}}'), status=1)
        self.assertIn(b'a map begins with #{', self.stderr)

    def test_a_text_needs_no_quotes(self) -> None:
        for text in '0.0.0.0:8080', '[::1]:80', '[fe80::1%eth0]:80', '/var/a b', 'a.db', 'x://u:p%40@h/d?a=b', 'Müller', '#ff0000', 'a%20b', '50%', 'a' * 300:
            self.assertEqual(self.read('--set', 'shop.name=' + text), text.encode())

    def test_a_term_keeps_its_meaning(self) -> None:
        for text, term in ('16#ff', b'255'), ('$a', b'97'), ('a.', b'a'), ('"a"', b'[97]'), ('[1] % one', b'[1]'):
            self.assertEqual(self.read('--set', 'shop.name=' + text), term)

    def test_a_malformed_term_is_an_error_that_names_the_setting(self) -> None:
        for text in '[sesame', ' {sesame,}', '\x85[sesame', '#{sesame}', '# {sesame', '"sesame', "'sesame", '<<"sesame">', '[a:b]', '%{a: sesame}', '“sesame”':
            for said in self.read('--set', 'shop.port=' + text, status=1), self.read(status=1, SHOP_PORT=text):
                self.assertIn(b': shop.port: ', said)
                self.assertNotIn(b'sesame', said)

    def test_a_variable_sets_its_key(self) -> None:
        for text, value in ('16#ff', '255'), ('[a]', '[a]'), ('h:80', 'h:80'), ('a%20b', 'a%20b'), ('host.', 'host.'), ('', 'default'):
            self.assertEqual(self.read(SHOP_NAME=text), value.encode())
            if text:
                self.assertEqual(self.read('--set-env', 'shop.name=OTHER', OTHER=text), value.encode())
        for variables in {}, {'OTHER': ''}:
            self.assertIn(b'shop.name: the variable OTHER is not set', self.read('--set-env', 'shop.name=OTHER', status=1, **variables))
        self.assertEqual(self.read('--set', 'shop.name=2', SHOP_NAME='1'), b'2')
        self.assertEqual(self.read(SHOPNAME='1', SHOP_='1', shop_name='1', SHOP_LOG_FILE='/missing'), b'default')
        self.assertIn(b'without $', self.read('--set-env', 'shop.name=$OTHER', status=1))

    def typed(self, *arguments: str, **options) -> str:
        return self.read(*arguments, program='typed_setting.c', **options).decode()

    def test_a_variable_that_is_read_as_a_string_keeps_its_text(self) -> None:
        for text in '483920', '007', '1.10', '%k!', '{Zq', "'tis", '<<a', '{"type": "a"}', '[]', '[65]', '["a"]', '$"', 'a b', 'x.':
            self.assertEqual(self.typed(SHOP_NAME=text), '0 ' + text)
            self.assertEqual(self.typed('--set-env', 'shop.name=OTHER', OTHER=text), '0 ' + text)
            self.assertEqual(self.stderr, b'')
        self.assertEqual(self.typed(SHOP_NAME='Key\n'), '0 Key\n')
        self.assertEqual(self.typed('--set-env', 'shop.name=OTHER', OTHER='Key\n'), '0 Key\n')
        self.assertIn('must be a text', self.typed('--set', 'shop.name=2', status=1, SHOP_NAME='1'))

    def test_a_quoted_variable_loses_its_quotes(self) -> None:
        for text in '"007"', ' "007" ', "'007'", '<<"007">>':
            self.assertEqual(self.typed(SHOP_NAME=text), '0 007')

    def test_the_default_tells_whether_a_malformed_variable_is_an_error(self) -> None:
        self.assertIn('SHOP_PEERS: shop.peers: error', self.typed(status=1, SHOP_PEERS='[a, b'))
        self.assertIn('shop.ports: error', self.typed(status=1, SHOP_PORTS='[80'))
        self.assertNotIn('sesame', self.typed(status=1, SHOP_DEBUG='[sesame'))
        self.typed(SHOP_OWNER='[a', SHOP_OTHER='[a')
        self.assertEqual(self.stderr.count(b'is not a term'), 2)
        self.assertEqual(self.read(SHOP_NAME='[sesame'), b'[sesame')
        self.assertIn(b'shop.name: the value is not a term', self.stderr)
        self.assertNotIn(b'sesame', self.stderr)

    def test_a_switch_has_the_usual_spellings(self) -> None:
        for value, texts in ('1', ('true', '1', 'TRUE', 'Yes', 'on ', 'True\r')), ('0', ('false', '0', 'False', 'no', 'OFF')):
            for text in texts:
                self.assertEqual(self.typed(SHOP_DEBUG=text), value + ' default')
        for text in '2', 'TRUER', 'o':
            self.assertIn('must be true or false', self.typed(status=1, SHOP_DEBUG=text))

    def test_a_carriage_return_is_dropped_or_reported(self) -> None:
        for text, value in ('007\r', '007'), ('plum\r', 'plum'), ('\r', 'default'), ('Plum\r', 'Plum\r'):
            self.assertEqual(self.typed(SHOP_NAME=text), '0 ' + value)
            self.assertEqual(b'ends in a carriage return' in self.stderr, value.endswith('\r'))

    def test_a_line_feed_or_a_blank_after_a_variable_stays_and_gets_a_warning(self) -> None:
        for end, name in ('\n', 'line feed'), ('\r\n', 'line feed'), (' ', 'blank'), ('\t', 'blank'), ('\u00a0', 'blank'):
            self.assertEqual(self.read(SHOP_NAME='Sesame' + end), f'Sesame{end}'.encode())
            self.assertEqual(self.stderr.count(f'shop.name: the value ends in a {name}'.encode()), 1, self.stderr)
            self.assertNotIn(b'Sesame', self.stderr)
        self.read(SHOP_NAME='Ses ame\nà')
        self.assertNotIn(b'ends in', self.stderr)

    def test_the_variables_of_kubernetes_set_nothing(self) -> None:
        pod = {'KUBERNETES_SERVICE_HOST': '127.0.0.1', 'SHOP_SERVICE_HOST': '127.0.0.1'}
        self.read(SHOP_PORT='[tcp://127.0.0.1:80', SHOP_PORT_80_TCP='[', SHOP_SERVICE_PORT='[', **pod)
        self.assertIn(b'shop.port', self.read(status=1, SHOP_PORT='[', **pod))

    def test_a_secret_is_text_and_never_a_term(self) -> None:
        for text, secret in ('007\n', '007'), ('\ufeff[a%\r\n', '[a%'), (' "ü" ', ' "ü" '), ('a\nb\n\n', 'a\nb'):
            self.assertEqual(self.read('--set-secret', 'shop.name=' + saved(text)), secret.encode())
            self.assertEqual(self.read(SHOP_NAME_FILE=saved(text)), secret.encode())

    def test_a_blank_after_a_secret_stays_and_gets_a_warning(self) -> None:
        for secret, warnings in ('sesame ', 1), ('sesame\t', 1), ('sesame\u00a0', 1), ('ses ame', 0), ('sesameà', 0):
            self.assertEqual(self.read(SHOP_NAME_FILE=saved(secret + '\r\n')), secret.encode())
            self.assertEqual(self.stderr.count(b'has whitespace after the secret'), warnings, secret)
            self.assertNotIn(b'sesame', self.stderr)

    def test_a_wrong_secret_is_refused(self) -> None:
        for text, encoding, cause in (('sesame', 'utf-16', b'UTF-16'), ('sesame', 'utf-16-be', b'UTF-16'), ('東京', 'utf-16', b'UTF-16'),
                                      ('ses\0ame', 'utf-8', b'no text'), ('\r\n', 'utf-8', b'is empty')):
            self.assertRegex(self.read('--set-secret', 'shop.name=' + saved(text, encoding), status=1), b'shop.name: .*' + cause)
        self.assertIn(b'SHOP_NAME_FILE: shop.name: /missing cannot be read', self.read(status=1, SHOP_NAME_FILE='/missing'))
        self.assertIn(b'SHOP_NAME sets it too', self.read(status=1, SHOP_NAME_FILE=saved('a'), SHOP_NAME='b'))

    def test_a_sys_config_is_read(self) -> None:
        self.assertEqual(self.read('--config', saved('[{kernel, [{a, 1}]},\n {shop, []}, {shop, [{name, 81}]}].\n')), b'81')
        self.assertIn(b'has no application kernel', self.stderr)
        for text, cause in (('[{shop, [{name, 1}, {a, 1}, {name, 2}]}]', b'shop.name: it is set twice'), ('["more.config"]', b'a=b.config: "more.config" cannot be included'),
                            ('[{shop, [name]}]', b'expected {Application, [{Key, Value}]}'), ('[{shop, []} | 1]', b'sys.config'),
                            ('[{shop, [{"name", 1}]}]', b'found "name"'), ('#{shop => #{"name" => 1}}', b'found "name"')):
            self.assertIn(cause, self.read('--config', saved(text), status=1))

    def test_a_sys_config_includes_files_in_their_order(self) -> None:
        base = pathlib.Path(SCRATCH.name) / 'base.config'
        base.write_text('[{shop, [{name, 1}]}].')
        for name in 'base', 'base.config', base:
            self.assertEqual(self.read('--config', saved(f'[{{shop, [{{name, 2}}]}}, "{name}"].')), b'1')
        self.assertEqual(self.read('--config', saved('["base", {shop, [{name, 2}]}].')), b'2')
        self.assertIn(b'a=b.config: expected', self.read('--config', saved('["base", 1].'), status=1))
        base.write_text('["base"].')
        self.assertIn(b'base.config: "base" cannot be included', self.read('--config', saved('["base"].'), status=1))

    def test_an_included_file_is_looked_for_in_the_working_directory_last(self) -> None:
        beside, current = pathlib.Path(SCRATCH.name, 'near.config'), pathlib.Path(SCRATCH.name, 'current')
        current.mkdir()
        (current / 'near.config').write_text('[{shop, [{name, 1}]}].')
        command = compiled('setting.c', package='engset'), '--config', saved('["near"].')
        self.assertEqual(os_process.run(*command, cwd=current).stdout, '1')
        beside.write_text('[{shop, [{name, 2}]}].')
        self.assertEqual(os_process.run(*command, cwd=current).stdout, '2')
        self.assertNotIn(b'sesame', self.read('--config', saved('["postgresql://u:sesame@h/d"].'), status=1))

    def test_a_file_has_the_strings_of_otp_27(self) -> None:
        for text, expected in STRINGS:
            self.assertEqual(self.value(text), expected.encode(), text)
        for text, cause in (('"""a"""', b'a new line'), ('"""\na"""', b'to end this string'), ('"""\n a\n  """', b'line 2, column 1: expected the indent'),
                            ('"a""b"', b'a blank between'), ('~x"a"', b'expected ~, ~b'), ('~(a', b'the end of a sigil'), ('~"a" "b"', b"expected ','")):
            self.assertIn(cause, self.value(text, status=1))

    def test_a_path_on_the_command_line_is_no_sigil(self) -> None:
        self.assertEqual(self.read('--set', 'shop.name=~/data/'), b'~/data/')
        self.assertEqual(self.read(SHOP_NAME='~/data/'), b'~/data/')

    def test_a_placeholder_is_reported(self) -> None:
        self.assertEqual(self.value('\n<<"sesame${TOKEN}">>'), b'sesame${TOKEN}')
        self.assertIn(b'line 2: ${...} is not expanded', self.stderr)
        self.assertNotIn(b'sesame', self.stderr)
        self.assertIn(b'is not expanded', self.value('${PORT}', status=1))
        self.assertEqual(self.value('[${] % "${TOKEN}"\n'), b'[123]')
        self.assertEqual(self.stderr, b'')

    def test_a_misspelt_key_gets_a_warning(self) -> None:
        for key, meant in ('nme', 'name'), ('naem', 'name'), ('names', 'name'), ('nane', 'name'), ('Name', 'name'), ('wait', 'wait_ms'):
            self.read('--set', f'shop.{key}=1')
            self.assertIn(f'shop.{key} has no default: did you mean shop.{meant}?'.encode(), self.stderr)
        self.read('--config', saved('#{shop => #{nme => 1}}'), SHOP_NAEM='1')
        self.assertEqual(self.stderr.count(b'did you mean'), 2)
        self.read('--set', 'shop.name2=1', '--set', 'shop.listen=1', '--set', 'shop.name=1')
        self.assertEqual(self.stderr, b'')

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
