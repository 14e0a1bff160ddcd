#!/usr/bin/env python3
"""test_losses.py BUILD [CLASS] - an upgrade loses only what its command names, and a way back is always open."""
import json
import re
import shutil

from release_node import PATIENCE_S, compiled, main
from test_way_back import CHILD, Case, till


class Losses(Case):
    def remedies(self, *arguments):
        """Returns the options that the rejection of an upgrade prints."""
        return re.findall(r', (?:add|use only): (.*)', self.do('upgrade', *arguments, status=1))


class Fields(Losses):
    RENAMED = till('int64_t sum, calls;') + 'ES_CONVERT_FIELDS(till, "1");'
    CLOCK = '''static void clock_main(void) { es_term from; for (;;) es_receive { es_case_call(from, ES_ANY) es_reply_to(from, VERSION); } }
        static es_err clock_start(es_term args, es_started *out)
        { out->pid = es_spawn_opt(ES_WITH(.name = "clock", .link = true), clock_main); return ES_OK; }'''

    def test_the_plan_has_changes_and_a_summary_and_verbose_adds_the_rest(self):
        self.version(1)
        self.version(2, till('int64_t total, calls;') + 'ES_CONVERT_FIELDS(till, "1");')
        self.start()
        self.assertRegex(self.do('upgrade', 2, '--dry-run'), r'^  till +1 process +state converted\nplan: drops no state; 1 to convert\ndry run: ')
        self.assertRegex(self.do('upgrade', 2, '--dry-run', '--verbose'), r'root +1 process +new specification')

    def test_a_dropped_field_must_be_accepted_but_never_on_the_way_back(self):
        self.version(1)
        self.version(2, self.RENAMED)
        self.start()
        self.assertRegex(self.do('upgrade', 2, status=1), r'plan: drops till\.total;.*\n.*add: --accept-loss till\.total\n.*would drop till\.total')
        for name in 'till.totals', 'till.tot', 'til':
            self.assertIn('would drop', self.do('upgrade', 2, '--accept-loss', name, '--dry-run', status=1))
        self.assertIn('no effect for other:', self.do('upgrade', 2, '--accept-loss', 'other', '--accept-loss', 'till.total'))
        self.assertIn('plan: drops till.calls, till.sum;', self.do('rollback'))

    def test_a_return_to_the_previous_version_is_a_way_back_even_if_that_was_on_trial(self):
        self.version(1)
        self.version(2)
        self.version(3, self.RENAMED.replace('"1"', '"2"'))
        self.start()
        self.do('upgrade', 2)
        self.do('upgrade', 3, '--accept-loss', 'till.total')
        self.assertIn('plan: drops till.calls, till.sum;', self.do('upgrade', 2))
        self.assertIn('would drop till.total', self.do('upgrade', 3, status=1))

    def test_a_plain_child_keeps_its_old_code_or_is_restarted(self):
        children = CHILD + ', {.id = "clock", .start = clock_start}'
        self.version(1, till() + self.CLOCK, children)
        self.version(2, till(code='es_exit(1);') + self.CLOCK, children)
        self.start()
        self.assertIn('plan: drops no state; leaves old code in root/clock', self.do('upgrade', 2, '--dry-run'))
        self.assertNotIn('stays old', self.do('upgrade', 2, '--restart-children', '--dry-run'))
        self.assertIn('plan: drops the state of 1 child; 1 to restart', self.do('upgrade', 2, '--restart-children'))
        self.assertEqual(self.call('clock'), '<<"2">>')
        self.fall_back()
        self.assertEqual(self.call('clock'), '<<"1">>')

    def test_each_warning_has_a_subject_and_old_static_variables_resume(self):
        counted = 'static int hits; static void helper(void) { es_sleep(ES_INFINITY); }'
        self.version(1, counted + till(code='es_spawn(helper); return es_reply(++hits);'))
        self.version(2, counted + till('int64_t sum, calls;', 'return es_reply(++hits);') + 'ES_CONVERT_FIELDS(till, "1");')
        self.start()
        self.call()
        plan = json.loads(self.do('upgrade', 2, '--json', '--accept-loss', 'till.total,1.0.c:hits'))['plan']
        entries = {entry['detail'].partition(':')[0]: (entry['action'], entry['subject'], entry['field']) for entry in plan}
        self.assertEqual(entries['warning'], ('warning', 'till', 'total'))
        self.assertEqual(entries['begins anew'], ('note', 'app', 'static'))
        self.assertRegex(' '.join(entries['stays old']), '^note .*helper.* code$')
        self.assertRegex(self.do('rollback'), 'resumes: the static variables of version 1 .*hits')
        self.assertEqual(self.call(), '2')

    def test_a_conversion_uses_no_earlier_build_that_a_dry_run_has_loaded(self):
        def scaled(older, factor):
            return till(code='return es_reply(++self->total);') + f'''
                static es_err up(till_state *to, const till_state *from, es_term extra) {{ to->total = from->total * {factor}; return ES_OK; }}
                ES_CONVERT(till, "{older}", till_state, up); ES_CONVERT_BACK(till, "{older}", till_state, up);'''
        self.version(1, till(code='return es_reply(++self->total);'))
        self.version(2, scaled(1, 7))
        self.version(3, scaled(2, 10))
        self.start()
        self.assertEqual(self.call(), '1')
        self.do('upgrade', 2, '--dry-run')
        self.version(2, scaled(1, 100))
        self.do('upgrade', 3)
        self.assertEqual(self.call(), '1001')


