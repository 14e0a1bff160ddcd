"""test_replicas.py BUILD - two OS processes without `nodes` share a PostgreSQL database, as in a rolling deployment."""
import pathlib
import signal
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / 'upgrade'))
from release_node import Node, compiled, main
from nodes import put_version
import postgres
import runner


class Replicas(Node):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(postgres.Server())

    def setUp(self):
        super().setUp()
        self.server.ask('DROP SCHEMA public CASCADE; CREATE SCHEMA public')

    def start_replica(self, name):
        put_version(self.home / name / '1', compiled(str(HERE / 'replica.c'), '-DVERSION="1"'))
        node = self.run_release(name, '--name', f'{name}@127.0.0.1', '--set', f'app.database=<<"{self.server.uri}">>', '--set', 'app.nodes=[]')
        self.addCleanup(node.stop, signal.SIGKILL)
        return node

    def call(self, name, request):
        return self.ask('front', request, node=name)

    def test_each_request_sees_what_the_other_replica_has_acknowledged(self):
        for name in 'ab':
            self.start_replica(name)
        for count, (writer, reader) in enumerate(['ab', 'ba', 'ab'], 1):
            self.assertEqual(self.call(writer, '1'), str(count))
            self.assertEqual(self.call(reader, '0'), str(count))
        for count, name in enumerate('abab', 4):
            self.assertEqual(self.call(name, '{by_cast, 1}'), str(count))

    def test_a_row_that_has_changed_without_a_raise_is_not_read_from_memory(self):
        """The watch of the fences cannot see these changes."""
        self.start_replica('a')
        self.assertEqual(self.call('a', '1'), '1')
        self.server.ask("DELETE FROM engset_rows WHERE service = 'counters'")
        self.assertEqual(self.call('a', '0'), '0')
        self.assertEqual(self.call('a', '5'), '5')
        self.call('a', 'who')
        self.assertEqual(self.call('a', 'by_pid'), '5')
        self.server.ask("DELETE FROM engset_rows WHERE service = 'counters'")
        self.assertEqual(self.call('a', 'by_pid'), 'error')

    def test_the_record_of_names_keeps_no_connection(self):
        self.start_replica('a')
        self.assertEqual(self.call('a', '1'), '1')
        self.server.await_answer("SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()", '4')

    def set_alarm_and_leave(self, old):
        """The new replica has had no request. On a slow machine the old one may ring first, which proves less."""
        self.soon(lambda: self.call('a', '{ring_in, 2000}') == '0')
        old.stop(signal.SIGKILL)
        self.soon(lambda: 'it rings on' in self.log())

    def test_the_first_alarm_of_a_service_rings_after_its_replica_has_left(self):
        old = self.start_replica('a')
        self.start_replica('b')
        self.set_alarm_and_leave(old)

    def test_a_later_alarm_rings_after_its_replica_has_left(self):
        old = self.start_replica('a')
        self.assertEqual(self.call('a', '{ring_in, 3600000}'), '0')
        self.start_replica('b')
        self.server.await_answer("SELECT min(fence) > 3 FROM engset_fences WHERE service = 'counters' AND shard >= 0", 't')  # both watch
        self.set_alarm_and_leave(old)


if __name__ == '__main__':
    if not postgres.INITDB:
        runner.skip('postgresql is not installed')
    main()
