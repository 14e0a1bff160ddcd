"""pods.py - imitates what Kubernetes does with a Deployment and its Service. It knows nothing of the program.

The caller runs as root in its own network namespace, which gets a bridge. Each pod has a new network namespace and a
new address. Its command, variables, probes, hook and grace period come from the manifest."""
import http.client
import ipaddress
import os
import shutil
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import os_process
from os_process import Child
from waiting import soon

NETWORK = ipaddress.ip_network('10.0.0.0/24')
BRIDGE, *ADDRESSES = map(str, NETWORK.hosts())
NAMESPACE = 'default'
ENDPOINT_DELAY_S = 1  # how long the Service still uses a pod that is being deleted
PROBE_DEFAULTS = {'periodSeconds': 10, 'timeoutSeconds': 1, 'failureThreshold': 3}


def request(address, port, method, path, body=None, timeout_s=10):
    """Returns the status and the body, or 0 and the error."""
    connection = http.client.HTTPConnection(address, port, timeout=timeout_s)
    try:
        connection.request(method, path, body)
        response = connection.getresponse()
        return response.status, response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return 0, repr(error)
    finally:
        connection.close()


class Pod:
    def __init__(self, cluster, address):
        self.test, self.address = cluster.test, address
        self.spec = cluster.deployment['spec']['template']['spec']
        self.container, = self.spec['containers']
        self.ports = {port['name']: port['containerPort'] for port in self.container['ports']}
        self.is_ready, self.is_alive, self.gets_requests = False, True, True
        self.is_deleted = threading.Event()
        self.device = 'pod' + address.rsplit('.', 1)[1]
        holder = self.test.enterContext(Child(
            'unshare', '--net', 'sh', '-ec', f'ip link add eth0 type veth peer name {self.device} netns {os.getpid()}; ip link set lo up; '
            f'ip address add {address}/{NETWORK.prefixlen} dev eth0; ip link set eth0 up; echo ready; exec cat',
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, log=True))
        holder.await_line()
        os_process.run('ip', 'link', 'set', self.device, 'master', 'pods', 'up')
        self.network = ['nsenter', '--target', holder.pid, '--net']
        self.mount_secret(cluster.secret)
        self.process = self.test.enterContext(Child(*self.command(self.container['command']), stdin=subprocess.DEVNULL, log=True,
                                                    start_new_session=True))
        self.test.addCleanup(self.is_deleted.set)
        threading.Thread(target=self.run_probes, daemon=True).start()

    def command(self, words):
        """Returns a command line that runs `words` in the container."""
        fields = {'status.podIP': self.address, 'metadata.namespace': NAMESPACE}
        variables = {entry['name']: entry.get('value') or fields[entry['valueFrom']['fieldRef']['fieldPath']] for entry in self.container['env']}
        return self.test.container(words, volume=self.device, network=self.network, **variables)

    def mount_secret(self, files):
        """As the kubelet, replaces all files at once by one symbolic link. The image's /secret leads to this directory."""
        mode, = (volume['secret']['defaultMode'] for volume in self.spec['volumes'] if 'secret' in volume)
        directory = self.test.home / self.device / 'secret'
        version = directory / f'..{time.monotonic_ns()}'
        version.mkdir(parents=True)
        for each in version, directory:
            each.chmod(0o755)
        for name, content in files.items():
            (version / name).write_bytes(content)
            (version / name).chmod(mode | 0o040)
            os.chown(version / name, 0, self.spec['securityContext']['fsGroup'])
            if not (directory / name).is_symlink():
                (directory / name).symlink_to(f'..data/{name}')
        (directory / '..new').symlink_to(version.name)
        (directory / '..new').replace(directory / '..data')
        for link in directory.iterdir():
            if not link.exists():
                link.unlink()

    def probe_results(self, name):
        """Yields whether each probe has succeeded, and whether the failures have reached their threshold."""
        probe = PROBE_DEFAULTS | self.container[name]
        failure_count = 0
        while not self.is_deleted.is_set():
            status, _ = request(self.address, self.ports[probe['httpGet']['port']], 'GET', probe['httpGet']['path'], None, probe['timeoutSeconds'])
            failure_count = 0 if 200 <= status < 400 else failure_count + 1
            yield failure_count == 0, failure_count >= probe['failureThreshold']
            self.is_deleted.wait(probe['periodSeconds'])

    def run_liveness_probe(self):
        for _, has_failed in self.probe_results('livenessProbe'):
            if has_failed:
                self.is_alive = False

    def run_probes(self):
        for has_succeeded, has_failed in self.probe_results('startupProbe'):
            if has_failed:
                self.is_alive = False
            if has_succeeded:
                break
        threading.Thread(target=self.run_liveness_probe, daemon=True).start()
        for has_succeeded, has_failed in self.probe_results('readinessProbe'):
            if has_succeeded or has_failed:
                self.is_ready = has_succeeded

    def check_health(self):
        assert self.process.poll() is None, f'{self.address} has exited'
        assert self.is_alive, f'Kubernetes would restart {self.address}'

    def disconnect(self):
        """From now on its address drops all packets."""
        os_process.run('ip', 'link', 'set', self.device, 'down')

    def delete(self):
        self.check_health()
        self.is_deleted.set()
        deadline_s = time.monotonic() + self.spec['terminationGracePeriodSeconds']
        threading.Timer(ENDPOINT_DELAY_S, setattr, (self, 'gets_requests', False)).start()
        os_process.run(*self.command(self.container['lifecycle']['preStop']['exec']['command']))
        self.test.terminate(self.process)
        assert self.process.wait(deadline_s - time.monotonic()) == 0, f'{self.address} has not stopped cleanly'
        self.disconnect()

    def lose(self):
        """As a power failure. The Service uses the pod until its probe fails."""
        self.disconnect()
        self.test.terminate(self.process, signal.SIGKILL)


