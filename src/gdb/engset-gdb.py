"""engset-gdb.py - loads Engset's commands and printers into gdb: `source engset-gdb.py`, then `help engset`."""
import importlib
import os
import sys


def load_engset() -> None:
    # gdb runs this file by a symbolic link. Compiled files would stay when the package is removed.
    before = sys.path, sys.dont_write_bytecode
    sys.path, sys.dont_write_bytecode = [os.path.dirname(os.path.realpath(__file__)), *sys.path], True
    try:
        importlib.import_module('engset_gdb.commands')
    finally:
        sys.path, sys.dont_write_bytecode = before


load_engset()
