#!/usr/bin/env python3
"""test_chat_page.py BUILD ELIXIR - the page of the template chat in Chromium: bad connections, outages, and several tabs and users.

The arguments are those of test_new.py. With ES_SCREENSHOTS=FOLDER it keeps pictures of the pages."""
import contextlib
import http.client
import json
import os
import pathlib
import signal
import sqlite3
import sys

import test_new
from test_new import LIMIT_S

sys.path += [str(pathlib.Path(__file__).resolve().parents[1] / folder) for folder in ('support', 'dashboard')]
import runner
from chromium import Chromium
from ports import is_listening, reserve_port
from tcp_relay import TcpRelay
from waiting import soon

setUpModule = test_new.setUpModule
SCREENSHOTS = os.environ.get('ES_SCREENSHOTS')


class Tab:
    def __init__(self, browser, port):
        self.browser = browser
        self.tab = browser.open_tab()
        self.call('Page.navigate', url=f'http://127.0.0.1:{port}/')

    def call(self, method, **params):
        self.browser.session = self.tab
        return self.browser.call(method, **params)

    def evaluate(self, expression):
        self.browser.session = self.tab
        return self.browser.evaluate(expression)

    def wait(self, condition):
        self.browser.session = self.tab
        soon(lambda: self.browser.holds(condition), lambda: f'{condition}\n{self.evaluate("document.body.innerText")}', patience_s=LIMIT_S)

    def see(self, selector, text=''):
        self.wait(f'[...document.querySelectorAll("{selector}")].some(e => e.checkVisibility() && e.textContent.includes({json.dumps(text)}))')

    def texts(self, selector):
        return self.evaluate(f'[...document.querySelectorAll("{selector}")].map(e => e.textContent)')

    def click(self, selector):
        self.evaluate(f'document.querySelector("{selector}").click()')

    def type(self, form, text):
        """Appends to what the box has."""
        self.evaluate(f'document.querySelector("#{form} input").value += {json.dumps(text)}')

    def submit(self, form, text):
        self.type(form, text)
        self.evaluate(f'document.getElementById("{form}").requestSubmit()')

    def log_in(self, name):
        """Tries again if a busy server times out, as a user does."""
        self.see('#login')
        self.evaluate(f'document.querySelector("#login input").value = {json.dumps(name)}')
        self.wait('document.querySelector("#login").hidden || document.querySelector("#login button").click()')
        self.see('#status.online')

    def log_out(self):
        self.wait('document.querySelector("#chat").hidden || document.querySelector("#logout").click()')
        self.see('#login')

    def enter(self, room):
        self.submit('join', room)
        self.see('#room', room)

    def say(self, text):
        self.see('#status.online')
        self.submit('send', text)
        self.see('li p', text)

    def photograph(self, title, width=1100, scheme='light'):
        if SCREENSHOTS:
            self.call('Page.bringToFront')
            self.browser.emulate(width, scheme)
            pathlib.Path(SCREENSHOTS, f'chat-{title}.png').write_bytes(self.browser.screenshot())


