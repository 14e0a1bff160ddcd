#!/usr/bin/env python3
"""test_reload.py BUILD [CLASS] - `engset reload`, as an operator sees it."""
import http.client
import json
import pathlib
import re
import shutil
import socket
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / 'upgrade'))
from release_node import PATIENCE_S, Node, flags_of, main
from ports import reserve_port

SOURCE = str(HERE / 'reloaded.c')
TILLS = 'till', 'fragile', 'fragile2'


class Case(Node):
    def setUp(self):
        super().setUp()
        self.build(1, SOURCE)

    def write(self, settings, folder=''):
        (self.home / folder / 'config').write_text(f'#{{app => #{{{settings}}}}}')

    def begin(self, settings='limit => 5', *options):
        self.write(settings)
        self.start('--config', 'config', *options)

    def do(self, subcommand, *arguments, status=0):
        return self.engset(subcommand, 'app', *arguments, status=status)

    def reload(self, settings, *options, status=0):
        self.write(settings)
        return self.do('reload', *options, status=status)

    def call(self, name='till', request='get'):
        return self.do('call', name, request).strip()

    def limits(self):
        return {self.call(name) for name in (*TILLS, 'door')}

    def hold(self, *command):
        """Returns the command when it has made a callback wait."""
        child = self.background(self.ENGSET, *command)
        self.soon((self.home / 'held').exists)
        return child

    def release(self, child):
        (self.home / 'held').unlink()
        return child.communicate(timeout=PATIENCE_S)[0]


class Values(Case):
    def test_each_kind_of_behaviour_gets_the_values_and_keeps_its_state(self):
        (self.home / 'token').write_text('first')
        self.begin('limit => 5', '--set-secret', 'app.token=token')
        self.assertEqual(self.call('till', 'count'), '1')
        (self.home / 'token').write_text('sesame')
        for options, limit in (['--dry-run'], '5'), ([], '7'):
            said = self.reload('limit => 7, size => 1, other => 1', *options)
            self.assertEqual(sorted(re.findall('the setting (.*)', said)), ['limit changes', 'other is new', 'token changes'])
            self.assertEqual(self.limits(), {limit})
        self.assertEqual(self.call('till', 'later'), '7')
        self.soon(lambda: 'the event handler has 7' in self.log())
        self.assertNotIn('sesame', said + self.log())
        self.assertEqual(self.log().count('the setting limit changes'), 1)
        self.assertRegex(self.call('till', 'lazy'), '7,.*sesame')
        self.assertEqual(self.call('till', 'count'), '2')
        self.assertIn('none has changed', self.do('reload'))
        self.write('')
        plan = json.loads(self.do('reload', '--json'))['plan']
        self.assertIn(('update', 'app', 'other', 'the setting other is removed'), [(e['action'], e['subject'], e['field'], e['detail']) for e in plan])
        self.assertEqual(self.limits(), {'1'})

    def test_one_bad_value_changes_nothing(self):
        self.begin('limit => 5, token => "a"')
        self.call('till', 'lazy')
        for settings, cause in (('token => "a", size => 0', 'app.size is 0, and must be an integer from 1 to 100'),
                                ('token => "a", seed => 101', 'app.seed is 101'), ('token => "a", is_open => 2', 'true or false'),
                                ('token => {sesame}', 'app.token is a secret'), ('other => 1', 'app.token is not set'), ('token => ', 'line 1')):
            for options in [], ['--dry-run']:
                self.assertRegex(self.reload('limit => 7, ' + settings, *options, status=1), f'the old settings stay: .*{cause}')
        (self.home / 'config').write_text('% nothing\n')
        self.assertIn('the file is empty', self.do('reload', status=1))
        self.assertEqual(self.limits(), {'5'})
        self.assertRegex(self.call('till', 'lazy'), r'^\{5,')
        self.assertNotRegex(self.log(), 'sesame|the setting limit changes')

    def test_it_names_the_keys_that_were_read_only_once(self):
        self.begin()
        said = self.reload('limit => 7, size => 2, seed => 2, phase => 2, width => 2')
        self.assertEqual(dict(re.findall(r'the setting (\w+) needs a restart to reach (.*?),', said)),
                         {'size': 'the init of till', 'seed': '.setup', 'phase': '.setup', 'width': 'the init of root'})
        self.assertEqual(self.limits(), {'7'})

    def test_it_names_such_a_key_until_the_last_reader_has_exited(self):
        self.begin()
        warning = 'seats needs a restart to reach the init of guest'
        self.call('guest')
        self.assertIn(warning, self.reload('seats => 2'))
        self.call('guest2')
        self.assertNotIn(warning, self.reload('seats => 3'))

    def test_an_optional_key_is_checked_and_may_be_removed(self):
        self.begin('quota => 5')
        self.assertIn('app.quota is 0', self.reload('quota => 0', '--dry-run', status=1))
        self.assertIn('quota is removed', self.reload(''))

    def test_it_names_the_keys_of_the_environment_and_of_the_command_line(self):
        self.env.update(LIMIT='9', APP_SIZE='3', APP_SEED='3')
        self.begin('', '--set-env', 'app.limit=LIMIT', '--set', 'app.phase=3', '--set', 'app.other=3')
        said = self.reload('limit => 7, size => 2, phase => 2')
        self.assertEqual(dict(re.findall(r'note: app\.(\w+): ([^,\n]*)', said)),
                         {'limit': 'the environment overrides the files', 'size': 'a file overrides the environment',
                          'seed': 'it comes from the environment', 'phase': '--set overrides the files'})
        self.assertEqual(self.limits(), {'9'})

    def test_it_needs_a_file(self):
        self.start()
        self.assertIn('without --config', self.do('reload', status=1))


