#!/usr/bin/env python3
"""test_run.py BUILD - `engset run` as a container starts it: settings from outside, no home, no cluster, or peers."""
import os
import signal

from release_node import ENGSET, Node, main
from nodes import put_version, write_cookie


class Run(Node):
    def setUp(self) -> None:
        super().setUp()
        self.build(1, 'configured.c')

    def refuses(self, *arguments: str, status: int = 1) -> str:
        return self.engset('run', 'app', *arguments, status=status)

    def runs_alone(self, *arguments: str) -> str:
        (self.home / 'log').write_text('')
        node = self.spawn(ENGSET, 'run', 'app', *arguments)
        node.soon(lambda: 'serves' in node.log())
        node.send_signal(signal.SIGTERM)
        self.assertEqual(node.wait(), 0)
        self.assertNotIn('takes commands', self.log())
        return self.log()

    def test_settings_outlast_an_upgrade_and_a_restart_reads_them_again(self) -> None:
        def settings() -> list[str]:
            return [self.ask('reader', key) for key in ('limit', 'url', 'key', 'other')]

        self.build(2, 'configured.c')
        self.build(3, 'configured.c')
        (self.home / 'key').write_text('007\n')
        self.env.update(SHOP_LIMIT='5', SHOP_KEY_FILE='key', URL='x://h/p')
        self.start('--set-env', 'shop.url=URL', '--set-secret', 'shop.other=key')
        (self.home / 'key').write_text('008\n')
        self.engset('upgrade', 'app', 2)
        self.assertEqual(settings(), ['5', 'x://h/p', '007', '007'])
        self.engset('promote', 'app')
        self.upgrade_by_restart('app', 3)
        self.assertEqual(settings(), ['5', 'x://h/p', '008', '008'])

    def test_an_error_shows_text_as_text_and_no_secret(self) -> None:
        (self.home / 'key').write_text('5')
        for arguments, shown in ((('--set', 'shop.limit="81"'), r'limit is \"81\",'), (('--set', 'shop.limit=8 1'), r'limit is \"8 1\",'),
                                 (('--set', 'shop.limit=x://u:sesame@h'), r'limit is \"x...\",'),
                                 (('--set', 'shop.limit=host=h password=sesame'), r'limit is \"host...\",'),
                                 (('--set', 'shop.pin_secret=sesame'), 'pin_secret is a secret,'),
                                 (('--set-secret', 'shop.limit=key'), 'limit is a secret,'),
                                 (('--set-secret', 'shop.limit=key', '--set', 'shop.limit=0'), 'limit is 0,')):
            said = self.refuses('--no-cluster', *arguments)
            self.assertIn(shown.replace('\\', ''), said.replace('\\', ''))
            self.assertNotIn('sesame', said)

    def test_a_rejected_node_name_is_printed_without_its_control_characters(self) -> None:
        write_cookie(self.home)
        error = self.refuses('--name', 'a\x1b[2J\r\nb@127.0.0.1')
        self.assertRegex(error, r'"a\\.*b@127.0.0.1" is not a name')
        self.assertTrue(error.replace('\n', '').isprintable(), repr(error))

    def test_a_listener_does_not_start_with_a_misspelt_key(self) -> None:
        self.assertIn('shop.lisen: did you mean shop.listen?', self.refuses('--no-cluster', '--set', 'shop.lisen=0'))

    def test_without_a_cookie_it_joins_no_cluster_and_says_so(self) -> None:
        self.env.pop('XDG_CONFIG_HOME', None)
        self.env['HOME'] = str(self.home / 'missing')
        self.assertIn('no cookie, so this node joins no cluster', self.runs_alone())
        del self.env['HOME']
        self.assertIn('no cookie, so this node joins no cluster', self.runs_alone())
        self.assertIn('--cookie-file', self.refuses('--peer', 'other'))
        self.assertIn('missing: No such file', self.refuses('--cookie-file', 'missing'))

    def test_no_cookie_is_made_for_other_hosts_or_for_no_cluster(self) -> None:
        self.env.pop('XDG_CONFIG_HOME', None)
        for peers in ('--peer', 'b@host.invalid'), ('--peers-dns', 'b@host.invalid'):
            self.assertIn('the peers need one', self.refuses(*peers))
            self.assertIn('not both', self.refuses('--no-cluster', *peers, status=2))
        self.env['ENGSET_NODE'] = 'app@127.0.0.1'
        self.assertNotIn('cookie', self.runs_alone('--no-cluster'))
        self.assertFalse(os.path.exists(self.home / '.erlang.cookie'))

    def test_it_connects_to_its_peers_also_after_a_restart(self) -> None:
        write_cookie(self.home)
        self.build(2, 'configured.c')
        self.start('--peer', 'app', '--peer', 'b')
        for name in 'bc':
            put_version(self.home / name / '1', self.home / 'app/1/app.so')
        self.run_release('b', log=self.home / 'b.log')
        self.soon(lambda: self.ask('reader', 'nodes') == '1')
        self.run_release('c', '--peers-dns', 'b@localhost', log=self.home / 'c.log')
        self.soon(lambda: self.ask('reader', 'nodes', node='c') == '2')
        self.upgrade_by_restart('app', 2)
        self.soon(lambda: self.ask('reader', 'nodes') == '2')


if __name__ == '__main__':
    main()