class Page(test_new.Installed):
    project = None  # it is built once

    def setUp(self):
        super().setUp()
        if not Page.project:
            self.make_project('chat --template chat')
            self.shell('make -j2 release CFLAGS=-O0')
            Page.project = self.folder
        self.folder = self.home
        self.shell(f'cp -r "{Page.project}/build/release" .')
        self.port = reserve_port()
        self.start_node()
        self.relay = self.enterContext(TcpRelay(self.port))
        self.ann = self.open_browser(self.relay.port)

    def start_node(self):
        self.node, _ = self.start(f'engset run release --set chat.listen={self.port}', lambda _: is_listening(self.port))

    def kill_node(self):
        os.killpg(self.node.pid, signal.SIGKILL)
        self.node.wait()

    def open_browser(self, port):
        browser = Chromium()
        self.addCleanup(browser.close)
        return Tab(browser, port)

    def database(self):
        return contextlib.closing(sqlite3.connect(self.home / 'chat.db', timeout=LIMIT_S, isolation_level=None))

    def select(self, sql):
        with self.database() as database:
            return database.execute(sql).fetchall()

    def test_a_stall_is_shown_and_the_page_recovers_on_the_old_connection_or_on_a_new_one(self):
        ann = self.ann
        ann.log_in('Ann')
        self.relay.stall()
        ann.see('#status:not(.online)', 'No answer')
        ann.submit('send', 'late')
        ann.see('#outbox', 'Sending')
        ann.photograph('stalled')
        self.relay.resume()
        ann.see('li p', 'late')
        ann.see('#status.online')

        ann.wait('!document.querySelector("#outbox div")')
        self.relay.stall()
        ann.submit('send', 'lost')
        self.relay.resume_only_for_new_connections()
        ann.see('#outbox .failed', 'Not confirmed.')
        ann.see('#status.online')
        ann.photograph('unconfirmed', 400, 'dark')
        ann.click('#outbox button')
        ann.see('li p', 'lost')
        self.assertEqual(ann.texts('li p, #outbox p'), ['late', 'lost'])

    def test_each_failure_while_the_node_is_away_is_shown_and_a_restart_loses_nothing(self):
        ann, bob = self.ann, self.open_browser(self.port)
        ann.log_in('Ann')
        ann.say('before')
        bob.see('#login')
        self.relay.stall()
        ann.submit('send', 'in flight')
        ann.enter('tea')
        self.kill_node()
        self.relay.resume()
        ann.see('#outbox .failed', 'Not confirmed in # lobby')
        self.assertFalse(ann.evaluate('document.querySelector("#outbox button").checkVisibility()'))
        ann.see('#status:not(.online)')
        self.assertEqual(ann.evaluate('getComputedStyle(messages, "::before").content'), 'none')  # not "No messages yet"
        ann.type('send', 'draft')
        ann.click('#logout')
        ann.see('#error', 'not logged out: the server does not answer')
        ann.photograph('away')
        bob.submit('login', 'Bob')
        bob.see('#error', 'not logged in: the server does not answer')
        bob.photograph('no-login', 400)

        self.start_node()
        bob.log_in('Bob')
        bob.say('after')
        ann.enter('lobby')
        ann.see('li p', 'after')
        self.assertEqual(ann.texts('li p, #outbox p'), ['before', 'after', 'in flight'])
        self.assertEqual(ann.evaluate('document.querySelector("#send input").value'), 'draft')
        ann.click('#outbox button:last-child')
        self.assertEqual(ann.texts('#outbox p'), [])

    def test_a_logout_that_the_database_cannot_store_is_shown(self):
        self.ann.log_in('Ann')
        with self.database() as database:
            database.execute('BEGIN IMMEDIATE')
            self.ann.click('#logout')
            self.ann.see('#error', 'not logged out: ')
            self.ann.see('#chat')
        self.ann.wait('document.querySelector("#login").checkVisibility() || document.querySelector("#logout").click()')
        self.ann.wait('!document.querySelector("#error").checkVisibility()')

    def test_quick_messages_stay_apart_and_in_the_room_where_they_were_written(self):
        ann, bob = self.ann, self.open_browser(self.port)
        ann.log_in('Ann')
        bob.log_in('Bob')
        self.relay.stall()
        for text in 'yes', 'ok', 'see you':
            ann.submit('send', text)
        self.assertEqual(ann.texts('#outbox p'), ['yes', 'ok', 'see you'])
        ann.enter('tea')
        self.assertEqual(ann.texts('#outbox p'), [])
        self.relay.resume()
        bob.see('li p', 'see you')
        self.assertEqual(bob.texts('li p'), ['yes', 'ok', 'see you'])

        # The others see a new room without a reload.
        ann.say('anyone?')
        bob.see('#rooms a', '# tea')
        ann.enter('lobby')
        ann.see('li p', 'see you')
        ann.wait('!document.querySelector("#outbox div")')
        self.assertEqual(self.select('SELECT room, count(*) FROM messages GROUP BY room'), [('lobby', 3), ('tea', 1)])

    def test_a_logout_ends_all_that_the_browser_can_do_and_leaves_nothing_for_the_next_user(self):
        first = self.ann
        first.see('#login')
        first.evaluate('window.posts = 0; const real = fetch; fetch = (path, ...rest) => (posts += path == "/login", real(path, ...rest))')
        self.relay.stall()
        first.submit('login', 'Ann')
        first.submit('login', '')
        self.assertEqual(first.evaluate('posts'), 1)
        self.relay.resume()
        first.log_in('Ann')
        first.say('secret')

        # A login ends the session whose cookie it replaces.
        token = first.call('Network.getCookies')['cookies'][0]['value']
        first.wait('fetch("/login", {method: "POST", body: new URLSearchParams({name: "Amy"})}).then(response => response.ok)')
        self.assertNotIn((token,), self.select('SELECT token FROM sessions'))

        # A tab hears of the logout even if its own connection stalls.
        first.call('Page.reload')
        first.see('#name', 'Amy')
        first.see('li p', 'secret')
        second = Tab(first.browser, self.relay.port)
        second.see('#status.online')
        for tab in first, second:
            tab.type('send', 'draft')
        self.relay.stall()
        second.submit('send', '')
        self.relay.resume_only_for_new_connections()
        first.log_out()
        second.see('#login')
        self.assertEqual(self.select("SELECT * FROM sessions WHERE name = 'Amy'"), [])
        for tab in first, second:
            self.assertNotRegex(tab.evaluate('document.body.textContent'), 'secret|draft|Amy')
        first.log_in('Bob')
        for tab in first, second:
            tab.see('#name', 'Bob')
            self.assertEqual(tab.evaluate('document.querySelector("#send input").value'), '')
            self.assertEqual(tab.texts('#outbox p'), [])

    def test_a_name_needs_more_than_spaces_and_a_long_one_fits_a_phone(self):
        ann = self.ann
        with contextlib.closing(http.client.HTTPConnection('127.0.0.1', self.port, timeout=LIMIT_S)) as client:
            client.request('POST', '/login', 'name=+%09+', {'Content-Type': 'application/x-www-form-urlencoded'})
            self.assertEqual(client.getresponse().status, 400)
        ann.see('#login')
        ann.submit('login', ' \u3000 ')
        ann.see('#error', 'not only spaces')
        ann.log_in('W' * 32)
        ann.browser.emulate(360, 'light')
        ann.enter('w' * 32)
        for letter in 'abc':
            ann.say(letter * 1000)
        for element in 'documentElement', 'getElementById("scroller")':
            self.assertEqual(ann.evaluate(f'document.{element}.scrollWidth - document.{element}.clientWidth'), 0, element)

        # The own message comes into view.
        self.assertLess(ann.evaluate('scroller.scrollTop = -500, scroller.scrollTop'), 0)
        ann.say('the last')
        ann.wait('document.querySelector("li:last-child").getBoundingClientRect().bottom <= scroller.getBoundingClientRect().bottom')
        ann.photograph('phone', 360)


if __name__ == '__main__':
    runner.need('make', 'pkg-config', 'chromium')
    runner.main()
