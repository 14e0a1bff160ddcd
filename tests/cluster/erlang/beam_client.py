"""Proves the client in clients/beam: a C program below a supervisor of Erlang or Elixir.

    beam_client.py ROOT PROGRAM ERL

PROGRAM is examples/erlang_node, linked statically. ERL is `erl`, or SUITE:FOLDER as in against_erlang.py; then the Elixir
project examples/elixir runs there, too."""
import os
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from against_erlang import LIMIT_S, POLLS, free_port, other_release, wait_for_listener, with_own_pids


def is_gone(pid: int) -> bool:
    """Has the program ended, within a minute?"""
    for _ in range(POLLS):
        try:
            if Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z":
                return True
        except (FileNotFoundError, ProcessLookupError):
            return True
        time.sleep(0.02)
    return False


def refuses_a_line_without_cookie(program: str, env: dict[str, str]) -> bool:
    """The program gets its name and the cookie in one line."""
    said = subprocess.run([program], env=env | {"ENGSET_NODE": "stdin"}, input="c1@127.0.0.1\n", stderr=subprocess.PIPE, text=True, timeout=LIMIT_S,
                          check=False).stderr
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
        cookie = Path(name, ".erlang.cookie")
        cookie.write_text(secrets.token_hex(16))
        cookie.chmod(0o400)
        shutil.copy(program, f"{name}/erlang_node")
        for source in (project / "clients/beam/src/engset_program.erl", project / "tests/cluster/erlang/beam_test.erl"):
            shutil.copy(source, name)
        env = os.environ | {"HOME": inside, "ERL_EPMD_PORT": str(free_port()), "LC_ALL": "C.UTF-8"}
        epmd = subprocess.Popen([*with_own_pids(), *enter, "epmd", "-address", "127.0.0.1"], env=env)
        try:
            wait_for_listener(int(env["ERL_EPMD_PORT"]))
            if not refuses_a_line_without_cookie(f"{name}/erlang_node", env):
                sys.exit("the program does not say what is wrong with the line that it got")
            subprocess.run([*enter, "erlc", "-o", inside, f"{inside}/engset_program.erl", f"{inside}/beam_test.erl"], check=True, env=env)
            erl = [*enter, "erl", "-noinput", "-name", "e1@127.0.0.1", "-pa", inside, "-run", "beam_test"]
            subprocess.run([*erl, "main", f"{inside}/erlang_node"], check=True, env=env, timeout=LIMIT_S)
            for _ in range(2):  # the second start finds the name free
                note = Path(name, "pid")
                vm = subprocess.Popen([*erl, "hold", f"{inside}/erlang_node", f"{inside}/pid"], env=env)
                while not note.exists() or not note.read_text():
                    if vm.poll() is not None:
                        sys.exit("the VM has ended")
                    time.sleep(0.02)
                pid = int(note.read_text())
                note.unlink()
                os.kill(vm.pid, signal.SIGKILL)
                vm.wait()
                if not is_gone(pid):
                    sys.exit("the program has outlived the VM")
            if folder:
                shutil.copytree(project / "examples/elixir", f"{name}/elixir")
                shutil.copytree(project / "clients/beam", f"{name}/beam")
                settings = env | {"ENGSET_BEAM": f"{inside}/beam", "ENGSET_PROGRAM": f"{inside}/erlang_node",
                                  "ELIXIR_ERL_OPTIONS": "-name x1@127.0.0.1"}
                subprocess.run([*enter, "sh", "-c", f"cd {inside}/elixir && mix test"], check=True, env=settings, timeout=LIMIT_S)
            return 0
        finally:
            epmd.kill()
            epmd.wait()


if __name__ == "__main__":
    sys.exit(main())