class Cluster:
    """`test` is a Containers of test_deploy.py, with its image built. `secret` maps the Secret's keys to their bytes."""

    def __init__(self, test, objects, secret):
        self.test, self.secret = test, secret
        self.deployment, self.service = (next(each for each in objects if each['kind'] == kind) for kind in ('Deployment', 'Service'))
        self.pods, self.history = [], []
        os_process.run('sh', '-ec', 'ip link set lo up; ip link add pods address 02:00:00:00:00:01 type bridge; '
                       f'ip address add {BRIDGE}/{NETWORK.prefixlen} dev pods; ip link set pods up')
        self.add_base_image()

    def add_base_image(self):
        """Adds a shell with a few programs. As in some clusters, the names of pods cannot be looked up."""
        root = self.test.root
        programs = {f'usr/bin/{name}': shutil.which(name) for name in ('ln', 'mkdir', 'sleep', 'tr')} | {'bin/sh': '/bin/sh'}
        libraries = [word for word in os_process.run('ldd', *programs.values()).stdout.split() if word[0] == '/' and word[-1] != ':']
        for path, source in (programs | {library[1:]: library for library in libraries}).items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, root / path)
        (root / 'etc').mkdir()
        (root / 'etc/hosts').write_text('127.0.0.1 localhost\n')
        (root / 'etc/nsswitch.conf').write_text('hosts: files\n')
        os_process.run('chmod', '-R', 'a+rX', root)
        (root / 'secret').symlink_to('/data/secret')

    def logs(self):
        return ''.join(f'---- {pod.address}\n{pod.process.log()}' for pod in self.history)

    def endpoints(self):
        """Returns the address and the port of each pod to which the Service sends requests."""
        port, = self.service['spec']['ports']
        return [(pod.address, pod.ports[port['targetPort']]) for pod in list(self.history) if pod.is_ready and pod.gets_requests]

    def add_pod(self):
        pod = Pod(self, ADDRESSES[len(self.history)])
        self.history.append(pod)
        self.pods.append(pod)
        return pod

    def await_ready(self):
        def are_ready():
            for pod in self.pods:
                pod.check_health()
            return all(pod.is_ready for pod in self.pods)
        soon(are_ready)

    def scale(self, count):
        """Adds or deletes all pods concurrently. It deletes the oldest, which have the singleton and the most to pass on."""
        while len(self.pods) < count:
            self.add_pod()
        surplus, self.pods = self.pods[:-count], self.pods[-count:]
        with ThreadPoolExecutor(len(ADDRESSES)) as threads:
            list(threads.map(Pod.delete, surplus))
        self.await_ready()

    def roll(self):
        """Replaces each pod. A terminating pod does not count, so the next new one starts beside it."""
        assert self.deployment['spec']['strategy']['rollingUpdate'] == {'maxSurge': 1, 'maxUnavailable': 0}, 'no other strategy is imitated'
        with ThreadPoolExecutor(len(ADDRESSES)) as threads:
            deletions = []
            for _ in list(self.pods):
                self.add_pod()
                self.await_ready()
                deletions.append(threads.submit(self.pods.pop(0).delete))
            for deletion in deletions:
                deletion.result()
