#!/bin/bash
# scripts/demo.sh [OPTION]... - a telephone exchange under load, whose processes are killed one a second, supervisors included.
#
# Installs what is missing, and runs apps/exchange/soak/demo.py, whose options it takes (--help).
set -u
cd "$(dirname "$0")/.." || exit 1

scripts/setup.sh demo || exit 1
CC=$(scripts/setup.sh --compiler)
export CC
exec apps/exchange/soak/demo.py "$@"