class Children(Losses):
    INNER = 'ES_SUPERVISOR(inner, ES_CHILDREN(%s));'

    def test_a_renamed_or_moved_child_must_be_accepted(self):
        odd = CHILD.replace('.id = "till"', '.id = "a till, *"')
        self.version(1, children=odd)
        self.version(2)
        self.version(3, till() + self.INNER % CHILD, '{.id = "inner", ES_START(inner)}')
        self.version(4, till() + self.INNER % CHILD, '{.id = "outer", ES_START(inner)}')
        self.start()
        for number, loss in (2, 'root/a_till___'), (3, 'root/till'), (4, 'root/inner'):
            self.assertEqual(self.remedies(number), [f'--accept-loss {loss}'])
            self.assertIn('plan: drops the state of 1 child;', self.do('upgrade', number, '--accept-loss', loss))
        self.do('rollback')
        self.assertEqual(self.call(), '<<"1">>')

    def test_a_removal_alone_and_a_rename_without_a_state_need_nothing(self):
        empty = 'ES_SUPERVISOR(inner, .strategy = ES_SIMPLE_ONE_FOR_ONE, ES_CHILDREN({ES_START(till)}));'
        self.version(1, till() + empty, CHILD + ', {.id = "inner", ES_START(inner)}')
        self.version(2, till() + empty, CHILD + ', {.id = "other", ES_START(inner)}')
        self.version(3, till() + empty, '{.id = "other", ES_START(inner)}')
        self.start()
        self.do('upgrade', 2)
        self.do('upgrade', 3)

    def test_the_handlers_of_an_event_manager_and_a_plain_child_have_states(self):
        for number in 1, 2:
            self.version(number, till() + Fields.CLOCK, f'{{.id = "news{number}", ES_START(es_event_manager)}}, {{.id = "clock{number}", .start = clock_start}}')
        self.start()
        [remedy] = self.remedies(2)
        self.assertCountEqual(remedy.split()[1].split(','), ['root/news1', 'root/clock1'])

    def test_the_canary_of_a_server_must_be_accepted(self):
        for number in 1, 2:
            self.version(number)
        self.start()
        self.assertEqual(self.remedies(2, '--proxy', 'till'), ['--accept-loss root/till'])
        self.assertIn('plan: drops the state of 1 child', self.do('upgrade', 2, '--proxy', 'till', '--accept-loss', 'root/till', '--dry-run'))

    def test_a_child_that_switches_by_itself_is_neither_rejected_nor_restarted(self):
        clock = Fields.CLOCK + 'ES_FUNCTION(clock_main);'
        for number in 1, 2:
            self.version(number, clock, '{.id = "clock", .start = clock_start}')
        self.start()
        self.assertIn('plan: drops no state;', self.do('upgrade', 2, '--restart-children'))

    def test_only_a_new_os_process_helps_what_no_supervisor_can_restart(self):
        self.version(1)
        self.version(2, application='.args = "two"')
        self.start()
        restart, accept = self.remedies(2)
        self.assertEqual(restart, '--restart')
        self.do('upgrade', 2, *accept.split())
        self.assertIn('pending restart', self.do('status'))


