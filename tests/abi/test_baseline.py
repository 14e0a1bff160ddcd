"""test_baseline.py BUILD - a program that was compiled with the headers of the baseline runs with today's libraries."""
import ctypes
import pathlib
import re
import shutil
import sys
import tempfile
import unittest

import interface

sys.path.append(str(interface.ROOT / 'tests/support'))
import runner

BUILD = pathlib.Path(sys.argv[1])
HEADERS = interface.ROOT / 'include'

# The structs without reserved bytes: CONTRIBUTING.md.
VALUES = '''es_address es_answer es_args es_atom es_bin es_child es_event es_event_which es_literal es_mutex es_name es_pid es_port
    es_queue es_ref es_request es_response es_shared_bin es_started es_step es_task es_term esi_argument esi_bind_type esi_cell
    esi_wanted'''
ROWS = '''es_child_limit es_contract_field es_contract_level es_contract_message es_contract_place es_contract_state es_contract_step
    es_contract_type es_fetch_header es_http_route es_phase es_struct_descriptor esi_application_link esi_conversion esi_enumerators esi_guard esi_listener_tls
    esi_struct_entry'''
ARGUMENTS = 'es_interface_request es_log_field esi_binding esi_cleanup esi_defer esi_ends esi_ends_field esi_old_values esi_piece esi_segment'

# Header, pattern, replacement, and what the report then says.
BREAKS = [
    ('pool', r'int size;(.*?)int most;', r'int most;\1int size;', r"'int most' offset changed"),
    ('code', 'old_bytes, new_bytes;', 'new_bytes, old_bytes;', r"'uint32_t old_bytes' offset changed"),  # no function takes it
    ('spawn', 'bool link;', 'bool link; bool in_padding;', 'in_padding'),
    ('task', r'bool is_unlinked;(.*?RESERVED\()', r'bool before_last; bool is_unlinked;\1-1 + ', 'before_last'),
    ('process', 'ESI_RESERVED', 'int64_t added; ESI_RESERVED', r'sizeof\(struct es_info\)'),
    ('tls', 'int es_tls_fd', 'int64_t es_tls_fd', 'es_tls_fd'),
    ('store', 'es_store es_sqlite_store', 'es_store es_renamed', 'es_sqlite_store'),
    ('atoms', r'm\(ok\), m\(error\)', 'm(error), m(ok)', 'ESI_AM_ok'),
    ('supervisor', r'ES_NO_RESTARTS +\(-1\)', 'ES_NO_RESTARTS (-2)', 'ES_NO_RESTARTS'),
]


class Baseline(unittest.TestCase):
    def copy_headers(self):
        folder = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, folder)
        return shutil.copytree(HEADERS, pathlib.Path(folder, 'include'))

    def edit(self, headers, name, pattern, replacement):
        header = headers / f'engset/{name}.h'
        text, count = re.subn(pattern, replacement, header.read_text(), count=1, flags=re.S)
        self.assertEqual(count, 1, pattern)
        header.write_text(text)

    def expect_none(self, report):
        if report:
            self.fail(f'see "Add a field" in CONTRIBUTING.md\n{report}')

    def test_the_headers_keep_to_the_baseline(self):
        self.expect_none(interface.differences(HEADERS))

    @unittest.skipUnless((BUILD / 'src/libengset-guarded.so').exists(), 'this build has no guarded library')
    def test_the_guarded_library_keeps_its_symbols(self):
        baseline = set((interface.BASELINE / 'guarded.txt').read_text().split())
        self.assertEqual(baseline - set(interface.guarded_symbols(BUILD)), set())

    @unittest.skipUnless((BUILD / 'src/libengset-guarded.so').exists(), 'this build has no guarded library')
    def test_the_guarded_library_replaces_few_functions_of_libc(self):
        libc = ctypes.CDLL('libc.so.6')
        replaced = [symbol for symbol in interface.guarded_symbols(BUILD) if hasattr(libc, symbol.partition('@')[0])]
        self.assertIn('malloc', replaced)
        self.assertLessEqual(len(replaced), 30, replaced)

    def test_each_struct_ends_with_reserved_bytes_or_is_listed(self):
        structs = interface.structs(interface.read(HEADERS)[0])
        growing = {name for name, members in structs.items() if members[-1].startswith(interface.RESERVED)}
        self.assertEqual(set(structs) - growing, set(f'{VALUES} {ROWS} {ARGUMENTS}'.split()))
        no_padding = 'offsetof(struct {0}, esi_reserved) + sizeof((struct {0} *)0)->esi_reserved == sizeof(struct {0})'
        self.expect_none(interface.false_conditions(HEADERS, map(no_padding.format, growing)))

    def test_the_constants_of_the_next_baseline_can_be_computed(self):
        today = interface.values(HEADERS, interface.read(HEADERS)[1])
        baseline = (interface.BASELINE / 'constants.txt').read_text()
        self.assertEqual(set(baseline.splitlines()) - set(today.splitlines()), set())

    def test_additions_pass(self):
        headers = self.copy_headers()
        interface.add_fields(headers)
        self.edit(headers, 'base', '} es_err;', 'ES_EADDED = -999 } es_err; struct es_added { int a; }; ES_API void es_add(void);')
        self.expect_none(interface.differences(headers))

    def test_a_moved_field_and_other_breaks_are_reported(self):
        headers = self.copy_headers()
        for name, pattern, replacement, _ in BREAKS:
            self.edit(headers, name, pattern, replacement)
        report = interface.differences(headers)
        for *_, expected in BREAKS:
            self.assertRegex(report, expected)


if __name__ == '__main__':
    runner.need('abidiff')
    runner.main([])
