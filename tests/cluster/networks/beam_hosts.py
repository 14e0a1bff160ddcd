"""Proves the client in clients/beam on hosts in namespaces: its names, its ends, and three hosts with a child each.

    beam_hosts.py ROOT PROGRAM ELIXIR PART

PROGRAM is beam_node.c, and PART names a function test_PART. ELIXIR is a folder into which the part `elixir` installs Elixir of
conda-forge. Exit status 77: a tool is missing, or the system refuses the namespaces."""
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from surroundings_world import UNSHARE, Host, bridge_open, expect, need_namespaces
import os_process
import runner
from nodes import write_cookie
from os_process import Child

ROOT, PROGRAM, ELIXIR = (Path(path).resolve() for path in sys.argv[1:4])
LOCALHOST = "127.0.0.1 localhost\n::1 localhost\n"
HOSTS = LOCALHOST + "".join(f"192.0.2.{i} host{i}\n" for i in (2, 3, 4))
ERL = ["erl", "-noinput", "-pa", "."]
LIMIT_S = 800

IN_EACH_VM = ["a_private_child_is_hidden_at_loopback_and_keeps_its_name", "an_impossible_name_is_refused"]

MIX_PROJECT = """defmodule App.MixProject do
  use Mix.Project
  def project, do: [app: :app, version: "0.1.0", deps: [{:engset_program, git: "URL", sparse: "clients/beam"}]]
  def application, do: [mod: {App, []}, extra_applications: [:logger]]
end
"""
MIX_APPLICATION = """defmodule App do
  use Application
  def start(_type, _args) do
    children = [{:engset_program, :beam_load.options()}, {Task, &:beam_load.run/0}]
    Supervisor.start_link(children, strategy: :one_for_one, max_restarts: 1000)
  end
end
"""


def compile_tests() -> None:
    os_process.run("erlc", ROOT / "clients/beam/src/engset_program.erl", ROOT / "tests/cluster/networks/beam_child_test.erl",
                   ROOT / "tests/cluster/networks/beam_load.erl", timeout=None)


def run_cases(host: Host, flags: str, cases: list[str]) -> None:
    print(f"erl {flags}", flush=True)
    done = os_process.run(*host.enter, *ERL, *flags.split(), "-run", "beam_child_test", "main", str(PROGRAM), *cases, status=None, stdout=None,
                          stderr=None, timeout=None)
    expect(done.returncode == 0, f"erl {flags}")


def test_child() -> None:
    """Runs each case that no other part names. A case is a function without arguments that no other one calls."""
    compile_tests()
    source, script = (ROOT / "tests/cluster/networks/beam_child_test.erl").read_text(), Path(__file__).read_text()
    cases = [name for name in re.findall(r"(?m)^(\w+)\(\) ->", source) if source.count(name) == 1 and name not in script]
    run_cases(Host("box", LOCALHOST), "-name app@127.0.0.1", runner.chosen(IN_EACH_VM + cases))


def test_names() -> None:
    compile_tests()
    box = Host("box", LOCALHOST + "192.0.2.2 box\n2001:db8::2 box\n", ("192.0.2.2/24", "2001:db8::2/64"))
    run_cases(box, "-name app@192.0.2.2", [*IN_EACH_VM, "a_child_that_is_not_private_is_warned_of_once"])
    for flags in ("-sname app", "-proto_dist inet6_tcp -sname app", "-proto_dist inet6_tcp -name app@2001:db8::2"):
        run_cases(box, flags, IN_EACH_VM)
    run_cases(box, "", ["a_vm_without_a_name_is_refused"])
    run_cases(box, "-proto_dist inet_tls -sname app", ["a_vm_with_tls_is_refused"])


def test_outside() -> None:
    compile_tests()
    local, remote = (Host(f"host{i}", HOSTS, (f"192.0.2.{i}/24",)) for i in (2, 3))
    tolerant = "-kernel prevent_overlapping_partitions false"
    vm = Child(*remote.enter, *ERL, "-name", "remote@192.0.2.3", *tolerant.split(), "-eval", 'io:format("ready~n")', stdout=subprocess.PIPE)
    vm.await_line()
    run_cases(local, f"-name app@192.0.2.2 {tolerant}", ["a_loopback_node_calls_no_host_that_it_has_only_learnt_of"])


