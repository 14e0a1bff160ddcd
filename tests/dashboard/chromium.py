"""chromium.py - drives the tabs of a headless Chromium by the DevTools protocol, over a pair of pipes."""
import base64
import json
import os
import pathlib
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
from os_process import Child

FLAGS = ['--headless', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
         '--disable-component-update', '--disable-sync', '--disable-dev-shm-usage', '--no-proxy-server', '--remote-debugging-pipe',
         '--hide-scrollbars', '--host-resolver-rules=MAP other.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
NAVIGATION_ERRORS = ('Inspected target navigated', 'Execution context was destroyed', 'Cannot find default execution context')


class Navigated(Exception):
    """The tab left its document during a call."""


class Chromium:
    def __init__(self):
        self.profile = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
        flags = FLAGS + [f'--user-data-dir={self.profile.name}'] + (['--no-sandbox'] if os.geteuid() == 0 else [])
        self.process = Child('sh', '-c', 'exec chromium "$@" 3<&0 4>&1 </dev/null >&2', 'sh', *flags, 'about:blank', stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, text=False)
        self.input, self.id, self.session = b'', 0, {}
        self.errors = []  # exceptions, and violations of the content security policy
        self.open_tab()

    def open_tab(self):
        """Calls go to the new tab from now on. Returns its session: assign that to `session` to come back to it."""
        self.session = {}
        self.tab = self.call('Target.createTarget', url='about:blank')
        self.session = self.call('Target.attachToTarget', flatten=True, **self.tab)
        self.call('Runtime.enable')
        self.call('Log.enable')
        return self.session

    def close(self):
        self.process.terminate()
        self.process.communicate()
        self.profile.cleanup()

    def receive(self):
        while b'\0' not in self.input:
            more = self.process.stdout.read1()
            assert more, 'Chromium has ended'
            self.input += more
        message, self.input = self.input.split(b'\0', 1)
        return json.loads(message)

    def call(self, method, **params):
        self.id += 1
        self.process.stdin.write(json.dumps({'id': self.id, 'method': method, 'params': params, **self.session}).encode() + b'\0')
        self.process.stdin.flush()
        while (message := self.receive()).get('id') != self.id:
            if message['method'] == 'Runtime.exceptionThrown' or message['params'].get('entry', {}).get('source') == 'security':
                self.errors.append(message['params'])
        if message.get('error', {}).get('message', '').startswith(NAVIGATION_ERRORS):
            raise Navigated(message)
        assert 'result' in message, message
        return message['result']

    def evaluate(self, expression):
        reply = self.call('Runtime.evaluate', expression=expression, returnByValue=True, awaitPromise=True)
        errors, self.errors = self.errors, []
        assert 'exceptionDetails' not in reply and not errors, (reply, errors)
        return reply['result'].get('value')

    def holds(self, condition):
        """False also while the tab changes to another document."""
        try:
            return self.evaluate(condition)
        except Navigated:
            return False

    def emulate(self, width, scheme):
        self.call('Emulation.setDeviceMetricsOverride', width=width, height=800, deviceScaleFactor=1, mobile=False)
        self.call('Emulation.setEmulatedMedia', features=[{'name': 'prefers-color-scheme', 'value': scheme}])
        self.evaluate('new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))')

    def screenshot(self):
        return base64.b64decode(self.call('Page.captureScreenshot')['data'])
