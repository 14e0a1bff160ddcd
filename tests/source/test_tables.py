"""test_tables.py - each report code and each environment variable of the library has a row in its reference page, and no row is left over.

Likewise each folder of tests/ has a row in its README, and each guarantee that a test names has one in tests/guarantees.md.
"""
import pathlib
import re

import source_tree

PAGES = {
    'debug.md': r'"(E\d{4})"',
    'environment.md': r'(?:(?:getenv|setenv|set_text|number_from|from_environment|unsetenv)\w*\(|option_rule \w+ = \{"\w+",)\s*"((?:ES_|NO_|ERL_|ENGSET_|NOTIFY_)[A-Z_]+)"',
}
GUARANTEE = r'\b(?!UTF|CRC|OTP)[A-Z]{3}-\d\d\b'
ROW = r'^\| `?([A-Z][A-Z0-9_]+)`? \|'


def found_in(files: list[pathlib.Path], pattern: str) -> set[str]:
    return {name for file in files for name in re.findall(pattern, source_tree.without_comments(file.read_text()))}


def faults_of_test_folders(root: pathlib.Path) -> list[str]:
    page = 'tests/README.md'
    section = (root / page).read_text().split('## The test directories')[1].split('\n## ')[0]
    first_cells = ' '.join(re.findall(r'^\|([^|]*)\|', section, re.M))
    listed = set(re.findall(r'`(?:tests/)?([\w/-]+)`', first_cells))
    folders = {path.name for path in (root / 'tests').glob('[a-z]*') if path.is_dir()}
    faults = [f'{page}: tests/{name} has no row' for name in sorted(folders - listed)]
    faults += [f'{page}: there is no folder {name}' for name in sorted(listed - folders) if not (root / name).is_dir()]
    return faults


def faults_of_guarantees(root: pathlib.Path) -> list[str]:
    page = 'tests/guarantees.md'
    listed = re.findall(r'^- ([A-Z]{3}-\d\d): .+', (root / page).read_text(), re.M)
    files = source_tree.sources(root, 'tests', endings=('.c', '.h', '.erl', '.eterm', '.py'))
    named = {name for file in files for name in re.findall(GUARANTEE, file.read_text(errors='replace'))}
    faults = [f'{page}: {name} has no row' for name in sorted(named - set(listed))]
    faults += [f'{page}: no test names {name}' for name in listed if name not in named]
    faults += [f'{page}: {name} has several rows' for name in sorted(named) if listed.count(name) > 1]
    return faults


def main() -> None:
    root, _ = source_tree.arguments()
    files = source_tree.sources(root, 'src')
    faults = faults_of_test_folders(root) + faults_of_guarantees(root)
    rows = 0
    for page, pattern in PAGES.items():
        told = set(re.findall(ROW, (root / 'docs/operations' / page).read_text(), re.M))
        used = found_in(files, pattern)
        rows += len(told)
        faults += [f'docs/operations/{page}: {name} has no row' for name in sorted(used - told)]
        faults += [f'docs/operations/{page}: nothing in src/ uses {name}' for name in sorted(told - used)]
    source_tree.verdict(faults, rows)


if __name__ == '__main__':
    main()
