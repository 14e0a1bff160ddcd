"""test_links.py - no page of the documentation points to a file of this tree, or to a heading, that is not there.

Likewise no source file, header, script or man page names a page of the manual that is not there. The manual stays within its size.
"""
import functools
import re

import source_tree

PAGES_MAX, WORDS_MAX = 60, 80_000  # without the generated reference
SOURCES = ('.ci', 'apps', 'bench', 'clients', 'cmake', 'debian', 'examples', 'include', 'man', 'models', 'scripts', 'src', 'tests')
MANUAL_PAGE = re.compile(rb'(?<![\w:])docs/[\w/-]+\.md\b')  # COMMIT:PATH names a file in git's history


def prose_of(page):
    return re.sub(r'^```.*?^```', '', page.read_text(), flags=re.S | re.M)


@functools.cache
def anchors_of(page):
    """As on GitHub, the second heading with the same words gets the suffix -1."""
    anchors = set()
    for heading in re.findall(r'^#+ (.*)$', prose_of(page), re.M):
        anchor = re.sub(r'[^\w\- ]', '', heading.lower()).replace(' ', '-')
        anchors.add(f'{anchor}-1' if anchor in anchors else anchor)
    return anchors


def faults_of_size(root):
    """Words are counted as by `wc -w`, with the code."""
    written = [page for page in source_tree.sources(root, 'docs', endings=('.md',)) if page.parent != root / 'docs/reference']
    words = sum(len(page.read_text().split()) for page in written)
    print(f'the manual has {len(written)} written pages and {words:,} words')
    if len(written) > PAGES_MAX or words > WORDS_MAX:
        return [f'the manual may have {PAGES_MAX} pages and {WORDS_MAX:,} words: remove repetition, or move internals beside their code']
    return []


def faults_of_named_pages(root):
    files = [*root.iterdir(), *(file for directory in SOURCES for file in (root / directory).rglob('*'))]
    faults = []
    for file in sorted(files):
        content = file.read_bytes() if file.is_file() else b''
        if b'\0' in content:  # a build may have left it
            continue
        names = {name.decode() for name in MANUAL_PAGE.findall(content)}
        faults += [f'{file.relative_to(root)}: {name} is not there' for name in sorted(names) if not (root / name).exists()]
    return faults


if __name__ == '__main__':
    root, _ = source_tree.arguments()
    pages = [f for f in root.glob('*.md')] + source_tree.sources(root, 'docs', 'apps', 'bench', 'examples', 'src', 'tests', endings=('.md',))
    faults = faults_of_size(root) + faults_of_named_pages(root)
    for page in pages:
        for target in re.findall(r'\]\(([^)\s]+)\)', prose_of(page)):
            path, _, anchor = target.partition('#')
            if '://' in path or path.startswith('mailto:'):
                continue
            file = page.parent / path if path else page
            if not file.exists():
                faults.append(f'{page.relative_to(root)}: {target} is not there')
            elif anchor and file.suffix == '.md' and anchor not in anchors_of(file.resolve()):
                faults.append(f'{page.relative_to(root)}: {target} names no heading')
    source_tree.verdict(faults, len(pages))
