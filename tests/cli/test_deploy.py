#!/usr/bin/env python3
"""test_deploy.py BUILD ELIXIR - the Dockerfile and the unit of a project of `engset new`, and the StatefulSet of the manual.

No container engine takes part: the test makes the root and the namespaces itself. The arguments are those of test_new.py."""
import http.client
import json
import os
import pathlib
import re
import shlex
import shutil
import signal
import socket
import subprocess
import unittest

import test_http
import test_new
from test_new import LIMIT_S

import os_process
import runner
from os_process import Child
from ports import is_listening, reserve_port
from waiting import soon

setUpModule = test_new.setUpModule
SOURCE = pathlib.Path(__file__).resolve().parents[2]
IS_ROOT = os.geteuid() == 0
UNSHARE = ['unshare', *([] if IS_ROOT else ['--user', '--map-root-user'])]
NAMESPACES = [*UNSHARE, '--mount', '--pid', '--fork', '--kill-child']
# $1 is the root, $2 the volume and $3 its path. The rest runs as PID 1.
MOUNTS = '''set -e
mount --bind "$1" "$1"
mount -o remount,bind,ro "$1"
mount -t proc proc "$1/proc"
mount --bind /dev/null "$1/dev/null"
mount --bind /dev/urandom "$1/dev/urandom"
mount --bind "$2" "$1$3"
shift 3
exec "$@"'''


def network_of(process):
    """Returns the start of a command line that runs in the network namespace of `process`."""
    return ['nsenter', '--target', process.pid, '--net', *([] if IS_ROOT else ['--user', '--preserve-credentials'])]


def steps_of(stage, instruction):
    return re.findall(rf'^{instruction} (.*)', stage, re.M)


class Project(test_new.Installed):
    def setUp(self):
        super().setUp()
        self.bin = next(pathlib.Path(test_new.ROOT.name).rglob('bin/engset')).parent
        self.lib = pathlib.Path(self.env['PKG_CONFIG_PATH']).parent


class Unit(Project):
    @unittest.skipUnless(shutil.which('systemd-analyze'), 'systemd-analyze is not installed')
    def test_systemd_accepts_the_unit(self):
        self.make_project('web-shop --template http')
        unit = self.folder / 'web_shop.service'
        unit.write_text(unit.read_text().replace('=engset ', f'={self.bin}/engset '))
        shutil.copy(unit, test_new.ROOT.name)  # systemd takes no path with a blank
        output = os_process.output('systemd-analyze', 'verify', pathlib.Path(test_new.ROOT.name, unit.name))
        self.assertEqual(re.sub(r'(?m)^(/usr)?/lib/systemd/.*\n', '', output), '')  # it also warns of the system's own units

    def test_the_command_of_the_unit_takes_its_settings_from_the_environment_and_its_file(self):
        self.make_project('web-shop')
        command, = re.findall(r'^ExecStart=(.*)', (self.folder / 'web_shop.service').read_text(), re.M)
        self.shell('make release RELEASE=state/release CFLAGS=-g')
        self.env['WEB_SHOP_LIMIT'] = '1'
        self.start(command.replace('/var/lib/web_shop', 'state').replace('/etc/', ''), lambda _: self.attempt('engset call web_shop counter get').returncode == 0)
        self.assertIn('out_of_range', self.shell('engset call web_shop counter "{add, 2}"'))
        config = self.folder / 'web_shop.config'
        config.write_text(config.read_text().replace('#{\n', '#{limit => 2\n'))
        command, = re.findall(r'^ExecReload=(.*)', (self.folder / 'web_shop.service').read_text(), re.M)
        self.assertIn('web_shop.limit: a file overrides the environment', self.shell(command))
        self.assertIn('{ok,2}', self.shell('engset call web_shop counter "{add, 2}"'))


