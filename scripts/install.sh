#!/bin/sh
# scripts/install.sh - builds for release and installs below PREFIX (/usr/local), or DESTDIR/PREFIX for packagers.
#
# Where the user may not write, sudo copies the files. All of build/ belongs to the owner of the sources afterwards.
set -eu
if [ $# -gt 0 ]; then
    echo "install.sh: takes no arguments; say where by PREFIX=/some/where and DESTDIR=" >&2
    exit 2
fi
cd "$(dirname "$0")/.."

absolute() {
    case $1 in
        '' | /*) echo "$1" ;;
        '~' | '~'/*) echo "$HOME${1#?}" ;; # not every shell expands it in `make install PREFIX=~/.local`
        *) echo "$PWD/$1" ;;
    esac
}

may_write() { # FOLDER, which need not exist yet
    folder=$1
    while [ ! -e "$folder" ]; do folder=$(dirname "$folder"); done
    [ -w "$folder" ]
}

refuse() {
    echo "install: $1 Install below your home instead:" >&2
    # shellcheck disable=SC2016 # this is what the reader types
    echo '    make install PREFIX=$HOME/.local' >&2
    exit 1
}

prefix=$(absolute "${PREFIX:-/usr/local}")
destdir=$(absolute "${DESTDIR:-}")
unset DESTDIR
sudo=
for folder in '' /bin /include /include/engset /lib /lib64 "/lib/$(cc -print-multiarch 2>/dev/null)" /share; do
    may_write "$destdir$prefix$folder" || sudo=sudo
done
if [ -n "$sudo" ] && ! command -v sudo >/dev/null; then
    refuse "you may not write to $destdir$prefix, and there is no sudo."
fi
if ! may_write build || ! may_write build/install; then
    echo "install: build/ belongs to another user. Remove it by \`sudo make clean\`, and try again." >&2
    exit 1
fi
case $prefix in
    *[[:space:]\'\"]*)
        echo "install: warning: a shell cannot use what pkg-config prints for $prefix; CMake and Meson can." >&2 ;;
esac
scripts/setup.sh build
CC=$(scripts/setup.sh --compiler)
export CC
mkdir -p build
if [ "$(id -u)" = 0 ]; then
    trap 'chown -h --reference=. build; chown -hR --reference=. build/install*' EXIT # after `sudo make install`
    trap 'exit 1' HUP INT TERM
fi

# Where libraries live on a Debian system. Meson asks dpkg-architecture, which a small system does not have, and
# would then choose lib64, where neither the loader nor CMake looks.
set -- --prefix "$prefix"
if [ -f /etc/debian_version ] && [ -n "$(cc -print-multiarch 2>/dev/null)" ]; then
    set -- "$@" --libdir "lib/$(cc -print-multiarch)"
fi
# Meson reads these only when it sets a folder up.
surroundings="$PWD|$CC|${CPPFLAGS:-}|${CFLAGS:-}|${LDFLAGS:-}"
if [ -f build/install/build.ninja ] && [ "$(cat build/install.set-up 2>/dev/null)" = "$surroundings" ]; then
    set -- configure build/install "$@"
else
    rm -rf build/install
    set -- setup build/install "$@" --buildtype release -Dtests=disabled -Dhouse=disabled -Dexamples=disabled
fi
if ! meson "$@" >build/install.log 2>&1; then
    cat build/install.log >&2
    exit 1
fi
printf '%s\n' "$surroundings" >build/install.set-up
ninja -C build/install

set -- meson install -C build/install --no-rebuild --quiet ${destdir:+--destdir "$destdir"}
if [ -z "$sudo" ]; then
    "$@"
else
    echo "install: copying the files to $destdir$prefix with sudo"
    touch build/install/meson-logs/install-log.txt # root writes it, and it stays the user's
    sudo "$@" || refuse "sudo could not copy the files to $destdir$prefix."
fi
[ -z "$destdir" ] || exit 0
if [ -x /sbin/ldconfig ] && { [ -n "$sudo" ] || [ "$(id -u)" = 0 ]; }; then
    $sudo /sbin/ldconfig
fi

echo
echo "Engset is installed below $prefix. Next:"
pc=$(sed -n 's|/engset\.pc$||p' build/install/meson-logs/install-log.txt)
if [ "$(pkg-config --variable=pcfiledir engset 2>/dev/null)" != "$pc" ]; then
    echo "    export PKG_CONFIG_PATH=\"$pc\""
fi
if ! /sbin/ldconfig -p 2>/dev/null | grep -qF "=> ${pc%/*}/libengset.so"; then
    echo "    export LD_LIBRARY_PATH=\"${pc%/*}\""
fi
case :$PATH: in
    *:"$prefix/bin":*) ;;
    *) echo "    export PATH=\"$prefix/bin:\$PATH\"" ;;
esac
# shellcheck disable=SC2016 # this is what the reader types
echo '    cc -g hello.c $(pkg-config --cflags --libs engset) -o hello'
