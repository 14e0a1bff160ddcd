#!/bin/sh
# scripts/setup.sh [--list] GROUP... - makes sure that what a task needs is on this machine.
#
# scripts/setup.sh --compiler - prints the compiler for the library: $CC, or gcc if that is 16 or later, or else clang.
#
# Groups: build test test-all test-long coverage bare demo soak bench tools package docs ci. What is there already is not touched, and then nothing is printed. What is
# missing is installed with apt-get, by root or through sudo. On another system the list of what is needed is
# printed instead. A missing optional package is named with what is lost; only a missing required one stops.
set -u

# group|package|how to see that it is there|required or optional|why
needs() {
    cat <<'END'
ci|make|cmd make|required|starts the tests, as a user does
ci|lld-22|cmd ld.lld-22|optional|links the tests; if it came with test-all, they would all be linked twice
build|gcc|cmd gcc|required|compiles programs, and from version 16 on the library
build|clang-19|compiler|required|compiles the library if gcc is older than 16
build|libc6-dev|file /usr/include/stdio.h|required|the headers of the C library
build|meson|cmd meson|required|describes the build
build|ninja-build|cmd ninja|required|runs the build
build|pkg-config|cmd pkg-config|required|finds libraries
build|python3|cmd python3|required|Meson and the demo run on it
build|libssl-dev|file /usr/include/openssl/ssl.h|optional|encrypted streams: libengset-tls
build|libllhttp-dev|llhttp|optional|HTTP and WebSocket: libengset-http
build|libcurl4-openssl-dev|module libcurl|optional|the HTTP client: libengset-fetch
build|libsqlite3-dev|file /usr/include/sqlite3.h|optional|entities in a file, and queries: libengset-sqlite, libengset-sql
build|libpq-dev|module libpq|optional|entities in PostgreSQL, and queries: libengset-postgres, libengset-sql
build|libjansson-dev|file /usr/include/jansson.h|optional|the subcommands that watch a running node
build|libmicrohttpd-dev|file /usr/include/microhttpd.h|optional|the dashboard: engset observe
build|libdw-dev|file /usr/include/elfutils/libdw.h|optional|an upgrade compares the layouts of states
test|openssl|cmd openssl|optional|the other side in the tests of encrypted streams
test|libcmocka-dev|file /usr/include/cmocka.h|required|the test framework
test|netbase|file /etc/services|required|the names of services, which a test looks up
test|iproute2|cmd ip|optional|makes the networks in which the tests of clusters run
test|netcat-openbsd|cmd nc|optional|the client in the README of engset new --template tcp
test|libosip2-dev|file /usr/include/osip2/osip.h|optional|parses SIP in the telephone exchange
test|libuv1-dev|file /usr/include/uv.h|optional|an event loop that drives a node in an example
test|libsodium-dev|module libsodium|optional|password hashes and signatures in examples/conduit
test|redis-tools|cmd redis-benchmark|optional|the clients of examples/kv
test|python3-redis|file /usr/lib/python3/dist-packages/redis|optional|a client of examples/kv
test|redis-server|cmd redis-server|optional|gives the answers that examples/kv must give
test|postgresql|postgres|optional|the database in the tests of entities, of libengset-sql, and of the templates http and chat
test|sip-tester|cmd sipp|optional|plays the telephones of the exchange
test-all|baresip-core|cmd baresip|optional|plays the telephones of an office in the tests of the exchange
test|erlang-base|cmd erl|optional|the real Erlang that the semantic cases are compared with
test|erlang-ssl|file /var/lib/dpkg/info/erlang-ssl.list|optional|Erlang's side of encrypted connections between nodes
test|curl|cmd curl|optional|the client in the tests of libengset-http, and of the templates http and chat
test|wrk|cmd wrk|optional|the load in the tests of engset new --template http
test|python3-websockets|file /usr/lib/python3/dist-packages/websockets|optional|a client in the tests of libengset-http
test|sqlite3|cmd sqlite3|optional|follows the page about the stores of entities
test|strace|cmd strace|optional|plays a kernel that has no pidfd for a thread
test|groff-base|cmd groff|optional|checks the man pages
test|zsh|cmd zsh|optional|runs the shell completion of engset
test|g++|cmd g++|optional|compiles C++ for the tests of guarded builds and of upgrades
test|cmake|cmd cmake|optional|builds a library in the tests of guarded builds
test-all|g++|cmd g++|required|compiles the public headers as C++
test-all|clang-22|cmd clang-22|required|the second compiler, and ThreadSanitizer
test-all|clang|cmd clang|required|an older compiler, which the public headers also serve
test-all|lld-22|cmd ld.lld-22|optional|links the builds with sanitizers in half the time
test-all|libclang-rt-22-dev|tsan|required|the run-time library of ThreadSanitizer
test-all|cmake|cmd cmake|required|a consumer of the installed library is built with it
test-all|clang-format|cmd clang-format|optional|checks the form of the code
test-all|abigail-tools|cmd abidiff|optional|compares the ABI with its baseline
test-all|git|cmd git|optional|tells which lines are new, for the checks of new code
test-all|clang-tidy|cmd clang-tidy|optional|finds mistakes in new code
test-all|clangd|cmd clangd|optional|checks that an editor understands a new project
test-all|elixir|cmd mix|optional|builds and releases the template elixir
test-all|pyflakes3|cmd pyflakes3|optional|finds mistakes in new scripts
test-all|mypy|cmd mypy|optional|checks the types in new scripts
test-all|eslint|cmd eslint|optional|finds mistakes in JavaScript
test-all|chromium|cmd chromium|optional|shows the dashboard, the site and the template chat in their tests
test-all|mkdocs-material|material|optional|builds the site for its test
test-all|patch|cmd patch|required|puts in the bugs that the tests must find
test-all|gcc-aarch64-linux-gnu|cmd aarch64-linux-gnu-gcc|optional|compiles the library for aarch64
test-all|libc6-dev-arm64-cross|file /usr/aarch64-linux-gnu/include/stdio.h|optional|the headers of the C library for aarch64
test-all|qemu-user|cmd qemu-aarch64|optional|runs what was compiled for aarch64
test|tmux|cmd tmux|optional|the terminal in the tests of engset top
test|python3-prometheus-client|file /usr/lib/python3/dist-packages/prometheus_client|optional|must accept the output of engset metrics
test|systemd|cmd systemd-socket-activate|optional|passes sockets to a node
test-all|prometheus|cmd prometheus|optional|scrapes the template http; the tests do not need the service that Debian starts
test-all|pgbouncer|cmd /usr/sbin/pgbouncer|optional|a pooler in the tests of entities and SQL; they do not need the service that Debian starts
test-all|pgpool2|cmd /usr/sbin/pgpool|optional|a pooler that balances reads, in the same tests; they do not need its service either
test-all|promtool|cmd promtool|optional|checks the metrics and the alert rules
test-all|shellcheck|cmd shellcheck|optional|checks the scripts
test-all|spin|cmd spin|optional|checks the models of the lock-free parts
test-all|tcc|cmd tcc|optional|compiles the search for a bug in a model, in a twentieth of the time
test-all|valgrind|cmd valgrind|optional|counts the instructions of the paths that must stay short, and checks the memory of simulated worlds
test-all|libc6-dbg|file /usr/share/doc/libc6-dbg|optional|names the variants of the string functions of libc, which a test checks
test-all|gdb|cmd gdb|optional|must find processes, and the symbols of each version, in a node and in its core file
test-all|gdb-multiarch|cmd gdb-multiarch|optional|must find the processes of a node for aarch64
test-all|linux-perf|cmd perf|optional|must find the symbols of each version in a profile
test-all|zlib1g-dev|file /usr/include/zlib.h|optional|a library that must work in a confined child
test-all|libxml2-dev|module libxml-2.0|optional|a library that must survive its callers' NULL pointers
test-all|libpng-dev|file /usr/include/png.h|optional|a library that must work in a confined child
test-all|haproxy|cmd /usr/sbin/haproxy|optional|sends PROXY headers to a listener
test-all|libhiredis-dev|module hiredis|optional|a library that must wait without a thread
test-all|erlang-dev|file /usr/lib/erlang/usr/include/ei.h|optional|erl_interface, a peer in the tests of clusters
test-all|mmdebstrap|cmd mmdebstrap|optional|installs another release of Erlang beside it, for the tests of clusters
test-long|python3-yaml|file /usr/lib/python3/dist-packages/yaml|optional|reads the manifests of the template entities
test-long|libglib2.0-dev|module glib-2.0|optional|a library whose callers time out
test-long|libpcre2-dev|module libpcre2-8|optional|a library whose callers time out
test-long|libjson-c-dev|module json-c|optional|a library whose callers time out
test-long|libarchive-dev|module libarchive|optional|a library whose callers time out
coverage|clang-22|cmd clang-22|required|compiles the counters into the code
coverage|libclang-rt-22-dev|tsan|required|keeps the counters in a file
coverage|llvm-22|cmd llvm-cov-22|required|finds the lines of the counters
demo|libssl-dev|file /usr/include/openssl/ssl.h|required|digests of the telephone exchange's passwords
demo|libosip2-dev|file /usr/include/osip2/osip.h|required|parses SIP in the telephone exchange
demo|sip-tester|cmd sipp|required|plays the telephones of the exchange
soak|erlang-base|cmd erl|required|the Erlang node that injects the faults
bench|erlang-base|cmd erl|optional|Erlang, to compare with
bench|erlang-dev|file /usr/lib/erlang/usr/lib/libei.a|optional|Erlang's library for C nodes, to compare with
bench|redis-tools|cmd redis-benchmark|optional|the clients of examples/kv
bench|redis-server|cmd redis-server|optional|Redis, to compare with
bench|libpq-dev|module libpq|optional|a library whose calls are measured
bench|postgresql|postgres|optional|the database of entities, and pgbench to compare with
bench|libhiredis-dev|module hiredis|optional|a library whose calls are measured
bench|wrk|cmd wrk|optional|the load on libengset-http
bench|nginx|cmd /usr/sbin/nginx|optional|nginx, to compare with; the benchmarks do not need the service that Debian starts
bench|golang-go|cmd go|optional|Go, to compare with
bench|golang-github-gorilla-websocket-dev|file /usr/share/gocode/src/github.com/gorilla/websocket|optional|Go's WebSocket, to compare with
bench|golang-github-jackc-pgx-v4-dev|file /usr/share/gocode/src/github.com/jackc/pgx|optional|Go's driver for PostgreSQL, to compare with
bench|cargo|cmd cargo|optional|builds the benchmarks of Tokio
bench|librust-tokio-dev|file /usr/share/doc/librust-tokio-dev|optional|Tokio, to compare with
tools|iproute2|cmd ip|required|starts the loopback interface of a network namespace
tools|tshark|cmd tshark|required|decodes the handshake between nodes
tools|xvfb|cmd Xvfb|required|a display for Erlang's observer
tools|erlang-observer|file /var/lib/dpkg/info/erlang-observer.list|required|observer and etop
tools|erlang-wx|file /var/lib/dpkg/info/erlang-wx.list|required|the windows of observer
bare|mmdebstrap|cmd mmdebstrap|required|makes a bare Debian in a folder
bare|git|cmd git|required|puts the sources there
package|libssl-dev|file /usr/include/openssl/ssl.h|required|the package libengset-tls
package|libllhttp-dev|llhttp|required|the package libengset-http
package|libcurl4-openssl-dev|module libcurl|required|the package libengset-fetch
package|libsqlite3-dev|file /usr/include/sqlite3.h|required|the package libengset-sqlite
package|libpq-dev|module libpq|required|the package libengset-postgres
package|libdw-dev|file /usr/include/elfutils/libdw.h|required|the package engset
package|libjansson-dev|file /usr/include/jansson.h|required|the package engset
package|libmicrohttpd-dev|file /usr/include/microhttpd.h|required|the package engset
package|clang-19|cmd clang-19|required|satisfies Build-Depends, since Debian has no gcc 16
package|debhelper|cmd dh|required|builds the Debian packages
package|lintian|cmd lintian|optional|checks the Debian packages
docs|python3|cmd python3|required|writes the reference from the headers
docs|mkdocs|cmd mkdocs|required|builds the site
docs|mkdocs-material|material|required|the theme of the site, with its search
END
}