class Processes(Case):
    def test_a_crash_in_configure_costs_one_restart_and_restores_the_old_values(self):
        self.begin()
        self.call('till', 'count')
        self.assertRegex(self.reload('limit => 7, mode => poison', status=1), 'the old settings stay: fragile.*crashed in .configure.*poison')
        self.soon(lambda: all(self.do('call', name, 'get', status=None).strip() == '5' for name in TILLS))
        self.assertEqual(self.call('till', 'count'), '2')
        self.reload('limit => 7')
        self.assertEqual(self.limits(), {'7'})

    def test_a_configure_may_end_its_process_unless_that_is_permanent(self):
        self.begin()
        self.reload('limit => 7, mode => leave')
        self.assertNotIn('guest', self.do('ps'))
        self.assertRegex(self.reload('limit => 8, mode => quit', status=1), 'fragile.*it is permanent')
        self.soon(lambda: all(self.do('call', name, 'get', status=None).strip() == '7' for name in TILLS))

    def test_the_worker_of_a_pool_is_permanent(self):
        self.build(1, SOURCE, '-DHAS_POOL')
        self.begin()
        self.assertIn('it is permanent', self.reload('limit => 7, mode => leave', status=1))
        self.assertEqual(self.limits(), {'5'})

    def test_more_processes_than_the_preview_takes_get_the_values(self):
        self.begin()
        self.assertEqual(self.call('till', 'spawn'), '1000')
        self.reload('limit => 7')
        self.assertEqual(self.call('till', 'spawn'), '1400')

    def test_a_connection_stays_open_and_sends_what_its_configure_writes(self):
        port = reserve_port()
        self.begin('', '--set', f'app.gate={port}')
        with socket.create_connection(('127.0.0.1', port), PATIENCE_S) as client, client.makefile() as lines:
            self.assertEqual(lines.readline(), 'other\n')
            self.reload('limit => 7')
            self.assertEqual([lines.readline() for _ in range(3)], ['seven\n', 'other\n', 'seven\n'])
            client.sendall(b'hello\n')
            self.assertEqual(lines.readline(), 'echo\n')

    def test_only_a_busy_process_with_a_configure_fails_it(self):
        self.begin()
        for name, limit in ('idler', 4), ('lock', 6):
            caller = self.hold('call', 'app', name, 'hold')
            self.reload(f'limit => {limit}')
            self.release(caller)
        caller = self.hold('call', 'app', 'fragile', 'hold')
        self.assertIn('raise --timeout', self.reload('limit => 7', '--timeout', 1, status=1))
        self.release(caller)
        self.assertEqual(self.limits(), {'6'})

    def test_a_busy_event_manager_fails_it_only_for_a_key_of_a_handler(self):
        self.begin()
        caller = self.hold('call', 'app', 'till', 'notify')
        self.reload('limit => 5, quota => 5')
        self.assertRegex(self.reload('limit => 7', '--timeout', 1, status=1), 'events.*raise --timeout')
        self.release(caller)

    def test_other_code_sees_no_value_early_and_a_kill_of_the_handler_undoes_the_preview(self):
        self.begin('limit => 5, token => "a"')
        self.write('limit => 7, token => "a", mode => hang')
        command = self.hold('reload', 'app', '--timeout', PATIENCE_S)
        self.assertRegex(self.call('till', 'lazy'), r'^\{5,')
        self.assertEqual(self.call('till'), '5')  # it has passed the preview
        self.do('kill', re.search(r'<(0\.\d+\.\d+)>', self.do('ps', 'release handler'))[1])
        command.communicate(timeout=PATIENCE_S)
        self.assertEqual(command.returncode, 1)
        self.do('status')  # the new handler has recovered
        (self.home / 'held').unlink()
        self.assertEqual(self.limits(), {'5'})
        self.reload('limit => 8, token => "a"')
        self.assertEqual(self.limits(), {'8'})


