#!/usr/bin/env python3
"""test_tables.py BUILD - a table outlives the versions that write to it."""
import release_node


class Tables(release_node.Node):
    def test_entries_stay_after_an_upgrade_a_rollback_and_a_purge(self) -> None:
        self.build(1, 'tally.c')
        self.build(2, 'tally.c')
        self.start()
        self.assertEqual(self.ask('s', 'note'), '1')
        self.engset('upgrade', 'app', '2')
        self.assertEqual(self.ask('s', 'note'), '12')
        self.engset('rollback', 'app')
        self.engset('purge', 'app')
        self.assertEqual(self.ask('s', 'note'), '121')


if __name__ == '__main__':
    release_node.main()
