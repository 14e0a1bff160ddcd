#!/usr/bin/env python3
"""test_way_back.py BUILD [CLASS] - .setup, migrations and operators' actions, as an operator sees them."""
import json
import os
import re
import shutil
import signal

from release_node import BUILD, FIXTURES, PATIENCE_S, Node, flags_of, main
import postgres

TILL = '''typedef struct {{ {fields} }} till_state;
    static es_answer till_call(till_state *self, es_term request, es_from from) {{ {code} }}
    ES_SERVER(till, till_state, .call = till_call);'''
CHILD = '{.id = "till", ES_START(till, .name = "till")}'


def till(fields='int64_t total;', code='return es_reply(VERSION);'):
    return TILL.format(fields=fields, code=code)


class Case(Node):
    def version(self, number, code=till(), children=CHILD, application='', package=None, flags=(), compiler='cc'):
        if package and not (BUILD / f'meson-uninstalled/{package}-uninstalled.pc').exists():
            self.skipTest(f'{package} is not built')
        source = self.home / f'{number}.{len(list(self.home.glob("*.c")))}.c'
        source.write_text(f'''#include <engset.h>
            #include <string.h>
            #include <unistd.h>
            {code}
            ES_SUPERVISOR(root, .intensity = 100, ES_CHILDREN({children}));
            ES_APPLICATION(app, .version = VERSION, .supervisor = &root, {application});''')
        flags = flags_of(package) if package else flags
        shutil.rmtree(self.home / f'app/{number}', ignore_errors=True)
        self.build(number, str(source), *flags, *(f'-Wl,-rpath,{flag[2:]}' for flag in flags if flag.startswith('-L')), compiler=compiler)

    def do(self, verb, *arguments, status=0):
        return self.engset(verb, 'app', *arguments, status=status)

    def call(self, name='till'):
        return self.do('call', name, 'get', status=None).strip()

    def current(self):
        return int(re.search(r'running version (\d+)|$', self.do('status'))[1] or 0)

    def restart(self):
        self.node.terminate()
        self.node.wait()
        self.start()

    def fall_back(self):
        """The current version crashes at each call."""
        bad = self.current()
        self.soon(lambda: self.call() and self.current() not in (0, bad))


