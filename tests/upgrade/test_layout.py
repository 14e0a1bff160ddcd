#!/usr/bin/env python3
"""test_layout.py BUILD - an upgrade converts a state, keeps it, or is refused; and it says what stays old."""
import re
import shutil

from release_node import BUILD, Node, main

SWAPPED = '-DNUMBERS=int64_t limit, balance'
AS_PUT = 'Ada 120 of 5000 blocked 0'
CONVERTED = 'Ada 1200 of 5000 blocked 0'


class Account(Node):
    def version(self, name, *flags):
        self.build(name, 'account.c', *flags)

    def begin(self, name='1', *flags):
        self.version(name, *flags)
        self.start(version=name)
        self.assertEqual(self.ask('account', 'put'), AS_PUT)

    def upgrades(self, name, shown, *options):
        printed = self.engset('upgrade', 'app', name, *options)
        self.assertEqual(self.ask('account', 'get'), shown)
        return printed

    def rolls_back(self, shown=AS_PUT):
        self.engset('rollback', 'app')
        self.assertEqual(self.ask('account', 'get'), shown)

    def refuses(self, name, cause):
        self.assertIn(cause, self.engset('upgrade', 'app', name, status=1))
        self.assertEqual(self.ask('account', 'get'), AS_PUT)
        self.engset('purge', 'app')

    def falls_back(self):
        self.soon(lambda: 'runs again' in self.log() or not self.ask('outer', 'leave'))


