"""conformance.py - what engset/store.h asks of each store, and a service on it. test_sqlite.py and test_postgres.py run it."""
import os
import pathlib
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / 'support'))
import os_process
import runner
from os_process import Child

BUILD = pathlib.Path(sys.argv[1]).resolve()
HERE = pathlib.Path(__file__).resolve().parent
PROGRAMS = BUILD / 'tests/entity/store'
LIMIT_S = 120
OK, FENCED, REPLACED, REFUSED = 'ES_OK', 'ES_ECLOSED', 'ES_EEXIST', 'ES_EINVAL'
MISSING = 0, b''


def count(*arguments, **how):
    """Runs counter.c, and returns all that it prints."""
    return os_process.output(PROGRAMS / 'counter', *arguments, status=None, encoding='utf-8', **how)


class Failure(Exception):
    """A call of the store has failed. The text is its error, and then the detail."""


class Driver:
    """One connection, in an OS process of driver.c."""

    def __init__(self, store):
        self.process = Child(PROGRAMS / 'driver', store, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             env={**os.environ, 'ES_LOG_LEVEL': 'error'},  # it blocks on its input
                             encoding='utf-8', errors='replace', restore_signals=False)  # SIGXFSZ stays ignored
        self.detail = ''

    def send(self, *words):
        print(*('x' + word.hex() if isinstance(word, bytes) else word for word in words), file=self.process.stdin, flush=True)

    def receive(self):
        error, values, self.detail = self.process.stdout.readline().split('|', 2)
        if error != OK:
            raise Failure(f'{error}: {self.detail}')
        return values.split()

    def call(self, *words):
        self.send(*words)
        return self.receive()

    def raise_fences(self, *shards):
        return [int(fence) for fence in self.call('raise', *shards)]

    def load(self, *keys):
        """For each key (version, state), or the name of its result."""
        rows = [row.split(',') for row in self.call('load', *keys)]
        return [(int(version), bytes.fromhex(state[1:])) if result == OK else result for result, version, state, *_ in rows]

    def commit(self, *rows):
        """A row is (shard, fence, key, version, state)."""
        return self.call('commit', *(field for row in rows for field in row))

    def load_2(self, *keys):
        """For each key (version, state, data), or the name of its result. The data is None in format 1."""
        rows = [row.split(',') for row in self.call('load2', *keys)]
        return [(int(version), bytes.fromhex(state[1:]), bytes.fromhex(data[1:]) if (migrated, data) != ('0', 'x') else None)
                if result == OK else result for result, version, state, migrated, data in rows]

    def write(self, key, version, next_version, state=b'', data=None, due_ms=0, shard=0, fence=1):
        """Commits one row of a migrated service. Without `data` its extra stays."""
        return self.call('commit2', shard, fence, key, version, state, next_version, int(data is not None), due_ms, data or b'')[0]

    def list(self, after=b'', most=256):
        """(key, version, state), or (key, the name of its result)."""
        rows = [row.split(',') for row in self.call('list', after, most)]
        return [(bytes.fromhex(key[1:]), *((int(version), bytes.fromhex(state[1:])) if result == OK else [result]))
                for key, result, version, state in rows]

    def list_due(self, shard=0, after=(0, b''), most=256):
        rows = [row.split(',') for row in self.call('due', shard, *after, most)]
        return [(int(due_ms), bytes.fromhex(key[1:])) for due_ms, key in rows]

    def close(self):
        if self.process.returncode is None:
            self.process.communicate(timeout=LIMIT_S)
            assert self.process.returncode == 0, self.process.returncode

    def kill(self):
        self.process.kill()
        self.process.communicate()


class Connections:
    """A subclass has STORE, and for each test an empty database: .address, and .sql(), which runs a script there."""

    def driver(self):
        driver = Driver(self.STORE)
        self.addCleanup(driver.close)
        return driver

    def open(self, service='counters', shards=4, address=None):
        driver = self.driver()
        driver.call('open', service, shards, address or self.address)
        return driver

    def holder(self, **how):
        driver = self.open(**how)
        self.assertEqual(driver.raise_fences(0, 1, 2, 3), [1] * 4)
        return driver