class Setup(Case):
    HOOK = '''static int own(void) { return VERSION[0] - '0'; }
        static int (**hook(void))(void) { return (void *)es_persistent_typed(hook, uintptr_t); }
        static es_err setup(void) { *hook() = own; return VERSION[0] == '2' ? es_fail(ES_EINVAL, "bad") : ES_OK; }
        ''' + till(code='return es_reply((*hook())());')
    CACHE = '''ES_ATOMS(cache);
        static es_err setup(void)
        {
            (void)!es_table_new(&(es_table_options){.name = cache, .access = ES_TABLE_PUBLIC}, NULL);
            return ES_OK;
        }''' + till(code='return es_reply(es_table_size(cache));')

    def hooks(self):
        entries = self.soon(lambda: [entry for entry in json.loads(self.do('status', '--json'))['status'] if entry['kind'] in ('version', 'retired')])
        return {entry['version']: entry['may_have_hooks'] for entry in entries}

    def test_the_current_setup_runs_again_after_a_rejection_and_the_purge_warns(self):
        for number in 1, 2:
            self.version(number, self.HOOK, application='.setup = setup')
        self.start()
        self.assertNotIn('warning', self.do('upgrade', 2, status=1))
        self.assertEqual(self.call(), '1')
        self.assertIn('warning: the .setup of version 2', self.do('purge'))

    def test_a_version_that_was_rolled_back_may_have_left_hooks_also_after_a_later_upgrade(self):
        for number in 1, 2, 3:
            self.version(number, till() + 'static es_err setup(void) { return ES_OK; }', application='.setup = setup')
        self.start('--auto-purge')
        self.assertNotIn('hook', self.do('upgrade', 2))
        self.assertEqual(self.hooks(), {'1': False, '2': False})
        self.assertNotIn('a hook', self.do('rollback') + self.do('status') + self.log())
        self.soon(lambda: 'version 2 is retired' in self.log())
        self.assertEqual(self.hooks(), {'1': False, '2': True})
        self.do('upgrade', 3)
        self.do('promote')
        self.soon(lambda: 'version 1 is unloaded' in self.log())
        self.assertIn('warning: the .setup of version 2', self.do('purge'))

    def test_a_purge_warns_of_each_selected_version_before_it_unloads_any(self):
        for number in 1, 2, 3, 4:
            self.version(number, till() + 'static es_err setup(void) { return ES_OK; }', application='.setup = setup')
        self.start()
        for number in 2, 3, 4:
            self.do('upgrade', number)
            self.do('rollback')
        self.assertEqual(self.hooks(), {'1': False, '2': True, '3': True, '4': True})
        for arguments, expected in ([4], ['warning', 'unloaded']), ([], ['warning', 'warning', 'unloaded', 'unloaded']):
            self.assertEqual(re.findall(r'warning|(?<=is )unloaded', self.do('purge', *arguments)), expected)

    def test_a_table_outlives_its_version_only_if_the_current_one_may_use_it(self):
        self.version(1, 'ES_ATOMS(cache);' + till(code='return es_reply(es_table_size(cache));'))
        for number in 2, 3:
            self.version(number, self.CACHE, application='.setup = setup')
        self.start()
        absent = self.call()
        self.do('upgrade', 2)
        self.do('rollback')
        self.assertIn('version 2 is unloaded', self.do('purge'))
        self.assertEqual(self.call(), absent)
        for number in 2, 3:
            self.do('upgrade', number, '--again')
            self.do('promote')
        self.assertIn('version 2 is unloaded', self.do('purge'))
        self.assertEqual(self.call(), '0')


