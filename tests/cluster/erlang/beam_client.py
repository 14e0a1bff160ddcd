"""Proves the client in clients/beam: a C program below a supervisor of Erlang or Elixir.

    beam_client.py ROOT PROGRAM ERL

PROGRAM is examples/erlang_node, linked statically. ERL is `erl`, or SUITE:FOLDER as in against_erlang.py; then the Elixir
project examples/elixir runs there, too."""
import shutil
import sys
import tempfile
from pathlib import Path

from against_erlang import LIMIT_S, other_release, with_own_pids
import os_process
import procfs
from nodes import environment_of, write_cookie
from os_process import Child
from ports import is_listening
from waiting import soon


def refuses_a_line_without_cookie(program: str, env: dict[str, str]) -> bool:
    """The program gets its name and the cookie in one line."""
    said = os_process.run(program, status=None, env=env | {"ENGSET_NODE": "stdin"}, input="c1@127.0.0.1\n", timeout=LIMIT_S).stderr
    return 'is not "name@host cookie"' in said


def main() -> int:
    project, program, erlang = Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3]
    suite, _, folder = erlang.partition(":")
    root = Path(folder).resolve() if folder else Path("/")
    enter = ["chroot", str(root)] if folder else []
    if folder:
        other_release(suite, folder)
    elif not shutil.which(erlang):
        print("there is no erl: install erlang-base")
        return 77
    with tempfile.TemporaryDirectory(dir=root / "tmp") as name:
        inside = "/" + str(Path(name).relative_to(root))
        write_cookie(name)
        shutil.copy(program, f"{name}/erlang_node")
        for source in (project / "clients/beam/src/engset_program.erl", project / "tests/cluster/erlang/beam_test.erl"):
            shutil.copy(source, name)
        env = environment_of(inside) | {"LC_ALL": "C.UTF-8"}
        with Child(*with_own_pids(), *enter, "epmd", "-address", "127.0.0.1", env=env) as epmd:
            epmd.soon(lambda: is_listening(env["ERL_EPMD_PORT"]))
            if not refuses_a_line_without_cookie(f"{name}/erlang_node", env):
                sys.exit("the program does not say what is wrong with the line that it got")
            os_process.run(*enter, "erlc", "-o", inside, f"{inside}/engset_program.erl", f"{inside}/beam_test.erl", env=env, timeout=None)
            erl = [*enter, "erl", "-noinput", "-name", "e1@127.0.0.1", "-pa", inside, "-run", "beam_test"]
            os_process.run(*erl, "main", f"{inside}/erlang_node", env=env, timeout=LIMIT_S, stdout=None, stderr=None)
            for _ in range(2):  # the second start finds the name free
                note = Path(name, "pid")
                with Child(*erl, "hold", f"{inside}/erlang_node", f"{inside}/pid", env=env) as vm:
                    pid = int(vm.soon(lambda: note.exists() and note.read_text()))
                note.unlink()
                soon(lambda: procfs.has_ended(pid), "the program has outlived the VM")
            if folder:
                shutil.copytree(project / "examples/elixir", f"{name}/elixir")
                shutil.copytree(project / "clients/beam", f"{name}/beam")
                settings = env | {"ENGSET_BEAM": f"{inside}/beam", "ENGSET_PROGRAM": f"{inside}/erlang_node",
                                  "ELIXIR_ERL_OPTIONS": "-name x1@127.0.0.1"}
                os_process.run(*enter, "sh", "-c", f"cd {inside}/elixir && mix test", env=settings, timeout=LIMIT_S)
            return 0


if __name__ == "__main__":
    sys.exit(main())
