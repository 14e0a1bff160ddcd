"""test_tools.py BUILD - the log, the journal and the command name the right place, and keep users' text harmless."""
import json
import os
import pathlib
import re
import resource
import socket
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path += [str(HERE.parent / 'upgrade'), str(HERE.parent / 'observe')]
from release_node import ENGSET, compiled
from support import PATIENCE_S, Node, soon
import os_process
import runner

SOURCE = HERE / 'fixtures/shop.c'
AWKWARD = 'x\nforged\x1b[2J\u202e\u200f漢'
UNSAFE = '[\0-\t\v-\x1f\x7f-\x9f\u202e\u200f]|\n *forged'


def shop(build_id='0xabcdef01'):
    return compiled(str(SOURCE), '-O2', '-g', f'-Wl,--build-id={build_id}', package='engset')


def line_of(mark):
    return SOURCE.read_text().split(f'/* at: {mark} */')[0].count('\n') + 1


def journal_fields(datagram):
    fields = {}
    while datagram:
        start = re.match(rb'(?s)(\w+)(?:=|\n(.{8}))', datagram)
        end = start.end() + int.from_bytes(start[2], 'little') if start[2] else datagram.index(b'\n')
        fields[start[1].decode()] = datagram[start.end():end].decode()
        datagram = datagram[end + 1:]
    return fields


