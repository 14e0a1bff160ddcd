#!/usr/bin/env python3
"""check.py WHAT PROGRAM - tries what stands beside it: the unit, the probes, the image.

    probes  starts PROGRAM, asks it what the Dockerfile and greeter.yaml ask, and ends it by SIGTERM
    unit    systemd-analyze verifies greeter.service
    image   the same as `probes`, as the user of the Dockerfile in a folder that has only the image's files
"""
import json
import os
import pathlib
import re
import shutil
import signal
import sys
import tempfile
import urllib.error
import urllib.request
from collections.abc import Callable

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / 'tests/support'))
import os_process
import runner
from os_process import Child

HERE = pathlib.Path(__file__).resolve().parent


def found(pattern: str, text: str) -> str:
    """What the group in the pattern matches."""
    match = re.search(pattern, text, re.M)
    assert match, f'{pattern} is not in {text}'
    return match[1]


def health_command(port: str) -> list[str]:
    """The command of HEALTHCHECK, with another port."""
    words = json.loads(found(r'^HEALTHCHECK .*CMD (\[.*\])$', (HERE / 'Dockerfile').read_text()))
    return [port if word == '8080' else word for word in words]


def probe_paths() -> list[str]:
    paths = set(re.findall(r'httpGet: \{path: (\S+), port: 8080\}', (HERE / 'greeter.yaml').read_text()))
    assert paths, 'greeter.yaml has no probe'
    return sorted(paths)


def status_of(port: str, path: str) -> int:
    try:
        with urllib.request.urlopen(f'http://127.0.0.1:{port}{path}', timeout=20) as answer:
            return int(answer.status)
    except urllib.error.HTTPError as error:
        return error.code


def ask(program: str, enter: Callable[[], None] | None = None) -> None:
    """Plays a service from its start to its end; `enter` runs first in each of its OS processes."""
    with Child(program, '--set', 'greeter.port=0', log=True, preexec_fn=enter) as node:
        port = node.soon(lambda: re.search(r'serves 0\.0\.0\.0:(\d+)\D', node.log()))[1]
        for path in probe_paths():
            assert status_of(port, path) == 200, path
        command = [program, *health_command(port)[1:]]
        os_process.run(*command, preexec_fn=enter)
        assert node.stop(signal.SIGTERM) == 0, f'status {node.returncode} after SIGTERM: {node.log()}'
    os_process.run(*command, status=1, preexec_fn=enter)  # no service runs


def check_unit(program: str) -> None:
    if not shutil.which('systemd-analyze'):
        runner.skip('systemd-analyze is not installed (Debian package systemd)')
    with tempfile.TemporaryDirectory() as folder:
        unit = pathlib.Path(folder, 'greeter.service')
        unit.write_text((HERE / 'greeter.service').read_text().replace('/usr/local/bin/greeter', program))
        done = os_process.run('systemd-analyze', 'verify', unit, status=None)
    # Keys that systemd does not know are a warning to it.
    remarks = [line for line in done.stderr.splitlines() if not line.startswith(('/lib/systemd/', '/usr/lib/systemd/'))]  # of other units
    assert done.returncode == 0 and not remarks, done.stderr


def check_image(program: str) -> None:
    if os.geteuid() != 0:
        runner.skip('only root may change the root directory')
    user = int(found(r'^USER (\d+):', (HERE / 'Dockerfile').read_text()))
    libraries = re.findall(r'(/\S+) \(0x', os_process.run('ldd', program, status=None).stdout)
    with tempfile.TemporaryDirectory() as folder:
        image = pathlib.Path(folder)
        for library in libraries:
            # The image has no ld.so.cache, so all but the loader go to a directory that it always searches.
            name = pathlib.Path(library).name
            to = image / (library[1:] if name.startswith('ld-linux') else f'usr/lib/{name}')
            to.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(library, to)
        (image / 'usr' / 'bin').mkdir(parents=True, exist_ok=True)
        shutil.copy(program, image / 'usr' / 'bin' / 'greeter')
        image.chmod(0o755)

        def enter() -> None:
            os.chroot(image)
            os.chdir('/')
            os.setgroups([])
            os.setresgid(user, user, user)
            os.setresuid(user, user, user)
        ask('/usr/bin/greeter', enter)


if __name__ == '__main__':
    what, path = sys.argv[1], os.path.abspath(sys.argv[2])
    if what == 'probes':
        ask(path)
    elif what == 'unit':
        check_unit(path)
    else:
        check_image(path)
