"""test_http.py - what the dashboard's server answers and refuses, without a browser."""
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

from served import ENGSET, PATIENCE_S, Served
import runner


class Http(Served):
    def expect(self, status, *request, **headers):
        response = self.fetch(*request, **headers)
        self.assertEqual(response.status, status, (request, headers, response.text))
        return response

    def test_each_path_needs_the_token_of_this_run(self):
        self.serve(self.node.pid)
        other = self.token
        self.serve(self.node.pid)
        for path in ('', 'app.js', 'api/overview', 'metrics'):
            self.expect(200, path)
            for wrong in ('', f'/{other}', f'/{self.token[:-1]}', f'/{self.token}0'):
                self.expect(403, f'{wrong}/{path}')
        self.assertEqual(self.expect(302, f'/{self.token}').headers['Location'], f'/{self.token}/')

    def test_a_foreign_host_or_origin_is_refused_and_a_forwarded_port_is_not(self):
        self.serve(self.node.pid)
        for host in ('', 'other.test', 'localhost.other.test', '127.0.0.1.other.test', 'localhost:1@other.test'):
            self.expect(403, '', Host=host)
        for origin in ('null', 'http://other.test', 'http://127.0.0.1:1'):
            self.expect(403, '', Origin=origin)
        for host in ('localhost:9', '127.0.0.1', '[::1]:9'):
            self.expect(200, '', Host=host, Origin=f'http://{host}')

    def test_the_page_has_a_strict_policy(self):
        self.serve(self.node.pid)
        policy = self.fetch('').headers['Content-Security-Policy']
        self.assertIn("default-src 'none'", policy)
        self.assertNotIn('unsafe', policy)

    def test_a_kill_needs_the_option_and_a_post(self):
        self.serve(self.node.pid)
        pid = self.ask('process?process=cart')['pid']
        self.assertIn('--actions', self.expect(403, 'api/kill?process=cart', 'POST').text)
        self.serve(self.node.pid, '--actions')
        self.expect(404, 'api/kill?process=cart')
        self.expect(404, 'api/stop', 'POST')
        self.expect(403, 'api/kill?process=cart', 'POST', Origin='http://other.test')
        self.assertEqual(self.ask('process?process=cart')['pid'], pid)
        self.expect(200, 'api/kill?process=cart', 'POST')
        self.soon(lambda: self.ask('process?process=cart').get('pid', pid) != pid)

    def test_a_bad_argument_is_refused(self):
        self.serve(self.node.pid)
        for argument in ('limit=0', 'limit=1001', 'limit=1x', 'limit=', 'filter=%ff', 'filter=' + 'x' * 1025, 'sort=colour'):
            self.assertIn(argument.split('=')[0], self.expect(400, f'api/processes?{argument}').text)

    def test_a_name_that_is_no_peer_is_refused(self):
        self.serve(self.node.pid)
        self.start_node()
        for name in ('', self.node.pid):
            self.assertIn('no connected peer', self.expect(404, f'api/overview?node={name}').text)

    def test_an_error_has_escapes_for_unsafe_characters(self):
        self.serve(self.node.pid)
        self.assertIn(r'a\u202eb', self.expect(400, 'api/process?process=a%E2%80%AEb').text)

    def test_the_metrics_take_a_bearer_token_from_a_file(self):
        (self.home / 'token').write_text('a' * 128 + '\n')
        self.serve(self.node.pid, '--token-file', 'token')
        self.assertIn('# TYPE engset_', self.expect(200, '/metrics', Authorization='Bearer ' + 'a' * 128).text)
        self.expect(403, '/metrics', Authorization='Bearer ' + 'b' * 128)

    def test_a_start_that_fails_names_the_cause(self):
        self.serve(self.node.pid)
        for options, cause in ((('--http-port', self.port), 'in use'), (('--http-port', 65536), '--http-port'), (('--token-file', 'pid'), '16 to 128'),
                               (('--token-file', 'absent'), 'No such file'), (('--pid-file', 'pid'), '--pid-file')):
            command = self.background(ENGSET, 'observe', self.node.pid, *options)
            self.assertIn(cause, command.communicate(timeout=PATIENCE_S)[0])
            self.assertNotEqual(command.returncode, 0)

    def test_many_tabs_share_one_reply_in_two_seconds(self):
        self.serve(self.node.pid)
        for query in ('overview', 'process?process=stock'):  # each changes all the time
            begun = time.monotonic()
            with ThreadPoolExecutor(8) as tabs:
                replies = set(tabs.map(lambda _: self.expect(200, f'api/{query}').text, range(400)))
            self.assertLessEqual(len(replies), 2 + (time.monotonic() - begun) / 2)

    def test_a_pid_file_leads_to_the_next_node(self):
        self.pid_file.unlink()
        self.serve('--pid-file', 'pid')
        self.expect(503, 'api/overview')
        for _ in range(2):
            self.start_node()
            self.soon(lambda: self.ask('overview').get('os_pid') == self.node.pid)
        self.node.kill()
        self.soon(lambda: self.fetch('api/tree').status == 503)
        self.expect(503, 'metrics')

    def test_no_reply_outlives_its_os_process(self):
        self.serve('--pid-file', 'pid', '--actions')
        for is_killed in False, True:
            old = self.ask('overview')
            doctor_ms = self.ask('doctor')['time_ms']
            self.assertIn('events', self.ask('trace?max=1', 'POST'))
            if is_killed:
                self.node.stop()
                self.expect(503, 'api/doctor')
            began_ms = time.time() * 1000
            self.start_node()
            new = self.soon(lambda: self.ask('overview'))
            self.assertEqual(new['os_pid'], self.node.pid)
            self.assertEqual(new['instance'], f'{self.node.pid}-{new["start_time_ms"]}')
            self.assertTrue(began_ms - 1 <= new['start_time_ms'] <= new['time_ms'], (began_ms, new))
            self.assertGreater(self.soon(lambda: self.ask('doctor'))['time_ms'], doctor_ms)

            pid = self.ask(f'process?process=cart&instance={new["instance"]}')['pid']
            for method, query in ('GET', 'process'), ('POST', 'kill'), ('POST', 'trace'):
                self.assertIn('restarted', self.expect(503, f'api/{query}?process=cart&instance={old["instance"]}', method).text)
            self.assertEqual(self.ask('process?process=cart')['pid'], pid)

    def test_a_trace_comes_in_each_format(self):
        self.serve(self.node.pid)
        self.expect(404, 'trace.svg?id=1')
        self.assertEqual(self.ask('trace?processes=stock&max=4&duration_ms=30000', 'POST')['events'], 4)
        for suffix in ('svg', 'mmd', 'json', 'txt'):
            self.assertIn('stock', self.expect(200, f'trace.{suffix}?id=1').text)
        self.assertIn('<img', ''.join(ElementTree.fromstring(self.fetch('trace.svg?id=1').text).itertext()))


if __name__ == '__main__':
    runner.main(sys.argv[3:])
