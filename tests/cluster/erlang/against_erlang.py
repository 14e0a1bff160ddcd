"""Starts a node and an Erlang node, which tests it.

    against_erlang.py MAPPER TESTS SOURCES ERL PROGRAM [ARGUMENT]...

MAPPER is `epmd`, or `node`: then no epmd runs, and the node is the port mapper. Or it is `tls:ENGSET`, the command engset:
it makes certificates, of whose folder PROGRAM gets the name, and all connections are encrypted.
TESTS is the Erlang module with the tests, and SOURCES the folders, separated by a colon, with the modules that it names; those of
Elixir are compiled only where there is Elixir. PROGRAM joins the cluster as c1@127.0.0.1, and then prints that it is ready.
The tests find its further output in the file that NODE_OUTPUT names.
ERL is the command `erl` of an OTP release; its `epmd` and `erlc` stand beside it. Or it is SUITE:FOLDER: the Erlang of that Debian
release, which tests/cluster/erlang/erlang-release puts there. All traffic is on the loopback address, with a port
mapper of the test's own. Exit status 77: there is no Erlang."""
import fcntl
import os
import re
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

LIMIT_S = 600
POLLS = 3000  # 20 ms apart


port_holders: list[socket.socket] = []


def free_port() -> int:
    """A socket holds the port, so the system gives it to no other program. The socket does not listen, so a mapper can."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    port_holders.append(holder)
    return int(holder.getsockname()[1])


def with_own_pids() -> list[str]:
    """Returns a command prefix that gives epmd a PID namespace of its own. Where the system refuses that, it is ended by its pid."""
    command = ["unshare", *(["--user", "--map-current-user"] if os.getuid() else []), "--pid", "--fork", "--kill-child"]
    works = shutil.which("unshare") and subprocess.run([*command, "true"], stderr=subprocess.DEVNULL, check=False).returncode == 0
    return command if works else []


def wait_for_listener(port: int) -> None:
    """epmd does not report when it is ready."""
    for _ in range(POLLS):
        with socket.socket() as s:
            if s.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.02)
    sys.exit("epmd does not listen")


def is_registered_again(epmd: list[str], env: dict[str, str]) -> bool:
    """DST-32"""
    for _ in range(POLLS):
        names = subprocess.run([*epmd, "-names"], env=env, capture_output=True, text=True, check=False).stdout
        if "name c1 at port" in names:
            return True
        time.sleep(0.02)
    return False


def other_release(suite: str, root: str) -> None:
    """Installs it, once for all tests that want it."""
    Path(root).parent.mkdir(exist_ok=True)
    with open(f"{root}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        status = subprocess.run([Path(__file__).resolve().with_name("erlang-release"), suite, root], check=False).returncode
    if status:
        sys.exit(status)


def named_by(module: str, sources: list[Path]) -> list[Path]:
    """The file of a module, and those of the modules that it names, directly or not."""
    files = {source.stem: source for place in sources for source in place.glob("*.erl")}
    found = [files.pop(module)]
    for source in found:
        words = set(re.findall(r"\w+", re.sub(r"(?m)^%.*", "", source.read_text())))
        found += [files.pop(name) for name in sorted(words & set(files))]
    return found


def pass_on(lines: Iterable[str], to: Path) -> None:
    for line in lines:
        with to.open("a", encoding="utf-8") as file:
            file.write(line)


def test(mapper: str, tests: str, sources: list[Path], program: list[str], root: Path, tool: Callable[[str], list[str]]) -> int:
    """`root` is where the Erlang node's files are; `tool` gives the command for one of Erlang's programs."""
    started: list[subprocess.Popen[Any]] = []
    readers: list[threading.Thread] = []
    with tempfile.TemporaryDirectory(dir=root / "tmp") as folder:
        inside = "/" + str(Path(folder).relative_to(root))
        cookie = Path(folder, ".erlang.cookie")
        cookie.write_text(secrets.token_hex(16))
        cookie.chmod(0o400)
        port = free_port()
        cases = Path(folder, "cases")
        cases.mkdir()
        env = os.environ | {"HOME": inside, "ERL_EPMD_PORT": str(port), "ES_CASES_DIR": f"{inside}/cases", "NODE_OUTPUT": f"{inside}/output"}
        output = Path(folder, "output")
        output.touch()
        epmd = [*with_own_pids(), *tool("epmd"), "-port", str(port), "-address", "127.0.0.1"]
        modules = {*named_by(tests, sources), named_by("node_test", sources)[0]}
        uses_elixir = any(f"'Elixir.{source.stem.title()}'" in module.read_text()
                          for place in sources for source in place.glob("*.ex") for module in modules)
        for source in modules:
            shutil.copy(source, folder)
        encrypted: list[str] = []
        if mapper.startswith("tls:"):
            for name in ("certs", "others"):
                subprocess.run([mapper[4:], "certs", "--folder", f"{folder}/{name}", "c1@127.0.0.1", "e1@127.0.0.1", "e2@127.0.0.2"],
                               check=True)
                for options in Path(folder, name).glob("*.conf"):
                    options.write_text(options.read_text().replace(folder, inside))
            encrypted = ["-proto_dist", "inet_tls", "-ssl_dist_optfile", f"{inside}/certs/e1@127.0.0.1.ssl_dist.conf"]
            env |= {"OTHER_OPTIONS": f"{inside}/others/e1@127.0.0.1.ssl_dist.conf",
                    "OTHER_HOST_OPTIONS": f"{inside}/certs/e2@127.0.0.2.ssl_dist.conf"}
            program = [*program, f"{folder}/certs"]
            mapper = "epmd"
        try:
            subprocess.run([*tool("erlc"), "-o", inside, *(f"{inside}/{s.name}" for s in modules)], check=True, env=env)
            elixir = root / "usr/lib/elixir/lib/elixir/ebin"
            paths = [inside, f"/{elixir.relative_to(root)}"] if elixir.exists() else [inside]
            for source in [source for place in sources for source in place.glob("*.ex") if uses_elixir and elixir.exists()]:
                shutil.copy(source, folder)
                subprocess.run([*tool("elixirc"), "-o", inside, f"{inside}/{source.name}"], check=True, env=env | {"LC_ALL": "C.UTF-8"})
            if mapper == "epmd":
                started.append(subprocess.Popen(epmd, env=env))
                wait_for_listener(port)
            with output.open("a") as log:
                node = subprocess.Popen(program, env=env | {"HOME": folder}, stdout=subprocess.PIPE, stderr=log, encoding="utf-8", errors="replace")
            started.append(node)
            if not node.stdout or node.stdout.readline() != "c1@127.0.0.1 is ready\n":
                print("the node did not start")
                return 1
            readers.append(threading.Thread(target=pass_on, args=(node.stdout, output), daemon=True))
            readers[0].start()
            erl = [*tool("erl"), "-noinput", "-name", "e1@127.0.0.1", "-pa", *paths, *encrypted]
            status = subprocess.run([*erl, "-run", "node_test", "main", "c1@127.0.0.1", tests], env=env, timeout=LIMIT_S).returncode
            if mapper == "epmd":
                started[0].kill()
                started[0].wait()
                started[0] = subprocess.Popen(epmd, env=env)
                if is_registered_again(tool("epmd"), env):
                    (cases / "epmd.tsv").write_text("DST-32\tregistered at a new epmd\t1\tpassed\n")
                else:
                    print("FAILED: the node is not registered at a new epmd")
                    status = 1
            node.send_signal(signal.SIGTERM)
            return status or abs(node.wait(timeout=60))
        finally:
            if "ES_CASES_DIR" in os.environ:
                for rows in cases.iterdir():
                    shutil.copy(rows, Path(os.environ["ES_CASES_DIR"], f"erlang-{os.getpid()}-{rows.name}"))
            for process in reversed(started):
                process.kill()
                process.wait()
            for reader in readers:
                reader.join(LIMIT_S)
            sys.stderr.buffer.write(output.read_bytes())


def main() -> int:
    mapper, tests, sources, erlang, *program = sys.argv[1:]
    folders = [Path(folder) for folder in sources.split(":")]
    suite, _, root = erlang.partition(":")
    if root:
        other_release(suite, root)
        return test(mapper, tests, folders, program, Path(root).resolve(), lambda name: ["chroot", root, name])
    erl = shutil.which(erlang)
    if not erl:
        print("there is no erl: install erlang-base")
        return 77
    tools = Path(erl).parent
    return test(mapper, tests, folders, program, Path("/"), lambda name: [str(tools / name)])


if __name__ == "__main__":
    sys.exit(main())