class Layouts(Account):
    def test_a_harmful_change_is_refused_with_the_name_of_the_member(self):
        self.begin()
        for flag, cause in ((SWAPPED, 'balance moves from offset 0 to 8'),
                            ('-DNUMBERS=double balance; int64_t limit', 'balance changes from long int to double'),
                            ('-DSTANDINGS=NEW, OPEN, BLOCKED', 'standing has BLOCKED, which changes from 1 to 2'),
                            ('-DOWNER=int id; char name[16]', 'owner->name moves from offset 0 to 4'),
                            ('-DTOTALS=int owed, paid', 'totals: paid moves from offset 0 to 4')):
            self.version('2', flag)
            self.refuses('2', cause)

    def test_an_appended_enumerator_has_a_way_back_and_a_new_name_is_a_warning(self):
        self.begin()
        self.version('2', '-DSTANDINGS=OPEN, BLOCKED, CLOSED', '-Dhook=callback')
        self.assertIn('warning: the state of account_server: hook is renamed to callback', self.upgrades('2', AS_PUT))
        self.rolls_back()

    def test_a_type_that_another_file_defines_is_compared(self):
        def hidden(members):
            (self.home / members).mkdir()
            (self.home / members / 'hidden.c').write_text(f'struct hidden {{ int {members}; }} one_hidden;\n')
            return str(self.home / members / 'hidden.c')
        self.begin('1', hidden('a,b'))
        self.version('2', hidden('b,a'))
        self.refuses('2', 'hidden->a moves')
        self.version('2')
        self.assertRegex(self.upgrades('2', AS_PUT), 'warning: .*hidden, which is incomplete in one version')

    def test_the_flags_of_the_compiler_are_no_change(self):
        bits = '-DNUMBERS=int balance : 9; int limit : 15'
        self.begin('1', bits)
        for flags in (('-O2', '-flto', '-Wl,--gc-sections'), ('-gdwarf-2', '-gz', '-funsigned-char'), ('-gdwarf-4', '-fdebug-types-section')):
            self.version('2', bits, *flags)
            self.assertNotRegex(self.upgrades('2', AS_PUT, '--dry-run'), 'no debug information|warning')
            self.engset('purge', 'app')

    def test_without_debug_information_a_state_is_listed_as_not_checked(self):
        self.begin()
        self.version('2', '-s')
        self.assertIn('not checked: the state of account_server: it has no debug information in version 2', self.upgrades('2', AS_PUT, '--unchecked'))
        self.version('3')
        self.assertIn('no debug information in version 2', self.upgrades('3', AS_PUT, '--unchecked'))

    def test_a_checker_that_fails_refuses_the_upgrade_and_one_that_is_missing_is_named(self):
        (self.home / 'lib/engset').mkdir(parents=True)
        for library in (BUILD / 'src').glob('libengset.so.?'):
            shutil.copy(library, self.home / 'lib')
        self.env['LD_LIBRARY_PATH'] = str(self.home / 'lib')
        self.begin()
        self.version('2')
        self.refuses('2', 'cannot be compared: engset-types is missing')
        self.assertIn('not checked: the members of the states: engset-types is missing', self.upgrades('2', AS_PUT, '--dry-run', '--unchecked'))
        (self.home / 'lib/engset/engset-types').symlink_to(shutil.which('false'))
        self.refuses('2', 'engset-types has ended with status 1')
        self.assertIn('not checked: the types of 1 and 2 cannot be compared', self.upgrades('2', AS_PUT, '--unchecked'))

    def test_unchecked_overrides_the_check_also_for_each_way_back(self):
        self.begin()
        self.version('2', SWAPPED)
        self.assertIn('warning: the state of account_server: balance moves', self.upgrades('2', 'Ada 5000 of 120 blocked 0', '--unchecked'))
        self.rolls_back()
        self.engset('upgrade', 'app', '2', '--again', '--unchecked')
        self.falls_back()
        self.assertEqual(self.ask('account', 'get'), AS_PUT)

    def test_a_fall_back_after_a_restart_starts_a_process_again_whose_state_does_not_fit(self):
        self.begin()
        self.version('2', SWAPPED)
        self.upgrade_by_restart('app', '2')
        self.assertEqual(self.ask('account', 'put'), AS_PUT)
        self.assertIn('balance moves', self.engset('rollback', 'app', status=1))
        self.falls_back()
        self.soon(lambda: self.ask('account', 'get') == 'empty')

    def test_a_conversion_with_a_wrong_copy_of_the_old_type_is_refused(self):
        self.begin()
        self.version('2', '-DFROM="1"', '-DOWNER=int id; char name[16]')
        self.refuses('2', 'expects another type than version 1 has (owner->name moves')
        self.version('2', '-DFROM="1"', '-Dlimit=ceiling', '-DOLD_NUMBERS=int64_t balance; double limit')
        self.refuses('2', 'limit changes from long int to double')

    def test_a_conversion_that_frees_old_memory_can_be_undone(self):
        self.begin()
        for name, flags in enumerate((['-DFREES'], ['-DREALLOCATES'], ['-DFREES', '-fno-plt', '-Wl,-z,relro,-z,now']), 2):
            self.version(name, SWAPPED, '-DFROM="1"', *flags)
            self.upgrades(str(name), AS_PUT, '--dry-run')
            self.upgrades(str(name), CONVERTED)
            self.rolls_back()

    def test_persistent_memory_keeps_the_type_of_a_version_that_was_rolled_back(self):
        self.begin('1', '-DNO_TOTALS')
        self.version('2')
        self.upgrades('2', AS_PUT)
        self.ask('account', 'leave')
        self.rolls_back()
        self.engset('purge', 'app', '--kill')
        self.version('3', '-DTOTALS=int owed, paid')
        self.refuses('3', 'has left the persistent memory totals with another type')
        self.version('3')
        self.assertNotIn('totals', self.upgrades('3', AS_PUT))


