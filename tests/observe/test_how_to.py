"""test_how_to.py PAGE ENGSET BROKER - the commands of "Find the process that is in trouble" print what the page shows."""
import os
import pathlib
import re
import sys

import support
import os_process

PAGE, ENGSET, BROKER = (pathlib.Path(argument).absolute() for argument in sys.argv[1:])


def essence(text):
    """Leaves out what varies: line breaks, folders, and all figures but the lines of the source."""
    text = re.sub(r'\S*/broker\.c', 'broker.c', ' '.join(text.split()))
    return re.sub(r'(?<![:\d])\d+([.,]\d+)*( (B|bytes|KiB|MiB)\b)?', 'N', text)


def prints(node, command, shown):
    environment = {**os.environ, 'PID': str(node.pid), 'PATH': f'{ENGSET.parent}:{os.environ["PATH"]}', 'COLUMNS': '100'}
    done = os_process.run(command, status=None, shell=True, env=environment, stderr=None)
    print(f'$ {command}\n{done.stdout}', flush=True)
    pattern = '.*'.join(map(re.escape, essence(shown).split('...')))
    return re.fullmatch(pattern, essence(done.stdout)) and done.returncode == int('findings' in shown)


blocks = ''.join(re.findall(r'```console\n(.*?)```', PAGE.read_text(), re.S))
start, *steps = (step.split('\n', 1) for step in re.split(r'^\$ ', blocks, flags=re.M)[1:])
assert start == ['./broker & PID=$!', 'ready\n']
with support.Node(BROKER) as broker:
    for step in steps:
        # The bugs show when the broker has had a core for some time.
        support.soon(lambda: prints(broker, *step))
    broker.wait(support.PATIENCE_S)
