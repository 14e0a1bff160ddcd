"""Proves that nodes find each other in the networks in which Erlang nodes do, and where the port mapper listens.

    surroundings.py PROGRAM ENGSET quick|rest|NAME...

PROGRAM is surroundings_node.c, ENGSET the command engset, and NAME a row of the table or a case. With ONLY_ERLANG=1 Erlang
nodes take the place of Engset's in the rows. Each run has namespaces of its own, and each epmd ends with them. Exit
status 77: a tool is missing, or the system refuses the namespaces."""
import itertools
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

import surroundings_dns
from surroundings_world import PATIENCE_S, UNSHARE, Host, Node, bridge_open, erlang_command, expect, need_namespaces, publish
import os_process
import runner
from nodes import write_cookie
from os_process import Child
from waiting import soon

PROGRAM, ENGSET = (os.path.abspath(path) for path in sys.argv[1:3])
ONLY_ERLANG = os.environ.get("ONLY_ERLANG") == "1"

LOCALHOST = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n"
DEBIAN = LOCALHOST + "127.0.1.1 box\n"
DOCKER = LOCALHOST + "192.0.2.2 box\n"
LOOPBACK = {"127.0.0.1", "127.0.1.1", "::1"}
EVERYWHERE = {"0.0.0.0", "::"}
NO_EPMD = {"PATH": "/nonexistent"}


@dataclass(frozen=True)
class Row:
    """The host `box`, and the host `remote` if box has an interface."""
    hosts: str  # the hosts file of box
    nodes: str  # of box: c is Engset, e is Erlang
    mapper_at: set[str]  # where the port mapper listens when the first of them runs alone
    addresses: tuple[str, ...] = ()  # of the interfaces of box
    env: dict[str, str] = field(default_factory=dict)  # of the Engset nodes of box
    listen_address: str = ""
    remote_hosts: str = "192.0.2.2 box\n"
    remote_addresses: tuple[str, ...] = ("192.0.2.3/24",)
    setup: str = ""  # commands for box
    protocol: str = "inet_tcp"
    is_behind_nat: bool = False
    is_pod: bool = False  # only the name server knows the other host, and the cookie is a secret of Kubernetes


def without_epmd(row: Row, mapper_at: set[str]) -> Row:
    """A second Engset node is the port mapper when the first has ended."""
    first = row.nodes.split()[0]
    return replace(row, env=NO_EPMD, mapper_at=mapper_at, nodes=row.nodes if "c2@" in row.nodes else f"{row.nodes} c2{first[2:]}")


ONE = ("192.0.2.2/24",)
docker = Row(DOCKER, "c1@box e1@box", EVERYWHERE, ONE)
debian = Row(DEBIAN, "c1@box e1@box", EVERYWHERE, ONE, listen_address="0.0.0.0")
ipv6 = Row("::1 localhost\n2001:db8::2 box\n", "c1@box e1@box", EVERYWHERE, ("2001:db8::2/64",), remote_hosts="2001:db8::2 box\n",
           remote_addresses=("2001:db8::3/64",), setup="ip address del 127.0.0.1/8 dev lo", protocol="inet6_tcp")
two = Row(DOCKER + "198.51.100.2 second\n", "c1@box e1@second", EVERYWHERE, (*ONE, "198.51.100.2/24"),
          remote_hosts="192.0.2.2 box\n198.51.100.2 second\n", remote_addresses=("192.0.2.3/24", "198.51.100.3/24"))
nat = Row(LOCALHOST + "192.0.2.1 gateway\n198.51.100.2 box\n", "c1@gateway e1@gateway", EVERYWHERE, ("198.51.100.2/24",),
          listen_address="0.0.0.0", remote_hosts="192.0.2.1 gateway\n", setup="ip route add default via 198.51.100.1", is_behind_nat=True)
