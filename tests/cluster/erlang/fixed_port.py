"""Tests a cluster without port mappers against Erlang: dynamic names, calls in both directions, a new cookie, erl_call, engset admit.

    fixed_port.py PROGRAM ENGSET ERL

PROGRAM is fixed_node.c, ENGSET the command engset, and ERL as for against_erlang.py. The nodes listen at one port of
127.0.0.1 and 127.0.0.2. Exit status 77: there is no Erlang."""
import os
import shutil
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

from against_erlang import LIMIT_S, other_release
import os_process
from nodes import environment_of, write_cookie
from os_process import Child
from ports import is_listening, reserve_port


def knows_own_host(root: Path) -> bool:
    """erl_call looks up the name of this machine. Without an entry it would ask a name server."""
    hosts = root / "etc/hosts"
    return hosts.exists() and socket.gethostname() in hosts.read_text().split()


def says(command: list[str], env: dict[str, str], status: int, text: str) -> None:
    printed = os_process.output(*command, status=status, env=env, timeout=LIMIT_S)
    assert text in printed, f"{command}: {printed}"


def test(program: str, engset: str, root: Path, start: list[str]) -> None:
    """`root` is where the Erlang node's files are; `start` is the command prefix for Erlang's programs."""
    with tempfile.TemporaryDirectory(dir=root / "tmp") as folder:
        inside = "/" + str(Path(folder).relative_to(root))
        write_cookie(folder)
        shutil.copy(Path(__file__).with_suffix(".escript"), folder)
        port = str(reserve_port())
        ours = environment_of(folder)
        theirs = ours | {"HOME": inside, "ERL_FLAGS": f"+S 1 -start_epmd false -erl_epmd_port {port} -kernel inet_dist_use_interface {{127,0,0,2}}"}
        with Child(program, port, env=ours | {"ES_COOKIE_ROTATION_S": "3600"}, stdout=subprocess.PIPE) as node:
            assert node.await_line() == ""
            assert not is_listening(ours["ERL_EPMD_PORT"]), "the node has started a port mapper"
            if knows_own_host(root):
                says([*start, "erl_call", "-address", f"127.0.0.1:{port}", "-R", "-a", "erlang nodes [hidden]"], theirs, 0, "dyn_")
            says([*start, "escript", f"{inside}/fixed_port.escript"], theirs, 0, "")
            admit = [engset, "admit", "c1", "e1@127.0.0.2", "--port", port]
            says(admit, ours, 0, "e1@127.0.0.2 is admitted again")
            says(admit, ours | {"ENGSET_NODE": "c1@127.0.0.1"}, 1, "c1@127.0.0.1 does not refuse e1@127.0.0.2")


def main() -> int:
    program, engset, erlang = sys.argv[1:]
    suite, _, root = erlang.partition(":")
    if root:
        other_release(suite, root)
        test(program, engset, Path(root).resolve(), ["chroot", root])
        return 0
    erl = shutil.which(erlang)
    if not erl:
        print("there is no erl: install erlang-base")
        return 77
    os.environ["PATH"] = f"{Path(erl).resolve().parent}:{os.environ['PATH']}"
    test(program, engset, Path("/"), [])
    return 0


if __name__ == "__main__":
    sys.exit(main())
