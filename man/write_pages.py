"""write_pages.py VERSION engset.1 ENGSET | VERSION man3 DEPFILE - writes man pages.

engset(1) has the help of each subcommand. Section 3 has a page for each public header, and one for each comment in it; the other
names of that comment lead there. scripts/reference reads the headers.
"""
import os
import pathlib
import re
import runpy
import shutil
import subprocess
import sys
import textwrap

ROOT = pathlib.Path(__file__).resolve().parent.parent
ESCAPES = {'\\': r'\e', '-': r'\-', "'": r'\(aq', '`': r'\(ga', '^': r'\(ha', '~': r'\(ti'}


def escaped(text: str) -> str:
    text = ''.join(ESCAPES.get(c, c if c.isascii() else f'\\[u{ord(c):04X}]') for c in text)
    return re.sub(r'^\.', r'\\&.', text, flags=re.M)


def literal(text: str) -> str:
    return f'.PP\n.EX\n{escaped(text.rstrip())}\n.EE\n'


def prose(text: str) -> str:
    """Lines that are indented stay as they are."""
    parts = []
    for block, words in re.findall(r'((?:^  .*\n+)+)|((?:^(?!  ).+\n)+)', text + '\n', re.M):
        if block:
            parts.append(f'.RS 2\n{literal(textwrap.dedent(block))}.RE\n')
        else:
            parts.append('.PP\n' + re.sub(r'\\\(ga(.*?)\\\(ga', r'\\fI\1\\fP', escaped(words), flags=re.S))
    return ''.join(parts)


def page(names: list[str], section: int, summary: str, body: str, related: list[str]) -> str:
    return (f'.TH {names[0]} {section} "" "Engset {sys.argv[1]}"\n.nh\n.ad l\n.SH NAME\n{", ".join(names)} \\- {escaped(summary)}\n'
            f'{body}.SH SEE ALSO\n{", ".join(related)}\n')


def summary_of(comment: str) -> str:
    sentence = re.split(r'[.:;](?:\s|$)', ' '.join(comment.replace('`', '').split()))[0]
    return textwrap.shorten(re.sub(r'^[A-Z](?![A-Z_])', lambda first: first[0].lower(), sentence), 120, placeholder=' ...')


# ---- section 1 ----

def help_of(*command: str) -> str:
    # An installed libengset.so must not replace that of the build.
    folder = pathlib.Path(command[0]).resolve().parents[1]
    path = ':'.join(filter(None, (str(folder), str(folder / 'tls'), os.environ.get('LD_LIBRARY_PATH'))))
    return subprocess.run([*command, '--help', *(['--all'] if command[1:] else [])], stdout=subprocess.PIPE, text=True, check=True, env={**os.environ, 'LD_LIBRARY_PATH': path}).stdout


def tagged(rows: list[tuple[str, str]]) -> str:
    return ''.join(f'.TP\n\\fB{escaped(tag)}\\fP\n{escaped(" ".join(text.split()))}\n' for tag, text in rows)


def subcommand_section(name: str, said: str) -> str:
    usage, *paragraphs = said.rstrip().split('\n\n')
    example, _, usage = usage.partition('Usage:')
    parts = [f'.SS engset {name}\n', literal(textwrap.dedent(' ' * 6 + usage))]
    if example:
        parts.append(literal(example.strip()))
    for paragraph in paragraphs:
        options = re.findall(r'^  (-\S+(?: \S+)?)\s +(.*(?:\n   .*)*)', paragraph, re.M)
        parts.append(tagged(options) if options else prose(paragraph))
    return ''.join(parts)


def command_page(engset: str) -> str:
    said = help_of(engset)
    rows = re.findall(r'^  (\w+) +(.*)', said, re.M)
    body = ('.SH SYNOPSIS\n\\fBengset\\fP \\fISUBCOMMAND\\fP [\\fIARGUMENT\\fP]...\n.SH DESCRIPTION\n' + tagged(rows) + '.SH SUBCOMMANDS\n' +
            ''.join(subcommand_section(name, help_of(engset, name)) for name, _ in rows) +
            '.SH EXIT STATUS\n' + escaped(said.partition('Exit status: ')[2]))
    return page(['engset'], 1, 'run, inspect and upgrade nodes, compile contracts, and test programs in simulation', body, ['engset(7)'])


# ---- section 3 ----

def library_pages(headers: list[pathlib.Path]) -> dict[str, str]:
    reference = runpy.run_path(str(ROOT / 'scripts/reference'))
    public = {name for header in headers for item in reference['read'](header)[1] if item[0] == 'entry' for name in item[2]}
    pages: dict[str, str] = {}
    for header in headers:
        about, items = reference['read'](header)[:2]
        overview = f'engset-{header.stem}'
        synopsis = '.SH SYNOPSIS\n' + literal(f'#include <engset/{header.name}>')
        body = f'{synopsis}.SH DESCRIPTION\n{prose(about[:1].upper() + about[1:])}'
        for kind, text, *entry in items:
            if kind != 'entry':
                body += f'.SS {escaped(text if text.startswith("es_") else text[:1].upper() + text[1:])}\n' if kind == 'title' else prose(text)
                continue
            names = [name for name in entry[0] if name not in pages and name.startswith(('es_', 'ES_'))]
            if names:
                declarations = '\n'.join(entry[1])
                notation = [(word, reference['NOTATION'][word].replace('`', '')) for word in reference['notation_of'](declarations)]
                own = synopsis + literal(declarations) + tagged(notation) + f'.SH DESCRIPTION\n{prose(text)}'
                mentioned = dict.fromkeys(re.findall(r'\b(?:es|ES)_\w+(?=\()', text))
                related = [f'{name}(3)' for name in mentioned if name in public and name not in entry[0]]
                pages |= dict.fromkeys(names, f'.so man3/{names[0]}.3\n')
                pages[names[0]] = page(names, 3, summary_of(text), own, [*related, f'{overview}(3)', 'engset(7)'])
                body += tagged([(', '.join(f'{name}(3)' for name in names), summary_of(text))])
        pages[overview] = page([overview], 3, summary_of(about), body, ['engset(7)'])
    return pages


def main() -> None:
    out = pathlib.Path(sys.argv[2])
    if out.suffix == '.1':
        out.write_text(command_page(sys.argv[3]))
        return
    headers = sorted((ROOT / 'include/engset').glob('*.h'))
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir()
    for name, text in library_pages(headers).items():
        (out / f'{name}.3').write_text(text)
    inputs = [*headers, ROOT / 'scripts/reference', ROOT / 'scripts/macro_forms.py']
    pathlib.Path(sys.argv[3]).write_text(f'{out}: ' + ' '.join(os.path.relpath(file).replace(' ', '\\ ') for file in inputs) + '\n')


if __name__ == '__main__':
    main()