class Versions(Case):
    def setUp(self):
        super().setUp()
        self.build(2, SOURCE, '-DLIMIT_MAX=1000', '-DSIZE_LIMIT=10')
        self.begin()

    def test_a_trial_and_a_canary_reject_it(self):
        canary = self.background(self.ENGSET, 'upgrade', 'app', 2, '--proxy', 'door', '--accept-loss', 'root/door', '--step-seconds', 1000)
        self.soon(lambda: 'proxy: 0 %' in self.log())
        self.assertIn('another command is under way', self.reload('limit => 7', status=1))
        self.do('rollback', 2)
        canary.communicate(timeout=PATIENCE_S)
        self.do('upgrade', 2, '--again')
        self.assertRegex(self.do('reload', status=1), 'version 2 is on trial.*engset promote')
        self.assertEqual(self.limits(), {'5'})

    def test_the_running_version_decides_what_is_valid(self):
        self.do('upgrade', 2)
        self.do('rollback', 2)
        self.assertIn('from 1 to 100\n', self.reload('limit => 500', status=1))
        self.do('upgrade', 2, '--again')
        self.do('promote')
        self.reload('limit => 500')
        self.assertEqual(self.limits(), {'500'})

    def test_a_key_that_only_another_version_has_read_needs_a_restart(self):
        self.reload('size => 2')
        self.do('upgrade', 2)
        self.do('promote')
        for size in 50, 500:  # valid in version 1, and in neither
            self.assertRegex(self.reload(f'size => {size}', status=1), '(?s)! app: the setting size .*cannot be checked.*NODE 2 --restart')
        self.reload('size => 2')
        self.call('till', 'spawn')  # runs the init of version 2
        self.assertIn('from 1 to 10\n', self.reload('size => 50', status=1))
        self.reload('size => 10')

    def test_after_a_rollback_to_the_first_version_the_keys_of_a_later_one_may_change(self):
        self.reload('token => "a"')
        self.do('upgrade', 2)
        self.call('till', 'lazy')
        self.do('rollback', 2)
        self.assertIn('token changes', self.reload('token => "b"'))

    def test_a_key_that_the_running_version_does_not_read_may_be_removed(self):
        self.reload('token => "a"')
        self.call('till', 'lazy')
        self.do('upgrade', 2)
        self.do('promote')
        self.assertIn('token is removed', self.reload(''))

    def test_the_values_survive_an_upgrade_and_a_rollback_restores_those_of_its_version(self):
        self.reload('limit => 7')
        self.do('upgrade', 2)
        self.assertEqual(self.limits(), {'7'})
        self.do('promote')
        self.reload('limit => 500')
        self.assertIn('apply them with engset reload', self.do('rollback', 2))
        self.assertEqual(self.limits(), {'7'})
        self.reload('limit => 8')
        self.write('limit => 9')
        self.do('upgrade', 2, '--again', '--reload-config')
        self.assertEqual(self.limits(), {'9'})
        self.do('rollback', 2)
        self.assertEqual(self.limits(), {'8'})
        self.upgrade_by_restart('app', 1)
        self.assertEqual(self.limits(), {'9'})
        self.reload('limit => 10')
        self.assertEqual(self.limits(), {'10'})


class Nodes(Case):
    def test_all_nodes_pass_the_check_before_one_is_reloaded(self):
        for name in 'ab':
            shutil.copytree(self.home / 'app', self.home / name / 'app')
            self.write('limit => 5', name)
            self.run_release('app', '--name', name, '--config', 'config', '--peer', 'a@127.0.0.1', cwd=self.home / name)
        self.soon(lambda: 'b@' in self.engset('status', 'a', '--all'))
        for a, b, options, status, said, limits in (('limit => 7', 'limit => 0', [], 1, 'no node was reloaded', '55'),
                                                    ('limit => 7', 'limit => 8', ['--dry-run'], 0, 'nothing has changed', '55'),
                                                    ('mode => poison', 'limit => 8', [], 1, 'after 0 of 2 nodes', '55'),
                                                    ('limit => 7', 'limit => 8', [], 0, 'b@127.0.0.1: the settings are reloaded', '78')):
            self.write(a, 'a')
            self.write(b, 'b')
            self.assertIn(said, self.engset('reload', 'a', '--all', *options, status=status))
            self.assertEqual(''.join(self.engset('call', name, 'till', 'get').strip() for name in 'ab'), limits)


