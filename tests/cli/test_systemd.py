#!/usr/bin/env python3
"""test_systemd.py BUILD ELIXIR - the unit of a new project under a real systemd. The arguments are those of test_new.py."""
import ctypes
import os
import pathlib
import re
import shutil
import socket
import struct

import test_http
import test_new
from test_new import LIMIT_S

import os_process
import runner
from ports import is_listening
from systemd import FIRST_ID, SYSTEMD, Machine
from waiting import soon

CLONE_NEWNET = 0x40000000
PORT = 8080
UNIT = '/etc/systemd/system/shop.service'
setUpModule = test_new.setUpModule


class Service(test_new.Installed):
    projects = {}  # by template: each is built once

    def setUp(self):
        super().setUp()
        prefix = next(pathlib.Path(test_new.ROOT.name).rglob('bin/engset')).parents[1]
        self.machine = self.enterContext(Machine())
        self.machine.boot(prefix, pathlib.Path(self.env['PKG_CONFIG_PATH']).parent)

    def project(self, template):
        if template not in self.projects:
            test_http.link_system_headers()
            self.make_project(f'shop --template {template}')
            self.shell('make release RELEASE=dist CFLAGS=-g')
            self.projects[template] = self.folder
        return self.projects[template]

    def install(self, template='http', **settings):
        """Runs the commands of the project's README, but does not start the service."""
        project, copy = self.project(template), self.machine.root / 'home/shop'
        shutil.copytree(project / 'dist', copy / 'dist')
        for name in 'shop.service', 'shop.config':
            shutil.copy(project / name, copy)
        self.machine.give(copy)
        commands = re.search(r'^sudo useradd.*?--now shop$', (project / 'README.md').read_text(), re.S | re.M)[0]
        self.machine.run('cd /home/shop\n' + re.sub(r'sudo |make release RELEASE=dist && |--now ', '', commands))
        settings['SHOP_REQUEST_MS'] = test_http.LONG_MS
        (self.machine.root / 'etc/default/shop').write_text(''.join(f'{name}={value}\n' for name, value in settings.items()))

    def engset(self, arguments):
        return self.machine.run(f'HOME=/var/lib/shop setpriv --reuid shop --regid $(id -g shop) --clear-groups engset {arguments}')

    def show(self, name):
        return self.machine.run(f'systemctl show --value --property {name} shop')

    def journal(self):
        return self.machine.run('journalctl --sync; journalctl --no-pager', status=None)

    def soon(self, probe):
        return soon(probe, self.journal)

    def restart(self):
        """Returns when the old OS process has exited."""
        old = self.show('MainPID')
        new = re.search(r'runs in the OS process (\d+)', self.engset('upgrade shop 1 --restart'))[1]
        self.soon(lambda: self.machine.run(f'ls /proc/{old}/exe 2>/dev/null', status=None) == '')
        self.soon(lambda: self.show('MainPID') == new)

    def check_stop_lets_a_request_finish(self):
        body = b'{"name": "tea", "price": 3}'
        with socket.create_connection(('127.0.0.1', PORT), LIMIT_S) as client, client.makefile() as replies:
            client.sendall(b'POST /items HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n' % len(body))
            self.assertIn('100 Continue', replies.readline())
            self.machine.run('systemctl stop --no-block shop')
            self.soon(lambda: not is_listening(PORT))
            self.assertEqual(self.show('ActiveState'), 'deactivating', self.journal())
            client.sendall(body)
            self.assertIn('HTTP/1.1 201', replies.read())
        self.soon(lambda: self.show('ActiveState') != 'deactivating')
        self.assertEqual(self.show('Result'), 'success', self.journal())

    def test_a_stop_after_a_restart_lets_a_request_finish(self):
        self.install()
        self.machine.run('systemctl start shop')
        self.restart()
        self.check_stop_lets_a_request_finish()

    def test_no_other_user_can_read_the_database(self):
        self.install()
        self.machine.run('systemctl start shop')
        self.soon(lambda: 'shop.db' in self.machine.run('ls /var/lib/shop'))
        self.assertEqual(self.machine.run('stat --format %a /var/lib/shop'), '700')

    def test_a_stop_needs_no_gnu_tail(self):
        """BusyBox's tail rejects --pid. If ExecStop= returns early, systemd sends a second SIGTERM."""
        self.install()
        self.machine.run('ln -s /bin/false /usr/local/bin/tail; systemctl start shop')
        self.check_stop_lets_a_request_finish()

    def test_a_successor_that_dies_is_started_again(self):
        self.install()
        self.machine.run('systemctl start shop')
        self.restart()
        self.machine.run(f'kill -KILL {self.show("MainPID")}')
        self.soon(lambda: self.show('NRestarts') == '1' and self.show('SubState') == 'running')

    def test_the_command_fails_if_the_application_cannot_start(self):
        self.install(SHOP_DATABASE='/missing/shop.db')
        self.machine.run('systemctl start shop', status=1)
        self.soon(lambda: '/missing/shop.db' in self.journal())

    def check_start_without_database(self, template):
        self.install(template, SHOP_DATABASE='postgresql://shop@127.0.0.1:1/shop')
        self.machine.run('systemctl start shop')
        self.assertTrue(is_listening(PORT))
        self.assertEqual((self.show('NRestarts'), self.show('TimeoutStartUSec')), ('0', 'infinity'))

    def test_an_http_project_starts_before_its_database(self):
        self.check_start_without_database('http')

    def test_an_entities_project_starts_before_its_database(self):
        self.check_start_without_database('entities')

    def test_the_cookie_may_be_a_credential(self):
        self.install()
        self.machine.run('umask 077; cp /etc/machine-id /etc/cookie\n'
                         f'sed -i "s|^ExecStart=.*|& --cookie-file %d/cookie\\nLoadCredential=cookie:/etc/cookie|" {UNIT}\n'
                         'systemctl daemon-reload; systemctl start shop')
        self.assertIn('running version 1', self.machine.run('engset status shop --cookie-file /etc/cookie'))

    def test_the_cookie_may_have_the_acl_of_a_newer_systemd(self):
        """Since version 254 a credential belongs to root:root, except in a user namespace such as this one."""
        self.install()
        self.machine.run(f'cp /etc/machine-id /etc/cookie; sed -i "s|^ExecStart=.*|& --cookie-file /etc/cookie|" {UNIT}; systemctl daemon-reload')
        owner, user, group, mask, others, read, no_id = 1, 2, 4, 16, 32, 4, -1
        entries = [(owner, read, no_id), (user, read, FIRST_ID + int(self.machine.run('id -u shop'))), (group, 0, no_id), (mask, read, no_id),
                   (others, 0, no_id)]
        try:
            os.setxattr(self.machine.root / 'etc/cookie', 'system.posix_acl_access',
                        struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *entry) for entry in entries))
        except OSError as error:
            self.skipTest(f'the file system has no ACLs: {error}')
        self.assertEqual(self.machine.run('stat -c "%a %U:%G" /etc/cookie'), '440 root:root')
        self.machine.run('systemctl start shop')
        self.machine.run('chmod 444 /etc/cookie; systemctl restart shop', status=1)

    def test_a_reload_applies_the_file_or_fails(self):
        self.install()
        self.machine.run('systemctl start shop; systemctl reload shop')
        self.restart()
        for value, status in (0, 1), (1000, 0):
            self.machine.run(f"echo '#{{shop => #{{client_ms => {value}}}}}' >/etc/shop.config")
            self.machine.run('systemctl reload shop', status=status)
        for line in 'shop.client_ms must be an integer', 'the setting client_ms is new', 'shop.request_ms: it comes from the environment':
            self.soon(lambda: line in self.journal())
        self.assertEqual((self.show('SubState'), self.show('NRestarts')), ('running', '0'))

    def test_the_journal_names_the_application(self):
        self.install()
        self.machine.run('systemctl start shop')
        line = self.soon(lambda: re.search(r'.*listener web.*', self.journal()))[0]
        self.assertIn(' shop[', line)


if __name__ == '__main__':
    runner.need('make', 'pkg-config', 'systemctl', 'unshare', 'nsenter', 'setpriv', 'findmnt', 'ip')
    if not (SYSTEMD / 'systemd').exists():
        runner.skip('systemd is not installed')
    if os.geteuid() != 0:
        runner.skip('only root can give systemd a cgroup and a range of users')
    for library in *test_http.LIBRARIES, 'libcurl':
        if os_process.run('pkg-config', '--exists', library, status=None).returncode:
            runner.skip(f'{library} is not installed')
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        runner.skip('the test may not make a network namespace')
    os_process.run('ip', 'link', 'set', 'lo', 'up')
    os.umask(0o022)
    runner.main()
