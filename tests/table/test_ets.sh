#!/bin/sh
# test_ets.sh REPLAY - tables give the results of a real Erlang node's ETS. ES_TEST_SEED chooses other operations.
set -eu
command -v escript >/dev/null || { echo "skipped: escript is missing"; exit 77; }
file=$(mktemp)
trap 'rm -f "$file"' EXIT
escript "$(dirname "$0")/record.escript" "${ES_TEST_SEED:-1}" 100000 "$file"
"$1" 100000 "$file"