pod = replace(docker, remote_hosts="", is_pod=True)
ROWS = {
    "localhost": Row(DEBIAN, "c1@localhost e1@localhost", LOOPBACK),
    "localhost_without_ipv6": Row(DOCKER, "c1@localhost e1@localhost", LOOPBACK - {"::1"}, setup="ip address del ::1/128 dev lo"),
    "debian_at_loopback": Row(DEBIAN, "c1@box e1@box c2@box", LOOPBACK),
    "debian": debian,
    "debian_without_epmd": without_epmd(debian, {"0.0.0.0", "::1"}),
    "docker": docker,
    "docker_without_epmd": without_epmd(docker, LOOPBACK | {"192.0.2.2"}),
    "docker_loopback_node_first": replace(docker, nodes="c1@localhost c2@box c3@box", mapper_at=LOOPBACK),
    "docker_loopback_node_first_without_epmd": replace(docker, nodes="c1@localhost c2@box c3@box", mapper_at=LOOPBACK, env=NO_EPMD),
    "ipv6": ipv6,
    "ipv6_without_epmd": without_epmd(ipv6, {"::1", "2001:db8::2"}),
    "two_interfaces": two,
    "two_interfaces_without_epmd": without_epmd(two, LOOPBACK | {"192.0.2.2"}),
    "nat": nat,
    "nat_without_epmd": without_epmd(nat, {"0.0.0.0", "::1"}),
    "pod": pod,
    "pod_without_epmd": without_epmd(pod, LOOPBACK | {"192.0.2.2"}),
}
QUICK = ("debian_at_loopback", "docker", "a_command_is_no_port_mapper", "a_name_at_127_0_1_1_is_warned_of")


def engset_node(host: Host, name: str, env: dict[str, str], *arguments: str) -> Node:
    return Node(host, name, [PROGRAM, name, *(arguments or ("0", "network"))], env)


def mount_secret() -> dict[str, str]:
    """Returns the environment of a node whose cookie is behind two links, in a file that its group can read."""
    Path("secret/..1").mkdir(parents=True)
    Path(shutil.copy(".erlang.cookie", "secret/..1/cookie")).chmod(0o440)
    Path("secret/..data").symlink_to("..1")
    Path("secret/.erlang.cookie").symlink_to("..data/cookie")
    return {"HOME": os.path.abspath("secret")}


def play(row: Row, is_reversed: bool) -> None:
    """Starts the nodes in order. Then each of them ends, and starts again. After each step all call one another."""
    names = row.nodes.split()[::-1 if is_reversed else 1]
    remote_line = f"{row.remote_addresses[0].split('/')[0]} remote\n"
    if row.is_pod:
        surroundings_dns.serve({"box": ["192.0.2.2"], "remote": ["192.0.2.3"]})
        row = replace(row, env=row.env | mount_secret())
    box = Host("box", row.hosts + ("" if row.is_pod else remote_line), row.addresses, row.setup, row.is_pod)
    running: dict[str, Node] = {}
    remote_nodes: list[Node] = []
    if row.addresses:
        remote = Host("remote", LOCALHOST + row.remote_hosts + remote_line, row.remote_addresses, has_dns=row.is_pod)
        remote_nodes.append(Node(remote, "e9@remote", erlang_command("e9@remote", 0, row.protocol), {}))
        if not ONLY_ERLANG:
            remote_nodes.append(engset_node(remote, "c9@remote", {}))
    if row.is_behind_nat:
        os_process.run("sh", "-ec", "ip address add 192.0.2.1/24 dev bridge0; ip address add 198.51.100.1/24 dev bridge0")
        for port in range(4369, 4370 + len(names)):
            publish("192.0.2.1", "198.51.100.2", port)

    def start(name: str) -> None:
        port = 4370 + names.index(name) if row.is_behind_nat else 0
        if name[0] == "e" or ONLY_ERLANG:
            running[name] = Node(box, name, erlang_command(name, port, row.protocol), {})
        else:
            options = ["network", *row.listen_address.split()] if row.addresses else []
            running[name] = engset_node(box, name, row.env, str(port), *options)

    def all_meet() -> None:
        for caller, called in itertools.permutations(running.values(), 2):
            caller.expect_to_reach(called)
        for there, here in itertools.product(remote_nodes, running.values()):
            if not here.name.endswith("@localhost"):
                there.expect_to_reach(here)
            if not row.is_behind_nat:
                here.expect_to_reach(there)

    for name in names:
        start(name)
        if len(running) == 1 and not is_reversed and not ONLY_ERLANG:
            box.expect_mapper_at(row.mapper_at)
        all_meet()
    for name in names:
        running.pop(name).end()
        all_meet()
        start(name)
        all_meet()


# ---- cases that are no rows ----

def two_hosts(hosts: str = DOCKER, remote_hosts: str = DOCKER) -> tuple[Host, Node]:
    """box has two interfaces, and the node on the other host reaches the first."""
    box = Host("box", hosts + "198.51.100.2 second\n", (*ONE, "198.51.100.2/24"))
    return box, engset_node(Host("remote", remote_hosts + "192.0.2.3 remote\n", ("192.0.2.3/24",)), "c9@remote", NO_EPMD)


