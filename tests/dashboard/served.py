"""served.py - a test case that starts nodes and `engset observe`. The arguments of a test begin with ENGSET SHOP."""
import http.client
import json
import pathlib
import signal
import subprocess
import sys
import urllib.parse

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
from nodes import NodeCase

ENGSET, SHOP = (pathlib.Path(path).resolve() for path in sys.argv[1:3])
PATIENCE_S = 90  # only ends a test that hangs


class Served(NodeCase):
    ENGSET, patience_s = ENGSET, PATIENCE_S

    def setUp(self):
        super().setUp()
        self.pid_file = self.home / 'pid'
        self.start_node()

    def start_node(self, program=SHOP, *arguments):
        self.node = self.spawn(program, *arguments, stdout=subprocess.PIPE, log=None)
        self.assertEqual(self.node.await_line(), '')
        self.pid_file.write_text(f'{self.node.pid}\n')

    def serve(self, *arguments):
        self.server = self.spawn(ENGSET, 'observe', *arguments, stdout=subprocess.PIPE, log=None)
        self.address = self.server.stdout.readline().strip()
        self.assertRegex(self.address, r'^http://127\.0\.0\.1:\d+/[\w-]{16,}/$')
        parts = urllib.parse.urlsplit(self.address)
        self.port, self.token = parts.port, parts.path.strip('/')
        self.addCleanup(lambda server: self.assertEqual(server.stop(signal.SIGTERM), 0), self.server)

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