class Operator(Case):
    def versions(self):
        for number in 1, 2:
            self.version(number)
        self.version(3, till(code='es_exit(1);'))
        self.start()
        self.do('upgrade', 2)
        self.do('promote')
        self.do('upgrade', 3)

    def test_a_rollback_after_a_fallback_must_name_its_version(self):
        self.versions()
        self.fall_back()
        self.assertIn('already left version 3. To go back further, from 2 to 1', self.do('rollback', status=1))
        self.assertEqual(self.current(), 2)
        self.do('upgrade', 3, '--again')
        self.assertNotIn('already left', self.do('rollback'))

    def test_so_must_a_second_rollback(self):
        self.versions()
        self.do('rollback')
        self.assertIn('engset rollback NODE 2', self.do('rollback', status=1))
        self.assertEqual(self.current(), 2)
        self.do('rollback', 2)
        self.assertEqual(self.current(), 1)

    def test_each_restart_reports_the_version_that_was_on_trial_until_the_next_upgrade(self):
        for number in 1, 2:
            self.version(number)
        self.start()
        self.do('upgrade', 2)
        self.assertEqual((self.home / 'app/trial').read_text(), (FIXTURES.parent / 'trial-1.txt').read_text())
        for _ in range(2):
            self.restart()
            self.assertIn('version 2 was still on trial', self.log())
            self.assertIn('note: version 2 was still on trial', self.do('status'))
        self.do('upgrade', 2)
        self.assertNotIn('note:', self.do('status'))
        self.do('promote')
        self.restart()
        self.assertNotIn('still on trial', self.log())
        self.kill()
        shutil.copy(FIXTURES.parent / 'trial-1.txt', self.home / 'app/trial')  # as after a crash just after the promotion
        self.start()
        self.assertNotIn('still on trial', self.log() + self.do('status'))

    def test_an_interrupted_canary_says_how_to_stop_it(self):
        for number in 1, 2:
            self.version(number)
        self.start()
        command = self.background(self.ENGSET, 'upgrade', 'app', 2, '--proxy', 'till', '--accept-loss', 'root/till', '--step-seconds', 1000)
        self.soon(lambda: 'proxy: 0 %' in self.log())
        command.send_signal(signal.SIGTERM)
        output = command.communicate(timeout=PATIENCE_S)[0]
        self.assertEqual(command.returncode, 1)
        self.engset(*re.search('the canary continues.* To stop it: engset (.*)', output)[1].split())
        self.assertIn('refused: it was rolled back by command', self.do('status'))

    def test_an_interrupted_upgrade_continues_and_says_how_to_undo_it(self):
        self.version(1)
        self.version(2, till() + '''static es_err setup(void)
            { es_log(ES_LOG_NOTICE, "setup waits"); while (access("go", F_OK) != 0) es_sleep(5); return ES_OK; }''',
                     application='.setup = setup')
        self.start()
        command = self.background(self.ENGSET, 'upgrade', 'app', 2, '--timeout', 1000)
        self.soon(lambda: 'setup waits' in self.log())
        command.send_signal(signal.SIGTERM)
        output = command.communicate(timeout=PATIENCE_S)[0]
        self.assertEqual(command.returncode, 1)
        (self.home / 'go').touch()
        self.soon(lambda: self.call() == '<<"2">>')
        self.engset(*re.search('the upgrade continues.* To undo it: engset (.*)', output)[1].split())
        self.assertEqual(self.current(), 1)

    def test_a_missing_directory_of_the_known_good_version_is_reported_until_it_is_back(self):
        for number in 1, 2:
            self.version(number)
        self.start()
        (self.home / 'app/1').rename(self.home / 'aside')
        for said in self.do('upgrade', 2), self.do('status'), self.do('doctor', status=1), self.log():
            self.assertIn('the directory of the known good version 1 is missing', said)
        (self.home / 'aside').rename(self.home / 'app/1')
        self.assertNotIn('missing', self.do('status'))

    def test_nodes_with_different_versions_are_reported_until_they_agree(self):
        for number in 1, 2:
            self.version(number)
        shutil.copytree(self.home / 'app', self.home / 'other')
        self.start()
        self.run_release('other', '--peer', 'app')
        self.soon(lambda: 'other@' in self.do('nodes'))
        self.assertNotIn('different', self.do('status'))
        for said in self.do('upgrade', 2), self.do('status'), self.do('doctor'):
            self.assertIn('this one 2, and other@127.0.0.1 1', said)
        self.assertNotIn('different', self.engset('upgrade', 'other', 2) + self.do('status'))

    def test_the_status_as_json_has_the_data_and_the_lines_of_the_text(self):
        self.versions()
        self.do('rollback')
        self.soon(lambda: 'version 3 is retired' in self.log() and 'version 1 is retired' in self.log())
        result = json.loads(self.do('status', '--json'))
        entries = {entry['kind']: entry for entry in result['status']}
        self.assertIsNone(result['error'])
        self.assertEqual([entries['current'][key] for key in ('node', 'application', 'version', 'known_good')], ['app@127.0.0.1', 'app', '2', '2'])
        self.assertEqual([entries['version'][key] for key in ('version', 'role', 'crashes')], ['2', 'current, known good', 0])
        self.assertEqual((len(entries['version']['sha256']), entries['refused']['version']), (64, '3'))
        self.assertEqual([entry['text'] for entry in result['status'][1:]], self.do('status').splitlines()[1:])

    def test_frequent_status_commands_do_not_postpone_a_retirement(self):
        for number in 1, 2:
            self.version(number)
        self.start()
        self.do('upgrade', 2)
        self.do('promote')
        self.soon(lambda: self.do('status') and 'version 1 is retired' in self.log())

    def test_the_plan_names_the_servers_whose_init_does_not_run(self):
        with_init = till().replace('.call =', '.init = start, .call =').replace('ES_SERVER', 'static es_answer start(till_state *self, es_term args) { return es_ok(); } ES_SERVER')
        self.version(1)
        self.version(2)
        self.version(3, with_init)
        self.start()
        self.assertNotIn('init', self.do('upgrade', 2))
        self.assertIn('  note: init does not run again in till\nplan: ', self.do('upgrade', 3))

    def test_a_damaged_trial_file_is_ignored(self):
        self.version(1)
        for text in b'', b'engset-trial 2\n2\n', b'engset-trial 1\n../x\n', b'\0' * 9000:
            (self.home / 'app/trial').write_bytes(text)
            self.start()
            self.assertNotIn('note:', self.do('status'))
            self.kill()