def test_a_name_at_127_0_1_1_is_warned_of() -> None:
    box = Host("box", DEBIAN)
    for name, arguments, is_warned in (("c1@box", "0 network", True), ("c2@box", "0", False), ("c3@localhost", "0 network", False),
                                       ("c4@box", "0 network 127.0.1.1", False)):
        log = engset_node(box, name, {}, *arguments.split()).log()
        expect(("other hosts cannot reach this node: it listens at 127.0.1.1:" in log) == is_warned, f"{name} logs: {log}")


def test_a_name_with_outside_addresses_opens_no_port_in_cleartext() -> None:
    box, remote = two_hosts(DEBIAN + "192.0.2.2 box\n")
    node = engset_node(box, "c1@box", {}, "4370")
    expect(box.listening(4370) == {"127.0.1.1"} and "only at the loopback" in node.log(), "c1 listens outside, or is silent")
    box.expect_mapper_at(LOOPBACK)
    remote.expect_to_reach(engset_node(box, "c2@box", {}, "4371", "network"))
    expect(box.listening(4371) == {"127.0.1.1", "192.0.2.2"}, "c2 does not listen at both addresses")


def test_a_silent_address_does_not_hide_the_next() -> None:
    box = Host("box", DOCKER.replace("192.0.2.2", "2001:db8::2"), ("2001:db8::2/64",))
    remote = Host("remote", DOCKER + "2001:db8::2 box\n192.0.2.3 remote\n", ("192.0.2.3/24", "2001:db8::3/64"),
                  "ip neighbour add 192.0.2.2 lladdr 02:00:00:00:00:01 dev eth0")
    engset_node(remote, "c9@remote", {}).expect_to_reach(engset_node(box, "c1@box", {}))


def test_a_variable_forbids_epmd() -> None:
    box, remote = two_hosts()
    node = engset_node(box, "c1@box", {"ES_START_EPMD": "0"})
    remote.expect_to_reach(node)
    node.end()
    box.expect_mapper_at(set())


def test_an_address_is_served_as_long_as_a_node_listens_there() -> None:
    box, _ = two_hosts()
    for first, at_first in (("c1@box", {"192.0.2.2"}), ("c1@localhost", set[str]())):
        mapper = engset_node(box, first, NO_EPMD)
        second = engset_node(box, "c2@second", NO_EPMD)
        expect(box.listening() == LOOPBACK | at_first | {"198.51.100.2"}, f"the port mapper listens at {box.listening()}")
        second.end()
        box.expect_mapper_at(LOOPBACK | at_first)
        mapper.end()


def test_erl_epmd_address_limits_both_port_mappers() -> None:
    box, remote = two_hosts()
    limit = {"ERL_EPMD_ADDRESS": "127.0.0.1, 192.0.2.2"}
    for env, wanted in ((limit | NO_EPMD, LOOPBACK | {"192.0.2.2"}), (limit, {"127.0.0.1", "::1", "192.0.2.2"})):
        node = engset_node(box, "c1@box", env, "0", "network", "0.0.0.0")
        remote.expect_to_reach(node)
        box.expect_mapper_at(wanted)
        node.end()
    engset_node(box, "c2@second", {})  # it does not open what that epmd has left closed
    box.expect_mapper_at(wanted)


def test_an_epmd_that_fails_is_logged_and_replaced() -> None:
    box, remote = two_hosts()
    node = engset_node(box, "c1@box", {"ERL_EPMD_ADDRESS": "192.0.2.2,192.0.2.77"})  # box lacks the second
    expect("epmd does not start" in node.log(), "c1 logs nothing")
    remote.expect_to_reach(node)


def test_an_epmd_that_listens_and_ends_is_logged_and_replaced() -> None:
    box, remote = two_hosts()
    Path("epmd").write_text(f"#!{sys.executable}\nimport os, socket\n"
                            "listener = socket.create_server(('127.0.0.1', 4369))\nos.fork() or listener.accept()\n")
    Path("epmd").chmod(0o755)
    node = engset_node(box, "c1@box", {"PATH": f"{Path.cwd()}:{os.environ['PATH']}"})
    expect("epmd does not start" in node.log(), "c1 logs nothing")
    remote.expect_to_reach(node)


def test_a_node_that_leaves_passes_the_port_mapper_on() -> None:
    box, remote = two_hosts()
    first, second = engset_node(box, "c1@box", NO_EPMD), engset_node(box, "c2@box", NO_EPMD)
    expect(first.does("leave"), "c1 does not leave")
    remote.expect_to_reach(second)


