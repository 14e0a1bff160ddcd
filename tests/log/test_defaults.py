"""test_defaults.py BUILD - without any setting, a log has dates and none of the strings in messages."""
import os
import pathlib
import pty
import re
import socket
import sys
import unittest
from subprocess import PIPE

HERE = pathlib.Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.append(str(HERE.parent / 'upgrade'))
from release_node import BUILD, Node, compiled, main
import os_process
from waiting import PATIENCE_S

SOURCE = str(HERE / 'fixtures/secrets.c')
SECRET = 'swordfish|115,119'
LOGIN = '{login,4711,<<9 bytes>>}'
UNDEF = '{undef,' + LOGIN + '}'
HINT = 'ES_LOG_LEVEL=debug shows the strings'
DATE = r'\d{4}-\d\d-\d\dT'
TIME = r'\d\d:\d\d:\d\d\.\d{3}'

# What each kind of the fixture must log.
KINDS = {
    'last_message': ['{crash,{login,4711,<<9 bytes>>}}', 'hidden          ' + HINT],
    'mailbox': ['waiting         ' + LOGIN + ', {login,[5 characters],[1,2],[1001]}'],
    'unknown_message': [f'the {what} {LOGIN}; others like it are counted; {HINT}' for what in ('cast', 'message', 'call')],
    'unknown_to_supervisor': ['is no request: ' + LOGIN, 'before it replied: ' + UNDEF],
    'undef': ['exited: ' + UNDEF, 'hidden          ' + HINT],
    'badmatch': ['crashed: {badmatch,' + LOGIN + '}'],
    'own_reason': ['exited: {give_up,' + UNDEF + ',<<"no such file">>}'],
    'erlang_reason': ['{{badmap,<<9 bytes>>},{badarg,[{crypto,hash,[[2 characters]],[]}]}}'],
    'try_ask': ['the reply from vault: ' + LOGIN],
    'interface': ['does not know the request: ' + LOGIN, 'does not match the interface: ' + LOGIN],
    'task': ['it ended without a result: ' + UNDEF],
    'failed_start': ['failed_to_start_child,starter,' + UNDEF],
    'application': ['failed_to_start_child,starter,' + UNDEF],
    'state_machine': ['machine has no clause for the cast ' + LOGIN, '{bad_action_from_state_function,{state_timeout,-5,' + LOGIN],
    'event_manager': ["made an error and is removed: {'EXIT'," + UNDEF],
    'entity': ['{crash,{login,4711,<<9 bytes>>}}', 'it exited during its start: ' + UNDEF],
    'isolated_child': ['{crash,{login,4711,<<9 bytes>>}}'],
    'http': ['a request has failed: ' + UNDEF],
}


def program():
    return compiled(SOURCE, '-w', f'-Wl,-rpath,{BUILD}/src/http', package='engset-http')


def environment(**more):
    return {**{name: value for name, value in os.environ.items() if not name.startswith('ES_LOG')}, 'ES_REPORTS': '1', **more}


def log_of(kind, expected=(), **more):
    """Returns the whole log of a run that has logged all of `expected`."""
    with os_process.Child(program(), kind, 'stay', stdin=PIPE, log=True, env=environment(**more)) as node:
        node.soon(lambda: all(text in node.log() for text in (' done\n', *expected)))
        node.stdin.close()
        node.wait(PATIENCE_S)
        return node.log()


class Secrets(unittest.TestCase):
    def test_each_kind_of_report_has_the_size_of_a_string_instead_of_its_text(self):
        for kind, expected in KINDS.items():
            with self.subTest(kind):
                self.assertNotRegex(log_of(kind, expected), SECRET)

    def test_so_has_the_line_of_a_supervisor_without_reports_and_json(self):
        self.assertNotRegex(log_of('undef', [' ended: ' + UNDEF], ES_REPORTS='0'), SECRET)
        log = os_process.run(program(), 'undef', env=environment(ES_LOG='json')).stderr
        self.assertIn(UNDEF, log)
        self.assertNotRegex(log, SECRET)

    def test_so_has_the_end_of_the_first_process(self):
        log = os_process.run(program(), 'ask_unknown', status=None, env=environment()).stderr
        self.assertIn('and the node with it: ' + UNDEF, log)
        self.assertNotRegex(log, SECRET)

    def test_the_level_debug_and_a_simulated_world_show_the_strings(self):
        for setting in {'ES_LOG_LEVEL': 'debug'}, {'ES_SIM': '1'}:
            log = os_process.run(program(), 'undef', env=environment(**setting)).stderr
            self.assertIn('no clause for the call {login,4711,<<"swordfish">>}', log)
            self.assertIn('replied: {undef,{login,4711,<<"swordfish">>}}', log)
            self.assertNotIn(HINT, log)

    def test_a_sensitive_server_or_caller_hides_the_whole_message_at_any_level(self):
        server = ['exited: {undef,sensitive}', 'crashed: {badmatch,sensitive}', 'vault: sensitive', 'the request: sensitive', 'interface: sensitive']
        logs = [log_of('sensitive_server', server, ES_LOG_LEVEL='debug'),
                log_of('sensitive_caller', ['crashed: {badmatch,sensitive}'], ES_LOG_LEVEL='debug'),
                os_process.run(program(), 'sensitive_caller_of_supervisor', status=None, env=environment(ES_LOG_LEVEL='debug')).stderr]
        self.assertIn('the node with it: {undef,sensitive}', logs[-1])
        for log in logs:
            self.assertNotIn('login', log)


class Release(Node):
    def setUp(self):
        super().setUp()
        for version in 1, 2:
            self.build(version, SOURCE, '-w')

    def test_the_alarm_of_a_trial_has_no_secret(self):
        self.start()
        self.engset('upgrade', 'app', '2')
        self.soon(lambda: 'its health check has failed: ' + UNDEF in self.log())
        self.assertNotRegex(self.log() + self.engset('status', 'app', status=None), SECRET)

    def test_the_first_line_has_the_name_of_the_application(self):
        journal = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        journal.bind(str(self.home / 'journal'))
        journal.settimeout(PATIENCE_S)
        self.env['JOURNAL'] = journal.getsockname()
        self.start()
        while b'starts in version 1' not in (event := journal.recv(1 << 16)):
            pass
        self.assertIn(b'SYSLOG_IDENTIFIER=app\n', event)


class Dates(unittest.TestCase):
    def line_in(self, reader, writer, **more):
        self.addCleanup(os.close, reader)
        self.addCleanup(os.close, writer)
        os_process.run(program(), 'nothing', stderr=writer, env=environment(NO_COLOR='1', **more))
        return os.read(reader, 4096).decode()

    def test_a_pipe_gets_dates_unless_es_log_is_text(self):
        self.assertRegex(self.line_in(*os.pipe()), f'^{DATE}{TIME}')
        self.assertRegex(self.line_in(*os.pipe(), ES_LOG='text'), f'^{TIME} ')

    def test_a_terminal_gets_none_unless_es_log_is_dated(self):
        self.assertRegex(self.line_in(*pty.openpty()), f'^{TIME} ')
        self.assertRegex(self.line_in(*pty.openpty(), ES_LOG='dated'), f'^{DATE}{TIME}')

    def test_a_simulated_world_has_its_own_date(self):
        lines = [self.line_in(*os.pipe(), ES_SIM='1', TZ='UTC') for _ in range(2)]
        self.assertEqual(lines[0], lines[1])
        self.assertTrue(re.search('^2026-01-01T', lines[0], re.MULTILINE), lines[0])


main()