class Conformance(Connections):
    """A subclass also has REFUSALS, and .locked()."""

    def test_a_row_that_was_written_survives_a_kill_and_so_does_its_fence(self):
        store = self.holder()
        self.assertEqual(store.commit((0, 1, b'a', 0, b'first'), (3, 1, b'b', 0, b'other')), [OK, OK])
        self.assertEqual(store.commit((0, 1, b'a', 1, b'second')), [OK])
        self.assertEqual(store.raise_fences(3), [2])
        store.kill()
        store = self.open()
        self.assertEqual(store.load(b'b', b'c', b'a'), [(1, b'other'), MISSING, (2, b'second')])
        self.assertEqual(store.raise_fences(0, 3), [2, 3])

    def test_a_row_with_another_fence_fails_alone(self):
        store = self.open()
        store.raise_fences(0, 1)
        store.commit((1, 1, b'old', 0, b'1'))
        store.raise_fences(1)
        rows = (1, 1, b'old', 1, b'2'), (0, 1, b'good', 0, b'2'), (1, 1, b'new', 0, b'2'), (1, 3, b'high', 0, b'2'), (2, 1, b'none', 0, b'2')
        self.assertEqual(store.commit(*rows), [FENCED, OK, FENCED, FENCED, FENCED])
        self.assertEqual(store.load(*(row[2] for row in rows)), [(1, b'1'), (1, b'2'), MISSING, MISSING, MISSING])

    def test_a_row_with_another_version_fails_alone(self):
        store = self.holder()
        store.commit(*((0, 1, key, 0, b'1') for key in (b'a', b'b', b'c')))
        rows = (0, 1, b'a', 0, b'2'), (0, 1, b'b', 1, b'2'), (0, 1, b'c', 2, b'2'), (0, 1, b'd', 1, b'2')
        self.assertEqual(store.commit(*rows), [REPLACED, OK, REPLACED, REPLACED])
        self.assertEqual(store.load(b'a', b'b', b'c', b'd'), [(1, b'1'), (2, b'2'), (1, b'1'), MISSING])

    def test_a_row_that_the_database_refuses_fails_alone(self):
        store = self.holder()
        for number, (add, drop) in enumerate(self.REFUSALS):
            with self.subTest(add):
                self.sql(add)
                rows = [(i % 4, 1, bytes([number, i]), 0, state) for i, state in enumerate([b'1', b'bad', b'2', b'bad', b'3'])]
                self.assertEqual(store.commit(*rows), [OK, REFUSED, OK, REFUSED, OK])
                self.assertIn('not_bad', store.detail)
                self.assertEqual(store.commit(rows[1]), [REFUSED])
                self.assertEqual(store.load(*(row[2] for row in rows)), [(1, b'1'), MISSING, (1, b'2'), MISSING, (1, b'3')])
                self.sql(drop)

    def test_a_damaged_row_fails_alone(self):
        store = self.holder()
        store.commit((0, 1, b'a', 0, b'1'), (0, 1, b'bb', 0, b'2'))
        self.sql('UPDATE engset_rows SET version = 0 WHERE length(key) = 1')
        self.assertEqual(store.load(b'a', b'bb'), [REFUSED, (1, b'2')])

    def test_names_keys_and_states_are_data(self):
        store = self.holder(service="o'brien\";--ä\\")
        keys = b'', b'\0', b'\0\0', b"'); DROP TABLE engset_rows; --", b'{a,"b"}\\', b'NULL', b'A', b'a', os.urandom(1024)
        self.assertEqual(store.commit(*((0, 1, key, 0, key) for key in keys)), [OK] * len(keys))
        self.assertEqual(store.load(*keys), [(1, key) for key in keys])

    def test_two_services_share_nothing(self):
        first, second = self.holder(), self.holder(service='carts', shards=8)
        first.commit((0, 1, b'a', 0, b'1'))
        self.assertEqual(second.load(b'a'), [MISSING])
        second.commit((0, 1, b'a', 0, b'2'))
        second.commit((0, 1, b'a', 1, b'3'))
        self.assertEqual(first.load(b'a'), [(1, b'1')])

    def test_a_load_stops_behind_the_largest_row(self):
        store, large = self.holder(), os.urandom(16 << 20)
        self.assertEqual(store.commit((0, 1, b'a', 0, b'1'), (0, 1, b'b', 0, large), (0, 1, b'c', 0, b'3')), [OK] * 3)
        self.assertTrue(store.load(b'a', b'b', b'c') == [(1, b'1'), (1, large), 'ES_EFULL'])

    def test_another_number_of_shards_or_another_format_is_refused(self):
        self.open().close()
        self.assertRaisesRegex(Failure, r'ES_EINVAL.* not 8: set \.shards = 4', self.open, shards=8)
        self.open().close()
        self.sql('UPDATE engset_format SET format = 2; DROP TABLE engset_rows')
        self.assertRaisesRegex(Failure, 'ES_EINVAL.* has the format 2', self.open)

    def test_a_commit_that_gets_no_lock_is_not_done(self):
        store = self.holder()
        with self.locked(store):
            self.assertRaisesRegex(Failure, 'ES_EBUSY.*lock', store.commit, (0, 1, b'a', 0, b'1'))
        self.assertEqual(self.open().load(b'a'), [MISSING])

    def test_a_service_goes_on_with_a_database_of_format_1(self):
        self.sql((HERE / f'format_1.{self.STORE}.sql').read_text())
        self.assertEqual([count(key, self.address)[-2:] for key in ('old', 'new', 'old')], ['=3', '=1', '=4'])


def main(store):
    if not (BUILD / f'src/libengset-{store}.so').exists():
        runner.skip(f'libengset-{store} is not built')
    runner.main(sys.argv[2:])
