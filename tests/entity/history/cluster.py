"""cluster.py - real nodes of node.c, whose clients append to 1,000 entities. The first argument of a test is the build folder.

The node d is only a client. node.c records the calls of all nodes, and checks them."""
import ctypes
import mmap
import pathlib
import re
import shutil
import signal
import sys
import time

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
sys.path += [str(ROOT / 'tests/support'), str(ROOT / 'tests/upgrade')]
import lease
import os_process
import postgres
import release_node
import runner
from network import Network
from release_node import PATIENCE_S, Node, compiled

LISTED, ALL = 'abc', 'abcd'
TIMEOUT_MS = 3000
CALLS_PER_S = 40  # of each node, at most
PAGE = ROOT / 'docs/clusters/stores.md'


class Shared(ctypes.Structure):
    """The beginning of struct shared in node.c."""
    _fields_ = [(name, ctypes.c_uint32) for name in ('callers', 'timeout_ms', 'unknown', 'answered', 'not_done')]


class Cluster(Node):
    """A test starts the nodes. `self.addresses` has the setting `database` of each."""
    lease_ms = lease.LEASES_MS[0]
    patience_s = 3 * PATIENCE_S  # a store counts as failing for up to 30 s after its return, and a retry may pause for 60 s
    versions = [1]
    database = None
    module, service = 'node.c', 'lists'

    def setUp(self):
        super().setUp()
        self.network = Network(ALL)
        self.env['ERL_EPMD_PORT'] = str(self.network.mappers['operator'])
        with open(self.home / 'history', 'w+b') as file:
            file.truncate(ctypes.sizeof(Shared))
            self.shared = Shared.from_buffer(mmap.mmap(file.fileno(), 0))
        for version in self.versions:
            self.build(version, str(HERE / self.module))
        self.version, self.nodes, self.addresses = 1, {}, {}
        for name in ALL:
            shutil.copytree(self.home / 'app', self.home / name)

    def start_nodes(self, address_of):
        self.addresses = {name: address_of(name) for name in ALL}
        for name in ALL:
            self.launch(name)
        for name in LISTED:
            self.await_vote(name)

    def start_with_database(self):
        """Each node reaches the database through a relay of its own."""
        self.database = self.enterContext(postgres.Server())
        self.start_nodes(lambda name: self.database.uri_of(ports=[self.network.database_relay(name, self.database.port)]))

    def launch(self, name, *arguments):
        self.nodes[name] = self.run_release(name, '--name', f'{name}@127.0.0.1', '--set', f'app.lease_ms={self.lease_ms}',
                                            '--set', f'app.database=<<"{self.addresses[name]}">>', *arguments, version=self.version,
                                            env={**self.env, 'ERL_EPMD_PORT': str(self.network.mappers[name])})

    def end(self, name, how):
        self.assertEqual(self.nodes[name].stop(how), 0 if how == signal.SIGTERM else -how, self.log())
        self.soon(lambda: name not in self.network.registered)

    def await_vote(self, name):
        self.engset('services', f'{name}@127.0.0.1', '--wait', '--timeout', f'{self.patience_s - 10}s')

    def call(self, name, request, server='driver'):
        return os_process.run(compiled('ask.c', package='engset'), f'{name}@127.0.0.1', server, request, str(3000 * PATIENCE_S), env=self.env,
                              timeout=None).stdout.strip()

    def status(self, name, field):
        """A number of the service on that node, or None if the node does not answer."""
        found = re.search(rf'\b{field} ?=> ?(\d+)', self.call(name, 'status', f'service/{self.service}'))
        return found and int(found[1])

    def await_shards(self, name):
        """A fault of a node without shards would prove little."""
        self.soon(lambda: (self.status(name, 'held') or 0) >= 10)

    def await_all_entities(self):
        self.assertEqual(self.call('d', 'read_all'), 'true', self.log())

    def await_answers(self):
        goal = self.shared.answered + 50
        self.soon(lambda: self.shared.answered >= goal)

    def outcomes(self):
        return self.shared.answered + self.shared.not_done + self.shared.unknown

    def start_calls(self, names, timeout_ms):
        self.shared.timeout_ms = timeout_ms
        self.shared.callers = sum(1 << ALL.index(name) for name in names)
        self.await_answers()

    def stop_calls(self):
        self.shared.callers = 0
        self.soon(lambda: all(self.call(name, 'pending') == '0' for name in self.nodes))
        print(f'{self.shared.answered} calls answered, {self.shared.not_done} not done, {self.shared.unknown} unknown', flush=True)

    def check_history(self):
        if self.call('d', 'check') != 'true':
            raise lease.Unsafe(self.log())

    def check_stored_history(self):
        """New nodes have no entity in memory, so the check reads the database."""
        for name in LISTED:
            self.end(name, signal.SIGKILL)
        for name in LISTED:
            self.launch(name)
        self.check_history()

    def cut_from_database(self, name):
        """The node still reaches the other nodes. Its statements arrive when the cut ends, behind those of the new holders."""
        start = time.monotonic()
        self.network.reaches_database[name].clear()
        self.soon(lambda: self.status(name, 'held') == 0)  # before that it may answer a read from memory
        self.await_all_entities()
        print(f'all entities have answered {time.monotonic() - start:.1f} s after the cut, with a lease of {self.lease_ms} ms', flush=True)
        self.await_answers()
        self.network.reaches_database[name].set()

    def follow(self, heading):
        """Runs the commands of that section of PAGE. $DATABASE is the URI of the owner of `self.database`."""
        section = PAGE.read_text().split(f'\n## {heading}\n')[1].split('\n## ')[0]
        commands = ''.join(re.findall(r'```sh\n(.*?)```', section, re.S))
        self.assertTrue(commands, heading)
        env = dict(self.env)
        if self.database:
            env |= {'DATABASE': self.database.uri, 'PATH': f'{self.database.programs}:{env["PATH"]}', 'PASSWORD': self.database.password}
        return os_process.output('sh', '-euc', commands, cwd=self.home, env=env)

    def create_tables(self):
        """One node runs as the owner of the database, and nothing calls it."""
        self.addresses['a'] = self.database.uri
        self.launch('a')
        self.database.await_answer("SELECT service FROM engset_services WHERE service = 'lists'", 'lists')
        self.end('a', signal.SIGTERM)

    def start_without_create(self):
        """The role has no right but those that PAGE grants."""
        self.database = self.enterContext(postgres.Server())
        self.create_tables()
        self.database.ask('REVOKE ALL ON DATABASE postgres FROM PUBLIC; REVOKE ALL ON SCHEMA public FROM PUBLIC;'
                          'REVOKE ALL ON ALL PROCEDURES IN SCHEMA public FROM PUBLIC')
        self.follow('Run under a role without CREATE')
        self.assertEqual(self.database.ask("SELECT has_schema_privilege('carts', 'public', 'CREATE')"), 'f')
        self.start_nodes(lambda _: self.database.uri_of('carts'))


def main():
    if not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    release_node.main()
