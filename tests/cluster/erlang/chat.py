"""Lets two programs cluster_chat and an Erlang node talk to each other.

    chat.py CLUSTER_CHAT ERL

ERL is `erl`, or SUITE:FOLDER as in against_erlang.py. Exit status 77: there is no Erlang."""
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from pathlib import Path
from typing import IO, Any, Optional

from against_erlang import free_port, other_release

LIMIT_S = 60
ERLANG = """
pong = net_adm:ping('anna@127.0.0.1'),
{ok, _} = pg:start_link(),
ok = pg:join(chat, self()),
Say = fun Say() ->
    [P ! {say, <<"carl">>, <<"hello">>} || P <- pg:get_members(chat), P =/= self()],
    receive {say, <<"bob">>, Text} -> io:format("heard ~s~n", [Text]) after 100 -> Say() end
end,
Say(),
halt().
"""


def lines_until(stream: Optional[IO[str]], wanted: str) -> None:
    """Reads lines until one is `wanted`."""
    for line in stream or ():
        if line == wanted + "\n":
            return
    sys.exit(f"nobody said: {wanted}")


def repeat(stream: Optional[IO[str]], line: str, is_heard: threading.Event) -> None:
    """A program does not report when it has learnt of the other members of the group."""
    print(line, file=stream, flush=True)
    while not is_heard.wait(0.1):
        print(line, file=stream, flush=True)


def main() -> int:
    program, erlang = sys.argv[1:]
    suite, _, release = erlang.partition(":")
    root = Path(release or "/").resolve()
    erl = ["chroot", str(root), "erl"] if release else [erlang]
    if release:
        other_release(suite, release)
    elif not shutil.which(erlang):
        print("there is no erl: install erlang-base")
        return 77
    started: list[subprocess.Popen[Any]] = []
    with tempfile.TemporaryDirectory(dir=root / "tmp") as folder:
        env = os.environ | {"HOME": folder, "ERL_EPMD_PORT": str(free_port())}

        def start(*command: str) -> subprocess.Popen[Any]:
            started.append(subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
            return started[-1]

        try:
            anna = start(program, "anna")
            lines_until(anna.stdout, "anna is here")
            bob = start(program, "bob", "anna")
            lines_until(bob.stdout, "bob is here")
            carl = start("env", f"HOME=/{Path(folder).relative_to(root)}", *erl, "-noinput", "-name", "carl@127.0.0.1", "-eval", ERLANG)
            lines_until(anna.stdout, "carl: hello")
            lines_until(bob.stdout, "carl: hello")
            is_heard = threading.Event()
            speaker = threading.Thread(target=repeat, args=(bob.stdin, "hello, Erlang", is_heard), daemon=True)
            speaker.start()
            lines_until(carl.stdout, "heard hello, Erlang")
            lines_until(anna.stdout, "bob: hello, Erlang")
            is_heard.set()
            speaker.join()
            for chatter in (anna, bob):
                if chatter.stdin:
                    chatter.stdin.close()
                if chatter.wait(LIMIT_S):
                    sys.exit("a program did not end in order")
        finally:
            for process in started:
                process.kill()
                process.wait()
    return 0


if __name__ == "__main__":
    sys.exit(main())