class Fields(Account):
    def test_the_line_is_suggested_only_where_it_works(self):
        self.begin()
        for name, flag, works in (('2', SWAPPED, True), ('3', '-DSTANDINGS=NEW, OPEN, BLOCKED', False)):
            self.version(name, flag)
            self.assertEqual('ES_CONVERT_FIELDS' in self.engset('upgrade', 'app', name, status=1), works)

    def test_the_head_of_a_doubly_linked_list_is_not_moved(self):
        flags = ('-DOWNER=char name[16]; LIST_ENTRY(owner) link', '-DNUMBERS=int64_t balance, limit; LIST_HEAD(, owner) owners')
        self.begin('1', *flags)
        self.version('2', *flags, '-DFIELDS_FROM="1"')
        self.refuses('2', 'le_prev may point into the state')

    def test_a_state_that_points_into_itself_is_not_moved(self):
        self.begin('1', '-DSHOWN=!(self->context = &self->limit)')
        self.version('2', SWAPPED, '-DFIELDS_FROM="1"')
        self.refuses('2', 'its state points into itself')

    def test_the_structs_of_an_array_are_copied_by_their_fields(self):
        self.begin('1', '-DNUMBERS=int balance, limit; struct { int a; } all[2][3]', '-DSHOWN=!(self->all[1][2].a = 9)')
        self.version('2', '-DNUMBERS=int balance, limit; struct { long b; int a; } all[2][3]', '-DSHOWN=self->all[1][2].a', '-DFIELDS_FROM="1"')
        self.upgrades('2', 'Ada 120 of 5000 blocked 9')

    def test_a_line_that_was_left_in_the_source_passes_over_no_function(self):
        self.begin()
        self.version('2', '-DFIELDS_FROM="1"')
        self.version('3', '-DFIELDS_FROM="1"', '-DFROM="2"')
        self.upgrades('3', CONVERTED)
        self.rolls_back()

    def test_one_line_copies_the_fields_in_both_directions_and_new_ones_are_0(self):
        self.begin('1', '-DNUMBERS=int balance : 9; int64_t limit, gone')
        self.assertEqual(self.ask('outer', 'count'), '{1,2}')
        self.version('2', '-DNUMBERS=int64_t fees, limit; int flag : 3, balance : 9', '-DSHOWN=self->fees + self->flag + 7', '-DFIELDS_FROM="1"',
                     '-DWIDER')
        self.assertIn('gone is dropped', self.upgrades('2', 'Ada 120 of 5000 blocked 7', '--accept-loss', 'account_server.gone'))
        self.assertEqual(self.ask('outer', 'count'), '{2,4}')
        self.rolls_back()
        self.assertEqual(self.ask('outer', 'count'), '{3,6}')

    def test_a_field_that_cannot_be_copied_is_named(self):
        self.begin()
        for flag, cause in (('-DNUMBERS=int balance; int64_t limit', 'balance changes from long int to int'),
                            ('-DOWNER=char name[16]; int id', 'owner->id is new'), ('-g0', 'needs -g or .state')):
            self.version('2', flag, '-DFIELDS_FROM="1"')
            self.refuses('2', cause)

    def test_without_debug_information_the_fields_are_those_of_state(self):
        self.begin()
        self.assertEqual(self.ask('outer', 'count'), '{1,2}')
        self.version('2', '-DWIDER', '-g0')
        self.upgrades('2', AS_PUT, '--unchecked')
        self.assertEqual(self.ask('outer', 'count'), '{2,4}')
        self.rolls_back()
        self.assertEqual(self.ask('outer', 'count'), '{3,6}')

    def test_a_function_goes_before_the_line(self):
        self.begin()
        self.version('2', SWAPPED, '-DFIELDS_FROM="1"', '-DFROM="1"')
        self.upgrades('2', CONVERTED)


