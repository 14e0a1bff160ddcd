"""served.py - a test case that starts nodes and `engset observe`. The arguments of a test begin with ENGSET SHOP."""
import http.client
import json
import pathlib
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.parse

ENGSET, SHOP = (pathlib.Path(path).resolve() for path in sys.argv[1:3])
PATIENCE_S = 90  # only ends a test that hangs


def until(what, condition):
    deadline = time.monotonic() + PATIENCE_S
    while not (result := condition()):
        assert time.monotonic() < deadline, f'waited in vain for: {what}'
        time.sleep(0.1)
    return result


class Served(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.pid_file = self.folder / 'pid'
        self.start_node()

    def start(self, *command, **options):
        process = self.enterContext(subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True, cwd=self.folder, **options))
        self.addCleanup(process.kill)
        return process

    def start_node(self, program=SHOP, *arguments):
        self.node = self.start(program, *arguments)
        self.assertEqual(self.node.stdout.readline(), 'ready\n')
        self.pid_file.write_text(f'{self.node.pid}\n')

    def serve(self, *arguments):
        self.server = self.start(ENGSET, 'observe', *arguments)
        self.address = self.server.stdout.readline().strip()
        self.assertRegex(self.address, r'^http://127\.0\.0\.1:\d+/[\w-]{16,}/$')
        parts = urllib.parse.urlsplit(self.address)
        self.port, self.token = parts.port, parts.path.strip('/')
        self.addCleanup(self.stop, self.server)

    def stop(self, server):
        server.terminate()
        self.assertEqual(server.wait(PATIENCE_S), 0)

    def fetch(self, path, method='GET', **headers):
        """A relative path gets the token."""
        connection = http.client.HTTPConnection('127.0.0.1', self.port, timeout=PATIENCE_S)
        connection.request(method, path if path.startswith('/') else f'/{self.token}/{path}', headers=headers)
        response = connection.getresponse()
        response.text = response.read().decode()
        connection.close()
        return response

    def ask(self, query, method='GET'):
        """The reply, or {} after an error."""
        response = self.fetch(f'api/{query}', method)
        return json.loads(response.text) if response.status == 200 else {}