say() { printf 'setup: %s\n' "$*"; }

compiler() {
    version=$(gcc -dumpversion 2>/dev/null)
    version=${version%%.*}
    if [ -n "${CC:-}" ]; then
        echo "$CC"
    elif [ "${version:-0}" -ge 16 ]; then
        echo gcc
    elif command -v clang-22 >/dev/null 2>&1; then
        echo clang-22
    else
        echo clang-19 # Debian 12 has later ones only among its security updates
    fi
}

present() {
    case $1 in
        compiler) [ "$(compiler)" != clang-19 ] || command -v clang-19 >/dev/null 2>&1 ;;
        'cmd '*) command -v "${1#cmd }" >/dev/null 2>&1 ;;
        'file '*)
            [ -e "${1#file }" ] || [ -e "/usr/local/include/${1#file /usr/include/}" ] ;;
        'module '*) pkg-config --exists "${1#module }" 2>/dev/null ;;
        llhttp) pkg-config --exists libllhttp 2>/dev/null || [ -e /usr/share/llhttp/llhttp.c ] ;;
        material) mkdocs build --help 2>/dev/null | grep -q material ;; # it lists the themes
        postgres) # Debian keeps the server's programs out of PATH, in a folder for each version
            command -v initdb >/dev/null 2>&1 || ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 ;;
        tsan)
            command -v clang-22 >/dev/null 2>&1 && probe=$(mktemp -d) || return 1
            echo 'int main(void) { return 0; }' >"$probe/a.c"
            clang-22 -fsanitize=thread "$probe/a.c" -o "$probe/a" >/dev/null 2>&1
            found=$?
            rm -rf "$probe"
            return $found ;;
    esac
}

