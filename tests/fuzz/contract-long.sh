#!/bin/sh
# tests/fuzz/contract-long.sh FOLDER [EXECUTIONS] - fuzzes the contract compiler 10^8 times, in about an hour.
#
# The fuzzer of `make test-all` would need a day. This one counts only edges, and its inputs are short. Nine of ten
# executions run with UBSan alone, which is three times as fast. AddressSanitizer runs the tenth, and in each of the
# ten rounds also every input that has reached something new. Findings and the corpus stay in FOLDER.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "$1/corpus"
cd "$1"
executions=${2:-100000000}

build() { # NAME OPTION...
    name=$1
    shift
    mkdir -p "$name.objects"
    (cd "$name.objects" && clang -O2 -g1 -std=gnu2x -D_GNU_SOURCE -I"$root/src" \
        -fsanitize-coverage=inline-8bit-counters,pc-table "$@" \
        -c "$root/src/base/utf8.c" "$root"/src/contract/compiler/*.c "$root"/src/contract/compiler/emit/*.c "$root/tests/fuzz/contract_fuzz.c")
    clang -fsanitize=fuzzer "$@" "$name.objects"/*.o -o "$name"
}

fuzz() { # NAME EXECUTIONS
    ASAN_OPTIONS=malloc_context_size=0:quarantine_size_mb=4 "./$1" -runs="$2" -max_len=512 -timeout=25 \
        -entropic_scale_per_exec_time=1 -dict="$root/tests/fuzz/contract.dict" \
        corpus "$root/tests/fuzz/seeds/contract" >"$1.log" 2>&1 || { tail -n 40 "$1.log"; exit 1; }
    echo "$1: $(grep DONE "$1.log")"
}

build quick -fsanitize=undefined -fsanitize-trap=undefined
build checked -fsanitize=address,undefined -fno-sanitize-recover=undefined
for _ in 1 2 3 4 5 6 7 8 9 10; do
    fuzz quick $((executions * 9 / 100))
    fuzz checked $((executions / 100))
done
echo "$executions executions, no finding"
