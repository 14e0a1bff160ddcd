#!/bin/bash
# run_nodes.sh EXAMPLE APPLICATION [--cluster] - compiles EXAMPLE/EXAMPLE.c, and runs it until Ctrl-C: on SQLite, or on three nodes
# with a PostgreSQL of their own. The script `run` of that example calls it.
# DATA is the folder of the program and its database. PORTS are those of the nodes.
set -eu
program=$1 application=$2
shift 2
source=$(dirname "$(realpath "$0")")/$program
read -r -a ports <<<"${PORTS:-7001 7002 7003}"

fail() {
    echo "$1" >&2
    exit 1
}

# PostgreSQL refuses to run as root.
as_owner() {
    if [ "$EUID" = 0 ]; then
        setpriv --reuid=nobody --regid="$(id -g nobody)" --clear-groups "$@"
    else
        "$@"
    fi
}

# shellcheck disable=SC2317 # a trap calls it
stop() {
    trap '' INT TERM
    jobs -pr | xargs -r kill 2>/dev/null || true
    wait
    as_owner pg_ctl stop --silent -D postgres
    rm -r "$sockets"
}

[ $# = 0 ] || [ "$*" = --cluster ] || fail 'Usage: run [--cluster]'
pkg-config --exists engset || fail 'pkg-config cannot find Engset: install it, or set PKG_CONFIG_PATH'
mkdir -p "${DATA:=$source/build}"
cd "$DATA"
# shellcheck disable=SC2046 # the flags are words
"${CC:-cc}" -O1 -g -o "$program" "$source/$program.c" $(pkg-config --cflags --libs engset) \
    $(pkg-config --libs-only-L engset | sed -E 's/(^| )-L/ -Wl,-rpath,/g')
[ $# = 1 ] || exec "./$program" --set "$application.listen=${ports[0]}"

PATH=$PATH:$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -1)
command -v initdb >/dev/null || fail 'initdb is not in PATH: install PostgreSQL (Debian: postgresql)'
as_owner test -x "$PWD" || fail "the user nobody cannot reach $PWD: set DATA to another folder"
if [ ! -e postgres/PG_VERSION ]; then
    install -d -m 700 -o "$(as_owner id -u)" postgres
    as_owner initdb --username="$application" --auth=trust --no-locale postgres >/dev/null
fi
# The database has no password, so it listens only at a socket that other users cannot reach.
sockets=$(as_owner mktemp -d "/tmp/$program.XXXXXX")
if ! as_owner pg_ctl start --silent -D postgres -l postgres/log -o "-h '' -k $sockets"; then
    rm -r "$sockets"
    fail "PostgreSQL does not start: see $PWD/postgres/log"
fi
trap stop EXIT
trap 'exit 0' INT TERM

names=(a b c)
for i in 0 1 2; do
    ENGSET_NODE=${names[i]}@127.0.0.1 "./$program" --set "$application.listen=${ports[i]}" \
        --set "$application.nodes=['a@127.0.0.1','b@127.0.0.1','c@127.0.0.1']" \
        --set "$application.database=<<\"postgresql:///postgres?user=$application&host=$sockets\">>" &
    echo "node ${names[i]} has the port ${ports[i]} and the pid $!"
done
wait
fail 'all nodes have ended'
