"""test_third_party.py - each file of another project is unchanged, has its licence, and is declared."""
import hashlib

import source_tree

if __name__ == '__main__':
    root, _ = source_tree.arguments()
    top = root / 'third_party'
    files = sorted(top.glob('*/*'))
    found = {f'{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.relative_to(top)}' for file in files}
    faults = [f'the files and SHA256SUMS differ in: {line}' for line in found ^ set((top / 'SHA256SUMS').read_text().splitlines())]
    for folder in {file.parent for file in files}:
        if not (folder / 'LICENSE').exists():
            faults.append(f'{folder} has no LICENSE')
        faults += [f'{page} does not name {folder.name}' for page in ('THIRD_PARTY.md', 'debian/copyright')
                   if f'third_party/{folder.name}/' not in (root / page).read_text()]
    source_tree.verdict(faults, len(files))
