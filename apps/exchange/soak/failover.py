#!/usr/bin/env python3
"""failover.py - two exchanges are nodes of one cluster, and one of them is killed.

A telephone that has registered at the killed exchange is called through the other one, at the first attempt. The calls
that are up at both go on. Ends with 0 when all holds, 1 when something does not, 130 after Ctrl-C.
"""
import argparse
import shutil
import subprocess
import sys
import time
from pathlib import Path

from scene import Caller, Scene, program, require
from stage import Node

HOUR_MS = 3600_000


class Failover(Scene):
    """One run. With `engset` the nodes have certificates."""

    def __init__(self, exchange: Path, folder: Path | None, engset: Path | None = None) -> None:
        super().__init__(folder, 'one', 'two')
        self.exchange = exchange
        self.remove('one', 'two')
        if engset:
            (self.folder / 'one').mkdir()
            subprocess.run([engset, 'certs', '--folder', self.folder / 'one/certs', 'one@127.0.0.1', 'two@127.0.0.1'],
                           stdout=subprocess.DEVNULL, check=True)
            shutil.copytree(self.folder / 'one', self.folder / 'two')

    def start_node(self, node: Node, other: Node) -> None:
        self.start_exchange(node, node.name, self.exchange, '--node', f'{node.name}@127.0.0.1', '--nodes', f'{other.name}@127.0.0.1',
                            '--set', 'exchange.quiet=true')

    def hang_up(self, caller: Caller) -> bool:
        """Returns whether the call was carried."""
        caller.node.hang_up(*self.calls_of(caller))
        return all(call.is_carried() for call in self.settle(caller).values())

    def play(self) -> None:
        one, two = self.nodes
        self.start_node(one, two)
        self.start_node(two, one)
        self.register_bob(one)
        self.say('bob has registered at exchange one')
        self.until('bob is reached through exchange two', lambda: self.call_once(two).is_carried())
        self.say('a call through exchange two reaches him')

        at_one, at_two = (self.dial(node.name, node, HOUR_MS, '-m', 1) for node in self.nodes)
        self.until('a call is up at each exchange',
                   lambda: all(call.is_up for call in (self.calls_of(at_one) | self.calls_of(at_two)).values()))
        self.needed.pop('one').kill()
        killed = time.time()
        one.process.wait()
        require(self.call_once(two).is_carried(), 'bob is not reached after exchange one was killed')
        self.say(f'exchange one is killed; {1000 * (time.time() - killed):.0f} ms later a new call to bob has been made and has ended')
        require(self.hang_up(at_two), 'a call through exchange two did not outlive exchange one')
        self.say('the call that was up at exchange two has gone on, and ended in order')

        self.start_node(one, two)
        require(self.call_once(one).is_carried(), 'bob is not reached through exchange one after its start')
        self.say('exchange one runs again, and reaches bob, too')
        require(self.hang_up(at_one), 'a call through exchange one did not outlive its restart')
        self.say('the call that was up at exchange one has survived, and ended in order')


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('exchange', type=program)
    parser.add_argument('folder', nargs='?', type=lambda text: Path(text) if text else None,
                        help='keeps the logs there; else they are deleted unless something failed')
    parser.add_argument('engset', nargs='?', type=lambda text: program(shutil.which(text) or text) if text else None,
                        help='the command engset: the nodes get certificates, and their connection is encrypted')
    return Failover(**vars(parser.parse_args())).run('exchange-cluster')


if __name__ == '__main__':
    sys.exit(main())
