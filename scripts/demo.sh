#!/bin/bash
# scripts/demo.sh [OPTION]... - a telephone exchange under load, whose processes are killed one a second, supervisors included.
#
#   --seconds N              how long new calls are made (60)
#   --rate N                 new calls a second (200); each lasts 10 s, so ten times as many are up
#   --kills-per-second N     processes anywhere in the tree that are killed (1)
#   --crashes-per-second N   processes of calls that have a bug, and crash by it (0)
#   --keep                   for a look at the dashboard: 20 new calls a second until Ctrl-C, for eight hours at most
#
# Builds for release in build/demo, and prints the address of the dashboard, which follows the exchange through all scenes.
# Starts the exchange and SIPp as caller and callee, and shows each kill and what became of it. Ctrl-C ends
# it in order. Then come a record of the calls, and two exchanges on two nodes, of which one is killed. At the end the exchange is upgraded
# under load, and goes back from a bad version. The exit status is 0 when no call was lost but those whose own processes were killed, or
# a supervisor above them, and those that began in the bad version.
set -u
cd "$(dirname "$0")/.." || exit 1

seconds='' rate='' default_seconds=60 default_rate=200 kills=1 crashes=0
options='--seconds N, --rate N, --kills-per-second N, --crashes-per-second N, --keep'
while [ $# -gt 0 ]; do
    if [ "$1" = --keep ]; then
        default_seconds=28800 default_rate=20
        shift
        continue
    fi
    case ${2-} in '' | *[!0-9]*) echo "demo: $1 needs a number; options: $options" >&2; exit 2 ;; esac
    case $1 in
    --seconds) seconds=$2 ;;
    --rate) rate=$2 ;;
    --kills-per-second) kills=$2 ;;
    --crashes-per-second) crashes=$2 ;;
    *) echo "demo: unknown option $1; options: $options" >&2; exit 2 ;;
    esac
    shift 2
done
seconds=${seconds:-$default_seconds} rate=${rate:-$default_rate}

scripts/setup.sh demo || exit 1
build=build/demo
log=build/demo.log
mkdir -p build
build() {
    [ -f $build/build.ninja ] || { rm -rf $build; meson setup $build --buildtype=release -Ddebug=true -Db_ndebug=false -Dtests=disabled -Dsip=enabled; } || return 1
    ninja -C $build apps/exchange/exchange apps/exchange/exchange_attacked apps/exchange/exchange_{1,2,3}.so \
        commands
}
echo 'demo: building'
if ! build >$log 2>&1; then
    tail -n 20 $log >&2
    echo "demo: the build failed; see $log" >&2
    exit 1
fi

# Each scene writes the pid of its exchange to this file.
export EXCHANGE_PID_FILE=$PWD/build/demo.pid
rm -f "$EXCHANGE_PID_FILE"
exec 3< <(exec $build/src/cli/engset observe --pid-file "$EXCHANGE_PID_FILE" 2>>$log)
dashboard=$!
trap 'kill $dashboard 2>/dev/null' EXIT
if read -r address <&3; then
    echo "demo: the dashboard is at $address"
else
    echo "demo: no dashboard: $(tail -n 1 $log)" >&2
fi
echo "demo: $rate new calls a second for $seconds s, each lasts 10 s; $kills processes a second are killed, anywhere below the root"

next="What to try next:
  a longer look     make demo KEEP=1                           (the exchange and its dashboard run until Ctrl-C)
  two machines      'Several exchanges' in apps/exchange/README.md
  more kills        scripts/demo.sh --kills-per-second 5       (or --rate 400; the logs are in build/demo-logs)
  bugs, not kills   scripts/demo.sh --kills-per-second 0 --crashes-per-second 20
  your own bug      put one into apps/exchange/call/leg.c, for one caller only, and run this again
  your own phone    $build/apps/exchange/exchange, and let a SIP telephone register at 127.0.0.1:5060
  how it is made    apps/exchange/README.md has the tree; start reading at apps/exchange/tree.c"

trap : INT # Ctrl-C ends what runs, and then this goes on
scripts/exchange-soak $build/apps/exchange/exchange_attacked --show --folder build/demo-logs --seconds "$seconds" --rate "$rate" \
    --kills-per-second "$kills" --crashes-per-second "$crashes"
status=$?

records=build/demo-logs/office/calls.log
if [ -s $records ]; then
    printf '\nThe record of its calls is %s: %s lines. How they ended, and the last three:\n' $records "$(wc -l <$records)"
    awk '{ n[$5]++ } END { for (end in n) printf "%8d  %s\n", n[end], end }' $records | sort -rn
    tail -n 3 $records | sed 's/^/  /'
    grep -q ' killed .* records$' build/demo-logs/exchange.log &&
        echo 'The process that writes it was killed, too: a call that ended in that moment has no line.'
fi
if [ $status -eq 0 ]; then
    printf '\nThe same exchange twice, as two nodes of a cluster:\n'
    scripts/exchange-cluster $build/apps/exchange/exchange build/demo-logs/cluster || status=1
fi
if [ $status -eq 0 ]; then
    printf '\nThe exchange gets new code while it runs.\n'
    scripts/exchange-upgrade $build/src/cli/engset $build/apps/exchange/exchange_{1,2,3}.so --rate "$rate" --hold-ms 3000 --seconds 4 \
        --folder build/demo-logs/upgrade || status=1
fi
printf '\n%s\n' "$next"
exit $status
