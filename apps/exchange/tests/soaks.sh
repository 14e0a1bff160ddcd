#!/bin/bash
# apps/exchange/tests/soaks.sh PRESSED ATTACKED [long] - plays telephones against three exchanges at once, by single.py.
#
#   pressure    PRESSED is short of memory and descriptors at first; `long`: ten minutes, of which the last third is calm.
#               An empty PRESSED leaves it out
#   processes   processes of ATTACKED's calls crash, and it gets garbage
#   kills       processes anywhere in ATTACKED's tree are killed, supervisors included
#
# The three together keep a core busy for half of the time. Only `long` judges how soon a call is taken over:
# restart.c does that with a simulated clock.
set -u
soak=$(dirname "$0")/../soak/single.py
pressed=$1 attacked=$2
case ${3-} in
    long) seconds=600 pressure=400 timing=() ;;
    *) seconds=12 pressure=6 timing=(--untimed) ;;
esac
folder=$(mktemp -d) || exit 1
trap 'rm -rf "$folder"' EXIT

names=() pids=()
begin() { # NAME ARGUMENT...
    local name=$1
    shift
    "$soak" "$@" >"$folder/$name" 2>&1 &
    names+=("$name") pids+=($!)
}
[ -z "$pressed" ] ||
    begin pressure "$pressed" --seconds $seconds --pressure $pressure --rate 50 --hold-ms 2000 --crashes-per-second 0
begin processes "$attacked" --seconds 10 --rate 100 --hold-ms 3000 --crashes-per-second 4 --garbage 3000 "${timing[@]}"
begin kills "$attacked" --seconds 10 --rate 67 --hold-ms 3000 --crashes-per-second 0 --kills-per-second 5

failed=0
for i in "${!names[@]}"; do
    wait "${pids[i]}" || failed=1
    printf '== %s\n' "${names[i]}"
    cat "$folder/${names[i]}"
done
exit $failed
