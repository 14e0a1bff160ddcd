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
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "support"))
import os_process
from nodes import write_cookie
from os_process import Child
from ports import is_listening, reserve_port
from waiting import soon

LIMIT_S = 600
# Erlang would load this code during its first handshake, for which both nodes allow 7 s.
LOAD_TLS = """[begin application:load(A), {ok, Modules} = application:get_key(A, modules), code:ensure_modules_loaded(Modules) end
               || A <- [crypto, public_key, ssl]]"""


def with_own_pids() -> list[str]:
    """Returns a command prefix that gives epmd a PID namespace of its own. Where the system refuses that, it is ended by its pid."""
    command = ["unshare", *(["--user", "--map-current-user"] if os.getuid() else []), "--pid", "--fork", "--kill-child"]
    works = shutil.which("unshare") and os_process.run(*command, "true", status=None).returncode == 0
    return command if works else []


def other_release(suite: str, root: str) -> None:
    """Installs it, once for all tests that want it."""
    Path(root).parent.mkdir(exist_ok=True)
    with open(f"{root}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        status = os_process.run(Path(__file__).resolve().with_name("erlang-release"), suite, root, status=None, stdout=None, stderr=None,
                                timeout=None).returncode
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
    started: list[Child] = []
    readers: list[threading.Thread] = []
    with tempfile.TemporaryDirectory(dir=root / "tmp") as folder:
        inside = "/" + str(Path(folder).relative_to(root))
        write_cookie(folder)
        port = reserve_port()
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
                os_process.run(mapper[4:], "certs", "--folder", f"{folder}/{name}", "c1@127.0.0.1", "e1@127.0.0.1", "e2@127.0.0.2")
                for options in Path(folder, name).glob("*.conf"):
                    options.write_text(options.read_text().replace(folder, inside))
            encrypted = ["-proto_dist", "inet_tls", "-ssl_dist_optfile", f"{inside}/certs/e1@127.0.0.1.ssl_dist.conf", "-eval", LOAD_TLS]
            env |= {"OTHER_OPTIONS": f"{inside}/others/e1@127.0.0.1.ssl_dist.conf",
                    "OTHER_HOST_OPTIONS": f"{inside}/certs/e2@127.0.0.2.ssl_dist.conf"}
            program = [*program, f"{folder}/certs"]
            mapper = "epmd"
        try:
            os_process.run(*tool("erlc"), "-o", inside, *(f"{inside}/{s.name}" for s in modules), env=env, timeout=None)
            elixir = root / "usr/lib/elixir/lib/elixir/ebin"
            is_debians_erl = root != Path("/") or Path(shutil.which("erl") or "").resolve().is_relative_to("/usr/lib/erlang")
            has_elixir = elixir.exists() and is_debians_erl  # Debian compiles it for its own release of OTP
            paths = [inside, f"/{elixir.relative_to(root)}"] if has_elixir else [inside]
            for source in [source for place in sources for source in place.glob("*.ex") if uses_elixir and has_elixir]:
                shutil.copy(source, folder)
                os_process.run(*tool("elixirc"), "-o", inside, f"{inside}/{source.name}", env=env | {"LC_ALL": "C.UTF-8"}, timeout=None)
            if mapper == "epmd":
                started.append(Child(*epmd, env=env))
                started[0].soon(lambda: is_listening(port))
            node = Child(*program, env=env | {"HOME": folder}, stdout=subprocess.PIPE, log=output, encoding="utf-8", errors="replace")
            started.append(node)
            assert node.await_line("c1@127.0.0.1 is ready") == ""
            readers.append(threading.Thread(target=pass_on, args=(node.stdout, output), daemon=True))
            readers[0].start()
            erl = [*tool("erl"), "-noinput", "-name", "e1@127.0.0.1", "-pa", *paths, *encrypted]
            status = os_process.run(*erl, "-run", "node_test", "main", "c1@127.0.0.1", tests, status=None, env=env, timeout=LIMIT_S, stdout=None,
                                    stderr=None).returncode
            if mapper == "epmd":
                started[0].stop()
                started[0] = Child(*epmd, env=env)
                soon(lambda: "name c1 at port" in os_process.output(*tool("epmd"), "-names", status=None, env=env), "c1 is not at the new epmd")
                (cases / "epmd.tsv").write_text("DST-32\tregistered at a new epmd\t1\tpassed\n")
            return status or abs(node.stop(signal.SIGTERM))
        finally:
            if "ES_CASES_DIR" in os.environ:
                for rows in cases.iterdir():
                    shutil.copy(rows, Path(os.environ["ES_CASES_DIR"], f"erlang-{os.getpid()}-{rows.name}"))
            for process in reversed(started):
                process.stop()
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
