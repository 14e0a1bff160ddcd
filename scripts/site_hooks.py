"""site_hooks.py - hooks of MkDocs 1.4 to 1.6 that make a site of pages which are written for a forge.

The site has README.md, docs/, and all that their links reach, each at its path in the repository. A source file becomes
a page, and a folder a list of its files. The navigation follows docs/README.md, whose headings are the chapters.
Each public name in code becomes a link to the reference. docs/search.js does the search, with an index that is written here.
A warning fails the build: a broken link or anchor, a picture from the network, or a page of docs/ that no index lists.
"""
import html
import json
import logging
import posixpath
import re
import shutil
import warnings
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from mkdocs.contrib import search
from mkdocs.structure.files import File, Files
from mkdocs.structure.nav import Navigation

INDEX = 'README.md'
PICTURES = ('.png', '.svg')
FENCE = re.compile(r'(^ *```.*?^ *```$)', re.S | re.M)
CODE = r'`[^`]+`'
REFERENCE = 'docs/reference'
LUNR = Path(search.__file__).parent / 'templates/search/lunr.js'  # MkDocs has it for its own themes
# What a page counts in the search; the first pattern that matches. Lists of pages and histories mention everything.
SEARCH_WEIGHTS = {
    r'CHANGELOG.*|docs/(reference/)?README.md': 0.4,
    r'(apps|bench|clients|models|src|tests)/.*|CONTRIBUTING.md': 0.7,
    r'docs/(start/functions|operations/environment).md': 1.4,  # these answer a question in one place
    r'docs/reference/.*|examples/.*': 0.9,
    r'docs/.*': 1.15,
    r'.*': 1,
}

log = logging.getLogger('mkdocs.site_hooks')


class Site:
    """The contents of the site. Each path is relative to the root of the repository."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.pages: dict[str, str] = {}  # path -> Markdown
        self.pictures: set[str] = set()
        self.folders: set[str] = set()
        self.listed: set[str] = set()  # the pages in the navigation
        self.pending: list[tuple[str, str]] = []  # a page, and text for it whose links are not followed yet
        self.names: dict[str, str] = {}  # a public name -> the URL of its entry in the reference

    def collect(self, paths: list[str]) -> None:
        for path in paths:
            self.add(path)
        while self.pending:
            page, text = self.pending.pop(0)
            self.pages[page] += self.convert(page, text)

    def collect_names(self) -> None:
        """Takes them from the links that scripts/reference has written."""
        for path, text in self.pages.items():
            if not path.startswith(REFERENCE):
                continue
            for name, page, anchor in re.findall(r'\[`?(\w+)(?:\(\))?`?\]\((engset[\w-]*(?=\.md#)|notation)\.md([^)]*)\)', text):
                self.names.setdefault(name, f'{REFERENCE}/{page}.html{anchor}')

    def add(self, path: str) -> str:
        """Returns the path that the file or folder has in the site."""
        file = self.root / path
        if file.is_dir():
            return self.add_folder(path)
        if file.suffix in PICTURES:
            self.pictures.add(path)
        elif file.suffix != '.md':
            return self.add_source(path)
        elif path not in self.pages:
            self.pages[path] = ''
            self.pending.append((path, file.read_text('utf-8')))
        return path

    def add_source(self, path: str) -> str:
        file = self.root / path
        language = 'c' if path.startswith('examples/') and file.suffix == '.c' else 'text'  # highlighting is slow
        text = file.read_text('utf-8', errors='replace')
        body = 'A binary file.' if '\0' in text else f'`````{language}\n{text.rstrip()}\n`````'
        self.pages[f'{path}.md'] = f'# {path}\n\n{body}\n'
        return f'{path}.md'

    def add_folder(self, path: str) -> str:
        page = f'{path}/{INDEX}'
        if path in self.folders:
            return page
        self.folders.add(path)
        if (self.root / page).exists():
            self.add(page)
        else:
            self.pages[page] = f'# {path}\n'
        names = sorted(file.name for file in (self.root / path).iterdir())
        items = [f'- [`{name}`]({name})' for name in names if name not in (INDEX, 'build') and name[0] not in '._']
        self.pending.append((page, '\n## Files\n\n' + '\n'.join(items)))
        return page

    def follow(self, page: str, link: str) -> str:
        """Adds the target of a link, and returns the link for the site."""
        url = urlsplit(link)
        if url.scheme or not url.path:
            return link
        path = resolve(page, url.path)
        if path.startswith(('..', '/')) or not (self.root / path).exists():
            log.warning(f'{page}: {link} is not in the repository')
            return link
        target = self.add(path)
        return url._replace(path=posixpath.relpath(target, posixpath.dirname(page) or '.')).geturl()

    def convert(self, page: str, text: str) -> str:
        """Follows the links of the text, and returns it in Python's Markdown."""
        def link(found: re.Match[str]) -> str:
            return f']({self.follow(page, found[1])})' if found[1] else found[0]

        parts = []
        for part in FENCE.split(text):
            if FENCE.match(part):
                part = re.sub(r'\A( *```\w+) .*', r'\1', part)  # only the language may follow a fence
            else:
                part = re.sub(rf'{CODE}|\]\(([^)\s]+)\)', link, part)
                part = convert_prose(part)
            parts.append(part)
        return ''.join(parts)

    def navigation(self, index: str) -> list[Any]:
        """The pages in and below its own folder that an index links to, in its order, and grouped by its headings."""
        entries: list[Any] = []
        for part in re.split(r'^(?=## )', self.pages[index], flags=re.M):
            group = []
            for link in re.findall(r'\]\((\w[\w./-]*\.md)\)', part):
                page = resolve(index, link)
                if page in self.pages and page not in self.listed:
                    self.listed.add(page)
                    group.append({title(self.pages[page]): page})
            if group and part.startswith('## '):
                entries.append({title(part): group})
            else:
                entries += group
        return entries

    def top_navigation(self) -> list[Any]:
        """An entry for each chapter of docs/README.md, and then one for each row of its table."""
        index = f'docs/{INDEX}'
        rows = {resolve(index, link): name for name, link in re.findall(r'^\| \[(.+?)\]\((.+?)\)', self.pages[index], re.M)}
        self.listed |= {index, *rows}
        entries: list[Any] = [{'Overview': INDEX}, {'Contents': index}, *self.navigation(index)]
        for page, name in rows.items():
            is_section = page in self.pages and Path(page).match(f'docs/*/{INDEX}')
            entries.append({name: [page, *self.navigation(page)] if is_section else page})
        return entries


