"""watcher.py - watches a node with the code of the command, through ask.c."""
import contextlib
import json
import subprocess

from support import PATIENCE_S, QueryError
from os_process import Child


class Lost(QueryError):
    pass


class Watcher(contextlib.AbstractContextManager):
    """`command` ends with the path of ask. `options` are those of struct esi_target_options."""

    def __init__(self, command, node, env=None, **options):
        options = {'node': str(node), 'timeout_ms': 1000 * PATIENCE_S, **options}
        self.process = Child(*command, json.dumps(options), stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=env)
        try:
            self.receive()
        except QueryError:
            self.__exit__()
            raise

    def __exit__(self, *_):
        self.process.communicate(timeout=PATIENCE_S)
        assert self.process.returncode in (0, -9), self.process.returncode

    def send(self, name, **arguments):
        print(json.dumps([name, arguments]), file=self.process.stdin, flush=True)

    def receive(self):
        reply = json.loads(self.process.stdout.readline())
        if isinstance(reply, list):
            raise (Lost if reply[1] else QueryError)(reply[0])
        return reply

    def query(self, name, **arguments):
        self.send(name, **arguments)
        return self.receive()


def tell(node, command):
    """Runs a command of fixtures/host.c, and returns what it prints."""
    print(command, file=node.stdin, flush=True)
    return node.await_line()
