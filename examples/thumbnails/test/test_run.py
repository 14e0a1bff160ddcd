#!/usr/bin/env python3
"""test_run.py BUILD - builds a copy of the example with CMake, gives its decoder bugs, and sends it good and bad files."""
import concurrent.futures
import http.client
import http.server
import itertools
import json
import os
import pathlib
import queue
import re
import shutil
import struct
import sys
import tempfile
import threading
import unittest
import zlib

SOURCE = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(SOURCE.parents[1] / 'tests/support'))
import os_process
import procfs
import runner
from nodes import environment_of
from ports import reserve_port
from waiting import soon

BUILD = pathlib.Path(sys.argv.pop(1)).resolve()
LIMIT_S = 240
FAULTS = '''
target_sources(thumbnails PRIVATE test/faults.cpp)
target_link_options(thumbnails PRIVATE LINKER:--wrap=png_image_begin_read_from_file)
'''


def png(width, height, rows):
    def chunk(data):
        return struct.pack('>I', len(data) - 4) + data + struct.pack('>I', zlib.crc32(data))
    header = b'IHDR' + struct.pack('>IIBBBBB', width, height, 8, 0, 0, 0, 0)
    return b'\x89PNG\r\n\x1a\n' + chunk(header) + chunk(b'IDAT' + zlib.compress(rows)) + chunk(b'IEND')


GOOD, HUGE = png(256, 64, (b'\0' + bytes(range(256))) * 64), png(60000, 60000, b'\0')


class Receiver(http.server.BaseHTTPRequestHandler):
    events = queue.Queue()

    def do_POST(self):
        self.events.put(json.loads(self.rfile.read(int(self.headers['Content-Length']))))
        self.send_response_only(204)
        self.end_headers()


class Thumbnails(unittest.TestCase):
    def shell(self, command):
        return os_process.output(command, shell=True, cwd=self.folder, env=self.env, timeout=LIMIT_S)

    def build(self):
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        os_process.run('meson', 'install', '-C', BUILD, '--no-rebuild', '--quiet', '--destdir', home / 'root', timeout=None)
        command, library = (next(home.rglob(name)) for name in ('bin/engset', 'libengset.so'))
        self.folder = shutil.copytree(SOURCE, home / 'thumbnails')
        self.env = environment_of(home) | {'PATH': f'{command.parent}:{os.environ["PATH"]}', 'LD_LIBRARY_PATH': str(library.parent),
                                           'engset_DIR': str(library.parent / 'cmake/engset'), 'no_proxy': '*',
                                           'CXXFLAGS': '-Wall -Wextra -Wno-missing-field-initializers -Werror'}
        with open(self.folder / 'CMakeLists.txt', 'a') as file:
            file.write(FAULTS)
        self.shell('cmake -B build && cmake --build build && cmake -B build -DVERSION=2 && cmake --build build')

    def serve(self, decode_ms):
        self.port = reserve_port()
        receiver = self.enterContext(http.server.ThreadingHTTPServer(('127.0.0.1', 0), Receiver))
        self.addCleanup(receiver.shutdown)
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        settings = f'listen={self.port}', f'decode_ms={decode_ms}', f'webhook=http://127.0.0.1:{receiver.server_port}/'
        self.node = self.enterContext(os_process.Child('engset', 'run', 'build/release', '--name', 'thumbnails', '--version', '1',
                                                       *[word for setting in settings for word in ('--set', f'thumbnails.{setting}')],
                                                       cwd=self.folder, env=self.env, log=True, start_new_session=True))
        self.node.soon(lambda: 'takes commands' in self.node.log() and 'serves' in self.node.log(), LIMIT_S)

    def send(self, method, path, body=None):
        client = http.client.HTTPConnection('127.0.0.1', self.port, LIMIT_S)
        client.request(method, path, body)
        return client

    def expect(self, status, body=None, method='POST', path='/thumbnails'):
        client = self.send(method, path, body)
        response = client.getresponse()
        content = response.read()
        client.close()
        self.assertEqual(response.status, status, f'{content}\n{self.node.log()[-3000:]}')
        return content

    def upload_good(self):
        event = json.loads(self.expect(201, GOOD))
        self.assertEqual((event['width'], event['height']), (256, 64))
        self.assertEqual(struct.unpack('>II', self.expect(200, method='GET', path=event['path'])[16:24]), (128, 32))
        return event['path']

    def spool(self):
        contents = []
        for file in (self.folder / 'spool').iterdir():
            try:
                contents.append(file.read_bytes())
            except FileNotFoundError:
                pass
        return contents

    def upload_bad(self, count):
        """The client of a file that hangs gives up as soon as its decoder does hang."""
        for body in itertools.islice(itertools.cycle([b'crash', HUGE, b'hang', *[b'crash', HUGE] * 3, b'crash']), count):
            if body != b'hang':
                self.expect(422, body)
                continue
            client = self.send('POST', '/thumbnails', body)
            self.node.soon(lambda: b'hanging' in self.spool())
            client.close()
            self.node.soon(lambda: b'hanging' not in self.spool())

    def beside_bad_files(self, count, command):
        with concurrent.futures.ThreadPoolExecutor() as threads:
            uploads = threads.submit(self.upload_bad, count)
            self.shell(command)
            uploads.result()

    def await_crash_in(self, version):
        """The report of a crash may reach the log after the response."""
        self.node.soon(lambda: re.search(rf'(?s)version {version} runs.*thumbnails.so@{version} \(\S*faults.cpp:\d+\)', self.node.log()))

    def resident_kib(self):
        return int(procfs.status(self.node.pid)['RssAnon'].split()[0])

    def test_bad_files_fail_only_their_own_uploads(self):
        lines = sum(len(file.read_text().splitlines()) for file in [*SOURCE.glob('*.cpp'), *SOURCE.glob('*.h'), SOURCE / 'CMakeLists.txt'])
        self.assertLessEqual(lines, 250)
        self.build()
        self.serve(decode_ms=LIMIT_S * 1000)
        self.assertIn(b'not a PNG', self.expect(415, b'just some text'))
        is_done, paths = threading.Event(), []

        def upload_all():
            while not is_done.wait(0.05):
                paths.append(self.upload_good())
        with concurrent.futures.ThreadPoolExecutor() as threads:
            uploads = threads.submit(upload_all)
            try:
                self.upload_bad(10)
                # More crashes on trial would refuse the version, since its predecessor has just as many only by chance.
                self.beside_bad_files(3, 'engset upgrade thumbnails 2 && engset promote thumbnails')
                before_kib = self.resident_kib()
                self.upload_bad(300)
                self.assertLess(self.resident_kib() - before_kib, 5000)
                self.await_crash_in(2)
                self.beside_bad_files(3, 'engset rollback thumbnails')
                self.upload_bad(1)
                self.await_crash_in(1)
            finally:
                is_done.set()
            uploads.result()
        self.assertCountEqual([Receiver.events.get(timeout=LIMIT_S)['path'] for _ in paths], paths)
        soon(lambda: not self.spool())
        [starter] = procfs.children(self.node.pid)
        soon(lambda: len(procfs.children(starter)) == 4)

        self.shell('engset stop thumbnails')
        self.serve(decode_ms=100)
        self.expect(504, b'hang')


if __name__ == '__main__':
    os.umask(0o022)
    runner.need('cmake', 'c++')
    if os_process.run('pkg-config', '--exists', 'libpng', status=None).returncode:
        runner.skip('libpng is not installed')
    runner.main()
