"""user_build.py - compiles and runs programs against a build folder, as a user does: by pkg-config."""
import os
import pathlib
import shutil
import sys
import tempfile

import source_tree

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import runner


def environment(**more: str) -> dict[str, str]:
    """That of the test, without what chooses a compiler, its flags or a place to install."""
    left_out = ('CC', 'CC_LD', 'CFLAGS', 'CPPFLAGS', 'LDFLAGS', 'DESTDIR', 'PREFIX', 'MAKEFLAGS')
    return {k: v for k, v in os.environ.items() if k not in left_out} | more


def environment_for(build: pathlib.Path, **more: str) -> dict[str, str]:
    """One in which pkg-config and the loader find the libraries of `build`."""
    return environment(PKG_CONFIG_PATH=str(build / 'meson-uninstalled'),
                       LD_LIBRARY_PATH=f'{build}/src:{build}/src/tls', **more)


def flags_of(build: pathlib.Path, *packages: str) -> list[str] | None:
    """What pkg-config gives to compile and link with them. None: one is missing."""
    status, said = source_tree.run('pkg-config', '--cflags', '--libs', *packages, env=environment_for(build))
    return None if status else said.split()


def path_with(folder: pathlib.Path, programs: list[str]) -> str:
    """A PATH that has only these programs."""
    folder.mkdir()
    for name in programs:
        found = shutil.which(name, path=os.defpath) or shutil.which(name)
        if found:
            (folder / name).symlink_to(found)
    return str(folder)


def main() -> None:
    """Calls each function test_*(root, temporary folder). It returns what is wrong, or ''."""
    root, _ = source_tree.arguments()
    tests = runner.chosen(runner.functions().values(), lambda test: test.__name__)
    faults = []
    for test in tests:
        with tempfile.TemporaryDirectory() as temp:
            fault = test(root, pathlib.Path(temp))
        faults += [f'{test.__name__}:\n{fault}'] if fault else []
    source_tree.verdict(faults, len(tests))
