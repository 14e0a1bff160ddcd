#!/usr/bin/env python3
"""test_gateway.py ENGSET PROGRAM STALLING VERSION_1 VERSION_2 - unplugs the gateway's sensor, upgrades it, and kills it while it spools."""
import contextlib
import itertools
import os
import pathlib
import re
import select
import signal
import socket
import sys
import threading
from collections.abc import Callable, Iterator

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / 'tests/support'))
import os_process
import runner
from nodes import NodeCase, put_version

ENGSET, PROGRAM, STALLING, *VERSIONS = map(os.path.abspath, sys.argv[1:6])
del sys.argv[1:6]
RECORD_BYTES = 128
KILLS = 5


@contextlib.contextmanager
def repeating(step: Callable[[], None]) -> Iterator[None]:
    """Calls `step` again and again in a thread."""
    stop = threading.Event()

    def loop() -> None:
        while not stop.is_set():
            step()
    thread = threading.Thread(target=loop)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@contextlib.contextmanager
def sensor(link: pathlib.Path, reading: bytes) -> Iterator[None]:
    """A pseudo-terminal at `link`, which replies to each question. The end of the block unplugs it."""
    master, slave = os.openpty()

    def reply() -> None:
        if select.select([master], [], [], 0.05)[0] and b'?' in os.read(master, 100):
            os.write(master, reading + b'\r\n')
    link.symlink_to(os.ttyname(slave))
    try:
        with repeating(reply):
            yield
    finally:
        link.unlink()
        os.close(master)
        os.close(slave)


class Gateway(NodeCase):
    ENGSET = ENGSET

    def setUp(self) -> None:
        super().setUp()
        self.line = self.home / 'tty'
        self.settings = self.set(serial=self.line, udp='127.0.0.1:0', poll_ms=20)
        self.client = self.enterContext(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        self.client.bind(('127.0.0.1', 0))
        self.serials = itertools.count()
        self.acknowledged: list[bytes] = []
        self.port = 0  # while the gateway is down, its port may be another test's
        self.sending = threading.Lock()
        for number, module in enumerate(VERSIONS, 1):
            put_version(self.home / 'gateway' / str(number), module)

    def set(self, **settings: object) -> list[str]:
        return [word for key, value in settings.items() for word in ('--set', f'gateway.{key}={value}')]

    def await_port(self) -> None:
        self.port = int(self.soon(lambda: re.findall(r'datagrams at 127.0.0.1:(\d+)', self.log()))[-1])

    def start_node(self) -> os_process.Child:
        (self.home / 'log').write_text('')
        node = self.run_release('gateway', *self.settings)
        self.await_port()
        for _ in range(3):  # a backlog, so that the gateway always has a record to spool
            self.send_next()
        return node

    def send(self, text: bytes) -> None:
        self.client.sendto(text, ('127.0.0.1', self.port))

    def send_next(self) -> None:
        self.send(b'datagram %d' % next(self.serials))

    def collect(self) -> None:
        if select.select([self.client], [], [], 0.25)[0]:
            self.acknowledged.append(self.client.recv(1000))

    def exchange(self) -> None:
        with self.sending:
            if self.port:
                self.send_next()
        self.collect()

    def await_acknowledgements(self) -> None:
        """Waits for some datagrams that are sent from now on."""
        first = next(self.serials)
        self.soon(lambda: sum(int(text.split()[1]) > first for text in self.acknowledged[-20:]) >= 5)

    def records(self) -> list[bytes]:
        data = (self.home / 'spool').read_bytes()
        return [data[at:at + RECORD_BYTES].rstrip(b' \n') for at in range(0, len(data) - RECORD_BYTES + 1, RECORD_BYTES)]

    def await_reading(self, reading: bytes) -> None:
        before = self.records().count(reading)
        self.soon(lambda: self.records().count(reading) > before + 2)

    def test_no_acknowledged_record_is_lost_by_an_unplugged_sensor_an_upgrade_or_a_kill(self) -> None:
        node = self.start_node()
        with repeating(self.exchange):
            self.await_acknowledgements()  # it has started without its sensor
            with sensor(self.line, b'first'):
                self.await_reading(b'first')
            self.await_acknowledgements()
            with sensor(self.line, b'second'):
                self.await_reading(b'second')
                self.engset('upgrade', 'gateway', '2')
                self.await_acknowledgements()
                self.await_reading(b'second')
                self.assertEqual(self.log().count('receives datagrams'), 1)
                self.engset('promote', 'gateway')
                for _ in range(KILLS):
                    with self.sending:
                        self.port = 0
                        node.stop(signal.SIGKILL)
                    node = self.start_node()
                    self.await_acknowledgements()
                self.await_reading(b'second')
        self.assertEqual(set(self.acknowledged) - set(self.records()), set())
        self.assertEqual([record for record in self.records() if not re.fullmatch(rb'first|second|datagram \d+', record)], [])

    def test_a_torn_record_is_overwritten_and_a_datagram_that_fits_no_record_is_not_stored(self) -> None:
        (self.home / 'spool').write_bytes(b'whole'.ljust(RECORD_BYTES - 1) + b'\ntorn')
        self.spawn(PROGRAM, *self.settings)
        self.await_port()
        longest = b'x' * (RECORD_BYTES - 1)
        for text in b'two\nlines', longest + b'y', longest + b'yy', longest:
            self.send(text)
        self.soon(lambda: longest in self.records())
        self.assertEqual(self.records(), [b'whole', longest])

    def test_a_stalled_disk_stops_acknowledgements_and_the_watchdog_but_an_absent_sensor_does_not(self) -> None:
        device, stall = self.home / 'watchdog', self.home / 'stall'
        device.touch()
        self.spawn(STALLING, *self.settings, *self.set(watchdog=device, watchdog_ms=100))
        self.await_port()
        self.soon(lambda: device.stat().st_size > 2)
        stall.touch()
        self.send(b'not synced')
        self.soon(lambda: b'not synced' in self.records())

        def await_warnings() -> int:
            before = self.log().count('not fed')
            self.soon(lambda: self.log().count('not fed') > before + 2)
            return device.stat().st_size
        fed = await_warnings()
        self.assertEqual(await_warnings(), fed)
        self.collect()
        self.assertEqual(self.acknowledged, [])
        stall.unlink()
        self.soon(lambda: device.stat().st_size > fed)


if __name__ == '__main__':
    runner.main()
