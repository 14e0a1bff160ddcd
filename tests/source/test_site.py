"""test_site.py - the site of `make docs` in Chromium, and the faults that fail its build.

With SCREENSHOTS=FOLDER it keeps a picture of each step. With SITE=FOLDER the browser shows a site that is built already.
"""
import functools
import http.server
import itertools
import os
import pathlib
import re
import shutil
import sys
import tempfile
import threading
import unittest

import source_tree

ROOT = source_tree.arguments()[0].resolve()
sys.path += [str(ROOT / 'tests/dashboard'), str(ROOT / 'tests/support')]
from chromium import Chromium
import runner
from waiting import soon

PATIENCE_S = 120  # only ends a test that hangs
WIDTHS = (1280, 400)
FIRST_RESULTS = {
    'es_ask': 'docs/reference/engset-call.html',
    'timeout': 'docs/start/functions.html',
    'libpq': 'docs/threads/blocking.html',
    'ES_SCHEDULERS': 'docs/operations/environment.html',
    'ES_WITH': 'docs/reference/engset-spawn.html',  # its heading has no space for it
    'use after free': 'docs/crashes/guarded.html',
    'segfault': 'docs/crashes/containment.html',
    'backpressure': 'docs/processes/limits.html',
    'pubsub': 'docs/processes/shared-data.html',
    'persistence': 'docs/clusters/entities.html',
    'hot reload': 'docs/upgrades/upgrade.html',
    'config': 'docs/processes/applications.html',
    'unit test': 'docs/operations/test.html',
    'graceful shutdown': 'docs/operations/deploy.html',
    'let it crash': 'docs/processes/supervision.html',
    'CORS': 'docs/web/project.html',
    'rate limit': 'docs/web/project.html',
    'cron': 'docs/processes/state-machines.html',
    'rendezvous': 'docs/processes/channels.html',
    'linear types': 'docs/tutorial/6-typed.html',
    'defensive programming': 'docs/processes/supervision.html',  # the page says "program defensively"
    'Joe Armstrong': 'docs/processes/supervision.html',
    'finite state machine': 'docs/processes/state-machines.html',
    'weak coupling': 'docs/coming-from/models.html',
    'circuit breaker': 'docs/processes/supervision.html',
    'one_for_all': 'docs/processes/supervision.html',  # the page says ES_ONE_FOR_ALL
}


def build(root, site):
    return source_tree.run('mkdocs', 'build', '--config-file', root / 'mkdocs.yml', '--site-dir', site)


class Handler(http.server.SimpleHTTPRequestHandler):
    def end_headers(self):
        # A request to another host violates this policy, and Chromium.evaluate() then fails.
        self.send_header('Content-Security-Policy', "default-src 'self' 'unsafe-inline' data:")
        super().end_headers()

    def log_message(self, *_):
        pass