@unittest.skipUnless(shutil.which('unshare'), 'unshare is not installed')
class Containers(Project):
    """Runs a project's image, without a container engine."""

    def setUp(self):
        super().setUp()
        self.root = self.home / 'root'
        (self.root / 'proc').mkdir(parents=True)
        self.addCleanup(shutil.rmtree, self.root)  # the next setUp() would find its bin/engset
        (self.root / 'dev').mkdir()
        (self.root / 'data').mkdir()
        for device in 'null', 'urandom':
            (self.root / 'dev' / device).touch()
        tried = os_process.run(*NAMESPACES, 'sh', '-c', MOUNTS, 'sh', self.root, self.home, '/data', *self.as_user('65532:65532'), 'true',
                               status=None)
        if tried.returncode:
            self.skipTest(f'this user may not make namespaces and mounts: {tried.stderr}')
        self.port = reserve_port()

    @staticmethod
    def as_user(user_and_group):
        user, group = user_and_group.split(':')
        options = ['--setuid', user, '--setgid', group] if IS_ROOT else ['--user', '--map-user', user, '--map-group', group]
        return [shutil.which('unshare'), *options]

    def make_http_project(self):
        missing = [name for name in test_http.LIBRARIES if os_process.run('pkg-config', '--exists', name, status=None).returncode]
        if missing:
            self.skipTest(f'{missing[0]} is not installed')
        test_http.link_system_headers()
        self.make_project('shop --template http')

    def build(self, *loaded):
        """Runs the steps that write to /image, with this installation in place of /usr. The program opens the libraries `loaded`."""
        *_, build, self.stage = re.split(r'^(?=FROM )', (self.folder / 'Dockerfile').read_text().replace('\\\n', ''), flags=re.M)
        self.assertEqual(steps_of(self.stage, 'COPY'), ['--from=build /image /'])
        places = {'/image': '../root', '/usr/bin': shlex.quote(str(self.bin)), '/usr/lib/*': shlex.quote(str(self.lib))}
        self.env |= dict(argument.split('=') for argument in steps_of(build, 'ARG')) | {'CFLAGS': '-g'}
        for step in steps_of(build, 'RUN'):
            if '/image' in step:
                self.shell('umask 022; ' + re.sub(r'(?<=[ =])(/image|/usr/bin|/usr/lib/\*)', lambda found: places[found[1]], step))
        self.add_libraries(loaded)

    def add_libraries(self, loaded):
        """Adds what the programs and the module need of the system. On the image's own system, checks its packages."""
        files = [*self.root.glob('usr/bin/*'), *self.root.glob('srv/*/*/*.so'), *(self.root / 'usr/lib' / name for name in loaded)]
        listed = os_process.run('ldd', *files, env={'PATH': os.environ['PATH'], 'LD_LIBRARY_PATH': str(self.root / 'usr/lib')}).stdout
        self.assertNotIn('not found', listed)
        for library in set(re.findall(r'(?:=> |\t)(/.*) \(0x', listed)):
            if pathlib.Path(library).name.startswith('libengset'):
                files.append(self.root / 'usr/lib' / pathlib.Path(library).name)
                continue
            # The image has no ld.so.cache, so all but the loader go to a directory that it always searches.
            name = pathlib.Path(library).name
            copy = self.root / (library[1:] if name.startswith('ld-linux') else f'usr/lib/{name}')
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, copy)
        self.shell('chmod -R a+rX ../root')

        release = re.match(r'FROM debian:(\d+)', self.stage)[1]
        if f'Debian GNU/Linux {release} ' not in pathlib.Path('/etc/os-release').read_text():
            return
        packages = ' '.join(re.findall(r'--no-install-recommends ([^&\n]*)', self.stage)).split()
        installed = os_process.run('dpkg', '--listfiles', 'libc6', 'libgcc-s1', *packages).stdout.split()
        needed = re.findall(r'Shared library: \[(?!libengset)(.*)\]', os_process.run('readelf', '--dynamic', *files, env=self.env).stdout)
        self.assertEqual(set(needed) - {os.path.basename(path) for path in installed}, set(), 'no package of the Dockerfile has these')

    def container(self, command, volume='volume', network=(), **variables):
        """Returns the command line that runs `command` as the image says. Without a `network` it listens at loopback."""
        (user,), (path,), (directory,) = (steps_of(self.stage, name) for name in ('USER', 'VOLUME', 'WORKDIR'))
        (self.home / volume).mkdir(exist_ok=True)
        if IS_ROOT:
            os.chown(self.home / volume, *map(int, user.split(':')))
        defaults = steps_of(self.stage, 'ENV')
        if not network:
            defaults = [re.sub(r'=0\.0\.0\.0:\d+$', f'=127.0.0.1:{self.port}', step) for step in defaults]
        return [*network, *NAMESPACES, 'sh', '-c', MOUNTS, 'sh', self.root, self.home / volume, path,
                'env', '-i', 'PATH=/usr/bin', *defaults, *(f'{name}={value}' for name, value in variables.items()),
                *self.as_user(user), '--root', self.root, '--wd', directory, *command]

    def run_image(self, arguments=None, **options):
        """Returns when the node serves. `arguments` replace those of CMD."""
        entry, default = (json.loads(steps_of(self.stage, name)[0]) for name in ('ENTRYPOINT', 'CMD'))
        node = self.enterContext(Child(*self.container(entry + (arguments or default), **options), stdin=subprocess.DEVNULL, log=True,
                                       start_new_session=True))
        node.soon(lambda: 'serves' in node.log(), LIMIT_S)
        return node

    def terminate(self, node, how=signal.SIGTERM):
        """Sends the signal to the node, after a check of its surroundings."""
        pid = int(pathlib.Path(f'/proc/{node.pid}/task/{node.pid}/children').read_text())
        self.assertRegex(pathlib.Path(f'/proc/{pid}/status').read_text(), r'\nNSpid:.*\t1\n')
        self.assertTrue(os.statvfs(f'/proc/{pid}/root').f_flag & os.ST_RDONLY)
        os.kill(pid, how)

    def ask(self, method, path):
        client = http.client.HTTPConnection('127.0.0.1', self.port, LIMIT_S)
        self.addCleanup(client.close)
        client.request(method, path, headers={'Connection': 'close'})
        with client.getresponse() as answer:
            return answer.status, answer.read().decode()