# The package's name on this system.
package_name() {
    if [ "$1" = promtool ] && ! apt-cache show promtool 2>/dev/null | grep -q .; then
        echo prometheus # which has it before Debian 13
    elif [ "$1" = libllhttp-dev ] && ! apt-cache show libllhttp-dev 2>/dev/null | grep -q .; then
        echo node-llhttp # which has its sources before Debian 13
    else
        echo "$1"
    fi
}

# What of the chosen groups is missing: the lines of needs(), optionally only those of one urgency.
missing() {
    for group in $groups; do
        needs | while IFS='|' read -r of package check urgency why; do
            [ "$of" = "$group" ] || continue
            [ $# -eq 0 ] || [ "$urgency" = "$1" ] || continue
            present "$check" || printf '%s|%s|%s|%s|%s\n' "$of" "$package" "$check" "$urgency" "$why"
        done
    done | sort -u
}

as_root() {
    if [ "$(id -u)" = 0 ]; then
        env DEBIAN_FRONTEND=noninteractive "$@"
    else
        sudo env DEBIAN_FRONTEND=noninteractive "$@"
    fi
}

install_packages() {
    as_root apt-get -o DPkg::Lock::Timeout=300 install -y --no-install-recommends "$@" >>"$log" 2>&1 </dev/null
}

names_of() {
    echo "$1" | while IFS='|' read -r _ package _; do
        [ -z "$package" ] || package_name "$package"
    done | sort -u
}

list=no
groups=
for word in "$@"; do
    case $word in
        --list) list=yes ;;
        --compiler) compiler; exit ;;
        build) groups="$groups build" ;;
        test | demo | bench | tools | package) groups="$groups build $word" ;;
        test-all | test-long | coverage) groups="$groups build test $word" ;;
        soak) groups="$groups build demo soak" ;;
        docs | ci | bare) groups="$groups $word" ;;
        *) say "no such group: $word (build test test-all test-long coverage bare demo soak bench tools package docs ci)" >&2; exit 2 ;;
    esac
