#!/usr/bin/env python3
"""test_things.py BUILD ELIXIR - what things.c does in a handler of a new project gives the results that threads give.

The arguments are those of test_new.py."""
import concurrent.futures
import http.client
import pathlib
import shutil
import socket

import test_http
import test_new
import os_process
import runner
from ports import is_listening, reserve_port
from test_new import LIMIT_S

setUpModule = test_new.setUpModule
HERE = pathlib.Path(__file__).parent
THINGS, REQUESTS, CLIENTS = 30, 8, 4
ROUTE = '''#include "things.h"
static void thing_respond(void *request, const char *text) { es_http_respond(request, 200, "text/plain", text); }
static void thing_get(es_http *request)
{
    things_run(atoi(es_http_param(request, "thing")), atoi(es_http_param(request, "number")), thing_respond, request);
}
'''
COMMAND = '''#include "things.h"
static void thing_respond(void *unused, const char *text) { es_connection_write(text); }
static es_answer connection_packet(connection *self, es_bin packet)
{
    char text[32];
    int thing, number;
    snprintf(text, sizeof text, "%.*s", (int)packet.size, (const char *)packet.data);
    if (sscanf(text, "THING %d %d", &thing, &number) == 2) {
        things_run(thing, number, thing_respond, NULL);
        return es_stop(es_am_normal);
    }
'''


class Things(test_new.Installed):
    def edit(self, name, old, new):
        file = self.folder / 'src' / name
        self.assertIn(old, file.read_text())
        file.write_text(file.read_text().replace(old, new, 1))

    def create(self, template):
        test_http.link_system_headers()
        self.port = reserve_port()
        self.make_project(f'web-shop --template {template}')
        for name in 'things.c', 'things.h':
            shutil.copy(HERE / name, self.folder / 'src')

    def check(self, ask, settings=''):
        self.shell('make release CFLAGS=-g')
        self.start(f'engset run build/release --no-cluster --set web_shop.listen={self.port} {settings} >log 2>&1',
                   lambda _: is_listening(self.port))
        log = self.folder / 'log'
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
            for thing in range(THINGS):
                results = list(clients.map(ask, [thing] * REQUESTS, range(REQUESTS)))
                self.assertEqual(results, ['right'] * REQUESTS, f'thing {thing}\n{log.read_text()[-3000:]}')
        self.assertEqual(ask(THINGS, 0), 'right')
        self.assertNotIn('error[', log.read_text())

    def ask_by_http(self, thing, number):
        client = http.client.HTTPConnection('127.0.0.1', self.port, LIMIT_S)
        try:
            client.request('GET', f'/thing/{thing}/{number}')
            return client.getresponse().read().decode()
        finally:
            client.close()

    def ask_by_tcp(self, thing, number):
        with socket.create_connection(('127.0.0.1', self.port), LIMIT_S) as client, client.makefile() as response:
            client.sendall(f'THING {thing} {number}\n'.encode())
            return response.read()

    def add_route(self):
        self.edit('routes.c', 'ES_HTTP(web,', ROUTE + 'ES_HTTP(web,')
        self.edit('routes.c', 'ES_ROUTES(', 'ES_ROUTES({"GET /thing/{thing}/{number}", thing_get}, ')

    def test_with_threads(self):
        os_process.run('cc', '-DWITH_THREADS', '-pthread', HERE / 'things.c', '-o', 'things', cwd=self.home)
        self.assertEqual(os_process.run('./things', cwd=self.home).stdout.split(), ['right'] * (REQUESTS * THINGS + 1))

    def test_in_the_template_http(self):
        self.create('http')
        self.add_route()
        self.check(self.ask_by_http, f'--set web_shop.request_ms={test_http.LONG_MS}')

    def test_in_the_template_chat(self):
        self.create('chat')
        self.add_route()
        self.check(self.ask_by_http)

    def test_in_the_template_tcp(self):
        self.create('tcp')
        self.edit('connection.c', 'static es_answer connection_packet(connection *self, es_bin packet)\n{\n', COMMAND)
        self.check(self.ask_by_tcp)


if __name__ == '__main__':
    for package in test_http.LIBRARIES:
        if os_process.run('pkg-config', '--exists', package, status=None).returncode:
            runner.skip(f'{package} is not installed')
    runner.main()
