"""Tests a cluster without port mappers against Erlang: dynamic names, calls in both directions, erl_call, engset admit.

    fixed_port.py PROGRAM ENGSET ERL

PROGRAM is fixed_node.c, ENGSET the command engset, and ERL as for against_erlang.py. The nodes listen at one port of
127.0.0.1 and 127.0.0.2. Exit status 77: there is no Erlang."""
import os
import secrets
import shutil
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

from against_erlang import LIMIT_S, other_release


def reserve_port() -> socket.socket:
    """While the socket is open, the system gives its port to no other program. It does not listen, so a node can."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return holder


def knows_own_host(root: Path) -> bool:
    """erl_call looks up the name of this machine. Without an entry it would ask a name server."""
    hosts = root / "etc/hosts"
    return hosts.exists() and socket.gethostname() in hosts.read_text().split()


def says(command: list[str], env: dict[str, str], status: int, text: str) -> None:
    done = subprocess.run(command, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=LIMIT_S, check=False)
    if done.returncode != status or text not in done.stdout:
        sys.exit(f"FAILED: {command}: status {done.returncode}\n{done.stdout}")


def test(program: str, engset: str, root: Path, start: list[str]) -> None:
    """`root` is where the Erlang node's files are; `start` is the command prefix for Erlang's programs."""
    with tempfile.TemporaryDirectory(dir=root / "tmp") as folder, reserve_port() as fixed, reserve_port() as mapper:
        inside = "/" + str(Path(folder).relative_to(root))
        cookie = Path(folder, ".erlang.cookie")
        cookie.write_text(secrets.token_hex(16))
        cookie.chmod(0o400)
        shutil.copy(Path(__file__).with_suffix(".escript"), folder)
        port = str(fixed.getsockname()[1])
        ours = os.environ | {"HOME": folder, "ERL_EPMD_PORT": str(mapper.getsockname()[1])}
        theirs = ours | {"HOME": inside, "ERL_FLAGS": f"+S 1 -start_epmd false -erl_epmd_port {port} -kernel inet_dist_use_interface {{127,0,0,2}}"}
        with subprocess.Popen([program, port], env=ours, stdout=subprocess.PIPE, text=True) as node:
            try:
                if not node.stdout or node.stdout.readline() != "ready\n":
                    sys.exit("FAILED: the node did not start")
                with socket.socket() as probe:
                    if probe.connect_ex(("127.0.0.1", mapper.getsockname()[1])) == 0:
                        sys.exit("FAILED: the node has started a port mapper")
                if knows_own_host(root):
                    says([*start, "erl_call", "-address", f"127.0.0.1:{port}", "-R", "-a", "erlang nodes [hidden]"], theirs, 0, "dyn_")
                says([*start, "escript", f"{inside}/fixed_port.escript"], theirs, 0, "")
                admit = [engset, "admit", "c1", "e1@127.0.0.2", "--port", port]
                says(admit, ours, 0, "e1@127.0.0.2 is admitted again")
                says(admit, ours | {"ENGSET_NODE": "c1@127.0.0.1"}, 1, "c1@127.0.0.1 does not refuse e1@127.0.0.2")
            finally:
                node.kill()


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
