"""test_limit.py DRIVER UNTAPPED SANITIZER - the limit of a result on PostgreSQL is exact, and bounds the memory.

UNTAPPED is a driver that cannot see what libpq reads, and so counts row by row."""
import os
import shutil
import sys
import unittest
from unittest import mock

import test_sql
from test_sql import LIMIT_MS, PATIENT, SHORT_MS, binary
import os_process
import postgres
import procfs
import runner
from waiting import soon

UNTAPPED, SANITIZER = sys.argv.pop(1), sys.argv.pop(1)
VALUE_BYTES, MIB = 64, 1 << 20
MEMORY_MULTIPLE = 8  # docs/web/sql.md states it
TOO_LARGE = 'the rows have more than {} bytes: add a LIMIT, or raise .result_bytes_max'
ENDLESS = '(SELECT generate_series(1, 1e15::bigint)) AS endless'

# Columns, and the bytes of their values.
COLUMNS = (('', 0), ('NULL', 0), ("'' AS a, 12345 AS b, true", 6), ("'\u20ac', NULL::bytea", 3),
           (r"'\x00ff5c'::bytea AS a, 'abc', ''::bytea", 4 + 3 + 1))


def blob(size):
    return f"repeat('x', {size})::bytea"


def text(size):
    return f"repeat('x', {size})"


def kib_of(node, field):
    return int(procfs.status(node.child.pid)[field].split()[0])


class Limit(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        server = postgres.Server()
        server.options = ['-k', server.folder]
        cls.addresses = {'TCP': server.uri + PATIENT + '&sslmode=disable', 'Unix': f'{server.uri}{PATIENT}&host={server.folder}'}
        if shutil.which('openssl'):
            file = server.folder / 'tls.pem'
            file.write_text(os_process.run('openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes',
                                           '-subj', '/CN=db', '-keyout', '-').stdout)
            file.chmod(0o600)
            os.chown(file, server.folder.stat().st_uid, -1)
            server.options += ['-c', 'ssl=on', '-c', f'ssl_cert_file={file}', '-c', f'ssl_key_file={file}']
            cls.addresses['TLS'] = server.uri + PATIENT + '&sslmode=require'
        cls.server = cls.enterClassContext(server)

    def start(self, address, limit, driver=test_sql.DRIVER):
        with mock.patch.object(test_sql, 'DRIVER', driver):
            return test_sql.Both.start(self, [], address, size=1, result_bytes=limit)

    def nodes(self, limit):
        """One for each transport, and the untapped one."""
        nodes = {name: self.start(address, limit) for name, address in self.addresses.items()}
        return (nodes | {'untapped': self.start(self.addresses['TCP'], limit, UNTAPPED)}).items()

    def check(self, node, sql, error, term):
        answer = node.command(f'{{count,{LIMIT_MS},{binary(sql)}}}')
        self.assertEqual(answer.error, error, f'{sql}: {answer.term}')
        self.assertIn(term, answer.term)

    def test_the_last_row_that_fits_is_accepted_and_the_next_is_rejected_also_before_an_error(self):
        limit = 100000
        for name, node in self.nodes(limit):
            for columns, size in COLUMNS:
                with self.subTest(name, columns=columns):
                    count = limit // (VALUE_BYTES * (columns.count(',') + 1) + size)
                    select = f'SELECT {columns} FROM generate_series(1, {{0}}) AS n'
                    failing = select + ' WHERE 1 / ({0} - n) >= 0'  # in its last row
                    self.check(node, select.format(count), 'ES_OK', str(count))
                    self.check(node, failing.format(count + 1), 'ES_ERANGE', 'division by zero')
                    self.check(node, select.format(count + 1), 'ES_ELIMIT', TOO_LARGE.format(limit))
                    self.check(node, failing.format(count + 2), 'ES_ELIMIT', TOO_LARGE.format(limit))

    def test_the_last_byte_that_fits_is_accepted_and_the_next_is_rejected(self):
        limit = MIB
        for name, node in self.nodes(limit):
            for value, size in (text, limit - VALUE_BYTES), (blob, limit - VALUE_BYTES - 1):  # the prefix of a blob counts as a byte
                with self.subTest(name, value=value.__name__):
                    self.check(node, f'SELECT {value(size)}', 'ES_OK', '1')
                    self.check(node, f'SELECT {value(size + 1)}', 'ES_ELIMIT', TOO_LARGE.format(limit))

    def test_notices_and_the_queries_of_the_cache_do_not_count(self):
        sql = 'SELECT $1::int AS n'
        self.server.ask("CREATE FUNCTION loud() RETURNS int AS $$ BEGIN RAISE NOTICE '%', repeat('D', 100000); RETURN 1; END $$ LANGUAGE plpgsql")
        for name, node in self.nodes(VALUE_BYTES + 1):
            with self.subTest(name):
                self.assertEqual(node.rows('SELECT loud() AS n'), [{'n': 1}])

                def is_prepared():
                    for _ in range(12):
                        self.assertEqual(node.rows(sql, 1), [{'n': 1}])
                    return node.rows('(SELECT count(*) AS n FROM pg_prepared_statements)') == [{'n': 1}]
                soon(is_prepared)
                node.fails('ES_ELIMIT', sql, 10)

    def test_a_migration_has_no_limit(self):
        test_sql.Both.start(self, [(1, f'SELECT {text(65 * MIB)}')], self.addresses['TCP'], result_bytes=1000)

    def test_rows_that_keep_arriving_stop_at_the_deadline(self):
        for name, node in self.nodes(1 << 50):
            with self.subTest(name):
                node.rows('SELECT 1')
                node.fails('ES_ETIMEOUT', f'SELECT FROM {ENDLESS}', timeout_ms=SHORT_MS)

    def test_memory_stays_within_a_multiple_of_the_limit(self):
        if SANITIZER != 'none':
            self.skipTest('a sanitizer has its own heap')
        limit, null_limit = 4 * MIB, 128 * MIB
        nulls = ', '.join(f'NULL AS c{number}' for number in range(64))
        cases = (('a blob that fits', limit, f'SELECT {blob(limit - 100)}', 'ES_OK'),
                 ('blobs that fit', limit, f'SELECT {blob(MIB // 8 - 100)} FROM generate_series(1, 32)', 'ES_OK'),
                 ('a huge blob', limit, f'SELECT {blob(6 * limit)}', 'ES_ELIMIT'),
                 ('endless blobs', limit, f'SELECT {blob(MIB)} FROM {ENDLESS}', 'ES_ELIMIT'),
                 ('two million NULLs', null_limit, f'SELECT {nulls} FROM generate_series(1, {null_limit // VALUE_BYTES // 64})', 'ES_OK'),
                 ('endless NULLs', null_limit, f'SELECT {nulls} FROM {ENDLESS}', 'ES_ELIMIT'))
        for name in self.addresses.keys() - {'Unix'}:
            for label, case_limit, sql, error in cases:
                with self.subTest(name, case=label):
                    node = self.start(self.addresses[name], case_limit)
                    node.rows('SELECT 1')
                    before_kib = kib_of(node, 'VmRSS')
                    self.check(node, sql, error, '')
                    multiple = (kib_of(node, 'VmHWM') - before_kib) * 1024 / case_limit
                    print(f'{name}, {label}: {multiple:.2f} times the limit')
                    runner.measured(f'the memory for {label} over {name}, in limits,', multiple, MEMORY_MULTIPLE)
                    node.close()


if __name__ == '__main__':
    if not postgres.INITDB:
        runner.skip('PostgreSQL is not installed')
    runner.main()