class Chains(Account):
    def test_a_conversion_runs_whatever_the_order_of_the_names(self):
        names = ('2.0.0-rc1', '2.0.0', 'f3a9c01', '0b77e52', '10', '9')
        self.begin(names[0])
        for zeros, (old, new) in enumerate(zip(names, names[1:]), 1):
            self.version(new, f'-DFROM="{old}"')
            self.upgrades(new, f'Ada {120 * 10 ** zeros} of 5000 blocked 0')
        self.falls_back()
        self.assertEqual(self.ask('account', 'get'), AS_PUT)

    def test_code_change_of_the_version_that_came_later_runs_in_both_directions(self):
        self.begin('f3a9c01', '-DMARKS')
        self.version('0b77e52', '-DMARKS')
        self.upgrades('0b77e52', AS_PUT + ' {<<"0b77e52">>,<<"f3a9c01">>}')
        self.engset('promote', 'app')
        self.rolls_back(AS_PUT + ' {<<"0b77e52">>,{down,<<"f3a9c01">>}}')

    def test_a_conversion_serves_a_version_with_the_type_of_the_one_that_it_names(self):
        self.begin('1.0.1')
        self.version('2', SWAPPED, '-DFROM="1"')
        self.refuses('2', 'by way of another version: version 1')
        self.version('1')
        self.upgrades('2', CONVERTED)
        self.rolls_back()

    def test_a_skipped_version_gives_its_conversion_and_a_stray_copy_of_it_is_passed_over(self):
        self.begin()
        self.version('f3a9c01', SWAPPED, '-DFROM="1"', '-O2', '-flto', '-Wl,--gc-sections')
        self.version('3', SWAPPED)
        shutil.copytree(self.home / 'app/f3a9c01', self.home / 'app/f3a9c01.bak')
        self.upgrades('3', CONVERTED)
        self.rolls_back()

    def test_a_conversion_that_both_versions_have_does_not_run_again(self):
        self.begin('2', '-DFROM="1"')
        self.version('3', '-DFROM="1"')
        self.upgrades('3', AS_PUT)
        self.rolls_back()

    def test_a_correction_of_the_old_version_needs_nothing_of_a_later_one(self):
        self.begin()
        self.version('2', SWAPPED, '-DFROM="1"')
        self.version('1.0.1')
        self.upgrades('1.0.1', AS_PUT)

    def test_a_conversion_that_keeps_the_type_and_names_another_version_is_in_doubt(self):
        self.begin('1.0.1')
        self.version('1')
        for name in ('2', '0.9'):
            self.version(name, '-DFROM="1"')
            self.refuses(name, 'has a conversion for 1, and none for 1.0.1')

    def test_a_skipped_conversion_that_keeps_the_type_is_in_doubt(self):
        self.begin()
        self.version('2', '-DFROM="1"')
        self.version('3')
        self.refuses('3', 'upgrade to 2 and promote it first')
        self.upgrades('2', CONVERTED)
        self.engset('promote', 'app')
        self.upgrades('3', CONVERTED)
        self.rolls_back(CONVERTED)

    def test_the_conversion_of_a_refused_version_raises_no_doubt(self):
        self.begin()
        self.version('2', '-DFROM="1"')
        self.version('3')
        self.upgrades('2', CONVERTED)
        self.rolls_back()
        self.upgrades('3', AS_PUT)


class Notes(Account):
    def test_the_command_and_its_dry_run_list_what_stays_old_and_what_is_not_checked(self):
        self.begin()
        self.ask('account', 'leave')
        self.version('2')
        for options in (('--dry-run',), ()):
            notes = re.findall(r'^  ((?:warning|not checked|stays old|begins anew): .*)',
                               self.upgrades('2', AS_PUT, '--accept-loss', 'account.c', *options), re.M)
            expected = ('not checked: the state of account_server: context is a void', 'not checked: .*incomplete type hidden',
                        'stays old: the state of account_server: hook is a function pointer', 'not checked: the persistent memory untyped',
                        'static variable account.c:requests has changed', r'stays old: waiter <.*> "night shift" \(waits\), like 1 more, still runs version 1')
            self.assertEqual(len(notes), len(expected), notes)
            for note, pattern in zip(notes, expected):
                self.assertRegex(note, pattern)

    def test_a_state_that_moves_and_may_hold_a_handle_of_a_library_gets_a_warning(self):
        self.begin()
        self.version('2', SWAPPED, '-DFIELDS_FROM="1"', '-DWIDER')  # outer_server moves too, and has no pointer
        self.version('3', '-DFROM="1"')
        for name in '2', '3':
            moves = re.findall(r'^  warning: the state of (\w+) moves to a new address, and (\w+) .*callback.*es_alloc\(\) instead$',
                               self.upgrades(name, AS_PUT, '--dry-run'), re.M)
            self.assertEqual(moves, [('account_server', 'context')])

    def test_a_server_with_a_new_c_name_is_named(self):
        self.begin()
        self.version('2', '-DSERVER=ledger_server')
        self.assertRegex(self.upgrades('2', AS_PUT, '--accept-loss', 'root/account'), 'stays old: account <.*version 2 has no behaviour with the C name account_server')


if __name__ == '__main__':
    main()
