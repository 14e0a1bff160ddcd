"""release_cluster.py - three real nodes of fixtures/member.c, each in a folder of its own."""
import shutil

from release_node import Node
from os_process import Child

LISTED = '--set', "app.nodes=['a@127.0.0.1','b@127.0.0.1','c@127.0.0.1']"


class Cluster(Node):
    lease_ms = 2000

    def begin(self, *options: str, names: str = 'abc') -> None:
        """The first node is the port mapper."""
        self.options = options
        self.nodes: dict[str, Child] = {}
        for name in names:
            self.launch(name)

    def launch(self, name: str) -> None:
        folder = self.home / name
        if not (folder / 'app').exists():
            shutil.copytree(self.home / 'app', folder / 'app')
        self.nodes[name] = self.run_release('app', '--name', name, '--set', f'app.lease_ms={self.lease_ms}', *self.options, cwd=folder)

    def end(self, name: str) -> None:
        self.nodes[name].stop()
