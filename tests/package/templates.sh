#!/bin/sh
# tests/package/templates.sh - with an installed Engset, each template of `engset new` passes its tests and makes a release.
# Those in C also run, and those that serve HTTP do so as a plain and as a guarded build.
#
# It installs with sudo what the projects' own pages ask for: run it on a bare Debian that you can throw away.
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
export HOME="$work" LC_ALL=C.UTF-8 # the nodes get a cookie of their own
install='sudo env DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends'

# passes TEMPLATE TEXT - the project's tests succeed, and print the text.
passes() {
    engset new "my_$1" --template "$1" >/dev/null
    sed -n "/^sudo apt install/s/sudo apt install/$install/gp" "my_$1/README.md" | sh -e >/dev/null
    if ! make -C "my_$1" test release >output 2>&1 || ! grep -qF "$2" output; then
        cat output >&2
        echo "templates.sh: the tests of the template $1 should succeed and print: $2" >&2
        exit 1
    fi
    echo "the template $1 passes its tests"
}

# serves TEMPLATE PATH GUARDED - the project passes its tests in that build, and `make run` answers a request for the path.
serves() {
    make -C "my_$1" test GUARDED="$3" >output 2>&1 || { cat output >&2; exit 1; }
    make -C "my_$1" run GUARDED="$3" ARGS="--set my_$1.listen=127.0.0.1:$port" >output 2>&1 &
    is_served=yes
    curl --fail --silent --noproxy '*' --retry 120 --retry-delay 1 --retry-connrefused "http://127.0.0.1:$port$2" >/dev/null || is_served=
    engset stop "my_$1" >/dev/null || is_served=
    if ! wait $! || [ -z "$is_served" ]; then
        cat output >&2
        echo "templates.sh: the template $1 should answer GET $2 with GUARDED=$3, and stop" >&2
        exit 1
    fi
    echo "the template $1 runs with GUARDED=$3"
}

add_in_server() {
    engset call my_server counter '{add, 2}'
}

add_in_tcp() {
    printf 'ADD 2\nQUIT\n' | curl --silent --noproxy '*' --max-time 120 --retry 120 --retry-delay 1 --retry-connrefused "telnet://127.0.0.1:$port" |
        paste -sd ' '
}

# counts TEMPLATE REPLY [ARGS] - `make run` starts the project's counter, which gives that reply to an addition.
counts() {
    : >output
    make -C "my_$1" run ARGS="${3:-}" >>output 2>&1 &
    for _ in $(seq 1200); do
        ! grep -q 'takes commands' output || break
        sleep 0.1
    done
    reply=$("add_in_$1") || reply=
    engset stop "my_$1" >/dev/null || reply=
    if ! wait $! || [ "$reply" != "$2" ]; then
        cat output >&2
        echo "templates.sh: the counter of the template $1 should reply $2, and stop" >&2
        exit 1
    fi
    echo "the template $1 runs"
}

passes server '200 seeds passed'
passes tcp '200 seeds passed'
passes http 'all tests passed'
passes chat 'all tests passed'
passes entities '20 seeds passed'
$install curl >/dev/null
port=28080
while grep -qs ":$(printf %04X $port) " /proc/net/tcp /proc/net/tcp6; do
    port=$((port + 1))
done
counts server '{ok,2}'
counts tcp 'OK 2 BYE 2' "--set my_tcp.listen=127.0.0.1:$port"
for guarded in 0 1; do
    serves http /health $guarded
    serves chat / $guarded
    serves entities /health $guarded
done
$install elixir >/dev/null
passes elixir ' 0 failures'