class Statics(Losses):
    COUNTER = till(code='static int64_t last; return es_reply(++last);')

    def file(self, number):
        """Returns the name of the source file of a version."""
        return next(self.home.glob(f'{number}.*.c')).name

    def test_a_changed_variable_must_be_accepted_but_never_on_a_way_back(self):
        for number in 1, 2, 3:
            self.version(number, self.COUNTER)
        self.start()
        self.assertIn('plan: drops no state;', self.do('upgrade', 2, '--dry-run'))
        self.assertEqual(self.call(), '1')
        loss = f'{self.file(1)}:last'
        for options in [], ['--dry-run'], ['--unchecked']:
            self.assertEqual(self.remedies(2, *options), [f'--accept-loss {loss}'])
        self.assertEqual(self.call(), '2')
        self.assertIn(f'plan: drops {loss};', self.do('upgrade', 2, '--accept-loss', loss))
        self.assertEqual(self.call(), '1')
        self.do('upgrade', 3, '--accept-loss', self.file(2))
        self.call()
        self.assertRegex(self.do('upgrade', 2), f'(?s)resumes: .* version 2 .*{self.file(2)}:last.*plan: drops {self.file(3)}:last;')
        self.do('promote')
        self.do('upgrade', 1)
        self.assertEqual(self.call(), '3')

    def test_what_setup_writes_is_no_loss_and_a_repeated_setup_hides_none(self):
        code = '''static struct { char *key; int hits; } all; static int base; static char large[64 << 20];
            __attribute__((constructor)) static void first(void) { base = 40; }
            static es_err setup(void) { all.key = strdup("x"); return VERSION[0] == '2' ? es_fail(ES_EINVAL, "bad") : ES_OK; }
            ''' + till(code='return es_reply(base + large[1] + ++all.hits);')
        for number in 1, 2, 3:
            self.version(number, code, application='.setup = setup')
        self.start()
        self.assertIn('bad', self.do('upgrade', 2, status=1))
        self.assertIn('plan: drops no state;', self.do('upgrade', 3))
        self.call()
        self.assertIn('bad', self.do('upgrade', 2, '--accept-loss', self.file(3), status=1))
        self.assertEqual(self.remedies(2), [f'--accept-loss {self.file(3)}:all'])

    def test_locks_once_flags_and_thread_locals_do_not_count_with_any_compiler(self):
        code = '''#include <pthread.h>
            static pthread_once_t once = PTHREAD_ONCE_INIT; static pthread_rwlock_t locks[2]; static _Thread_local int scratch;
            static struct { int before; struct { pthread_rwlock_t lock; int count; } shards[3]; } table;
            static struct { int first, second; } pair; static int ready;
            static void nothing(void) {}
            ''' + till(code='''pthread_once(&once, nothing); pthread_rwlock_rdlock(&locks[1]); pthread_rwlock_rdlock(&table.shards[2].lock);
                const int old = ready + pair.first + pair.second;
                if (self->total++ > 0) { table.shards[2].count++; pair.second++; ready = 1; }
                return es_reply(old + ++scratch);''')
        for compiler, level in ('cc', '-O0'), ('cc', '-O2'), ('clang', '-O2'):
            if not shutil.which(compiler):
                continue
            self.doCleanups()
            self.setUp()
            for number in 1, 2:
                self.version(number, code, flags=[level], compiler=compiler)
            self.start()
            self.call()
            self.assertIn('plan: drops no state;', self.do('upgrade', 2, '--dry-run'))
            self.call()
            [remedy] = self.remedies(2)
            self.assertCountEqual(re.findall(r':(\w+)', remedy), ['table', 'pair', 'ready'], (compiler, level))

    def test_either_version_may_declare_a_variable_or_its_file_disposable(self):
        library = self.home / 'my library.c'
        library.write_text(''.join(f'int cache{i};' for i in range(30)) + 'void fill(void) {' + ''.join(f'cache{i}++;' for i in range(30)) + '}')
        (self.home / 'memo.h').write_text('static int memo, memo_count;')
        code = '#include "memo.h"\nvoid fill(void);' + till(code='fill(); return es_reply(++memo + ++memo_count);')
        for number, names in enumerate(['', 'memo.h:memo', 'my_library.c memo.h', ''], 1):
            self.version(number, code, application=f'.disposable_statics = "{names}"', flags=[str(library)])
        self.start()
        self.call()
        self.assertIn('begins anew: 11 more static variables', self.do('upgrade', 2, status=1))
        self.assertEqual(self.remedies(2), ['--accept-loss memo.h:memo_count,my_library.c'])
        for number in 3, 4:
            self.call()
            self.assertIn('plan: drops no state;', self.do('upgrade', number))

    def test_a_variable_that_has_changed_stays_a_loss_after_setup_has_set_it_again(self):
        code = 'static int next; static es_err setup(void) { next = 1000; return ES_OK; }' + till(code='return es_reply(++next);')
        for number in 1, 2:
            self.version(number, code, application='.setup = setup')
        self.start()
        self.call()
        self.do('upgrade', 2, '--accept-loss', self.file(1))
        self.do('rollback')
        self.assertEqual(self.call(), '1001')
        self.assertEqual(self.remedies(2, '--again'), [f'--accept-loss {self.file(1)}:next'])

    def test_many_files_are_named_instead_of_their_variables_and_the_rest_in_the_next_attempt(self):
        files = [f'a_header_with_a_long_name_{i:02}.h' for i in range(20)]
        for i, name in enumerate(files):
            (self.home / name).write_text(f'static int first{i}, second{i};')
        code = '\n' + ''.join(f'#include "{name}"\n' for name in files)
        code += till(code=''.join(f'first{i}++; second{i}++;' for i in range(20)) + 'return es_reply(0);')
        for number in 1, 2:
            self.version(number, code)
        self.start()
        self.call()
        self.assertRegex(self.do('upgrade', 2, status=1), r'(?s)\.h and more;.*the next attempt prints them')
        first = self.remedies(2)[0].split()
        self.assertEqual(first[1].split(','), files[:12])
        self.do('upgrade', 2, *first, *self.remedies(2, *first)[0].split())

    def test_the_variables_of_a_lambda_count_and_a_mutex_does_not(self):
        if not shutil.which('g++'):
            self.skipTest('g++ is not installed')
        (self.home / 'next.cpp').write_text('''#include <mutex>
            static std::once_flag once;
            extern "C" int next(void) { std::call_once(once, [] {}); return [] { static int last; return ++last; }(); }''')
        for number in 1, 2:
            self.version(number, 'int next(void);' + till(code='return es_reply(next());'), flags=[str(self.home / 'next.cpp'), '-lstdc++'])
        self.start()
        self.call()
        self.assertEqual(self.remedies(2), ['--accept-loss next.cpp:last'])

    def test_a_builtin_version_loses_its_own_variables_but_not_those_of_main(self):
        (self.home / 'main.c').write_text('''#include <engset.h>
            extern const es_application app_application; static int calls;
            static es_err join(const char *node, const es_join_options *options) { calls++; return es_node_join(node, options); }
            int main(int count, char **arguments)
            {
                const es_release_options release = {.folder = "app", .builtin = &app_application, .node = "app@127.0.0.1", .join_by = join};
                return es_release_run(&release, (es_args){count, arguments}, NULL) + 0 * calls;
            }''')
        self.version(2, till(code='static int64_t NAME; return es_reply(++NAME);'), flags=['-DNAME=renamed'])
        program = compiled(str(self.home / self.file(2)), '-g', '-DVERSION="1"', '-DNAME=last', str(self.home / 'main.c'), package='engset')
        self.node = self.background(program)
        self.soon(lambda: self.call() == '1')
        self.assertEqual(self.remedies(2), [f'--accept-loss {self.file(2)}:last'])

    def test_a_rolling_upgrade_prints_the_losses_of_each_node(self):
        for number in 1, 2:
            self.version(number, till(code='static int a, b; return es_reply(es_is(request, es_am_true) ? ++a : ++b);'))
        shutil.copytree(self.home / 'app', self.home / 'other')
        self.start()
        self.run_release('other', '--peer', 'app')
        self.soon(lambda: 'other@' in self.do('nodes'))
        self.do('call', 'till', 'true')
        self.engset('call', 'other', 'till', 'false')
        remedies = self.remedies(2, '--all')
        self.assertEqual(remedies, [f'--accept-loss {self.file(1)}:{name}' for name in 'ab'])
        self.do('upgrade', 2, '--all', *' '.join(remedies).split())

    def test_a_variable_that_first_changes_during_the_upgrade_rejects_it_before_the_switch(self):
        self.version(1, self.COUNTER)
        self.version(2, self.COUNTER + '''static es_err setup(void)
            { es_log(ES_LOG_NOTICE, "setup waits"); while (access("go", F_OK) != 0) es_sleep(5); return ES_OK; }''', application='.setup = setup')
        self.version(3, self.COUNTER + '''static es_answer slow_init(int *self, es_term args)
            { es_log(ES_LOG_NOTICE, "init waits"); while (access("go", F_OK) != 0) es_sleep(5); return es_ok(); }
            ES_SERVER(slow, int, .init = slow_init);''', CHILD + ', {.id = "slow", ES_START(slow)}')
        for number, line in (2, 'setup waits'), (3, 'init waits'):
            self.start()
            self.soon(lambda: re.search(r'\btill\b', self.do('tree', status=None)))
            command = self.background(self.ENGSET, 'upgrade', 'app', number, '--timeout', 1000)
            self.soon(lambda: line in self.log())
            self.assertEqual(self.call(), '1')
            (self.home / 'go').touch()
            self.assertIn('would drop', command.communicate(timeout=PATIENCE_S)[0])
            self.assertEqual(self.call(), '2')
            self.assertNotIn('slow', self.do('tree'))
            (self.home / 'go').unlink()
            self.kill()


