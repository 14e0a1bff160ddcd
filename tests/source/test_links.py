"""test_links.py - no page of the documentation points to a file of this tree, or to a heading, that is not there."""
import functools
import re

import source_tree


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


if __name__ == '__main__':
    root, _ = source_tree.arguments()
    pages = [f for f in root.glob('*.md')] + source_tree.sources(root, 'docs', 'apps', 'bench', 'examples', endings=('.md',))
    faults = []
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
