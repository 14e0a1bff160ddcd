#!/bin/bash
# scripts/test.sh [--rest | --ci | PART...] - builds, runs the tests of each PART, and counts them in one line at the end.
#
#   gcc      `make test`: every module, the examples, and one
#            end-to-end test of each feature                   build/gcc
#   tree     the other tests of that build: stress tests, the
#            source tree, models, other releases of OTP,
#            valgrind, tests/surroundings/run                  build/gcc
#   guarded  the tests of the examples and of the exchange,
#            which are compiled again as guarded builds        build/gcc
#   clang    the other compiler; tests of what it makes
#            of the library and of its macros; in the
#            long run the modules and stories, too             build/clang
#   asan     clang, AddressSanitizer and UBSan                 build/asan
#   tsan     clang, ThreadSanitizer; tests that race           build/tsan
#   minimal  gcc without optimisation, as a subproject
#            with every optional feature off; the smoke        build/minimal
#   check    gcc; the tests of the modules, after a change
#            of a line                                         build/check
#
# Without a PART: all but `check`, whose tests the others run too. --rest follows `make test`: it runs the other parts,
# and counts the tests of both. --ci does the same with `tree`, `asan` and `tsan`, without the tests that tests/selection.toml
# lists under `not_in_ci`, and with one of the surroundings.
# The later builds are compiled with what the first one and the tests leave of the processor.
# ES_TEST_ROUNDS=N  runs 1/N of the repetitions that the cases name (100). 1 is the long run, which has the suite `long`,
#                   and also runs the checks whose inputs equal those of the last release (tests/selection.toml).
# build/cases.tsv   tells afterwards which semantic case was proved by which test in which build; a case that no
#                   test proved counts as a failure (tests/support/cases-missing).
# Ends with the line `N passed, N failed` (and `, N skipped`). Not 0 when something failed or nothing ran.
set -u
cd "$(dirname "$0")/.." || exit 1
rounds=${ES_TEST_ROUNDS:-100}
all=(gcc tree guarded clang asan tsan minimal)
builds=("$@") counted=("$@") is_ci=
case $* in
    '') builds=("${all[@]}") counted=("${all[@]}") ;;
    --rest) builds=("${all[@]:1}") counted=("${all[@]}") ;;
    --ci) builds=(tree asan tsan) counted=(gcc tree asan tsan) is_ci=1 ;;
esac
packages='test'
for name in "${builds[@]}"; do
    case $name in
        gcc | guarded | check | minimal) ;;
        tree | clang | asan | tsan) packages=test-all ;;
        *) echo "test: no such part: $name (${all[*]} check)" >&2; exit 2 ;;
    esac
done

[ "$rounds" != 1 ] || packages+=' test-long'
CC='' scripts/setup.sh $packages || { echo '0 passed, 1 failed'; exit 1; }
mkdir -p build
exec 9>build/.lock
if command -v flock >/dev/null && ! flock -n 9; then
    echo 'test: another test run is busy in this folder; waiting for it'
    flock 9
fi

# Where pyenv is installed, `python3` is a shell script that looks for the right one in half a second, each time.
mkdir -p build/bin
ln -sfn "$(python3 -c 'import os, sys; print(os.path.realpath(sys.executable))')" build/bin/python3
PATH=$PWD/build/bin:/usr/lib/llvm-22/bin:/usr/lib/llvm-19/bin:$PATH # there Debian's clang-22 and clang-19 are named clang

# Some tests copy the source tree, and fail if a file disappears meanwhile. Python writes its cache through temporary files.
export PYTHONDONTWRITEBYTECODE=1

