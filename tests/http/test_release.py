#!/usr/bin/env python3
"""test_release.py BUILD MODULE... - upgrades under open connections, the trial of a version, and SIGTERM."""
import re
import signal

from site_case import BINARY, END, HANDSHAKE, TEXT, SiteCase, statuses
import runner
from ports import is_listening


class Upgrades(SiteCase):
    def test_open_connections_change_over_and_keep_no_old_code(self):
        self.start()
        connection, socket = self.keep_alive(), self.websocket()
        events = self.connect().send('GET /events HTTP/1.1\r\nHost: a\r\n\r\n')
        events.until_empty_line()
        half = self.connect().send('GET /version HTTP/1.1\r\nHo')
        waiting = self.connect().send('GET /wait HTTP/1.1\r\n' + END)
        late = self.connect().send(f'GET /socket?how=late HTTP/1.1\r\n{HANDSHAKE}Expect: 100-continue\r\nContent-Length: 1\r\n\r\n')
        late.until_empty_line()
        self.await_members(3)
        self.assertEqual((self.ask('/version', on=connection).data, socket.ask('count')), (b'1', 'version 1, message 1'))
        self.assertNotRegex(self.upgrade(2), 'not checked|static')
        self.assertEqual((self.ask('/version', on=connection).data, socket.ask('count')), (b'2', 'version 2, message 2'))
        self.assertTrue(half.send(END[2:]).rest().endswith(b'\r\n\r\n2'))
        self.assertEqual((statuses(late.send('a').until_empty_line()), late.ask('count')), ([101], 'version 2, message 1'))
        self.ask('/push', b'new')
        self.assertEqual((socket.frame(), statuses(waiting.rest())), ((BINARY, b'new'), [200]))
        self.assertIn(b'data: new\n', events.until_empty_line())
        self.engset('rollback', 'site')
        self.assertEqual((self.ask('/version', on=connection).data, socket.ask('count')), (b'1', 'version 1, message 3'))
        self.engset('upgrade', 'site', 2, '--again')
        self.engset('promote', 'site')
        self.engset('purge', 'site', 1)
        self.assertEqual((self.ask('/version', on=connection).data, socket.ask('count')), (b'2', 'version 2, message 4'))

    def test_an_invalid_route_refuses_the_upgrade(self):
        self.start()
        self.upgrade(4, status=1)
        self.await_log('the route "GET /a{b}" is invalid')
        self.assertEqual(self.ask('/version').data, b'1')


class Trials(SiteCase):
    def version(self):
        return self.ask('/version').data

    def go_back_by(self, path, port=None):
        self.soon(lambda: self.ask(path, port=port).data == b'1')

    def test_a_version_whose_routes_crash_goes_back(self):
        self.start()
        self.upgrade(3)
        self.go_back_by('/version?crash')

    def test_a_version_whose_routes_exceed_their_memory_goes_back(self):
        self.start()
        self.upgrade(3)
        self.go_back_by('/version?grow')

    def test_a_version_whose_routes_hang_goes_back(self):
        self.start(request_ms=100)
        self.upgrade(3)
        self.go_back_by('/version?hang')

    def test_timeouts_count_only_while_the_probe_succeeds(self):
        self.start(request_ms=50)
        self.upgrade(3)
        (self.home / 'down').touch()
        self.soon(lambda: self.ask('/version?hang', port=self.other) and self.log().count('finds it down') >= 10)
        self.assertRegex(self.engset('status', 'site'), r'(?m)^\W*3 .*trial')
        (self.home / 'down').unlink()
        self.go_back_by('/version?hang', self.other)

    def test_slow_and_lost_clients_do_not_count(self):
        self.start(client_ms=2000)
        self.upgrade(3)
        request = 'POST /upload HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 9\r\n' + END
        clients = [self.connect().send(request) for _ in range(20)]
        for client in clients[:10]:
            client.until_empty_line()
            client.close()
        for client in clients[10:]:
            self.assertEqual(statuses(client.rest())[-1], 408)
        self.assertRegex(self.engset('status', 'site'), r'(?m)^\W*3 .*trial')


class Stops(SiteCase):
    def test_sigterm_closes_idle_connections_and_lets_requests_finish(self):
        self.start()
        idle, socket, stayer = self.connect().send('HEAD /version HTTP/1.1\r\nHost: a\r\n\r\n'), self.websocket(), self.websocket('stay')
        idle.until_empty_line()
        upload = self.connect().send('POST /upload HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n')
        upload.until_empty_line()
        self.node.send_signal(signal.SIGTERM)
        self.assertEqual((idle.rest(), socket.close_code(), stayer.frame()), (b'', 1001, (TEXT, b'draining')))
        self.assertFalse(is_listening(self.port))
        self.assertRegex(upload.send('ab').rest(), re.compile(b'200 OK.*Connection: close\r\n\r\n2$', re.S))
        for client in socket, stayer:
            client.close()
        self.assertEqual(self.node.wait(self.patience_s), 0)

    def test_no_client_delays_a_stop_for_ever(self):
        self.start()
        stayer, half = self.websocket('stay'), self.connect().send('GET / HT')
        self.connect().send('GET /download/100000000000 HTTP/1.1\r\n' + END).until_empty_line()
        self.assertEqual(self.node.stop(signal.SIGTERM), 0)
        self.assertEqual((stayer.frame()[1], stayer.close_code(), statuses(half.rest())), (b'draining', 1001, [503]))


if __name__ == '__main__':
    runner.main([])
