"""blockers.py - measures the cells for blocking outside HTTP: for how long do the calls of blockers.c stall another process?"""
import os
import subprocess

import shop  # it sets the path of the next modules
import nodes
import os_process

STALL_MAX_S = 0.2
TIMEOUT_S = 30

# The count, the calls per second, and the milliseconds of each. All exceed the spare threads, and stay below the limit.
LOADS = {'slow': (600, 150, 3000), 'hang': (1500, 500, 5000)}
NAMES = [f'{place}/{call}/{load}' for place in ('job', 'entity', 'tcp') for call in ('plain', 'declared') for load in LOADS]


class Blockers:
    """The program, built in the new directory `directory` with a releases.Engset."""

    def __init__(self, engset, directory):
        self.engset, self.directory = engset, directory
        directory.mkdir()
        os_process.run(os.environ.get('CC', 'cc'), '-O2', shop.HERE / 'blockers.c', '-o', directory / 'blockers', *engset.flags(['engset']))

    def stall_s(self, name):
        """Returns TIMEOUT_S if the calls have not ended by then."""
        place, call, load = name.split('/')
        env = nodes.environment_of(self.directory) | self.engset.env
        try:
            done = os_process.run(self.directory / 'blockers', place, call, *LOADS[load], cwd=self.directory, env=env, timeout=TIMEOUT_S)
        except subprocess.TimeoutExpired:
            return TIMEOUT_S
        return int(done.stdout) / 1000
