#!/usr/bin/env python3
"""test_plan.py BUILD - the plan of an upgrade, as an operator sees it. fresh_start.c has the generated trees."""
import json
import re
import socket
import ssl

from release_node import BUILD, FIXTURES, PATIENCE_S, Node, flags_of, main, os_process
from ports import reserve_port

ONE, TWO = 'CHILD(a, .args = "one")', 'CHILD(a, .args = "two")'
DOOR = '{.id = "door", ES_START(door)}'


class Plan(Node):
    def version(self, number, *children, above='', application='', package=None):
        if package and not (BUILD / f'meson-uninstalled/{package}-uninstalled.pc').exists():
            self.skipTest(f'{package} is not built')
        source = self.home / f'{number}.c'
        source.write_text(f'''#include "planned.h"
            {above}
            ES_SUPERVISOR(root, .intensity = 3, ES_CHILDREN({", ".join(children)}));
            ES_APPLICATION(app, .version = VERSION, .supervisor = &root, {application});''')
        flags = flags_of(package) if package else []
        self.build(number, str(source), f'-I{FIXTURES}', *flags, *(f'-Wl,-rpath,{flag[2:]}' for flag in flags if flag.startswith('-L')))

    def plan(self, *arguments, verb='upgrade', status=0):
        """Returns the entries as (action, subject, field)."""
        done = os_process.run(self.ENGSET, verb, 'app', *arguments, '--json', status=None, env=self.env)
        self.assertEqual(done.returncode, status, done.stdout + self.log())
        self.output = json.loads(done.stdout)
        self.assertEqual(self.output['error'] is None, status == 0)
        return [(entry['action'], entry['subject'], entry['field']) for entry in self.output['plan']]

    def call(self, name, request='get'):
        return self.engset('call', 'app', name, request, status=None).strip()

    def status(self):
        return self.engset('status', 'app')

    def port(self):
        return int(self.soon(lambda: re.findall(r'serves 127.0.0.\d:(\d+)', self.log()))[-1])

    def connect(self, host='127.0.0.1', port=None):
        return self.enterContext(socket.create_connection((host, port or self.port()), PATIENCE_S))

    def exchange(self, client):
        client.sendall(b'\n')
        return client.recv(9)

    def test_a_child_is_named_until_it_restarts_also_after_its_version_is_gone(self):
        for number, child in enumerate([ONE, TWO, TWO], 1):
            self.version(number, child)
        self.start()
        self.assertIn('! root/a: needs a restart: .args changes', self.engset('upgrade', 'app', 2, '--accept-loss', 'root/a'))
        self.engset('promote', 'app')
        self.engset('purge', 'app', 1)
        self.plan(3, status=1)
        self.assertIn(('pending_restart', 'root/a', 'args'), self.plan(3, '--accept-loss', 'root/a'))
        self.assertIn(('note', 'echo', 'init'), self.plan(2, '--dry-run'))
        self.assertEqual(self.call('a'), '{one,1,3,<<>>}')
        self.assertIn('pending restart: root/a still has the .args of version 1', self.status())
        self.assertRegex(' '.join(self.engset('doctor', 'app').split()), r'root/a needs a restart: .* \.args of version 1')
        self.engset('kill', 'app', 'a')
        self.soon(lambda: self.call('a').startswith('{two'))
        self.assertNotIn('pending', self.status())

    def test_an_upgrade_that_needs_a_restart_is_rejected_but_never_a_rollback(self):
        self.version(1, ONE)
        self.version(2, TWO)
        self.version(3, TWO, application='.setup = read_key, .env = "#{key => k}"')
        self.start()
        for arguments in [2], [3], [3, '--dry-run']:
            self.assertIn(('pending_restart', 'root/a', 'args'), self.plan(*arguments, status=1))
            self.assertEqual([e['detail'].partition('add: ')[2] for e in self.output['plan'] if e['field'] == 'remedy'],
                             ['--restart-children', '--accept-loss root/a'])
        self.assertNotIn('setup of', self.log())
        self.assertIn(('restart', 'root/a', 'args'), self.plan(3, '--restart-children'))
        self.assertEqual([e['detail'] for e in self.output['plan'] if e['subject'] == 'echo'], ['state dropped'])
        self.assertEqual(self.call('a'), '{two,1,1,<<"k">>}')
        self.assertIn(('pending_restart', 'root/a', 'args'), self.plan(verb='rollback'))

    def test_setup_and_configure_run_for_each_version_but_not_in_a_dry_run(self):
        for number, key in enumerate(['first', 'second', 'bad'], 1):
            self.version(number, ONE, '{.id = "news", ES_START(es_event_manager, .name = "news")}',
                         application=f'.setup = read_key, .env = "#{{key => {key}}}"')
        self.start()
        self.call('a', 'news')
        self.assertIn(('update', 'app', 'key'), self.plan(2, '--dry-run'))
        self.assertIn('the key is bad', self.engset('upgrade', 'app', 3, status=1))
        self.assertEqual(self.call('a'), '{one,1,1,<<"first">>}')
        self.plan(2)
        self.assertEqual(self.call('a'), '{one,2,2,<<"second">>}')
        self.plan(verb='rollback')
        self.assertEqual(self.call('a', 'handlers'), '3')
        self.soon(lambda: re.findall(r'setup of (\d)', self.log()) == ['1', '3', '1', '2', '1'])
        self.engset('purge', 'app')
        self.assertEqual(self.call('a'), '{one,3,3,<<"first">>}')

    def test_a_low_limit_and_a_rename_beside_old_code_need_a_restart(self):
        self.version(1, ONE, 'CHILD(b)', 'CHILD(c)')
        self.version(2, 'CHILD(a, .args = " one ", .memory_limit_bytes = 1 << 20)', '{.id = "b", ES_START(echo, .name = "d")}',
                     'CHILD(c, .heartbeat_ms = 1000)')
        self.start()
        self.assertNotIn('pending_restart', [action for action, *_ in self.plan(2, '--dry-run')])
        self.call('a', 'grow')
        self.call('a', 'user')
        self.assertEqual([entry[1:] for entry in self.plan(2, '--accept-loss', 'root/a,root/b') if entry[0] == 'pending_restart'],
                         [('root/a', 'memory_limit_bytes'), ('root/b', 'name')])
        self.assertEqual(self.call('b'), '{[],1,2,<<>>}')
        self.call('c', 'hang')
        self.soon(lambda: 'child c hangs and is killed' in self.log())

    def test_a_message_limit_below_the_length_of_a_mailbox_needs_a_restart(self):
        self.version(1, 'CHILD(full)', 'CHILD(at_limit)', 'CHILD(sender)')
        self.version(2, 'CHILD(full, .message_limit = 3)', 'CHILD(at_limit, .message_limit = 4)', 'CHILD(sender)')
        self.start()
        for name in 'full', 'at_limit':
            self.background(self.ENGSET, 'call', 'app', name, 'stall')
            self.soon(lambda: self.log().count('the server stalls') == 1 + (name == 'at_limit'))
            for _ in range(4):
                self.assertEqual(self.call('sender', f'{{tell, {name}}}'), 'true')
        plan = self.plan(2, '--dry-run', '--skip-busy', '--timeout', '0.5', status=1)
        self.assertEqual([entry[1:] for entry in plan if entry[0] == 'pending_restart'], [('root/full', 'message_limit')])

    def test_a_restart_follows_the_strategy_of_the_supervisor_in_each_upgrade(self):
        rest = '{.id = "inner", ES_START(inner)}'
        for strategy, restarted in ('ONE_FOR_ONE', 'b'), ('REST_FOR_ONE', 'bc'), ('ONE_FOR_ALL', 'abc'):
            self.doCleanups()
            self.setUp()
            for number in 1, 2, 3:
                children = f'CHILD(a), CHILD(b, .args = "{number}"), CHILD(c)'
                self.version(number, rest, above=f'ES_SUPERVISOR(inner, .strategy = ES_{strategy}, ES_CHILDREN({children}));')
            self.start()
            for number in 2, 3:
                for name in 'abc':
                    self.call(name)
                self.plan(number, '--restart-children')
                self.assertEqual(''.join(name for name in 'abc' if self.call(name).split(',')[1] == '1'), restarted, strategy)

    def test_finished_and_deleted_children_stay_away_and_dynamic_ones_stay(self):
        above = '''ES_SUPERVISOR(inner, ES_CHILDREN(CHILD(deleted), CHILD(stopped) %s));
            ES_SUPERVISOR(many, .strategy = ES_SIMPLE_ONE_FOR_ONE, ES_CHILDREN({ES_START(echo, .name = "one_of_many", %s)}));'''
        rest = ['{.id = "%s", ES_START(%s, .name = "%s")}' % (3 * (name,)) for name in ('inner', 'many')]
        self.version(1, 'CHILD(j, .args = "job", .restart = ES_TEMPORARY)', *rest, above=above % ('', ''))
        self.version(2, *rest, above=above % (', CHILD(new)', '.stack_size_bytes = 1 << 20'))
        self.start()
        for request in '{terminate_child, deleted}', '{delete_child, deleted}', '{terminate_child, stopped}':
            self.assertEqual(self.call('inner', request), 'ok')
        self.call('many', '{start_child, own}')
        self.assertIn(('restart', 'root/many/*', 'stack_size_bytes'), self.plan(2, '--restart-children'))
        self.assertEqual(self.call('one_of_many'), '{own,1,1,<<>>}')
        self.assertNotIn('start', [action for action, *_ in self.plan(verb='rollback')])
        self.assertEqual(self.call('inner', 'which_children'), '[{stopped,undefined,worker,[echo]}]')
        self.assertEqual(self.log().count('the job runs'), 1)

    def test_the_old_version_serves_while_a_new_child_starts_and_a_rollback_cancels_that(self):
        self.version(1, ONE)
        self.version(2, 'CHILD(first)', 'CHILD(cache, .args = "slow")', ONE)
        self.start()
        upgrade = self.background(self.ENGSET, 'upgrade', 'app', 2)
        self.soon(lambda: 'init waits' in self.log())
        self.assertEqual(self.call('a'), '{one,1,1,<<>>}')
        self.engset('rollback', 'app')
        self.assertEqual(upgrade.wait(PATIENCE_S), 1)
        self.assertNotIn('first', self.engset('tree', 'app'))
        (self.home / 'go').touch()
        self.assertIn(('start', 'root/cache', ''), self.plan(2))

    def test_a_failed_step_names_the_state_that_is_lost(self):
        self.version(1, ONE, 'CHILD(b)')
        self.version(2, ONE, 'CHILD(c, .args = "flaky")')
        self.start()
        (self.home / 'outage').touch()
        self.assertEqual([entry for entry in self.plan(2, '--accept-loss', 'root/b', status=1) if entry[0] == 'not_undone'], [('not_undone', 'root/b', '')])
        self.assertRegex(self.output['error'], 'version 1 stays: root/c: it cannot start: .*flaky')
        self.assertEqual([self.call('a'), self.call('b')], ['{one,1,3,<<>>}', '{[],1,1,<<>>}'])

    def test_a_version_whose_child_cannot_start_is_refused_only_if_the_old_one_runs(self):
        for number in 1, 2:
            self.version(number, 'CHILD(a, .args = "flaky")')
        self.start()
        for cause, is_refused in ('outage', False), ('broken_2', True):
            self.plan(2)
            (self.home / cause).touch()
            self.engset('kill', 'app', 'a')
            self.soon(lambda: ('2 is refused' if is_refused else '2 is not refused') in self.log())
            (self.home / cause).unlink()
            self.soon(lambda: self.call('a').startswith('{flaky'))
            self.assertEqual('refused' in self.status(), is_refused)

    def test_a_child_that_cannot_start_fails_neither_a_rollback_nor_an_upgrade_that_expects_it(self):
        self.version(1, ONE, 'CHILD(b, .args = "flaky")')
        self.version(2, ONE, 'CHILD(c, .args = "flaky", .backoff = {.first_ms = 10, .max_ms = 10})')
        self.start()
        (self.home / 'broken_2').touch()
        self.assertIn(('warning', 'root/c', ''), self.plan(2, '--accept-loss', 'root/b'))
        (self.home / 'broken_2').rename(self.home / 'broken_1')
        self.soon(lambda: self.call('c').startswith('{flaky'))
        self.assertIn(('not_undone', 'root/b', ''), self.plan(verb='rollback'))
        (self.home / 'broken_1').unlink()
        self.soon(lambda: self.call('b').startswith('{flaky'))

    def test_a_send_waits_only_for_a_child_that_can_start_meanwhile(self):
        above, inner = 'ES_SUPERVISOR(inner, ES_CHILDREN(CHILD(a)));', '{.id = "inner", ES_START(inner)}'
        self.version(1, inner, above=above)
        self.version(2, inner, 'CHILD(b, .args = "{ask, a, {tell, c}}")', 'CHILD(c, .args = "slow")', 'CHILD(d)', above=above)
        self.start()
        upgrade = self.background(self.ENGSET, 'upgrade', 'app', 2)
        self.soon(lambda: 'init waits' in self.log())
        self.assertEqual(self.call('a', '{tell, optional}'), 'false')
        (self.home / 'go').touch()
        self.assertEqual(upgrade.wait(PATIENCE_S), 0)

    def test_the_way_back_restores_a_child_after_a_stop_that_is_overdue(self):
        self.version(1, ONE)
        self.version(2, TWO, 'CHILD(b, .args = "stubborn", .shutdown_ms = ES_INFINITY)', 'CHILD(c, .args = "flaky")')
        self.start()
        (self.home / 'outage').touch()
        self.assertIn(('warning', 'root/b', ''), self.plan(2, '--restart-children', status=1))
        (self.home / 'go').touch()
        self.soon(lambda: self.call('a').startswith('{one'))

    def test_a_finished_job_can_become_permanent_and_the_memory_of_setup_outlasts_retirement(self):
        pool, job = '{.id = "crew", ES_START(crew)}', 'CHILD(j, .args = "job", .restart = ES_TEMPORARY)'
        for number, child in enumerate([job, job, 'CHILD(j)'], 1):
            self.version(number, child, ONE, pool, above='ES_POOL(crew, .worker = &echo, .args = "setting");',
                         application=f'.setup = read_key, .env = "#{{key => key{number}}}"')
        self.start()
        self.assertLessEqual({('note', 'root/j', ''), ('restart', 'root/crew', 'key')}, set(self.plan(2, '--restart-children')))
        self.call('a', 'keep')
        self.assertIn(('start', 'root/j', ''), self.plan(3))
        self.engset('promote', 'app')
        self.soon(lambda: 'version 2 is retired' in self.log())
        self.assertEqual(self.call('a', 'kept'), '<<"key2">>')
        self.assertIn('setup of 2', self.engset('ps', 'app', '--limit', 1000))
        self.engset('purge', 'app', 2)
        self.assertNotIn('setup of 2', self.engset('ps', 'app', '--limit', 1000))

    def test_a_canary_has_its_arguments_and_new_siblings_and_no_old_child_changes_before_its_promotion(self):
        above = 'ES_LISTENER(door, .server = &echo, .address = "127.0.0.1:0", .setting = "at");'
        door = '{.id = "door", ES_START(door, .name = "door", .args = "%s")}'
        self.version(1, 'CHILD(a)', 'CHILD(moved)', 'CHILD(removed)', door % 'missing', above=above)
        self.version(2, '{.id = "a", ES_START(echo, .name = "b")}', '{.id = "other", ES_START(echo, .name = "moved")}',
                     'CHILD(c, .args = "{ask, b, get}")', 'CHILD(j, .args = "job", .restart = ES_TEMPORARY)', door % 'c', above=above)
        self.start()
        command = self.background(self.ENGSET, 'upgrade', 'app', 2, *'--accept-loss root/moved,root/removed,root/door --proxy door --steps 100 --step-seconds 0.01 --step-calls 2'.split())
        self.soon(lambda: 'proxy: 100 %' in self.log())
        self.engset('kill', 'app', 'c')
        self.soon(lambda: self.call('c').startswith('{{ask'))
        client = self.connect()
        self.assertRegex(self.engset('tree', 'app'), r'(?s)\bc\b.*door')
        client.sendall(b'?')
        self.assertEqual(client.recv(9), b'2\n')
        self.assertEqual([self.call(name) for name in ('a', 'moved', 'removed')], ['{[],3,1,<<>>}', *2 * ['{[],1,1,<<>>}']])
        self.assertNotIn('the job runs', self.log())
        self.exchange(client)
        self.assertIn('note: root/other: starts only after the canary', command.communicate(timeout=PATIENCE_S)[0])
        self.assertEqual([self.call('b'), self.call('c')], ['{[],4,2,<<>>}', '{{ask,b,get},3,1,<<>>}'])
        self.soon(lambda: 'the job runs' in self.log())

    def test_a_promoted_server_has_its_registry_name_and_the_owner_of_a_table_gets_no_canary(self):
        for number in 1, 2:
            self.version(number, f'CHILD(a, .args = "{number}", .via = "{{keys, a}}")', 'CHILD(b)')
        self.start()
        self.call('b', 'table')
        self.assertIn('it owns the table table', self.engset('upgrade', 'app', 2, '--proxy', 'b', '--dry-run', status=1))
        command = self.background(self.ENGSET, 'upgrade', 'app', 2, *'--proxy a --accept-loss root/a --steps 100 --step-seconds 0.01 --step-calls 1'.split())
        self.soon(lambda: self.call('a') and command.poll() is not None)
        self.assertRegex(self.call('b', '{keys, a}'), '^{2,')

    def test_a_listener_moves_with_its_connections_or_stays(self):
        def door(number, address):
            self.version(number, DOOR, above='ES_LISTENER(door, .server = &echo, .setting = "at", .keep_socket = true);',
                         application=f'.env = "#{{at => <<\\"{address}\\">>}}"')
        taken = self.enterContext(socket.create_server(('127.0.0.1', 0)))
        door(1, '127.0.0.1:0')
        door(2, f'127.0.0.1:{taken.getsockname()[1]}')
        door(3, f'127.0.0.2:{taken.getsockname()[1]}')
        self.start()
        client, old = self.connect(), self.port()
        self.assertIn('already in use', self.engset('upgrade', 'app', 2, status=1))
        self.assertEqual(self.exchange(self.connect()), b'1\n')
        self.assertIn(('update', 'root/door', 'address'), self.plan(3))
        self.assertEqual([self.exchange(client), self.exchange(self.connect('127.0.0.2', taken.getsockname()[1]))], [b'3\n'] * 2)
        self.assertRaises(ConnectionRefusedError, self.connect, port=old)
        self.assertNotIn('pending', self.status())
        self.assertIn(('pending_restart', 'root/door', 'address'), self.plan(2, status=1))

    def test_new_connections_need_the_certificate_that_the_new_version_requires(self):
        for number, more in (1, ''), (2, '.verify = ES_TLS_VERIFY_PEER, .ca_file = "s.pem"'):
            self.version(number, DOOR, package='engset-tls', above=f'''#include <engset/tls.h>
                ES_LISTENER(door, .server = &echo, .address = "127.0.0.1:0", .setting = "at",
                            ES_LISTENER_TLS(.certificate_file = "s.pem", .key_file = "s.key", {more}));''')
        os_process.run(*'openssl req -x509 -newkey ed25519 -nodes -subj /CN=s -keyout s.key -out s.pem'.split(), cwd=self.home)
        self.start()

        def visit():
            try:
                with ssl.create_default_context(cafile=self.home / 's.pem').wrap_socket(self.connect(), server_hostname='s') as client:
                    return self.exchange(client)
            except OSError:
                return b''
        self.assertIn(('update', 'root/door', 'tls'), self.plan(2))
        self.assertEqual(visit(), b'')
        self.plan(verb='rollback')
        self.assertEqual(visit(), b'1\n')

    def test_a_reload_renews_the_certificates_that_were_replaced_in_place(self):
        names = 'door', 'back'
        listeners = ''.join(f'''ES_LISTENER({name}, .server = &echo, .setting = "{name}",
                                    ES_LISTENER_TLS(.certificate_file = "{name}.pem", .key_file = "{name}.key"));''' for name in names)
        for number in 1, 2, 3:
            self.version(number, DOOR, '{.id = "back", ES_START(back)}', package='engset-tls', above='#include <engset/tls.h>\n' + listeners)

        def issue(name):
            os_process.run(*f'openssl req -x509 -newkey ed25519 -nodes -subj /CN=s -keyout {name}.key -out {name}.pem'.split(), cwd=self.home)
            return (self.home / f'{name}.pem').read_text()

        def served():
            return [ssl.get_server_certificate(('127.0.0.1', port), timeout=PATIENCE_S) for port in ports]

        def reload(*arguments):
            return [action for action, _, field in self.plan(*arguments, '--reload-config') if field == 'tls']
        first, ports = [issue(name) for name in names], [reserve_port() for _ in names]
        (self.home / 'config').write_text('#{app => #{door => %d, back => %d}}' % tuple(ports))
        self.start('--config', self.home / 'config')
        self.assertEqual(reload(2, '--dry-run'), [])
        second = [issue(name) for name in names]
        self.plan(2)
        planned = reload(3, '--dry-run')  # a listener also takes its files by itself, so the plan may lack it
        self.assertGreaterEqual(planned.count('update'), len(set(served()) & set(first)))
        self.assertLessEqual(set(reload(3)), {'update'})
        self.assertEqual(served(), second)
        self.assertEqual(reload(2), [])
        (self.home / 'back.pem').write_text(first[0])
        for everywhere in [], ['--all']:
            self.assertEqual(reload(3, *everywhere, '--dry-run'), ['update'])  # it does not read the files
        self.assertEqual(reload(3), ['warning'])
        self.assertRegex(json.dumps(self.output), 'keeps its old certificate: [^"]*back')
        self.assertEqual(served(), second)
        third = issue('back')
        reload(2, '--all')
        self.plan(verb='rollback')
        self.assertEqual(served(), [second[0], third])

    def test_pools_services_databases_metrics_and_contracts_are_compared(self):
        for n, label in (1, ''), (2, ', "language"'):
            (self.home / 'audit.contract').write_text(f'contract audit {{ in Note(u{16 * n} code); state Open {{ Note? -> end; }} }}')
            self.engset('contract', 'audit.contract')
            self.version(n, *('{.id = "%s", ES_START(%s)}' % (name, name) for name in ('crew', 'single', 'things', 'db')), package='engset-sql',
                         application=f'.env = "#{{file => \\"secret{n}.db\\"}}", .start = start', above=f'''#include <engset/sql.h>
                #include "audit.c"
                ES_POOL(crew, .worker = &echo, .size = 2, .args = "{n}");
                ES_SERVICE(single, .behaviour = &echo, .name = "copy", .args = "{n}");
                ES_ENTITIES(things, .server = &echo, .idle_ms = {n}000, .shards = 1);
                ES_SQL(db, .setting = "file");
                ES_COUNTER(greetings_total, "Greetings."{label});
                extern const es_behaviour root;
                static es_err start(es_term args, es_started *out) {{ return es_try_start(ES_WITH(.link = true), &root, args, &out->pid, &out->info); }}''')
        self.start()
        self.assertLessEqual({('pending_restart', 'root/crew', 'args'), ('pending_restart', 'root/single', 'args'),
                              ('pending_restart', 'root/db', 'address'), ('update_new', 'root/things', 'idle_ms'), ('warning', 'app', 'start'),
                              ('warning', 'greetings_total', 'metric'), ('warning', 'audit', 'contract')}, set(self.plan(2, '--accept-loss', 'root/crew,root/single,root/db')))
        self.assertNotIn('secret', str(self.output))
        self.plan(verb='rollback')
        self.assertNotIn('pending', self.status())
        self.plan(2, '--again', '--restart-children')
        self.assertNotIn('pending', self.status())
        self.assertTrue((self.home / 'secret2.db').exists())
        self.soon(lambda: self.call('copy').startswith('{2,'))


if __name__ == '__main__':
    main()