class Case(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.env = {**os.environ, 'LC_ALL': 'C.UTF-8', 'ES_REPORTS': '1', 'ES_DEBUG_FILES': str(self.home / 'debug')}

    def start(self, program, text='text', **env):
        self.node = self.enterContext(Node(program, text, env={**self.env, **env}))

    def execute(self, *command, status=None, **options):
        return os_process.run(*command, status=status, cwd=self.home, env=self.env, encoding='utf-8', **options)

    def engset(self, subcommand, *arguments):
        return self.execute(ENGSET, subcommand, str(self.node.pid), *arguments)

    def location(self):
        return self.node.query('crashes')['crashes'][0]['location']

    def chatter(self):
        return self.node.query('processes', filter='chatter_main')['processes'][0]


class Crashes(Case):
    def test_an_optimized_program_is_blamed_for_its_own_crash(self):
        self.start(shop())
        self.assertRegex(self.location()['file'], r'shop\.c$')
        self.assertEqual(self.location()['line'], line_of('buy'))

    def test_a_report_has_the_messages_that_came_during_the_work(self):
        self.start(shop())
        soon(lambda: 'decision' in self.node.log())
        self.assertRegex(self.node.log(), r'\([45] waiting\)\n  waiting +{hello,0}, {hello,1}, {hello,2}, \.\.\.\n')


class Stripped(Case):
    def strip(self, program, path, *options, is_linked=True):
        (self.home / path).parent.mkdir(parents=True, exist_ok=True)
        self.execute('objcopy', '--only-keep-debug', *options, program, path, status=0)
        self.execute('objcopy', '--strip-all', *[f'--add-gnu-debuglink={path}'] * is_linked, program, 'bare', status=0)

    def place(self):
        with Node(self.home / 'bare', 'text', env=self.env) as self.node:
            found = self.location()
            return (found['function'] or '').partition('.')[0], found['line']

    def test_each_tool_gives_module_and_offset(self):
        self.strip(shop(), 'elsewhere', is_linked=False)
        self.start(self.home / 'bare', '', SPIN='1')
        found = self.location()
        self.assertEqual((found['module'], found['function']), ('bare', None))
        self.assertIn(f'shop.c:{line_of("buy")}', self.execute('addr2line', '-e', shop(), hex(found['offset'])).stdout)
        for words in ['ps'], ['crashes'], ['inspect', 'shop'], ['trace', '--max', '5'], ['profile', '--for', '200ms'], ['doctor']:
            with self.subTest(words):
                soon(lambda words=words: 'bare+0x' in self.engset(*words).stdout)

    def test_a_debug_link_is_followed(self):
        for folder in '.', '.debug', f'debug{self.home}':
            self.strip(shop(), f'{folder}/shop.debug')
            self.assertEqual(self.place(), ('shop_call', line_of('buy')), folder)
            (self.home / folder / 'shop.debug').unlink()

    def test_a_compressed_debug_file_is_found_by_build_id(self):
        self.strip(shop(), 'debug/.build-id/ab/cdef01.debug', '--compress-debug-sections=zlib', is_linked=False)
        self.assertEqual(self.place(), ('shop_call', line_of('buy')))

    def test_the_debug_file_of_another_build_is_ignored(self):
        for program, other in (shop(), shop('none')), (shop('none'), shop()):
            self.strip(program, 'shop.debug')
            self.assertEqual(self.place(), ('shop_call', line_of('buy')))
            self.execute('objcopy', '--only-keep-debug', other, 'shop.debug', status=0)
            self.assertEqual(self.place(), ('', None))


class Journal(Case):
    def events(self, text):
        journal = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        journal.bind(str(self.home / 'journal'))
        journal.settimeout(PATIENCE_S)
        self.start(shop(), text, JOURNAL=journal.getsockname())
        while True:
            yield journal_fields(journal.recv(1 << 16))

    def logged(self, text):
        return next(event for event in self.events(text) if 'ENGSET_TEXT' in event)

    def test_controls_and_bad_bytes_are_escaped(self):
        event = self.logged(AWKWARD.encode() + b'\xff')
        self.assertEqual(event['MESSAGE'], r'x\nforged\u001b[2J\u202e\u200f漢\ufffd')
        self.assertEqual(event['ENGSET_TEXT'], event['MESSAGE'].replace(r'\n', '\n'))

    def test_long_text_is_cut_between_characters(self):
        event = self.logged('漢' * 1000)
        self.assertEqual((event['MESSAGE'], event['ENGSET_TEXT']), ('漢' * 682, '漢' * 682))

    def test_text_that_outgrows_a_datagram_by_its_escapes_is_cut(self):
        self.assertRegex(self.logged('\x1b' * 3000)['ENGSET_TEXT'], r'^(\\u001b)+$')

    def test_a_crash_has_its_line_in_the_message_and_its_process_in_fields(self):
        event = next(event for event in self.events('text') if event.get('ENGSET_CODE') == 'E0101')
        self.assertRegex(event['MESSAGE'], rf'(?s)^process shop .*shop\.c:{line_of("work")}\).*\n  decision: ')
        self.assertEqual((event['ENGSET_NAME'], event['ENGSET_USER']), ('shop', 'ann'))


class Text(Case):
    def test_no_tool_prints_an_unsafe_character(self):
        self.start(shop(), AWKWARD, SPIN='1', ES_LOG_LEVEL='debug')  # only then has a report the text of its message
        for words in ['ps'], ['inspect', self.chatter()['pid']], ['trace', '--max', '5'], ['crashes', '1'], ['doctor']:
            with self.subTest(words):
                soon(lambda words=words: self.has_escaped(self.engset(*words).stdout))
        soon(lambda: 'decision' in self.node.log())
        self.assertTrue(self.has_escaped(self.node.log()))

    def has_escaped(self, output):
        self.assertNotRegex(output, UNSAFE)
        return r'x\nforged' in output

    def test_a_trace_is_ascii_in_the_locale_c_and_its_files_stay_valid(self):
        self.start(shop(), AWKWARD)
        self.env['LC_ALL'] = 'C'
        self.assertIn(r'\x1b[2J\u202e\u200f\u6f22', self.engset('trace', '--max', '5').stdout)
        events = json.loads(self.engset('trace', '--max', '5', '--format', 'perfetto').stdout)['traceEvents']
        self.assertIn(r'\u202e\u200f漢', ''.join(event['args'].get('name', '') for event in events))

    def test_a_label_is_cut_between_characters_and_a_name_not_at_a_zero(self):
        self.start(shop(), '漢' * 20)
        self.assertEqual(self.chatter()['label'], '漢' * 10)
        self.assertIn('a\ufffdb', self.engset('ps').stdout)

    def test_a_chart_that_mermaid_refuses_has_a_warning(self):
        self.start(shop())
        for events, is_large in ('10', False), ('1000', True):
            trace = self.engset('trace', '--for', '1m', '--max', events, '--format', 'mermaid')
            self.assertEqual((len(trace.stdout) > 50000, 'Mermaid' in trace.stderr), (is_large, is_large))

    def test_an_error_about_settings_has_no_unsafe_character(self):
        (self.home / 'config').write_text(r"#{'x\nforged\e[2J' => #{k => 1}}")
        program = compiled(str(HERE / 'fixtures/configured.c'), package='engset')
        self.assertTrue(self.has_escaped(self.execute(program, '--config', 'config').stderr))

    def test_an_error_about_a_contract_has_no_unsafe_character(self):
        (self.home / 'c.contract').write_bytes('import "a\x1b\u202e\x9bz";\ninterface c { call r(); }'.encode())
        errors = self.execute(ENGSET, 'contract', 'c.contract').stderr
        self.assertIn('a???z', errors)
        self.assertNotRegex(errors, UNSAFE)


class Memory(Case):
    def contract(self, limit_mib, *options):
        return self.execute(ENGSET, 'contract', *options, 'c.contract',
                            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (limit_mib << 20,) * 2))

    def test_a_contract_that_outgrows_the_memory_leaves_no_file(self):
        chain = ''.join(f'interface c{i + 1} extends c{i} {{ call r{i + 1}(); }}\n' for i in range(199))
        (self.home / 'c.contract').write_text('interface c0 { call r0(); }\n' + chain)
        # Less than 4 MiB are left for c.h, which has 10 MB.
        limit = next(size for size in range(4, 400, 4) if self.contract(size, '--check').returncode == 0)
        result = self.contract(limit)
        self.assertEqual((result.returncode, result.stderr), (1, 'error: no memory\n'))
        self.assertEqual(os.listdir(self.home), ['c.contract'])

    def test_no_source_uses_the_stream_that_loses_bytes(self):
        sources = (HERE.parent.parent / 'src').rglob('*.c')
        self.assertEqual([path for path in sources if b'= open_memstream(' in path.read_bytes()], [])


if __name__ == '__main__':
    runner.main(sys.argv[2:])
