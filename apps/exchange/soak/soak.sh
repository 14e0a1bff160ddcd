#!/bin/bash
# soak.sh [OPTION]... - the AXD301 case: 50,000 calls on two exchanges, and twenty minutes of faults.
#
# Builds for release in build/soak, and runs apps/exchange/soak/soak.py, whose options it takes (--help). The table goes to
# build/soak.md, and the logs to build/soak-logs. bench/soak.md describes the run.
set -u
cd "$(dirname "$(realpath "$0")")/../../.." || exit 1

scripts/setup.sh soak || exit 1
CC=$(scripts/setup.sh --compiler)
export CC
build=build/soak
log=build/soak.log
programs=(src/cli/engset apps/exchange/exchange_soak_node apps/exchange/exchange_{1,2,3}.so)
mkdir -p build
build() {
    [ -f $build/build.ninja ] || { rm -rf $build; meson setup $build --buildtype=release -Db_ndebug=false -Dtests=disabled -Dsip=enabled; } || return 1
    ninja -C $build "${programs[@]}" src/cli/engset-node
}
echo 'soak: building'
if ! build >$log 2>&1; then
    tail -n 20 $log >&2
    echo "soak: the build failed; see $log" >&2
    exit 1
fi
exec apps/exchange/soak/soak.py "${programs[@]/#/$build/}" --table build/soak.md --folder build/soak-logs "$@"