done
[ -n "$groups" ] || groups=' build'

if [ $list = yes ]; then
    for group in $groups; do
        needs | while IFS='|' read -r of package _ urgency why; do
            [ "$of" != "$group" ] || printf '%-20s %-9s %s\n' "$(package_name "$package")" "$urgency" "$why"
        done
    done | sort -u
    exit 0
fi

lacking=$(missing)
[ -n "$lacking" ] || exit 0

can_install=no
if command -v apt-get >/dev/null 2>&1; then
    if [ "$(id -u)" = 0 ] || command -v sudo >/dev/null 2>&1; then
        can_install=yes
    fi
fi

if [ $can_install = yes ]; then
    log=$(mktemp)
    trap 'rm -f "$log"' EXIT
    echo "$lacking" | while IFS='|' read -r _ package _ _ why; do
        say "installing $(package_name "$package"): $why"
    done
    # shellcheck disable=SC2046 # one word a package
    if ! install_packages $(names_of "$lacking"); then
        say 'again, with fresh package lists'
        as_root apt-get update >>"$log" 2>&1 </dev/null
        # The names of the packages are known for sure only now.
        # shellcheck disable=SC2046
        if ! install_packages $(names_of "$lacking"); then
            required=$(missing required)
            # shellcheck disable=SC2046
            [ -z "$required" ] || install_packages $(names_of "$required")
            for package in $(names_of "$(missing optional)"); do
                install_packages "$package"
            done
        fi
    fi
fi

if [ $can_install = yes ] && [ -n "$(missing)" ]; then
    tail -n 15 "$log" >&2
fi
missing optional | while IFS='|' read -r _ package _ _ why; do
    say "without $(package_name "$package"): $why"
done
required=$(missing required)
if [ -n "$required" ]; then
    {
        if [ $can_install = yes ]; then
            say 'these could not be installed:'
        else
            say 'this is no Debian system, or I may not install packages here. Please install (names as in Debian):'
        fi
        echo "$required" | while IFS='|' read -r _ package _ _ why; do
            printf '    %-20s %s\n' "$(package_name "$package")" "$why"
        done
    } >&2
    exit 1
fi
exit 0
