#!/usr/bin/env python3
"""embed.py OUTPUT FILE... - writes the C source of the table in assets.h."""
import sys
from pathlib import Path

TYPES = {'.html': 'text/html', '.css': 'text/css', '.js': 'text/javascript', '.mjs': 'text/javascript', '.svg': 'image/svg+xml'}


def row(file: Path) -> str:
    content = file.read_bytes()
    data = ','.join(map(str, content))
    return f'{{"{file.name}", "{TYPES[file.suffix]}; charset=utf-8", {len(content)}, (const unsigned char[]){{{data}}}}},\n'


if __name__ == '__main__':
    output, *files = map(Path, sys.argv[1:])
    output.write_text('#include "cli/dashboard/assets.h"\nconst struct esi_asset esi_assets[] = {\n' + ''.join(map(row, files)) + '{0}};\n')