class Library(Case):
    def setUp(self):
        Node.setUp(self)
        flags = flags_of('engset-http') + flags_of('engset-sql')
        self.flags = '-DHAS_LIBRARIES', *flags, *(f'-Wl,-rpath,{flag[2:]}' for flag in flags if flag.startswith('-L'))
        self.build(1, SOURCE, *self.flags)

    def request(self, *arguments, **options):
        connection = http.client.HTTPConnection('127.0.0.1', int(re.search(r'listener web.*127.0.0.1:(\d+)', self.log())[1]), PATIENCE_S)
        self.addCleanup(connection.close)
        connection.request(*arguments, **options)
        return connection.getresponse().status

    def post(self):
        return self.request('POST', '/', 'four')

    def test_the_token_of_the_metrics_is_added_replaced_and_removed(self):
        tokens = 'a' * 16, 'b' * 16
        self.begin('nodes => []')
        for token in None, *tokens, None:
            said = self.reload(f'nodes => [], metrics_token => "{token}"' if token else 'nodes => []')
            self.assertNotIn('restart', said)
            statuses = [self.request('GET', '/metrics', headers={'Authorization': f'Bearer {given}'}) for given in tokens]
            self.assertEqual(statuses, [200 if given == token else 401 for given in tokens])
            self.assertNotRegex(said + self.log(), '|'.join(tokens))
        self.soon(lambda: self.log().count('set app.metrics_token') == 2)

    def test_a_key_of_a_listener_a_database_or_a_service_needs_a_restart(self):
        self.begin('nodes => [], limit => 5')
        said = self.reload('nodes => [], limit => 7, database => "b.db", listen => 1, lease_ms => 900', status=1)
        self.assertEqual(sorted(re.findall(r'! app: the setting (\w+) needs a restart', said)), ['database', 'lease_ms', 'listen'])
        self.assertIn('engset upgrade NODE 1 --restart', said)
        self.assertEqual(self.limits(), {'5'})

    def test_new_connections_get_the_limits_of_http(self):
        self.begin('nodes => []')
        self.assertIn('app.body_bytes_max must be an integer', self.reload('nodes => [], body_bytes_max => -1', status=1))
        for settings, status in (', body_bytes_max => 3', 413), ('', 200):
            self.assertNotIn('restart', self.reload('nodes => []' + settings))
            self.assertEqual(self.post(), status)

    def test_a_misspelt_key_fails_a_start_a_reload_and_an_upgrade_unless_it_is_declared(self):
        cause = "app.databse: did you mean app.database? If the key is the program's own, also set app.database,"  # that key has a default
        self.write('nodes => [], databse => "b.db"')
        self.assertIn(cause, self.do('run', '--config', 'config', status=1))
        self.assertEqual(list(self.home.glob('*.db')), [])
        self.begin('nodes => [], listens => 2')
        self.assertIn(cause, self.reload('nodes => [], databse => "b.db"', status=1))
        self.build(2, SOURCE, *self.flags)
        self.assertIn(cause, self.do('upgrade', 2, '--reload-config', status=1))
        self.reload('nodes => [], listens => 3')
        self.reload('nodes => [], databse => "b.db", database => "a.db"')

    def test_a_store_takes_an_unexpanded_variable_only_as_the_name_of_an_existing_file(self):
        self.build(1, SOURCE, '-DHAS_ENTITIES')
        self.write('database => "${URL}"')
        self.assertRegex(self.do('run', '--config', 'config', status=1), '`database` .*URL.* looks like a variable')
        (self.home / '${URL}').touch(exist_ok=False)
        self.start('--config', 'config')
        self.assertIn('! app: the setting database needs a restart', self.reload('', status=1))

    def test_an_entity_stores_what_its_configure_has_changed(self):
        self.build(1, SOURCE, '-DHAS_ENTITIES')
        self.begin()
        self.assertEqual(self.call('till', 'entity'), '5')
        self.reload('limit => 7')
        self.assertEqual(self.call('till', 'entity'), '7')
        self.assertIn('{account,7}', self.do('entities', 'accounts'))


main()
