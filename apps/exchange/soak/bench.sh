#!/bin/sh
# bench.sh [BUILD] - measures the processor time of the telephone exchange for a call, with one scheduler and with two.
#
# SIPp makes 200 calls a second, and then 1,000, for six seconds. The runs take turns, ES_BENCH_REPEAT times (5), and the table has
# the medians. BUILD is a folder for a release build (build/release).
set -eu
cd "$(dirname "$(realpath "$0")")/../../.."
build=${1:-build/release}
repeat=${ES_BENCH_REPEAT:-5}
scripts/setup.sh demo >&2
[ -f "$build/build.ninja" ] || meson setup "$build" --buildtype=release -Db_ndebug=false -Dtests=disabled -Dsip=enabled >&2
ninja -C "$build" apps/exchange/exchange >&2

microseconds() { # SCHEDULERS RATE
    said=$(ES_SCHEDULERS=$1 apps/exchange/soak/single.py "$build/apps/exchange/exchange" --seconds 6 --rate "$2" --hold-ms 500 \
        --crashes-per-second 0) || { echo "$said" >&2; exit 1; }
    echo "$said" | sed -n 's/.*: \([0-9]*\) microseconds a call$/\1/p'
}

median() { # NUMBERS
    echo "$1" | xargs -n 1 | sort -n | awk '{ all[NR] = $1 } END { print (all[int((NR + 1) / 2)] + all[int(NR / 2) + 1]) / 2 }'
}

echo 'The goal is a ratio of at least 0.87.'
printf '\n## Exchange\n\n'
echo '| calls per second | CPU µs per call, 1 scheduler | 2 schedulers | ratio |'
echo '|---:|---:|---:|---:|'
for rate in 200 1000; do
    one='' two=''
    for _ in $(seq "$repeat"); do
        one="$one $(microseconds 1 $rate)"
        two="$two $(microseconds 2 $rate)"
    done
    awk -v rate=$rate -v one="$(median "$one")" -v two="$(median "$two")" \
        'BEGIN { printf "| %d | %.0f | %.0f | %.2f |\n", rate, one, two, one / two }'
done