class Reload(Case):
    READER = '''static const char *text(const char *key)
        { es_term value; return es_application_env("app", es_atom_of(key), &value) == ES_OK ? es_setting_text("app", key) : "none"; }
        static es_err setup(void) { return VERSION[0] == '1' || strcmp(text("key"), "none") ? ES_OK : es_fail(ES_EINVAL, "no key"); }
        ''' + till(code='CRASH; return es_reply(ES_LIST(text("key"), text("token"), text("fixed"), text("gone")));')

    def setUp(self):
        super().setUp()
        for number in 1, 2, 3, 4:
            code = 'static es_atom es_atom_of(const char *s) { es_atom a; es_must(es_atom_make(s, strlen(s), &a)); return a; }' + self.READER
            self.version(number, code.replace('CRASH', 'es_exit(1)' if number == 4 else ''), application='.setup = setup, .env = "#{gone => \\"default\\"}"')
        self.write('fixed => "file", gone => "old"', 'first')
        self.start('--config', self.home / 'config', '--set-secret', f'app.token={self.home}/token', '--set', 'app.fixed=option')
        self.before = self.values()

    def write(self, settings, token):
        (self.home / 'config').write_text(f'#{{app => #{{{settings}}}}}')
        (self.home / 'token').write_text(token)

    def values(self):
        return re.findall(r'"(\w+)"', self.call())

    def start_again(self, *arguments):
        """The node takes commands before it has read its files, so the test must not edit them until the server answers."""
        self.kill()
        self.start(*arguments)
        self.soon(self.values)

    def test_the_new_values_come_with_the_version_and_go_with_it(self):
        self.write('key => "sesame", fixed => "edited"', 'second')
        self.assertIn('no key', self.do('upgrade', 2, status=1))
        for options in ['--dry-run'], []:
            self.assertEqual(self.values(), ['none', 'first', 'option', 'old'])
            plan = self.do('upgrade', 2, '--reload-config', *options)
            self.assertEqual(sorted(re.findall('the setting (.*)', plan)), ['gone changes', 'key is new', 'token changes'])
        self.assertEqual(self.values(), ['sesame', 'second', 'option', 'default'])
        self.assertNotRegex(plan + self.log(), 'sesame|second\\b')
        self.assertIn("the node's files now differ", self.do('rollback'))
        self.assertEqual(self.values(), self.before)

    def test_each_version_gets_its_own_values_back_also_in_a_fallback(self):
        self.write('key => "a"', 'first')
        self.do('upgrade', 2, '--reload-config')
        self.do('promote')
        self.write('key => "b"', 'first')
        self.do('upgrade', 3)
        self.do('promote')
        self.assertEqual(self.values()[0], 'a')
        self.do('upgrade', 4, '--reload-config')
        self.fall_back()
        self.assertEqual(self.values()[0], 'a')
        self.soon(lambda: 'files now differ' in self.log() and 'running version 3' in self.do('status') and 'under way' not in self.do('status'))
        self.assertNotIn('differ', self.do('rollback', 3))
        self.assertEqual(self.values()[0], 'a')
        self.do('rollback', 2)
        self.assertEqual(self.values(), self.before)

    def test_so_does_one_that_was_still_on_trial(self):
        for number, key in (2, 'a'), (3, 'b'):
            self.write(f'key => "{key}"', 'first')
            self.do('upgrade', number, '--reload-config')
        self.do('upgrade', 4, '--dry-run')
        self.do('upgrade', 2)
        self.assertEqual(self.values()[0], 'a')

    def test_a_rejection_changes_nothing(self):
        self.assertIn('use engset reload', self.do('upgrade', 1, '--reload-config', status=1))
        for settings, token, cause in ('key => ', 'x', 'line 1'), ('key => "a"', '', 'token'), ('gone => "new"', 'x', 'no key'):
            self.write(settings, token)
            self.assertIn(cause, self.do('upgrade', 2, '--reload-config', status=1))
            self.assertEqual(self.values(), self.before)
        (self.home / 'config').unlink()
        os.mkfifo(self.home / 'config')  # without a writer, even its opening would wait
        self.assertIn('it is a pipe', self.do('upgrade', 2, '--reload-config', status=1))
        self.restart()
        self.assertIn('without --config', self.do('upgrade', 2, '--reload-config', status=1))

    def test_an_empty_file_resets_no_setting(self):
        included = self.home / 'more.config'
        included.write_text('#{app => #{gone => "more"}}')
        (self.home / 'config').write_text('[{app, [{key, "a"}]}, "more"].')
        self.start_again('--config', self.home / 'config')
        for text in '', '\ufeff \r\n', '% nothing':
            included.write_text(text)
            for option in '--reload-config', '--restart':
                self.assertIn('more.config: the file is empty', self.do('upgrade', 2, option, status=1))
        self.assertEqual(self.values()[3], 'more')
        included.write_text('#{}')
        self.assertIn('the setting gone changes', self.do('upgrade', 2, '--reload-config'))

    def test_a_secret_that_is_read_again_stays_secret(self):
        self.version(5, till(code='return es_reply(es_setting_int("app", "pin", 0, 1));'))
        self.start_again('--set-secret', f'app.pin={self.home}/token')  # the name `token` alone would hide the value
        self.write('', 'sesame')
        self.do('upgrade', 5, '--reload-config')
        self.call()
        self.soon(lambda: 'app.pin is ' in self.log())
        self.assertIn('app.pin is a secret', self.log())

    def test_only_a_canary_sees_its_values(self):
        self.write('key => "sesame"', 'second')
        command = self.background(self.ENGSET, 'upgrade', 'app', 2, '--reload-config', '--proxy', 'till', '--accept-loss', 'root/till', '--step-seconds', 1000)
        self.soon(lambda: 'proxy: 0 %' in self.log())
        self.assertEqual(self.values(), self.before)
        self.do('rollback', 2)
        command.communicate(timeout=PATIENCE_S)
        self.assertEqual(self.values(), self.before)