class Image(Containers):
    def test_a_tcp_project_serves_as_pid_1(self):
        self.make_project('shop --template tcp')
        self.build()
        node = self.run_image(SHOP_LIMIT=5)
        self.assertRegex(node.log(), r'(?m)^\d{4}-\d\d-\d\dT.*serves')
        with socket.create_connection(('127.0.0.1', self.port), LIMIT_S) as client, client.makefile() as replies:
            client.sendall(b'ADD 5\nADD 1\nQUIT\n')
            self.assertEqual(replies.read(), 'OK 5\nERROR out of range\nBYE 3\n')
        self.terminate(node)
        self.assertEqual(node.wait(LIMIT_S), 0, node.log())

    def test_an_http_project_answers_its_last_request_after_sigterm_and_keeps_its_data(self):
        self.make_http_project()
        self.shell(f'sed -i "s/drain_ms = 3000/drain_ms = {LIMIT_S}000/" src/application.c')  # the machine may be busy
        self.build()
        (self.root / 'database').write_text('named.db\n')
        (self.root / 'database').chmod(0o444)
        settings = {'SHOP_REQUEST_MS': test_http.LONG_MS, 'SHOP_DATABASE_FILE': '/database'}
        node = self.run_image(**settings)
        self.assertEqual(self.ask('GET', '/health')[0], 200)
        self.assertIn('libengset-guarded', self.shell('readelf --dynamic ../root/srv/shop/1/shop.so'))
        body = b'{"name": "tea", "price": 3}'
        with socket.create_connection(('127.0.0.1', self.port), LIMIT_S) as client, client.makefile() as replies:
            client.sendall(b'POST /items HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n' % len(body))
            self.assertIn('100 Continue', replies.readline())
            self.terminate(node)
            node.soon(lambda: not is_listening(self.port))
            client.sendall(body)
            self.assertIn('HTTP/1.1 201', replies.read())
        self.assertEqual(node.wait(LIMIT_S), 0, node.log())
        self.assertTrue((self.home / 'volume/named.db').exists())
        self.run_image(**settings)
        self.assertIn('tea', self.ask('GET', '/items/1')[1])

    def make_secret(self, manifest, page):
        """Runs the commands of the manual, and lays the files out as the manifest says."""
        self.shell(re.search(r'^(mkdir -m 700 secret\n.*?)^kubectl', page, re.S | re.M)[1])
        (self.folder / 'secret/database').write_text('shop.db\n')
        (self.root / 'secret').mkdir()
        (self.root / 'secret').chmod(0o755)
        for key, path in re.findall(r'\{key: (\S+), path: (\S+)\}', manifest):
            file = shutil.copy(self.folder / 'secret' / key, self.root / 'secret' / path)
            os.chmod(file, 0o440 if IS_ROOT else 0o400)
            if IS_ROOT:
                os.chown(file, 0, int(re.search(r'fsGroup: (\d+)', manifest)[1]))

    def make_network(self, start, commands):
        """Returns a process that holds a new network namespace, in which `commands` have run."""
        holder = self.enterContext(Child(*start, '--net', 'sh', '-ec', f'ip link set lo up; {commands}; echo ready; exec cat',
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, log=True))
        if holder.stdout.readline() != 'ready\n':
            self.skipTest(f'this user may not make a network: {holder.log()}')
        return holder

    def make_pod_network(self, bridge, pod, address):
        holder = self.make_network([*network_of(bridge), 'unshare'], f'ip link add eth0 type veth peer name {pod} netns {bridge.pid}; '
                                   f'ip address add {address}/24 dev eth0; ip link set eth0 up')
        os_process.run(*network_of(bridge), 'ip', 'link', 'set', pod, 'master', 'pods', 'up')
        return network_of(holder)

    @unittest.skipUnless(all(map(shutil.which, ['openssl', 'ip', 'nsenter', 'curl'])), 'it needs openssl, ip, nsenter and curl')
    def test_the_three_nodes_of_the_stateful_set_connect(self):
        manifest, page = ((SOURCE / name).read_text() for name in ('examples/deploy/shop.yaml', 'docs/operations/deploy.md'))
        pods = {f'shop-{i}': f'10.0.0.{i + 2}' for i in range(int(re.search(r'replicas: (\d+)', manifest)[1]))}
        bridge = self.make_network(UNSHARE, 'ip link add pods type bridge; ip address add 10.0.0.1/24 dev pods; ip link set pods up')
        networks = {pod: self.make_pod_network(bridge, pod, address) for pod, address in pods.items()}
        self.make_http_project()
        self.build()
        self.make_secret(manifest, page.split('\n### Fixed node names\n')[1])
        service = re.search(r'serviceName: (\S+)', manifest)[1]
        (self.root / 'etc').mkdir()
        (self.root / 'etc/hosts').write_text(''.join(f'{address} {pod}.{service}\n' for pod, address in pods.items()))
        (self.root / 'etc/nsswitch.conf').write_text('hosts: files\n')
        self.shell('chmod -R a+rX ../root/etc')

        arguments = re.search(r'args: (\[.*?\])', manifest, re.S)[1]
        variables = dict(re.findall(r'\{name: (\w+), value: (\S+)\}', manifest)) | {'SHOP_REQUEST_MS': test_http.LONG_MS}
        nodes = [self.run_image(json.loads(arguments.replace('$(POD_NAME)', pod)), volume=pod, network=networks[pod], **variables)
                 for pod in pods]
        for path, port in set(re.findall(r'httpGet: \{path: (\S+), port: (\d+)', manifest)):
            for address in pods.values():
                os_process.run(*network_of(bridge), 'curl', '--fail', '--noproxy', '*', f'http://{address}:{port}{path}')

        command = re.search(r'^kubectl exec shop-0 -- (.*)', page, re.M)[1].split()
        listing = self.container(command, volume='shop-0', network=networks['shop-0'])
        soon(lambda: os_process.output(*listing), nodes[0].log, lambda text: len(re.findall(r'^shop@\S+ +up .*TLS', text, re.M)) == 2)
        for node in nodes:
            self.terminate(node)
            self.assertEqual(node.wait(LIMIT_S), 0, node.log())


if __name__ == '__main__':
    runner.need('make', 'pkg-config', 'readelf')
    runner.main()
