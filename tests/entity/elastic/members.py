"""members.py - real elastic members of node.c on a PostgreSQL. The first argument of a test is the build folder.

A node's name is one letter. A folder of that name has its release."""
import ctypes
import mmap
import os
import pathlib
import re
import shutil
import signal
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / 'history'))
from cluster import ROOT, Cluster, main
from network import Network
from release_node import PATIENCE_S, Node
import os_process
import postgres

__all__ = ['HERE', 'IS_LONG', 'PATIENCE_S', 'ROOT', 'Members', 'main']
IS_LONG = os.environ.get('ES_ROUNDS_DIVISOR') == '1'


class Shared(ctypes.Structure):
    """The beginning of struct shared in node.c."""
    _fields_ = [(name, ctypes.c_uint32) for name in
                'callers timeout_ms unknown answered not_done pays paid overlaps copies copy_node'.split()]


class Members(Cluster):
    flags = ()
    mode = 'elastic'

    def setUp(self):
        Node.setUp(self)
        self.network = Network([])
        self.env['ERL_EPMD_PORT'] = str(self.network.mappers['operator'])
        with open(self.home / 'history', 'w+b') as file:
            file.truncate(ctypes.sizeof(Shared))
            self.shared = Shared.from_buffer(mmap.mmap(file.fileno(), 0))
        for version in self.versions:
            self.build(version, str(HERE / 'node.c'), *self.flags)
        self.version, self.nodes, self.addresses, self.address = 1, {}, {}, None

    def start_database(self, *options):
        self.database = self.enterContext(postgres.Server(options))
        self.address = self.database.uri

    def arguments(self, name):
        if not (self.home / name).exists():
            shutil.copytree(self.home / 'app', self.home / name)
        return ('--name', f'{name}@127.0.0.1', '--set', f'app.lease_ms={self.lease_ms}', '--set', f'app.nodes={self.mode}',
                '--set', f'app.database=<<"{self.addresses.get(name, self.address)}">>')

    def launch(self, name, *arguments):
        self.nodes[name] = self.run_release(name, *self.arguments(name), *arguments, version=self.version)
        self.soon(lambda: self.call(name, 'pending').isdigit())

    def join(self, names, *arguments):
        for name in names:
            self.launch(name, *arguments)
        for name in names:
            self.await_ready(name)

    def await_ready(self, name):
        self.soon(lambda: self.call(name, 'check', 'service/lists') == '{ok,ok}')

    def leave(self, name, how=signal.SIGTERM):
        """Before SIGTERM a load balancer lets the node's own calls end."""
        self.shared.callers &= ~self.bits(name)
        if how == signal.SIGTERM:
            self.soon(lambda: self.call(name, 'pending') == '0')
        self.end(name, how)
        del self.nodes[name]

    @staticmethod
    def bits(names):
        return sum(1 << ord(name) - ord('a') for name in names)

    def start_calls(self, names, timeout_ms):
        self.shared.timeout_ms = timeout_ms
        self.shared.callers |= self.bits(names)
        self.await_answers()

    def shares(self, name):
        """What that node knows of the members' shards."""
        found = re.findall(r"\{'(\w)@127.0.0.1',\w+,(\d+)\}", self.call(name, 'status', 'service/lists'))
        return {member: int(count) for member, count in found}

    def await_balance(self, names):
        def is_balanced():
            shares = self.shares(names[0])
            counts = [shares.get(name, -2) for name in names]
            return sum(counts) == 64 and max(counts) - min(counts) <= 1
        self.soon(is_balanced)

    def drain(self, name, *options):
        """A node that has not heard from the others for half a lease refuses a drain."""
        self.soon(lambda: 'error:' not in self.engset('drain', f'{name}@127.0.0.1', '--timeout', '30s', *options, status=None))

    def await_all_entities(self, name):
        self.assertEqual(self.call(name, 'read_all'), 'true', self.log())

    def check_history(self, name):
        self.assertEqual(self.call(name, 'check'), 'true', self.log())

    def assert_no_call_failed(self):
        self.assertEqual((self.shared.not_done, self.shared.unknown), (0, 0), self.log())

    def change_mode(self, offset):
        """Runs the commands of the manual."""
        section = (ROOT / 'docs/clusters/services.md').read_text().split('\n## Change the mode\n')[1]
        env = {**self.env, 'DATABASE': self.database.uri, 'SERVICE': 'lists', 'OFFSET': str(offset),
               'PATH': f'{self.database.programs}:{self.env["PATH"]}'}
        os_process.output('sh', '-euc', re.search(r'```sh\n(.*?)```', section, re.S)[1], cwd=self.home, env=env)
