#!/bin/sh
# cluster.sh [OPTION...] - runs two nodes until Ctrl-C, on a PostgreSQL that is removed afterwards. `make cluster`
# builds their release directories. The options go to `engset run`.
set -eu

# Debian keeps the server's programs out of PATH.
for directory in /usr/lib/postgresql/*/bin; do PATH=$directory:$PATH; done
command -v initdb >/dev/null || { echo 'PostgreSQL is missing: sudo apt install postgresql' >&2; exit 1; }

# The server listens only on a socket in this directory. It cannot run as root.
data=$(mktemp -d)
server='' nodes='' as=''
# shellcheck disable=SC2086 # the variables are lists
trap 'set +e; trap "" INT TERM; kill $nodes 2>/dev/null && wait $nodes; kill -INT $server 2>/dev/null; wait; rm -rf "$data"' EXIT
trap exit HUP INT TERM
if [ "$(id -u)" = 0 ]; then
    chown 65534 "$data"
    as='setpriv --reuid 65534 --regid 65534 --clear-groups'
fi
(cd "$data" && $as initdb --no-sync --auth=trust --username=my_app --encoding=UTF8 --locale=C data >/dev/null)
(cd "$data" && exec $as postgres -D data -h '' -p 5432 -k "$data" -c log_min_messages=fatal) &
server=$!
database="postgresql://my_app@/postgres?host=$data&port=5432"
until pg_isready --quiet --dbname "$database"; do
    kill -0 "$server"
    sleep 0.1
done

# node NAME PEER PORT OPTION... - restarts the node after kill -9, as systemd would. A second signal would
# interrupt its shutdown, so it runs in its own session, which Ctrl-C does not reach.
node() {
    name=$1 peer=$2 port=$3 pid=''
    shift 3
    trap 'trap "" HUP TERM; kill $pid 2>/dev/null; wait; exit' HUP TERM
    while :; do
        setsid engset run "build/node$name" --name "my_app$name" --peer "my_app$peer" \
            --set "my_app.listen=$port" --set "my_app.database=$database" "$@" &
        pid=$!
        echo "$pid" >"build/node$name.pid"
        wait "$pid" && status=0 || status=$?
        [ "$status" = 137 ] || exit "$status"
    done
}

node 1 2 "${PORT1:-8081}" "$@" &
nodes=$!
node 2 1 "${PORT2:-8082}" "$@" &
nodes="$nodes $!"
echo "Open http://127.0.0.1:${PORT1:-8081} and, in a private window, http://127.0.0.1:${PORT2:-8082}"
# shellcheck disable=SC2086
wait $nodes