site = Site(Path())  # each build replaces it
rendered: dict[str, Any] = {}  # URL -> the page of MkDocs


def resolve(page: str, link: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(page), unquote(link)))


def convert_prose(text: str) -> str:
    """Each line bridges one difference of Python's Markdown from a forge's."""
    text = re.sub(CODE, lambda code: code[0].replace(r'\|', '|'), text)  # code in a table needs no escape
    text = re.sub(rf'({CODE})|\\<', lambda found: found[1] or '&lt;', text)  # a backslash does not escape <
    text = re.sub(rf"({CODE})|'_'", lambda found: found[1] or r"'\_'", text)  # this atom would begin an emphasis
    text = re.sub(r'^#\{', r'\\#{', text, flags=re.M)  # a map would be a heading
    text = re.sub(r'^([^-\s].*\n)- ', r'\1\n- ', text, flags=re.M)  # a list needs a blank line before it
    return re.sub(r'^ {2,3}- ', '    - ', text, flags=re.M)  # an inner list needs four spaces


def title(text: str) -> str:
    return text.partition('\n')[0].lstrip('# ').replace('`', '')


def forge_anchor(heading: str, separator: str) -> str:
    return re.sub(r'[^\w\- ]', '', heading.lower()).replace(' ', separator)


def is_source(page: Any) -> bool:
    """The page shows a source file or a folder, and has no Markdown file."""
    return not (site.root / page.file.src_uri).exists()


def check_links() -> None:
    """MkDocs 1.4 checks no anchors."""
    anchors = {url: {'', *re.findall(r' id="([^"]+)"', page.content)} for url, page in rendered.items()}
    for url, page in rendered.items():
        for attribute, link in re.findall(r'<(?:a|img)\b[^>]* (href|src)="([^"]*)"', page.content):
            parts = urlsplit(link)
            target = resolve(url, parts.path) if parts.path else url
            if parts.scheme and attribute == 'href' or target in site.pictures:
                continue
            if unquote(parts.fragment) not in anchors.get(target, ()):
                log.warning(f'{page.file.src_uri}: {link} is not in the site')