read -ra module_suites <<<"$(sed -n "/^module_names *=/{s/.*\[//; s/[]',]//g; p}" src/meson.build) tls http sql cli story"

cores=$(nproc)

# ThreadSanitizer wants a plain address space; where this is refused, it is tried without.
plain_addresses=()
if setarch -R true 2>/dev/null; then
    plain_addresses=(setarch -R)
fi

# Where libraries live on a Debian system. Meson asks dpkg-architecture, which a small system does not have, and
# would then choose lib64, where neither the loader nor CMake looks.
library_folder=()
if [ -f /etc/debian_version ] && [ -n "$(gcc -print-multiarch)" ]; then
    library_folder=(-Dlibdir="lib/$(gcc -print-multiarch)")
fi

# Of the debug information, reports need the lines alone.
lines='-g1 -gno-column-info'
gcc_options=("${library_folder[@]}" -Dtests=enabled "-Dc_args=$lines -fno-var-tracking") # of the parts in build/gcc

# lld links a test in a fifth less time if it starts no threads, merges no strings and computes no build ID.
lld_args=
if command -v ld.lld >/dev/null; then
    lld_args='-fuse-ld=lld -Wl,--threads=1,-O0,--build-id=none' # Meson's checks link without CC_LD
fi

configure() { # FOLDER OPTION...
    local build=$1
    shift
    if [ -f "build/$build/build.ninja" ]; then
        meson configure "build/$build" "$@" && return 0
        rm -rf "build/$build"
    fi
    # A folder that an interrupted run left half configured is in the way.
    [ -f "build/$build/build.ninja" ] || rm -rf "build/$build"
    # When Meson probes lld, a temporary file appears in the working directory. Tests may be copying the source tree.
    env -C build meson setup "$build" "$PWD/$source_folder" "$@"
}

# A program of its own that has these sources as a subproject, in build/program.
write_program() {
    mkdir -p build/program/subprojects
    ln -sfn ../../.. build/program/subprojects/engset
    ln -sf ../../tests/{subproject/meson.build,smoke/smoke.c,source/consumer.c} build/program/
}

# Its name and folder depend on clang's version. `clang -print-runtime-dir` of Debian 13 names a folder that is not there.
asan_library() {
    clang -### -fsanitize=address -shared-libasan -xc /dev/null 2>&1 | grep -o '/[^"]*/libclang_rt\.asan[^"/]*\.so'
}

# How a BUILD is made and tested: sets the variables below.
describe() { # BUILD
    build=$1 compiler=$(CC='' scripts/setup.sh --compiler) source_folder=. options=(-Drounds="$rounds" -Daged=true -Dhouse=disabled) select=() wrap=()
    folder=$1 test_wrapper=
    targets=() # besides those that choose-tests finds
    case $build in
        gcc | tree)
            folder=gcc
            options+=("${gcc_options[@]}" -Dguard_examples=false)
            select=(--share users)
            if [ "$build" = tree ]; then
                select=(--share rest) options=("${options[@]/-Dhouse=disabled/-Dhouse=enabled}")
            fi ;;
        guarded)
            # The library is not compiled again.
            folder=gcc options=(-Drounds="$rounds" -Daged=true -Dhouse=auto "${gcc_options[@]}" -Dguard_examples=true)
            targets=(commands) select=(--only-needed --suite examples --suite exchange)
            printf -v test_wrapper '%q ' "$PWD/tests/support/guard/no-reports" "$PWD/build/gcc/tests/support/guard/recorder.so" ;;
        clang)
            compiler=clang
            options+=(-Dtests=enabled -Dexamples=disabled "-Dc_args=$lines")
            [ "$rounds" = 1 ] || targets=(compiler_tests) select=(--only-needed --suite compiler --suite source) ;;
        asan)
            # clang compiles this in a third of gcc's time. More optimization takes longer, and the tests run no faster.
            compiler=clang
            options+=(-Dtests=enabled -Dexamples=disabled '-Db_sanitize=address,undefined' -Db_lundef=false -Doptimization=1
                # NULL + 0 is left to pass.
                "-Dc_args=$lines -fno-sanitize-recover=undefined -fsanitize-recover=pointer-overflow"
                # Hundreds of programs link faster without a copy of the sanitizer in each.
                "-Dc_link_args=-shared-libasan -Wl,-rpath,$(dirname "$(asan_library)") $lld_args")
            [ "$rounds" = 1 ] || select=(--short-asan) ;;
        tsan)
            compiler=clang
            options+=(-Dtests=enabled -Dexamples=disabled -Db_sanitize=thread -Db_lundef=false -Doptimization=1 "-Dc_args=$lines"
                "-Dc_link_args=$lld_args")
            select=(--only-needed --suite threads) targets=(thread_tests) wrap=("${plain_addresses[@]}") ;;
        minimal)
            write_program
            source_folder=build/program options=(--wrap-mode=forcefallback -Dauto_features=disabled -Dc_args=-g0) ;;
        check)
            options+=(-Dtests=enabled -Dexamples=disabled -Doptimization=1 -Dc_args=-fno-var-tracking)
            targets=(src/libengset.a)
            select=(--only-needed --no-suite all --no-suite seeds --no-suite erlang)
            for suite in "${module_suites[@]}"; do select+=(--suite "$suite"); done ;;
    esac
    [ "$build" = tree ] && [ "$rounds" = 1 ] || select+=(--no-suite long)
    [ "$rounds" != 1 ] || select+=(--unchanged-too)
    [ -z "$is_ci" ] || select+=(--ci "$build")
    # Many long tests mostly wait: for time, an Erlang node, telephones. In `make test` only other tests can fill the cores
    # meanwhile; later the compiler does.
    at_once=$((cores * 3 / 2 + 1))
    [ "$build" != gcc ] || at_once=$((at_once + 3))
    tests_a_core=$((at_once / cores)) # a test's time limit is for a core of its own
    label=${compiler%-*}-$($compiler -dumpversion | cut -d. -f1)
    case $build in
        asan) label+=' asan+ubsan' ;;
        tsan) label+=' tsan' ;;
        guarded | minimal) label+=" $build" ;;
        clang) [ "$rounds" = 1 ] || label+=' compiler' ;;
    esac
}

