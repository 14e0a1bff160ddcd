"""Lets two programs cluster_chat and an Erlang node talk to each other.

    chat.py CLUSTER_CHAT ERL

ERL is `erl`, or SUITE:FOLDER as in against_erlang.py. Exit status 77: there is no Erlang."""
import contextlib
import shutil
import subprocess
import sys
import tempfile
import threading
from pathlib import Path
from typing import IO, Optional

from against_erlang import other_release
from nodes import environment_of
from os_process import Child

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
    with tempfile.TemporaryDirectory(dir=root / "tmp") as folder, contextlib.ExitStack() as stack:
        env = environment_of(folder)

        def start(*command: str) -> Child:
            return stack.enter_context(Child(*command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE))

        anna = start(program, "anna")
        anna.await_line("anna is here")
        bob = start(program, "bob", "anna")
        bob.await_line("bob is here")
        carl = start("env", f"HOME=/{Path(folder).relative_to(root)}", *erl, "-noinput", "-name", "carl@127.0.0.1", "-eval", ERLANG)
        anna.await_line("carl: hello")
        bob.await_line("carl: hello")
        is_heard = threading.Event()
        speaker = threading.Thread(target=repeat, args=(bob.stdin, "hello, Erlang", is_heard), daemon=True)
        speaker.start()
        carl.await_line("heard hello, Erlang")
        anna.await_line("bob: hello, Erlang")
        is_heard.set()
        speaker.join()
        for chatter in (anna, bob):
            if chatter.stdin:
                chatter.stdin.close()
            if chatter.wait(LIMIT_S):
                sys.exit("a program did not end in order")
    return 0


if __name__ == "__main__":
    sys.exit(main())
