#!/bin/sh
# tests/package/installed.sh DEB... - the Debian packages alone are enough for the README's program and tutorial 9.
#
# It installs them with sudo, with only what they depend on: run it on a bare Debian that you can throw away. It reads
# nothing from the source tree. The program, the commands and the examples come from the installed manual.
set -eu
if [ $# -eq 0 ]; then
    echo 'Usage: installed.sh DEB...' >&2
    exit 2
fi
export LC_ALL=C.UTF-8
manual=/usr/share/doc/libengset-dev
scripts=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
node=
trap '[ -z "$node" ] || kill "$node" || true; rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

fail() {
    echo "installed.sh: $*" >&2
    exit 1
}

# block KIND PAGE [FROM] - the first block of that kind in a page of the manual, after the line FROM.
block() {
    sed -n "/^${3:-#}/,\$p" "$manual/$2" | sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/{/^\`\`\`\$/q;/^\`\`\`/!p}"
}

# prints TEXT COMMAND... - the command succeeds, and its output contains the text.
prints() {
    text=$1
    shift
    "$@" >"$work/output" 2>&1 && grep -qF -- "$text" "$work/output" && return
    cat "$work/output" >&2
    fail "'$*' should succeed and print: $text"
}

# logs TEXT - waits until the node has written the text.
logs() {
    for _ in $(seq 1200); do
        ! grep -qF -- "$1" "$work/log" || return 0
        kill -0 "$node" || break
        sleep 0.1
    done
    cat "$work/log" >&2
    fail "the node should log: $1"
}

# start COMMANDS - runs them in the background. The last one is the node.
start() {
    : >"$work/log"
    sh -ec "$(echo "$1" | sed '$s/^/exec /')" >>"$work/log" 2>&1 &
    node=$!
    logs 'takes commands'
}

chmod 755 "$work" # apt reads the files as a user of its own
cp -- "$@" "$work"
cd "$work"
rm -f ./*-dbgsym_* # reports must name functions without them
sudo apt-get update -qq
prints 'Setting up libengset-dev' \
    sudo env DEBIAN_FRONTEND=noninteractive apt-get install --yes --reinstall --no-install-recommends ./*.deb

"$scripts/readme.sh" $manual/README.md

block c docs/tutorial/4-links.md >hello.c
block text docs/tutorial/4-links.md >expected
# Each library, shared and static, has what it needs to be linked.
for library in engset-tls engset-http engset-fetch engset-sqlite engset-postgres engset-sql engset-preempt engset-guarded '--static engset'; do
    # shellcheck disable=SC2046,SC2086
    cc hello.c $(pkg-config --cflags --libs $library) $([ "${library#--}" = "$library" ] || echo -static) -o hello
    ./hello >printed 2>report || fail "the program failed with $library: $(cat report)"
    diff expected printed || fail "the program prints something else with $library"
done

# The node gets a cookie and a port mapper of its own.
ERL_EPMD_PORT=24369
while grep -qs ":$(printf %04X $ERL_EPMD_PORT) " /proc/net/tcp /proc/net/tcp6; do
    ERL_EPMD_PORT=$((ERL_EPMD_PORT + 1))
done
export ERL_EPMD_PORT HOME="$work"
cp -r $manual/examples/upgrade .
cd upgrade
start "$(block sh docs/tutorial/9-upgrade.md)"
logs 'version 1 has counted to'
prints 'dry run: 3 processes can change from 1 to 2' engset upgrade counter 2 --dry-run
prints 'version 2 runs, on trial' engset upgrade counter 2
logs 'version 2 has counted to'
prints 'version 2 is known good' engset promote counter
prints 'version 3 runs' engset upgrade counter 3
logs 'version 3 is refused, and 2 runs again'
logs '<<"counter_call+'
prints 'the known good version is 2' engset status counter
kill "$node"
wait "$node" || fail "the node should end with status 0: $(cat "$work/log")"
start 'engset run release --name counter'
logs 'counter starts in version 2'
prints 'refused: a supervisor would have given up' engset status counter
echo 'tutorial 9 runs'
