#!/bin/sh
# tests/package/readme.sh README - with an installed Engset, the README's program builds and responds as the README shows.
#
# It installs curl with sudo: run it on a bare Debian that you can throw away.
set -eu
readme=$(realpath "$1")
work=$(mktemp -d)
server=
trap '[ -z "$server" ] || kill "$server" || true; rm -rf "$work"' EXIT
cd "$work"
sudo env DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends curl >/dev/null
port=28080
while grep -qs ":$(printf %04X $port) " /proc/net/tcp /proc/net/tcp6; do
    port=$((port + 1))
done

# block KIND - the first block of that kind.
block() {
    sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/{/^\`\`\`\$/q;/^\`\`\`/!p}" "$readme" | sed "s/8080/$port/"
}

block c >hello.c
grep '^cc ' "$readme" | sh -e
./hello >log 2>&1 &
server=$!
export no_proxy='*'
curl --fail --silent --retry 120 --retry-delay 1 --retry-connrefused "127.0.0.1:$port/first" >/dev/null
block console | sed -n 's/^\$ //p' | sh -e >printed
block console | grep -v '^\$ ' | diff - printed
kill "$server"
wait "$server"
server=
if ! grep -q 'greet+.*hello\.c:7' log; then
    cat log >&2
    echo 'readme.sh: the report should name the function and the line' >&2
    exit 1
fi
echo "the README's program runs"