def load(command: list[str], seconds: int) -> None:
    """Runs `command`, a VM with the short name app, on each of three hosts."""
    env = os.environ | {"PROGRAM": str(PROGRAM), "PEERS": "app@host2 app@host3 app@host4", "SECONDS": str(seconds)}
    hosts = [Host(f"host{i}", HOSTS, (f"192.0.2.{i}/24",)) for i in (2, 3, 4)]
    # grep keeps reading after the result, so that no VM blocks on its output.
    vms = [Child(*host.enter, "sh", "-c", f'"$@" 2>&1 | tee vm{i}.log | grep --line-buffered ^result', "sh", *command, env=env,
                 stdout=subprocess.PIPE) for i, host in enumerate(hosts)]
    for vm in vms:
        words = vm.stdout.readline().split() if vm.stdout else []
        expect(len(words) == 6, "a VM has ended without a result")
        calls, foreign, failed, kills, lost = map(int, words[1:])
        print(f"{calls} calls, {foreign} answered by another host, {failed} failed; {kills} kills; {lost} nodedown", flush=True)
        expect(calls > 0 and (foreign, failed, lost) == (0, 0, 0), "a child has disturbed the cluster")


def test_three() -> None:
    compile_tests()
    load([*ERL, "-sname", "app", "-run", "beam_load", "main"], 0)


def git_url() -> str:
    """A repository that has the client where Engset's has it."""
    shutil.copytree(ROOT / "clients/beam", "engset/clients/beam", symlinks=True)
    os_process.run("sh", "-ec", "git init -q -b main; git add .; git -c user.name=test -c user.email=test@example.org commit -qm test", cwd="engset")
    return Path("engset").resolve().as_uri()


def test_rebar3() -> None:
    Path("app/src").mkdir(parents=True)
    Path("app/rebar.config").write_text(f'{{deps, [{{engset_program, {{git_subdir, "{git_url()}", {{branch, "main"}}, "clients/beam"}}}}]}}.\n')
    Path("app/src/app.app.src").write_text('{application, app, [{vsn, "1"}, {applications, [kernel, stdlib, engset_program]}]}.\n')
    shutil.copy(ROOT / "tests/cluster/networks/beam_child_test.erl", "app/src")
    os_process.run("rebar3", "compile", cwd="app", timeout=None)
    folders = " ".join(str(file.parent) for file in Path("app/_build/default/lib").glob("**/ebin/*.app"))
    run_cases(Host("box", LOCALHOST), f"-sname app@localhost -pa {folders}", IN_EACH_VM)


def test_elixir() -> None:
    for folder in ("app/lib", "app/src"):
        Path(folder).mkdir(parents=True)
    Path("app/mix.exs").write_text(MIX_PROJECT.replace("URL", git_url()))
    Path("app/lib/app.ex").write_text(MIX_APPLICATION)
    shutil.copy(ROOT / "tests/cluster/networks/beam_load.erl", "app/src")
    os_process.run("sh", "-ec", "mix deps.get; MIX_ENV=prod mix release", cwd="app", timeout=None)
    load(["app/_build/prod/rel/app/bin/app", "start"], 120)


def main(part: str, is_inside: bool) -> int:
    if is_inside:
        bridge_open()
        runner.functions()[part]()
        return 0
    if part == "elixir":
        os.environ["PATH"] = f"{ELIXIR}/bin:{os.environ['PATH']}"
        if not (ELIXIR / "bin/mix").exists():
            runner.need("micromamba")
            os_process.run("micromamba", "create", "-q", "-y", "-p", ELIXIR, "-c", "conda-forge", "elixir", timeout=None)
    if part != "child":
        runner.chosen([part])
    need_namespaces(*{"rebar3": ["git", "rebar3"], "elixir": ["git", "mix"]}.get(part, ["erlc"]))
    with tempfile.TemporaryDirectory() as folder:
        write_cookie(folder)
        env = {name: value for name, value in os.environ.items() if not name.startswith(("ERL_", "ES_START_EPMD", "ENGSET_", "ES_LOG"))}
        env |= {"HOME": folder, "LC_ALL": "C.UTF-8", "ERL_AFLAGS": "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none"}
        try:
            return os_process.run(*UNSHARE, sys.executable, os.path.abspath(__file__), ROOT, PROGRAM, ELIXIR, part, "--inside", status=None,
                                  cwd=folder, env=env, stdin=subprocess.DEVNULL, timeout=LIMIT_S, stdout=None, stderr=None).returncode
        finally:
            for log in sorted(Path(folder).glob("*.log")):
                print(f"{log.name}:\n{log.read_text()[-1500:]}")


if __name__ == "__main__":
    sys.exit(main(sys.argv[4], "--inside" in sys.argv))