class Browser(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        site = os.environ.get('SITE')
        if not site:
            site = cls.enterClassContext(tempfile.TemporaryDirectory())
            status, output = build(ROOT, site)
            assert status == 0, output
            assert 'File "' not in output, output  # a traceback
        server = cls.enterClassContext(http.server.ThreadingHTTPServer(('127.0.0.1', 0), functools.partial(Handler, directory=site)))
        threading.Thread(target=server.serve_forever).start()
        cls.addClassCleanup(server.shutdown)
        cls.site = pathlib.Path(site)
        cls.address = f'http://127.0.0.1:{server.server_port}/'
        cls.browser = Chromium()
        cls.addClassCleanup(cls.browser.close)
        cls.browser.call('Emulation.setFocusEmulationEnabled', enabled=True)

    def wait(self, condition):
        soon(lambda: self.browser.holds(condition), condition, patience_s=PATIENCE_S)

    def open(self, page):
        self.browser.call('Page.navigate', url=self.address + page)
        self.wait(f'location.href == "{self.address}{page}" && document.readyState == "complete"')

    def screenshot(self, name):
        if folder := os.environ.get('SCREENSHOTS'):
            self.wait('document.getAnimations().length == 0')
            pathlib.Path(folder, f'{name}.png').write_bytes(self.browser.screenshot())

    def wait_until_shown(self, element):
        """Its middle is in the window, and nothing covers it."""
        self.wait(f'''{{ const element = {element}, box = element?.getBoundingClientRect();
            !!box && element.contains(document.elementFromPoint(box.x + box.width / 2, box.y + box.height / 2)) }}''')

    def open_search(self):
        self.open('index.html')
        self.browser.evaluate('document.querySelector(".md-header__button[for=__search]").click()')
        self.wait('document.querySelector(".md-search-result__meta").textContent.includes("Type to start")')

    def type_query(self, text):
        self.browser.evaluate('document.forms.search.query.focus(); document.forms.search.query.select()')
        self.browser.call('Input.insertText', text=text)
        self.browser.call('Input.dispatchKeyEvent', type='keyUp')

    def search(self, text):
        """A query without results goes first, so that the results of the previous query are not taken for these."""
        self.type_query('zzzzzz')
        self.wait('document.querySelector(".md-search-result__meta").textContent.includes("No matching")')
        self.wait('!document.querySelector(".md-search-result__item")')
        self.type_query(text)
        self.wait('!!document.querySelector(".md-search-result__item mark")')

    def highlighted(self, text):
        self.search(text)
        marks = '[...document.querySelectorAll(".md-search-result__item mark")].map(mark => mark.textContent.toLowerCase())'
        return set(self.browser.evaluate(marks))

    def test_the_search_finds_forms_of_a_word_and_no_unrelated_word(self):
        self.open_search()
        self.browser.emulate(1280, 'light')
        self.assertEqual([word for word in self.highlighted('CORS') if not word.startswith('cors')], [])
        self.assertIn('deadlock', self.highlighted('deadlocked'))
        self.assertIn('deploy', self.highlighted('deployments'))
        self.assertIn('rendezvous', self.highlighted('rendez'))

    def test_the_search_shows_the_right_page_first(self):
        first = 'document.querySelector(".md-search-result__link")'
        self.open_search()
        for width, (word, page) in itertools.product(WIDTHS, FIRST_RESULTS.items()):
            with self.subTest(width=width, word=word):
                self.browser.emulate(width, 'light')
                self.search(word)
                self.wait_until_shown(first)
                self.screenshot(f'search-{word}-{width}')
                self.assertEqual(self.browser.evaluate(f'{first}.pathname'), f'/{page}')

    def test_the_diagrams_show_and_the_page_fits_the_window(self):
        self.open('docs/start/fit.html')
        for width, (scheme, palette) in itertools.product(WIDTHS, (('dark', 'slate'), ('light', 'default'))):
            self.browser.emulate(width, scheme)
            self.browser.evaluate(f'document.querySelector("input[data-md-color-scheme={palette}]").click()')
            for name in ('node', 'supervision-tree'):
                image = f'''document.querySelector('img[src="{name}.svg"]')'''
                self.assertGreater(self.browser.evaluate(f'{image}.naturalWidth'), 0, name)
                self.browser.evaluate(f'{image}.scrollIntoView({{block: "center"}})')
                self.wait_until_shown(image)
                self.screenshot(f'{name}-{width}-{scheme}')
                self.assertLessEqual(self.browser.evaluate(f'{image}.getBoundingClientRect().right'), width, name)
            self.assertEqual(self.browser.evaluate('document.documentElement.scrollWidth'), width)

    def test_a_wide_window_cuts_off_no_code_and_no_table_and_a_narrow_one_no_page(self):
        cut_off = '''[...document.querySelectorAll("article pre > code, article .md-typeset__scrollwrap")]
            .filter(it => it.scrollWidth > it.clientWidth).map(it => it.textContent.slice(0, 80))'''
        for page in ('index.html', 'bench/index.html', 'docs/reference/engset-spawn.html'):
            with self.subTest(page=page):
                self.open(page)
                self.wait('!document.querySelector("article > table")')  # the theme wraps each
                self.browser.emulate(1280, 'light')
                self.assertEqual(self.browser.evaluate(cut_off), [])
                self.browser.emulate(400, 'light')
                self.assertEqual(self.browser.evaluate('document.documentElement.scrollWidth'), 400)

    def test_a_name_in_code_leads_to_its_typed_form(self):
        self.open('docs/reference/engset-spawn.html')
        link = self.browser.evaluate('[...document.querySelectorAll("pre a")].find(it => it.textContent == "ES_TUPLE").href')
        self.open(link.removeprefix(self.address))
        form = self.browser.evaluate('document.querySelector(":target").nextElementSibling.textContent')
        self.assertIn('es_literal ES_TUPLE(VALUE element, ...);', form)

    def test_a_link_to_an_example_shows_its_source(self):
        self.open('examples/index.html')
        link = self.browser.evaluate('''document.querySelector('a[href*="processes/hello.c"]').pathname''')
        self.open(link.removeprefix('/'))
        shown = self.browser.evaluate('document.querySelector("article code").textContent')
        self.assertEqual(shown, (ROOT / 'examples/processes/hello.c').read_text())

    def test_the_navigation_has_the_chapters_in_the_order_of_the_contents(self):
        chapters = re.findall(r'^## (.*)', (ROOT / 'docs/README.md').read_text(), re.M)[:-1]  # the last heading is that of the table
        self.open('index.html')
        shown = self.browser.evaluate('''[...document.querySelectorAll(".md-nav--primary > ul > .md-nav__item--nested > label")]
            .map(it => it.textContent.trim())''')
        self.assertEqual(shown, [*chapters, 'Reference'])

    def test_no_markdown_is_left_in_the_prose(self):
        for page in self.site.rglob('*.html'):
            prose = re.sub(r'<code>.*?</code>', '<code/>', page.read_text(), flags=re.S)
            self.assertEqual(re.findall(r'(?:^ *[-|] |```|\\<|\\&lt;).*', prose, re.M), [], page)


class Build(unittest.TestCase):
    def test_each_fault_is_named_and_fails_the_build(self):
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for path in ('mkdocs.yml', 'scripts/site_hooks.py', 'docs/site.css', 'docs/search.js'):
            (root / path).parent.mkdir(exist_ok=True)
            shutil.copy(ROOT / path, root / path)
        (root / 'README.md').write_text('# Home\n[a](gone.c) [b](docs/README.md#gone) ![c](http://127.0.0.1/c.png) [d](#home)\n')
        (root / 'docs/README.md').write_text('# Contents\n')
        (root / 'docs' / 'unlisted.md').write_text('# Unlisted\n')
        status, output = build(root, root / 'site')
        self.assertNotEqual(status, 0, output)
        for fault in ('gone.c is not', '#gone is not', 'c.png is not', 'unlisted.md: docs/README.md does not'):
            self.assertRegex(output, f'WARNING.*{fault}')
        self.assertNotIn('#home', output)


if __name__ == '__main__':
    source_tree.have('mkdocs', 'chromium')
    runner.main(sys.argv[4:])
