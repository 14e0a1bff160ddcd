#!/usr/bin/env python3
"""play.py EXCHANGE [SCENE]... - plays the scenes of an office side by side, with baresip as the telephones.

Without a SCENE: all of SCENES in scenes.py. All traffic stays in a network namespace. The status is 77 where the
scenes cannot be played, and a line says why.
"""
from __future__ import annotations

import asyncio
import sys
import tempfile
import time
from pathlib import Path

import namespace
from exchange import Exchange
from phone import modules_folder
from scenes import SCENES, Scene
from stage import Stage

SKIPPED = 77
PATIENCE_S = 60  # for all scenes together; they take a few seconds


async def play(scene: Scene, stage: Stage) -> bool:
    """Plays one and tells how it went."""
    begun = time.monotonic()
    try:
        await scene(stage)
    except BaseException as error:  # pylint: disable=broad-except
        print(f'FAIL {stage.name}: {scene.__doc__}\n{type(error).__name__}: {error}\n{stage.story()}')
        return False
    print(f'ok   {stage.name}: {scene.__doc__} ({time.monotonic() - begun:.1f} s)')
    return True


async def play_all(program: str, chosen: list[Scene], folder: Path) -> int:
    exchange = Exchange(program, folder / 'exchange')
    await exchange.start()
    playing = [asyncio.create_task(play(scene, Stage(scene.__name__, program, exchange, folder / scene.__name__)))
               for scene in chosen]
    _, late = await asyncio.wait(playing, timeout=PATIENCE_S)
    for task in late:
        task.cancel()
    good = all(await asyncio.gather(*playing))
    lives = exchange.is_running()
    if not lives:
        print(f'FAIL the exchange has ended: {exchange.said()}')
    return 0 if good and lives else 1  # the namespace ends with this process, and all that runs in it


def main() -> int:
    program, names = sys.argv[1], sys.argv[2:]
    by_name = {scene.__name__: scene for scene in SCENES}
    chosen = [by_name[name] for name in names] or list(SCENES)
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
