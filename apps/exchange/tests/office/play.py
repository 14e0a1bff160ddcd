#!/usr/bin/env python3
"""play.py EXCHANGE [SCENE]... - plays the scenes of an office side by side, with baresip as the telephones.

A SCENE is a name such as hold/callee/restart, or its first parts. Without one: all of SCENES in scenes.py. All
traffic stays in a network namespace. The status is 77 where the scenes cannot be played, and a line says why.
"""
from __future__ import annotations

import asyncio
import shutil
import sys
import tempfile
import time
import traceback
from pathlib import Path

import namespace
from exchange import Exchange
from phone import modules_folder
from scenes import SCENES
from stage import PASSWORDS, Stage

sys.path.append(str(Path(__file__).resolve().parents[4] / 'tests/support'))
import runner

SKIPPED = 77
PATIENCE_S = 60  # for one scene; it takes a second or two
AT_ONCE = 4


async def play(name: str, exchange: Exchange, turn: asyncio.Semaphore) -> bool:
    """Plays one and tells how it went."""
    scene, stage = SCENES[name], Stage(exchange, tuple(name.split('/')[1:]))
    async with turn:
        begun = time.monotonic()
        timeout = asyncio.get_running_loop().call_later(PATIENCE_S, asyncio.current_task().cancel)
        try:
            await exchange.start()
            await scene(stage)
            assert exchange.is_running(), 'the exchange has ended'
            assert ' crashed ' not in exchange.read('journal.log'), 'a process has crashed'
        except (Exception, asyncio.CancelledError):  # pylint: disable=broad-except
            print(f'FAIL {name}: {scene.__doc__}\n{traceback.format_exc()}{stage.story()}', flush=True)
            return False
        finally:
            timeout.cancel()
            await stage.close()
    print(f'ok   {name}: {scene.__doc__} ({time.monotonic() - begun:.1f} s)', flush=True)
    return True


async def play_all(program: str, chosen: list[str], folder: Path) -> int:
    exchanges = [Exchange(program, folder / str(number), 5060 + number) for number in range(len(chosen))]
    for user, password in PASSWORDS.items():
        await exchanges[0].add_user(user, password)
    for exchange in exchanges[1:]:
        shutil.copytree(exchanges[0].folder / 'kept', exchange.folder / 'kept')
    turn = asyncio.Semaphore(AT_ONCE)
    results = await asyncio.gather(*(play(name, exchange, turn) for name, exchange in zip(chosen, exchanges)))
    return 0 if all(results) else 1  # the namespace ends with this process, and all that runs in it


def named(wanted: str) -> list[str]:
    found = [name for name in SCENES if f'{name}/'.startswith(f'{wanted}/')]
    if not found:
        sys.exit(f'there is no scene {wanted}, only: {" ".join(SCENES)}')
    return found


def main() -> int:
    program = sys.argv[1]
    chosen = runner.chosen([name for wanted in sys.argv[2:] for name in named(wanted)] or list(SCENES))
    if not modules_folder():
        print('baresip is not installed (Debian: baresip-core)')
        return SKIPPED
    with tempfile.TemporaryDirectory() as folder:
        try:
            return namespace.run(lambda: asyncio.run(play_all(program, chosen, Path(folder))))
        except namespace.Refused as reason:
            print(reason)
            return SKIPPED


if __name__ == '__main__':
    sys.exit(main())