# Compiles a BUILD; build/log/BUILD.broken says what failed.
make_build() { # BUILD
    describe "$1"
    [ "$build" != tree ] || rm -f "build/$folder/meson-logs/"*-surroundings.json
    printf '%s\n' "$label" >"build/log/$build.label"
    if [ $compiler = clang ] && [ -n "$lld_args" ]; then
        export CC_LD=lld
    else
        unset CC_LD
    fi
    # Large pages for malloc(): clang takes a seventh less time, a linker an eighth. gcc has most of its memory from elsewhere.
    export GLIBC_TUNABLES=glibc.malloc.hugetlb=1
    export CC=$compiler
    if ! { configure "$folder" "${options[@]}" && ninja -C "build/$folder" build.ninja; } >"build/log/$build.txt" 2>&1; then
        echo 'meson setup' >"build/log/$build.broken"
        return
    fi
    if ! tests/support/choose-tests "build/$folder" "build/log/$build" --time-factor "$tests_a_core" "${select[@]}" >>"build/log/$build.txt" 2>&1; then
        echo tests/support/choose-tests >"build/log/$build.broken"
        return
    fi
    mapfile -t -O "${#targets[@]}" targets <"build/log/$build.targets"
    if ! ninja -C "build/$folder" "${targets[@]}" >>"build/log/$build.txt" 2>&1; then
        echo "ninja -C build/$folder" >"build/log/$build.broken"
    fi
}