class Unchecked(Losses):
    def test_a_stripped_version_needs_unchecked_but_not_on_the_way_back(self):
        self.version(1)
        self.version(2, flags=['-s'])
        self.version(3)
        self.start()
        self.assertRegex(self.do('upgrade', 2, status=1), 'add: --unchecked\n.*the state of till cannot be compared: compile both')
        self.assertIn('plan: may drop what it cannot compare;', self.do('upgrade', 2, '--unchecked'))
        self.assertEqual(self.remedies(3), ['--unchecked'])
        self.do('rollback')

    def test_a_described_state_is_compared_without_debug_information_but_static_variables_are_not(self):
        def described(field, number):
            return f'''typedef struct {{ int64_t {field}; }} part; ES_STRUCT(part, {field});
                typedef struct {{ part inner; }} till_state; ES_STRUCT(till_state, ES_NESTED(part, inner));
                ES_SERVER(till, till_state, .state = ES_STATE(till_state));''' + (number > 1) * 'ES_CONVERT_FIELDS(till, "1");'
        self.version(1, described('total', 1), flags=['-s'])
        self.version(2, described('sum', 2), flags=['-s'])
        self.start()
        self.assertEqual(self.remedies(2), ['--unchecked', '--accept-loss till.inner.total'])
        self.assertIn('the static variables of version 1 cannot be compared', self.do('upgrade', 2, '--accept-loss', 'till', status=1))
        self.do('upgrade', 2, '--accept-loss', 'till', '--unchecked')
        self.assertIn('plan: drops till.inner.sum;', self.do('rollback'))


if __name__ == '__main__':
    main()