def test_another_host_lists_the_nodes_and_registers_none() -> None:
    box, remote = Host("box", DOCKER, ONE), Host("remote", LOCALHOST, ("192.0.2.3/24",))
    ask = "import socket, sys; s = socket.create_connection(('192.0.2.2', 4369)); s.sendall(bytes.fromhex(sys.argv[1])); print(s.recv(999))"
    for first in ("c1@box", "c1@localhost"):  # the port mapper itself, and a proxy
        nodes = [engset_node(box, name, NO_EPMD) for name in (first, "c2@box")]
        names, registered = (os_process.run(*remote.enter, sys.executable, "-c", ask, request).stdout
                             for request in ("00016e", "000e78" "1112" "4d00" "00060006" "000178" "0000"))
        expect("name c2 at port" in names and registered == "b''\n", f"the answers are {names} and {registered}")
        for node in reversed(nodes):
            node.end()


def test_a_command_is_no_port_mapper() -> None:
    """The command waits for the port mapper of another host, which is stopped."""
    box, remote = two_hosts()
    remote.send_signal(signal.SIGSTOP)
    for name in ("op@127.0.0.1", "op@box"):
        with Child(*box.enter, ENGSET, "status", "c9@192.0.2.3", "--name", name, "--insecure-cleartext"):
            soon(lambda: "192.0.2.3" in box.peers(), "the command does not call")
            expect(box.listening() == set(), f"a port mapper listens at {box.listening()}")
        soon(lambda: not box.peers(), "the connection stays")


def test_a_node_listens_at_16_addresses_of_its_name() -> None:
    box = Host("box", LOCALHOST + "".join(f"127.0.2.{i} box\n" for i in range(1, 21)))
    Path("host.conf").write_text("multi on\n")
    engset_node(box, "c1@box", {"RESOLV_HOST_CONF": "host.conf"}, "4370")
    expect(len(box.listening(4370)) == 16, f"c1 listens at {box.listening(4370)}")


def test_discovery_reads_the_name_server() -> None:
    """No route leads to the thousand addresses before the last. c3 has no port mapper: only its record gives its port."""
    surroundings_dns.serve({"many": [f"198.18.{i // 250}.{i % 250 + 1}" for i in range(1000)] + ["192.0.2.3"],
                            "six": ["2001:db8::3"], "_erl._tcp.nodes": ["4371 p3"], "p3": ["192.0.2.3"]})
    box = Host("box", DOCKER, (*ONE, "2001:db8::2/64"), has_dns=True)
    remote = Host("remote", LOCALHOST, ("192.0.2.3/24", "2001:db8::3/64"), has_dns=True)
    node = engset_node(box, "c1@192.0.2.2", {})
    for what, name, port in (("c3@_erl._tcp.nodes", "c3@p3.shop.svc.test", "4371"), ("c2@many", "c2@192.0.2.3", "0"),
                             ("c4@six", "c4@2001:db8::3", "0")):
        found = engset_node(remote, name, {"PEER_PORT": port}, port, "network")
        expect(node.does(f"discover {what}"), f"{what} is refused")
        soon(partial(node.does, f"has {found.name}"), f"{found.name} is not found")


CASES = runner.functions()


# ---- outside the namespaces ----

def passes(run: tuple[str, str]) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        write_cookie(folder)
        env = {name: value for name, value in os.environ.items() if not name.startswith(("ERL_", "ES_START_EPMD", "ENGSET_NODE"))}
        done = os_process.run(*UNSHARE, sys.executable, os.path.abspath(__file__), PROGRAM, ENGSET, "--inside", *run, status=None, cwd=folder,
                              env=env | {"HOME": folder}, stderr=subprocess.STDOUT, timeout=10 * PATIENCE_S)
        logs = "".join(f"{log.name}:\n{log.read_text()[-1000:]}" for log in sorted(Path(folder).glob("*.log")))
    print(*run, "passed" if done.returncode == 0 else f"\n{logs}{done.stdout[-3000:]}", flush=True)
    return done.returncode == 0


def main(wanted: list[str]) -> int:
    if wanted[0] == "--inside":
        bridge_open()
        if wanted[1] in ROWS:
            play(ROWS[wanted[1]], wanted[2] == "reversed")
        else:
            CASES[wanted[1]]()
        return 0
    need_namespaces("epmd")
    names = {"quick": list(QUICK), "rest": [name for name in [*ROWS, *CASES] if name not in QUICK]}.get(wanted[0], wanted)
    runs = [(name, order) for name in runner.chosen(names) for order in (("in order", "reversed") if name in ROWS else ("",))]
    with ThreadPoolExecutor(3) as pool:  # the runs mostly wait
        return 0 if all(list(pool.map(passes, runs))) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[3:]))
