"""test_comment_width.py - the comments of the public headers fit the column limit of .clang-format, which does not wrap comments."""
import re

import source_tree


def long_comments(text, limit):
    """The numbers of the lines in which a comment passes the limit."""
    code = source_tree.without_comments(text).split('\n')
    return [number for number, line in enumerate(text.split('\n'), 1) if line[limit:] != code[number - 1][limit:]]


if __name__ == '__main__':
    root, _ = source_tree.arguments()
    limit = int(re.search(r'^ColumnLimit: (\d+)$', (root / '.clang-format').read_text(), re.M)[1])
    headers = source_tree.sources(root, 'include', endings=('.h',))
    faults = [f'{header.relative_to(root)}:{number}: wrap this comment at column {limit}'
              for header in headers for number in long_comments(header.read_text('utf-8'), limit)]
    if long_comments('/* ……… */\n/* first\n * too long */\nint a; // b\nint only_code;', 9) != [3, 4]:
        faults.append('the check misses a long comment, or reports another line')
    source_tree.verdict(faults, len(headers))