# Runs the tests that build/log/NAME.tests lists, and leaves their results in build/log/NAME.json.
run_tests() { # NAME AT_ONCE
    local names
    mapfile -t names <"build/log/$1.tests"
    [ "${#names[@]}" -gt 0 ] || return
    # run-test enforces the time limits. Meson's own leave it the time to print the stacks.
    PYTHONUNBUFFERED=1 ES_CASES_DIR="$PWD/build/log/$build.cases" MESON_TESTTHREADS=$2 "${wrap[@]}" \
        meson test -C "build/$folder" --no-rebuild --logbase "$1" --timeout-multiplier $((tests_a_core + 30)) \
        --wrapper "$run_test $test_wrapper" "${names[@]}" 2>&1 </dev/null |
        tee -a "build/log/$build.txt" | sed -un "s|^ *\([0-9]*/[0-9]* .*\)|$build \1|p"
    mv "build/$folder/meson-logs/$1-run-test.json" "build/log/$1.json"
}

# Signals the builds in the background, unless they have finished.
signal_compiler() { # SIGNAL
    [ ! -p build/.made ] || kill "-$1" -- "-$compiling" 2>/dev/null
}

# Repeats each test that has failed only by a measurement. Nothing else of this run uses the processor meanwhile.
repeat_missed() {
    tests/support/test-results --missed "$build" >"build/log/$build.repeated.tests"
    [ -s "build/log/$build.repeated.tests" ] || return
    printf '== %s: the missed measurements again, alone\n' "$build"
    signal_compiler STOP
    run_tests "$build.repeated" 1
    signal_compiler CONT
}

test_build() { # BUILD
    describe "$1"
    [ ! -f "build/log/$build.broken" ] || return
    printf '== %s: test\n' "$build"
    mkdir -p "build/log/$build.cases"
    printf -v run_test '%q %q' "$PWD/tests/support/run-test" "$PWD/build/log/$build.limits"
    run_tests "$build" "$at_once"
    repeat_missed
    # So that `meson test -C build/gcc` repeats a test of `gcc` or `tree` as it ran.
    [ "$build" != guarded ] || meson configure "build/$folder" -Dguard_examples=false >/dev/null
    [ "$build" = tree ] || return
    printf '== %s: the tests of processes, files and sockets again, as users run programs\n' "$build"
    ES_TEST_WRAPPER=$run_test tests/surroundings/run --few ${is_ci:+--in user} "build/$folder" >>"build/log/$build.txt" 2>&1
    [ $? -le 1 ] || echo "tests/surroundings/run --few build/$folder" >"build/log/$build.broken"
}

# Runs make_build or test_build in a shell of its own, and records its elapsed, user and system seconds.
timed() ( # make|test BUILD
    TIMEFORMAT='%R %U %S'
    { time "$1_build" "$2" 2>&3 3>&-; } 3>&2 2>"build/log/$2.$1-time"
)

# `gcc`, `tree` and `guarded` share a folder, so each is compiled when its turn has come.
is_compiled_ahead() { # BUILD
    [ "$1" != "${builds[0]}" ] && [ "$1" != gcc ] && [ "$1" != tree ] && [ "$1" != guarded ]
}

mkdir -p build/log
for name in "${builds[@]}"; do rm -rf "build/log/$name".*; done

# The other builds are compiled in the background, one after the other. Each writes a line to the pipe when it is made.
rm -f build/.made
mkfifo build/.made
set -m # a process group of its own, so that it can be ended as a whole
(
    renice -n 19 "$BASHPID" >/dev/null
    for name in "${builds[@]}"; do
        is_compiled_ahead "$name" || continue
        timed make "$name"
        echo "$name"
    done
    rm build/.made
) >build/.made &
set +m
compiling=$!
trap 'signal_compiler TERM; signal_compiler CONT' EXIT
trap 'exit 130' INT TERM
exec 8<build/.made
for ((i = 0; i < ${#builds[@]}; i++)); do
    printf '== %s: build\n' "${builds[i]}"
    if ! is_compiled_ahead "${builds[i]}"; then
        timed make "${builds[i]}"
    elif ! read -r -u 8; then
        echo "scripts/test.sh ${builds[i]}" >"build/log/${builds[i]}.broken"
    fi
    timed test "${builds[i]}"
done
wait "$compiling"
tests/support/test-results "${counted[@]}"
