"""shop.py - a guarded project from the template http: builds it, runs its node, and measures what the node uses."""
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import threading

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import test_http
import nodes
import os_process
import procfs
from ports import is_listening, reserve_port
from test_new import LIMIT_S

NAME = 'web_shop'
FIRST_VERSION = 'v00000'
LOG_END_BYTES = 3000
METRICS_TOKEN = 'a' * 16
ROUTES = '''{"GET /heap", heap_get}, {"POST /crash/{how}", crash_post},
    {"PUT /document/{bytes}", document_put}, {"GET /report", report_get}, {"POST /consumer", consumer_post}, {"POST /peak", peak_post},'''
CHILD = '{.id = "counter", ES_START(counter, .name = "counter")}, '


class Shop(test_http.Service):
    def open(self):
        self.edit('ES_HTTP(', pathlib.Path(__file__).with_name('routes.c').read_text() + 'ES_HTTP(')
        self.edit('ES_ROUTES(', 'ES_ROUTES(' + ROUTES)
        self.edit('ES_SUPERVISOR(', 'extern const es_behaviour counter;\nES_SUPERVISOR(', 'application.c')
        self.edit('ES_CHILDREN(', 'ES_CHILDREN(' + CHILD, 'application.c')
        self.edit('.intensity = 5', '.intensity = 10000', 'application.c')
        self.edit('.version = VERSION,', '.version = VERSION, .disposable_statics = "routes.c",', 'application.c')
        self.shell(f'make release VERSION={FIRST_VERSION} CFLAGS=-g LDFLAGS=-Wl,--build-id=none')
        self.module = (self.folder / 'build/web_shop.so').read_bytes()
        self.version_numbers = itertools.count(1)
        self.peer_folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        nodes.put_version(self.peer_folder / 'peer' / FIRST_VERSION, self.folder / 'build/web_shop.so')
        self.peer_port = reserve_port()
        self.env['ES_SCHEDULERS'] = '2'  # the noise grows with the number of threads
        self.configure(0)
        self.node, _ = self.start(f'engset run build/release --name {NAME} --config settings >log 2>&1', self.is_ready)

    def is_ready(self, _):
        return is_listening(self.port) and (self.folder / 'build/release/record').exists()

    def configure(self, number):
        settings = f'listen => {self.port}, request_ms => {test_http.LONG_MS + number}, metrics_token => "{METRICS_TOKEN}"'
        (self.folder / 'settings').write_text(f'#{{{NAME} => #{{{settings}}}}}.')

    def log(self):
        """Returns only the end, since each expect() reads it."""
        with open(self.folder / 'log', 'rb') as file:
            file.seek(max(file.seek(0, os.SEEK_END) - LOG_END_BYTES, 0))
            return file.read().decode(errors='replace')

    def delete_old_versions(self):
        """Each upgrade reads all versions in the release directory, so the manual advises this."""
        record = (self.folder / 'build/release/record').read_text()
        for version in self.folder.glob('build/release/v*'):
            if f'good {version.name}' not in record:
                shutil.rmtree(version)

    def release(self):
        """Adds a version, and returns its name. A copy of the first one with another name saves the compiler's time."""
        self.delete_old_versions()
        version = f'v{next(self.version_numbers):05}'
        module = self.folder / 'build/web_shop.so'
        module.write_bytes(self.module.replace(FIRST_VERSION.encode(), version.encode()))
        nodes.put_version(self.folder / 'build/release' / version, module, module.name)
        return version

    def engset(self, *arguments, status=0):
        return os_process.output('engset', *arguments, status=status, cwd=self.folder, env=self.env, stdin=subprocess.DEVNULL, timeout=LIMIT_S)

    def start_peer(self):
        """Returns a second node, which connects to the first one."""
        return os_process.Child('engset', 'run', 'peer', '--peer', NAME, '--set', f'{NAME}.listen={self.peer_port}',
                                cwd=self.peer_folder, env=self.env, log=self.folder / 'log')

    @contextlib.contextmanager
    def clients(self, count, request, status):
        """Repeats a request on `count` connections while the block runs."""
        is_over = threading.Event()

        def client():
            with contextlib.closing(self.connect()) as connection:
                while not is_over.wait(0.002):
                    self.expect(request, status, connection=connection)

        with concurrent.futures.ThreadPoolExecutor(count) as threads:
            results = [threads.submit(client) for _ in range(count)]
            try:
                yield
            finally:
                is_over.set()
        for result in results:
            result.result()

    def metrics(self):
        """Returns the value of each series."""
        with contextlib.closing(self.connect()) as connection:
            connection.request('GET', '/metrics', headers={'Authorization': f'Bearer {METRICS_TOKEN}'})
            text = connection.getresponse().read().decode()
        return {series: float(value) for series, value in re.findall(r'^(\w.*) (\S+)$', text, re.M)}

    def file_sizes(self):
        """Returns the sizes of the files in the home directory, except the versions, standard error and SQLite's log."""
        files = [file for file in self.home.rglob('*') if not re.fullmatch(r'v\d+', file.parent.name) and file.is_file()]
        return [file.stat().st_size for file in files if file.name not in ('log', f'{self.database}-wal')]

    def usage(self):
        heap_bytes = self.expect('GET /heap', 200)
        metrics = self.metrics()
        file_sizes = self.file_sizes()
        return {
            'resident': metrics['engset_resident_bytes'],
            'allocated': heap_bytes + metrics['engset_memory_bytes{kind="messages_and_allocations"}'],
            'mappings': len(procfs.read(self.node.pid, 'maps').splitlines()),
            'descriptors': self.count('fd'),
            'threads': self.count('task'),
            'processes': metrics['engset_processes'],
            'atoms': metrics['engset_atoms'],
            'series': len(metrics),
            'files': len(file_sizes),
            'disk': sum(file_sizes),
        }
