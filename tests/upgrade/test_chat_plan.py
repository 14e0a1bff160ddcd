#!/usr/bin/env python3
"""test_chat_plan.py BUILD - the output of a rolling upgrade that adds one field to the template chat, on three nodes."""
import contextlib
import http.client
import pathlib
import socket
import sys

from release_node import ENGSET, PATIENCE_S, Node, flags_of, main, os_process
from nodes import put_version

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'http'))
from ports import is_listening, reserve_port  # noqa: E402
from site_case import HANDSHAKE, Client  # noqa: E402

NAMES = 'abc'
LINES_MAX = 15


class ChatPlan(Node):
    def release(self, version):
        project = self.home / 'app'
        flags = flags_of('engset-module engset-http engset-sql')
        os_process.run('cc', f'-DVERSION="{version}"', '-DGUARDED=0', '-o', 'app.so', *project.glob('src/*.c'), *flags,
                       *(f'-Wl,-rpath,{flag[2:]}' for flag in flags if flag.startswith('-L')), cwd=project)
        for name in NAMES:
            put_version(self.home / name / str(version), project / 'app.so')

    def join(self, port):
        self.soon(lambda: is_listening(port))
        with contextlib.closing(http.client.HTTPConnection('127.0.0.1', port, timeout=PATIENCE_S)) as login:
            login.request('POST', '/login', f'name={port}', {'Content-Type': 'application/x-www-form-urlencoded'})
            cookie = login.getresponse().headers['Set-Cookie'].split(';')[0]
        client = self.enterContext(contextlib.closing(Client(socket.create_connection(('127.0.0.1', port), PATIENCE_S))))
        self.assertIn(b' 101 ', client.send(f'GET /rooms/lobby HTTP/1.1\r\nCookie: {cookie}\r\n{HANDSHAKE}\r\n').until_empty_line())

    def test_the_plan_for_one_new_field_fits_in_15_lines(self):
        os_process.run(ENGSET, 'new', 'app', '--template', 'chat', cwd=self.home)
        self.release(1)
        source = self.home / 'app/src/socket.c'
        source.write_text(source.read_text().replace('} socket_state;', 'int64_t extra; } socket_state;') + 'ES_CONVERT_FIELDS(socket_server, "1");')
        self.release(2)
        for name in NAMES:
            port = reserve_port()
            self.run_release(name, '--set', f'app.listen={port}', *(f'--peer={peer}' for peer in NAMES))
            self.join(port)

        # The nodes may still be connecting, and a slow database adds a note.
        plan = self.soon(lambda: (text := self.engset('upgrade', 'a', 2, '--all', '--dry-run')).count('state converted') == 3
                         and 'cannot be read' not in text and text)
        self.assertIn('plan: drops no state; 1 to convert', plan)
        self.assertLessEqual(len(plan.splitlines()), LINES_MAX, plan)


if __name__ == '__main__':
    main()