def link_names(content: str, url: str) -> str:
    """Links the public names in code. Headings and links stay as they are."""
    def name(found: re.Match[str]) -> str:
        target = site.names.get(found[0])
        is_notation = not found[0].startswith(('es_', 'ES_'))
        if not target or is_notation and not url.startswith(f'{REFERENCE}/engset'):
            return found[0]
        return f'<a href="{posixpath.relpath(target, posixpath.dirname(url) or ".")}">{found[0]}</a>'

    def code(found: re.Match[str]) -> str:
        return re.sub(r'\b(?:es_|[A-Z]{2})\w+', name, found[0]) if found[0].startswith('<code') else found[0]

    return re.sub(r'<h\d.*?</h\d>|<a .*?</a>|<code>.*?</code>', code, content, flags=re.S)


def plain(content: str) -> str:
    content = re.sub(r'<a class="headerlink".*?</a>', '', content)
    return ' '.join(html.unescape(re.sub(r'<[^>]*>', '', content)).split())


def search_entries(url: str, page: Any) -> list[dict[str, Any]]:
    """One entry for each heading, as docs/search.js reads them. The first stands for the page."""
    weight = next(weight for pattern, weight in SEARCH_WEIGHTS.items() if re.fullmatch(pattern, page.file.src_uri))
    entries: list[dict[str, Any]] = []
    for anchor, heading, body in re.findall(r'<h\d id="([^"]*)">(.*?)</h\d>(.*?)(?=<h\d id=|\Z)', page.content, re.S):
        location = f'{url}#{anchor}' if entries else url
        terms = re.findall(r'<(?:em|strong|tr>\s*<td[^>]*)>(.*?)</(?:em|strong|td)>', body, re.S)
        names = [name for name, target in site.names.items() if target == location]
        entries.append({'location': location, 'title': plain(heading), 'text': plain(body), 'terms': plain(' . '.join(terms)),
                        'names': ' '.join(names), 'weight': weight})
    return entries


def replace_search(folder: Path) -> None:
    """Sources stay out of the search."""
    file = folder / 'search/search_index.json'
    index = json.loads(file.read_text('utf-8'))
    index['docs'] = [entry for url, page in rendered.items() if not is_source(page) for entry in search_entries(url, page)]
    file.write_text(json.dumps(index), 'utf-8')
    workers = list(folder.glob('assets/javascripts/workers/search*.js'))
    if not workers:
        log.warning('the theme has no worker for the search that docs/search.js could replace')
    for worker in workers:
        shutil.copyfile(site.root / 'docs/search.js', worker)
        shutil.copyfile(LUNR, worker.with_name('lunr.js'))


def on_config(config: Any) -> None:
    config.mdx_configs['toc']['slugify'] = forge_anchor
    # A template of Material 8 has such a sequence, and MkDocs would print a traceback for it.
    warnings.filterwarnings('ignore', 'invalid escape sequence', DeprecationWarning)
    # Sources are not in the navigation, and MkDocs would list them all.
    logging.getLogger('mkdocs.structure.nav').setLevel(logging.WARNING)


def on_files(files: Files, config: Any) -> Files:
    global site
    site = Site(Path(config.docs_dir).parent)
    rendered.clear()
    manual = [f'docs/{file.src_uri}' for file in files.documentation_pages()]
    site.collect([INDEX, *manual])
    site.collect_names()
    config.nav = site.top_navigation()
    for page in sorted(set(manual) - site.listed):
        log.warning(f'{page}: docs/{INDEX} does not list it')
    theme = [file for file in files if not Path(file.abs_src_path).is_relative_to(config.docs_dir)]
    paths = sorted([*site.pages, *site.pictures, *config.extra_css])
    return Files(theme + [File(path, str(site.root), config.site_dir, config.use_directory_urls) for path in paths])


def on_page_read_source(page: Any, config: Any) -> str:
    rendered[page.url] = page
    return site.pages[page.file.src_uri]


def on_page_content(content: str, page: Any, config: Any, files: Files) -> str:
    # The second of two equal headings gets the anchor NAME-1 on a forge, and NAME_1 here. Both work.
    content = re.sub(r'<h\d id="([^"]+)_1">', r'<a id="\1-1"></a>\g<0>', content)
    return link_names(content, page.url)


def on_page_context(context: Any, page: Any, config: Any, nav: Navigation) -> None:
    """The whole navigation is larger than most sources, so they get only the home page and the contents."""
    if is_source(page):
        context['nav'] = Navigation(nav.items[:2], nav.pages)


def on_post_build(config: Any) -> None:
    check_links()
    replace_search(Path(config.site_dir))
