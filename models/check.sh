#!/bin/sh
# check.sh MODEL [DEFINE] - runs a model through all its interleavings. With DEFINE (a seeded bug) an error must be found, else none may.
command -v spin > /dev/null || exit 77
model=$1 define=$2
folder=$(mktemp -d) || exit 99
trap 'rm -rf "$folder"' EXIT
cd "$folder" || exit 99
# Mostly, compiling takes longer than what -O1 saves. The hash table (2^20) grows by itself. The search for a bug begins with the process and the step that
# stand last: there it finds each among some thousand states, and from the other end some after two million.
if [ -n "$define" ]; then order='-DREVERSE -DT_REVERSE' depth=100000; else order='' depth=1000000; fi
# The search for a bug is over at once, so the time of the compiler counts: tcc needs a twentieth of gcc's.
compiler=${CC:-cc}
if [ -n "$define" ] && command -v tcc > /dev/null; then compiler=tcc; fi
# These have millions of states.
optimization=0 table=20
case $model in */direct.pml | */inbox.pml) [ -n "$define" ] || optimization=1 table=23 ;; esac
# shellcheck disable=SC2086 # two words
spin ${define:+"-D$define"} -a "$model" > log 2>&1 && $compiler -O$optimization $order -DSAFETY -DNFAIR=1 -w -o pan pan.c >> log 2>&1 || { cat log; exit 99; }
# Large pages for malloc(): states are looked up all over the table.
GLIBC_TUNABLES=glibc.malloc.hugetlb=1 ./pan -m$depth -w$table > log 2>&1
grep -E 'errors:|states, stored$|assertion|invalid end|max search' log
case $(grep -o 'errors: [0-9]*' log) in
'errors: 0') found=0 ;;
'') exit 99 ;;
*) found=1 ;;
esac
grep -q 'max search depth too small' log && exit 99
if [ -n "$define" ]; then test $found = 1; else test $found = 0; fi
