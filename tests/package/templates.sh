#!/bin/sh
# tests/package/templates.sh - with an installed Engset, each template of `engset new` passes its tests and makes a release.
#
# It installs with sudo what the projects' own pages ask for: run it on a bare Debian that you can throw away.
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
export HOME="$work" LC_ALL=C.UTF-8 # the nodes get a cookie of their own
install='sudo env DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends'

# passes TEMPLATE TEXT - the project's tests succeed, and print the text.
passes() {
    engset new "my_$1" --template "$1" >/dev/null
    sed -n "/^sudo apt install/s/sudo apt install/$install/gp" "my_$1/README.md" | sh -e >/dev/null
    if ! make -C "my_$1" test release >output 2>&1 || ! grep -qF "$2" output; then
        cat output >&2
        echo "templates.sh: the tests of the template $1 should succeed and print: $2" >&2
        exit 1
    fi
    echo "the template $1 passes its tests"
}

passes server '200 seeds passed'
passes tcp '200 seeds passed'
passes http 'all tests passed'
passes chat 'all tests passed'
$install elixir >/dev/null
passes elixir ' 0 failures'
