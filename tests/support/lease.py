"""lease.py - for tests whose real nodes must keep their leases.

A node that the machine holds up rightly loses its lease, and with it its state and the calls under way. A lease too long for that
is no way out, since a node waits for 1.5 leases before its first vote."""
import contextlib
import functools
import re
import subprocess
import threading
import time

LEASES_MS = 2000, 5000, 12000
LAPSE = re.compile('no majority of its .* has renewed|has not renewed the lease|the lease is over')
STALL_S = 1  # a holder renews its lease after 1/4 of it, and gives up after 3/4


class Unsafe(Exception):
    """A failure that no delay excuses."""


class Stalls(contextlib.AbstractContextManager):
    """Notices that the whole machine has stood still. A node that is stopping or moving a service then logs no lapse."""

    def __init__(self):
        self.longest_s, self.woke_s = 0, time.monotonic()
        self.ends = threading.Event()
        self.thread = threading.Thread(target=self.watch)
        self.thread.start()

    def __exit__(self, *_):
        self.ends.set()
        self.thread.join()

    def watch(self):
        has_ended = False
        while not has_ended:
            has_ended = self.ends.wait(0.1)
            before_s, self.woke_s = self.woke_s, time.monotonic()
            self.longest_s = max(self.longest_s, self.woke_s - before_s)


def must_last(test):
    """Repeats a failed test with a longer `self.lease_ms`, but only after a stall, or a lapse in `self.log()`.

    A test sets `self.expects_lapse` before it causes one."""
    @functools.wraps(test)
    def run(self):
        self.lease_ms = LEASES_MS[0]
        for longer_ms in LEASES_MS[1:]:
            self.expects_lapse = False
            try:
                with Stalls() as stalls:
                    return test(self)
            except (AssertionError, subprocess.TimeoutExpired) as failure:
                has_lapsed = not self.expects_lapse and LAPSE.search(self.log())
                if not has_lapsed and stalls.longest_s < STALL_S:
                    raise
                print(f'{failure}\n{self.id()}: a lease of {self.lease_ms} ms was too short; longest stall {stalls.longest_s:.1f} s')
            self.doCleanups()
            self.lease_ms = longer_ms
            self.setUp()
        return test(self)
    return run
