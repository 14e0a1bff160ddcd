"""compilers_page.py - reads the table of docs/start/install.md: what a compiler says of a kind of mistake."""
from __future__ import annotations

from dataclasses import dataclass
import pathlib
import re

import compilers

PAGE = 'docs/start/install.md'
LTO = '-O2 -flto'
# The flags for which the page makes a statement.
FLAGS = {'gcc': ('-O0', '-O2', f'-O2 {compilers.FORTIFIED}', LTO, f'{LTO} -ffat-lto-objects'),
         'clang': ('-O0', '-O2', f'-O2 {compilers.FORTIFIED}', LTO)}


@dataclass
class Row:
    mistake: str
    plain: dict[tuple[str, int], str]  # by family and version
    fortified: str
    lto: str
    at_run_time: str

    def verdict_of_version(self, family: str, version: int, flags: str) -> str:
        cell = self.fortified if compilers.FORTIFIED in flags else self.lto if (family, flags) == ('gcc', LTO) else 'same'
        only, _, cell = cell.rpartition(': ')
        if cell == 'same' or only not in ('', f'{family} {version}'):
            cell = self.plain[family, version]
        if cell.endswith(' at `-O2`'):
            cell = cell.split()[0] if '-O2' in flags else 'no'
        assert cell in ('error', 'warning', 'no'), f'{PAGE}: "{cell}" in the row "{self.mistake}"'
        return cell

    def verdict(self, compiler: compilers.Compiler, flags: str) -> str | None:
        """error, warning or no. A version without a column has that of the columns beside it; None if they differ."""
        versions = sorted(version for family, version in self.plain if family == compiler.family)
        beside = [v for v in versions if v <= compiler.version][-1:] + [v for v in versions if v >= compiler.version][:1]
        verdicts = {self.verdict_of_version(compiler.family, version, flags) for version in beside}
        return verdicts.pop() if len(verdicts) == 1 else None

    def is_always_refused(self) -> bool:
        return all(self.verdict_of_version(family, version, flags) == 'error' for family, version in self.plain for flags in FLAGS[family])


def rows(root: pathlib.Path) -> list[Row]:
    section = (root / PAGE).read_text().split('\n## What the compilers reject\n')[1].partition('\n## ')[0]
    lines = [[cell.strip() for cell in line.split('|')[1:-1]] for line in section.splitlines() if line.startswith('| ')]
    columns = [[(head.split()[0], int(version)) for version in re.findall(r'\d+', head)] for head in lines[0][1:-3]]
    return [Row(line[0], {key: cell for keys, cell in zip(columns, line[1:-3], strict=True) for key in keys}, line[-3], line[-2], line[-1])
            for line in lines[1:]]