class Database(Case):
    def schema(self, number, *migrations, code='return es_reply(VERSION);'):
        rows = ', '.join(f'{{{n}, .sql = "CREATE TABLE t{n} ({column} INTEGER)"}}' for n, column in migrations)
        self.version(number, f'#include <engset/sql.h>\nES_SQL(db, .setting = "db", ES_MIGRATIONS({rows}));' + till(code=code),
                     '{.id = "db", ES_START(db)}, ' + CHILD, '.env = "#{db => \\"app.db\\"}"', 'engset-sql')

    def test_the_plan_has_the_migrations_that_the_table_lacks_and_those_that_were_edited(self):
        self.schema(1, (1, 'a'))
        self.schema(2, (1, 'a'), (3, 'a'))
        self.schema(3, (1, 'a'), (2, 'a'), (3, 'b'))
        self.start()
        self.do('upgrade', 2)
        self.soon(lambda: 'is ahead' in self.do('rollback', '--dry-run'))  # no command waits for a slow reading
        self.assertIn('note: db: the database is ahead of the code: it has migration 3, which version 1 lacks', self.do('rollback'))
        plan = self.soon(lambda: 'cannot be read' not in (text := self.do('upgrade', 3, '--dry-run')) and text)
        self.assertEqual(re.findall(r'gets migration (\d)', plan), ['2'])
        self.assertEqual(re.findall(r'warning: db: migration (\d) was edited', plan), ['3'])
        self.do('upgrade', 3)
        self.assertNotIn('ahead', self.do('status'))

    def test_only_the_text_for_the_database_in_use_counts_as_edited(self):
        if not postgres.INITDB:
            self.skipTest('PostgreSQL is not installed')
        server = self.enterContext(postgres.Server())
        for number, sqlite, other in (1, 'a', 'b'), (2, 'edited', 'b'), (3, 'a', 'edited'):
            migration = f'{{1, .sqlite = "CREATE TABLE t ({sqlite} INTEGER)", .postgres = "CREATE TABLE t ({other} INTEGER)"}}'
            self.version(number, f'#include <engset/sql.h>\nES_SQL(db, .setting = "db", ES_MIGRATIONS({migration}));',
                         '{.id = "db", ES_START(db)}', package='engset-sql')
        for database, edited in ('app.db', 2), (server.uri, 3):
            self.start('--set', f'app.db={database}')
            for number in 2, 3:
                plan = self.soon(lambda: 'cannot be read' not in (text := self.do('upgrade', number, '--dry-run')) and text)
                self.assertEqual('was edited' in plan, number == edited, plan)
            self.kill()

    def test_status_and_doctor_note_a_database_that_is_ahead_after_a_fallback_and_a_restart(self):
        self.schema(1, (1, 'a'))
        self.schema(2, (1, 'a'), (2, 'a'), (3, 'a'), code='es_exit(1);')
        self.start()
        self.do('upgrade', 2)
        self.fall_back()
        self.soon(lambda: 'migration 2 and 1 more' in self.do('status'))
        self.restart()
        self.soon(lambda: 'migration 2 and 1 more' in self.do('doctor'))

    def test_doctor_notes_a_migration_that_another_node_has_run(self):
        self.schema(1, (1, 'a'))
        self.schema(2, (1, 'a'), (2, 'a'))
        self.start()
        shutil.copytree(self.home / 'app/2', self.home / 'other/2')
        self.run_release('other', version=2)
        self.soon(lambda: 'it has migration 2' in self.do('doctor'))

    def test_a_dry_run_sends_nothing_to_a_process_with_the_name_of_a_new_database(self):
        self.version(1, '''static es_answer count(int *self, es_term message) { ++*self; return es_ok(); }
            static es_answer get(int *self, es_term request, es_from from) { return es_reply(*self); }
            ES_SERVER(counter, int, .info = count, .call = get);''', '{.id = "counter", ES_START(counter, .name = "db")}')
        self.schema(2, (1, 'a'))
        self.start()
        self.assertIn('gets migration 1', self.do('upgrade', 2, '--dry-run', status=None))
        self.assertEqual(self.call('db'), '0')

    def test_a_database_that_does_not_respond_delays_no_way_back(self):
        if not postgres.INITDB:
            self.skipTest('PostgreSQL is not installed')
        server = self.enterContext(postgres.Server())
        self.schema(1, (1, 'a'))
        self.schema(2, (1, 'a'), (2, 'a'), code='es_exit(1);')
        self.start('--set', f'app.db={server.uri}')
        self.do('upgrade', 2)
        self.soon(lambda: 'cannot be read' not in self.do('upgrade', 1, '--dry-run'))
        server.freeze()
        self.assertIn('cannot be read now', self.do('upgrade', 1, '--dry-run'))
        self.assertIn('is ahead', self.do('rollback'))
        self.do('upgrade', 2, '--again')
        self.assertRegex(self.do('upgrade', 1), '(?s)cannot be read now.*is ahead')
        self.do('upgrade', 2, '--again')
        self.fall_back()
        self.assertIn('is ahead', self.do('status'))


if __name__ == '__main__':
    main()
