"""test_browser.py - the dashboard's pages in Chromium. With SCREENSHOTS=FOLDER it keeps a picture of each."""
import contextlib
import itertools
import json
import os
import pathlib
import signal
import sys
import unittest

from chromium import Chromium, Navigated
from served import Served
from tcp_relay import TcpRelay
import postgres
import runner
from nodes import put_version
from waiting import soon

DEPOT, TROUBLED, MEMBER, *VERSIONS = (pathlib.Path(path).resolve() for path in sys.argv[3:8])
MARKUP = '<img src=x id=injected>'
ESCAPED = r'<img id=injected>\u202e'
FAST_CLOCK = '''{
    const later = setTimeout, now = performance.now.bind(performance);
    window.setTimeout = (action, ms, ...rest) => later(action, ms / 10, ...rest);
    performance.now = () => now() * 10;
}'''


class Browser(Served):
    @classmethod
    def setUpClass(cls):
        cls.browser = Chromium()
        cls.addClassCleanup(cls.browser.close)

    def open(self, page):
        self.browser.call('Page.navigate', url=f'{self.address}#{page}')
        self.wait(f'location.port == {self.port}')
        self.see(f'#{page.split("?")[0]}-page')

    def wait(self, expression):
        soon(lambda: self.browser.holds(expression), expression, patience_s=self.patience_s)

    def see(self, selector, text=''):
        self.wait(f'[...document.querySelectorAll("{selector}")].some(e => e.textContent.includes({json.dumps(text)}))')

    def click(self, selector):
        """Finds and clicks in one step, since a refresh replaces the elements."""
        script = f'{{ const found = document.querySelector("{selector}"); found?.click(); !!found }}'
        self.see(selector)
        with contextlib.suppress(Navigated):  # the click has followed a link
            soon(lambda: self.browser.evaluate(script), selector, patience_s=self.patience_s)

    def filter(self, text):
        self.see('input')
        self.browser.evaluate('document.querySelector("input").select()')
        self.browser.call('Input.insertText', text=text)

    def open_depot(self, page):
        self.start_node(DEPOT)
        self.serve(self.node.pid)
        self.open(page)

    def serve_through_relay(self, *arguments):
        self.serve(*arguments)
        relay = self.enterContext(TcpRelay(self.port))
        self.address, self.port = self.address.replace(f':{self.port}/', f':{relay.port}/'), relay.port
        return relay

    def hold(self, query):
        """The page's requests for `query` wait until it runs release()."""
        self.browser.evaluate("""{
            const real = fetch, gate = new Promise(open => window.release = open);
            window.fetch = async (...args) => (args[0].startsWith('api/%s') && await gate, real(...args));
        }""" % query)

    def has(self, selector):
        return self.browser.evaluate(f'!!document.querySelector("{selector}")')

    def photograph(self, name):
        if folder := os.environ.get('SCREENSHOTS'):
            self.browser.emulate(1200, 'light')
            pathlib.Path(folder, f'{name}.png').write_bytes(self.browser.screenshot())

    def check_page(self, name):
        """At both widths and in both schemes the page fits the window. It has no injected element and no missing value."""
        evaluate = self.browser.evaluate
        self.wait('!document.querySelector("[aria-busy]")')
        self.assertFalse(evaluate('!!document.querySelector("#injected, .page [role=alert]")'), name)
        self.assertNotRegex(evaluate('document.body.innerText'), r'undefined|NaN|\[object')
        self.assertNotIn('\u202e', evaluate('document.documentElement.outerHTML'), name)
        for width, scheme in itertools.product((360, 1200), ('light', 'dark')):
            self.browser.emulate(width, scheme)
            if folder := os.environ.get('SCREENSHOTS'):
                pathlib.Path(folder, f'{name}-{width}-{scheme}.png').write_bytes(self.browser.screenshot())
            self.assertEqual(evaluate('document.documentElement.scrollWidth - document.documentElement.clientWidth'), 0, (name, width))
            for part, is_dark in (('backgroundColor', scheme == 'dark'), ('color', scheme == 'light')):
                self.assertEqual(evaluate(f'getComputedStyle(document.body).{part}.match(/[0-9]+/)[0] < 128'), is_dark, (name, scheme))

    def test_each_page_fits_and_markup_stays_text(self):
        self.serve(self.node.pid)
        for page, selector, text in (('overview', '.plot canvas', ''), ('processes', 'td', MARKUP), ('tree', '.child', MARKUP),
                                     ('crashes', 'details', MARKUP), ('nodes', '.empty', 'no peers'), ('versions', '.empty', 'no application'),
                                     ('services', '.empty', 'no services'), ('metrics', '.empty', 'no metrics'), ('tables', '.empty', 'no tables')):
            self.open(page)
            self.see(selector, text)
            self.check_page(page)

    def test_the_filter_leads_to_a_process_and_its_trace(self):
        self.serve(self.node.pid)
        self.open('processes')
        self.click('input')
        self.browser.evaluate('document.querySelector("input").focus()')
        self.browser.call('Input.insertText', text='injected')
        self.wait('document.querySelectorAll("tbody tr").length == 1')
        self.click('td a')
        self.see('.title', MARKUP)
        self.assertFalse(self.browser.evaluate('!!document.querySelector("#kill")'))
        self.check_page('process')
        self.click('.title a')
        self.see('form')
        self.browser.evaluate('document.forms[0].seconds.value = 30; document.forms[0].max.value = 10')
        self.click('form button')
        self.wait('document.querySelector(".chart img")?.naturalWidth > 0')
        self.check_page('trace')

    def test_a_kill_appears_in_the_tree(self):
        self.serve(self.node.pid, '--actions')
        self.open('process?process=cart')
        self.click('#kill')
        self.click('#confirm')
        self.see('.child', '1 restart')
        self.ask('kill?process=cart', 'POST')  # while the tree is shown
        self.see('.child', '2 restarts')
        self.check_page('restart')

    def test_a_lost_node_is_shown_as_lost_and_found_again(self):
        self.serve('--pid-file', 'pid')
        self.open('tree')
        self.see('.child', 'cart')
        self.node.kill()
        self.see('[role=alert]', 'The node is lost')
        self.see('.stale .child', 'cart')
        self.check_page('lost')
        self.start_node()
        self.see('header', f'OS process {self.node.pid}')
        self.see('[role=status]', 'live')

    def test_a_restarted_node_does_not_show_the_findings_of_the_old_one(self):
        self.start_node(TROUBLED, 'cycle')
        self.serve('--pid-file', 'pid')
        self.open('overview')
        self.see('.finding', 'sessions')
        self.node.stop()
        self.start_node()
        self.see('header', f'OS process {self.node.pid}')
        self.see('#examined')
        self.assertNotIn('sessions', self.browser.evaluate('document.body.innerText'))

    def test_the_page_of_a_pid_does_not_show_another_process_after_a_restart(self):
        self.serve('--pid-file', 'pid', '--actions')
        pid = self.ask('process?process=cart')['pid']
        self.open(f'process?process={pid}')
        self.see('#kill')
        self.wait('location.hash.includes("instance")')
        self.node.stop()
        self.start_node()
        self.see('.page [role=alert]', f'The node has restarted. {pid} has exited')
        self.assertFalse(self.has('#kill'))
        self.photograph('restarted')
        self.browser.evaluate('window.isOld = true; location.reload()')
        self.wait('!window.isOld')
        self.see('.page [role=alert]', 'The node has restarted')
        self.open('process?process=cart')  # a name holds in the new node too
        self.see('#kill')

    def test_a_process_that_has_exited_is_grey_and_says_so(self):
        self.serve(self.node.pid, '--actions')
        pid = self.ask('process?process=cart')['pid']
        self.open(f'process?process={pid}')
        self.see('#kill')
        self.ask('kill?process=cart', 'POST')
        self.see('.page [role=alert]', f'{pid} has exited')
        self.see('.stale .title .badge', 'exited')
        self.assertFalse(self.has('#kill'))
        self.assertNotIn('engset ps', self.browser.evaluate('document.body.innerText'))
        self.photograph('exited')
        self.open('process?process=absent')
        self.see('.page [role=alert]', 'No process has the name absent')

    def test_a_paused_page_says_why_it_has_no_data(self):
        self.serve(self.node.pid)
        self.open('tree')
        self.wait('document.title.includes("live") && !document.querySelector("header button").click()')
        self.see('header button', 'Resume')
        self.node.stop()
        self.open('processes')
        self.see('main .alert', 'OS process')
        self.photograph('paused')

    def test_a_stall_is_shown_until_the_answer_comes(self):
        relay = self.serve_through_relay(self.node.pid, '--actions')
        self.open('process?process=cart')
        self.see('#kill')
        self.server.send_signal(signal.SIGSTOP)
        try:
            self.see('header [role=status]', 'lost')
        finally:
            self.server.send_signal(signal.SIGCONT)
        self.see('header [role=status]', 'live')

        self.hold('kill')
        self.click('#kill')
        self.click('#confirm')
        relay.stall()
        self.see('.page [role=alert]', 'The kill may still take effect')
        self.see('main > [role=alert]', 'No answer')
        self.see('.stale .title', 'cart')
        self.photograph('stalled')
        relay.resume()
        self.browser.evaluate('release()')
        self.see('.child', '1 restart')
        self.see('header [role=status]', 'live')

    def test_a_connection_that_stalls_forever_is_replaced_and_a_slow_query_still_finishes(self):
        relay = self.serve_through_relay(self.node.pid)
        self.open('tree')
        self.browser.evaluate(FAST_CLOCK)
        relay.stall()
        self.see('header [role=status]', 'lost')
        relay.delay_s = 2  # for the page, more than its first limit
        relay.resume_only_for_new_connections()
        self.open('overview')
        self.see('#examined')
        self.see('header [role=status]', 'live')

    def test_one_query_without_an_answer_is_shown_while_the_others_have_one(self):
        self.serve(self.node.pid)
        self.open('tree')
        self.see('.child', 'cart')
        self.hold('tree')
        self.see('.page [role=status]', 'No answer')
        self.see('.reply.stale .child', 'cart')
        self.photograph('slow')
        self.browser.evaluate('release()')
        self.wait('!document.querySelector(".stale, .page [role=status]")')

    def test_a_size_changes_its_unit_at_1024(self):
        self.serve(self.node.pid)
        self.open('tree')
        sizes = self.browser.evaluate('import("./format.js").then(format => [999, 1008, 1024, 1536, 1008 << 10, 2 ** 20 - 1].map(format.bytes))')
        self.assertEqual(sizes, ['999 B', '1008 B', '1 KiB', '1.5 KiB', '1008 KiB', '1 MiB'])

    def test_a_finding_leads_to_the_stack_of_its_process(self):
        self.start_node(TROUBLED, 'cycle')
        self.serve(self.node.pid)
        self.open('overview')
        self.see('.finding', 'sessions')
        self.check_page('finding')
        self.click('.finding a')
        self.see('.lines', 'troubled.c:')

    def test_doctor_shows_its_notes_and_what_it_has_examined(self):
        self.open_depot('overview')
        self.see('.finding.note', 'timers')
        self.click('#examined summary')
        for text in 'watched for 2 s', 'deadlock':
            self.see('#examined', text)
        self.check_page('note')

    def test_a_process_shows_its_tables(self):
        self.start_node(TROUBLED, 'table_limit')
        self.serve(self.node.pid)
        self.open('process?process=table_limit')
        self.see('.lines', 'protected set, size 1')
        self.check_page('tables')

    def test_a_mark_of_direction_is_an_escape_on_each_page(self):
        self.open_depot('tree')
        for page in 'tree', 'processes?sort=pid', 'crashes', 'log', 'tables', 'sockets':
            self.open(page)
            self.see('.card', ESCAPED)
            self.check_page(f'depot-{page.split("?")[0]}')

    def test_a_hebrew_word_does_not_reorder_the_numbers_after_it(self):
        self.open_depot('log?filter=door')
        self.see('.event', 'door')
        one, two = self.browser.evaluate("""[3, 1].map(fromEnd => {
            const text = document.createTreeWalker(document.querySelector('.event > code'), NodeFilter.SHOW_TEXT).lastChild();
            const range = new Range();
            range.setStart(text, text.length - fromEnd);
            range.setEnd(text, text.length - fromEnd + 1);
            return range.getBoundingClientRect().x;
        })""")
        self.assertLess(one, two)

    def test_the_log_is_filtered_and_shows_a_changed_level(self):
        self.open_depot('log')
        self.see('.event', 'door')
        self.open('log?level=error')
        self.wait('!document.body.innerText.includes("door")')
        self.filter('NO PEARS')
        self.see('.heading', '1 event,')
        self.see('.event', 'no pears')
        self.engset('loglevel', str(self.node.pid), 'debug')
        self.see('#level', 'debug. It returns to')

    def test_a_table_and_a_socket_lead_to_their_owner(self):
        self.open_depot('tables')
        for page, text in ('tables', 'prices'), ('sockets', '127.0.0.1'):
            self.open(f'{page}?filter=absent')
            self.see('.empty', 'matches the filter')
            self.filter(text)
            self.see('td', text)
            self.click('td a')
            self.see('.title', ESCAPED)

    def test_each_type_of_metric_is_plotted(self):
        self.open_depot('metrics')
        self.see('.heading', 'freezer_celsius-18.5')
        self.see('.heading', 'packing_seconds0.025')
        self.see('.help', 'p99 ≤ 0.1')
        self.see('.alert', '15 of 23 series')
        self.check_page('metrics')
        self.filter('orders')
        self.wait('document.querySelectorAll(".plot canvas").length == 1')
        self.wait('document.querySelector(".heading strong").textContent > 0')

    def test_a_state_is_indented_and_a_crash_has_its_line_in_its_row(self):
        self.open_depot('process?process=packer')
        self.see('.lines', '[\n    {<<"pears, {ripe}">>,')
        self.see('dd', 'gen_server packer')
        self.check_page('state')
        self.open('crashes')
        self.see('summary', 'depot.c:')

    def test_indenting_loses_no_character_wherever_a_term_is_cut(self):
        self.open_depot('tree')
        term = r"""#{{a,b} => [1,2,3],'x,\'}' => {<<1,2>>,<0.1.2>,"]\",",[],[a|b]},deep => """ + '[' * 30 + ']' * 30 + '}}, {x}'
        texts = [part for i in range(len(term)) for part in (term[:i], term[i:])]
        results = self.browser.evaluate(f'import("./term.js").then(term => {json.dumps(texts)}.map(text => term.indent(text)))')
        for text, result in zip(texts, results, strict=True):
            self.assertEqual(''.join(result.split()), ''.join(text.split()))

    def test_a_peer_is_a_link_to_its_dashboard(self):
        a, b = (self.start_release(name, [MEMBER], '--set', "app.nodes=['a@127.0.0.1','b@127.0.0.1']") for name in 'ab')
        for first in 'a', a.pid:
            self.serve(first, '--actions')
            self.open('nodes')
            for node, rights in (b, 'Read-only'), (a, 'Actions are on'), (b, 'Read-only'):
                self.click("nav a[href='#nodes']")
                self.see('#nodes-page')
                self.click('td a')
                self.see('header', f'OS process {node.pid}')
                self.see('footer', rights)
            self.assertEqual(self.fetch('api/kill?process=absent&node=b@127.0.0.1', 'POST').status, 403)
            self.assertEqual(self.fetch('api/overview?node=c@127.0.0.1').status, 404)
        self.check_page('peer')
        b.kill()
        self.see('[role=alert]', 'The node is lost')
        self.click('#home')
        self.see('h1', 'a@127.0.0.1')

    def start_release(self, name, modules, *options):
        for version, module in enumerate(modules, 1):
            put_version(self.home / name / str(version), module)
        return self.run_release(name, '--name', name, *options)

    def test_the_services_show_their_holders_and_the_loss_of_their_majority(self):
        settings = '--set', "app.nodes=['a@127.0.0.1','b@127.0.0.1','c@127.0.0.1']", '--set', 'app.lease_ms=2000'
        nodes = [self.start_release(name, [MEMBER], *settings) for name in 'ab']
        self.serve('a')
        self.open('services')
        for text in 'running', 'shards', '2 of 3', 'none from c@127.0.0.1':
            self.see('td', text)
        self.check_page('holders')
        nodes[1].kill()
        self.see('td .bad', 'no holder')
        self.check_page('no-holder')

    @unittest.skipUnless(postgres.INITDB, 'PostgreSQL is not installed')
    def test_an_elastic_service_shows_its_members_and_an_eviction(self):
        database = self.enterContext(postgres.Server())
        settings = '--set', 'app.nodes=elastic', '--set', 'app.lease_ms=2000', '--set', f'app.database=<<"{database.uri}">>'
        nodes = [self.start_release(name, [MEMBER], *settings) for name in 'ab']
        self.serve('a')
        self.open('services')
        self.see('td', '2 members')
        nodes[1].kill()
        self.see('td', 'b@127.0.0.1 was evicted')
        self.check_page('members')

    def test_a_node_with_a_name_shows_its_peers_and_its_trial(self):
        self.start_release('app', VERSIONS)
        self.engset('upgrade', 'app', '2')
        self.serve('app')
        self.open('versions')
        self.see('h2', 'Version 2 is on trial')
        self.check_page('trial')
        self.open('nodes')
        self.see('td', 'hidden')  # the command itself
        self.check_page('peers')

    def test_a_hidden_tab_asks_nothing(self):
        self.serve(self.node.pid)
        self.open('tree')
        other = self.browser.call('Target.createTarget', url='about:blank')
        self.wait('document.hidden')
        self.browser.evaluate('const real = fetch; let asked = 0; fetch = (...args) => (asked++, real(...args))')
        # The timer of a refresh, 2 s, would fire before this one.
        self.assertEqual(self.browser.evaluate('new Promise(done => setTimeout(() => done(asked), 3000))'), 0)
        self.browser.call('Target.closeTarget', **other)
        self.browser.call('Page.bringToFront')
        self.wait('asked > 0')

    def test_a_wait_outlasts_a_change_of_the_document(self):
        self.serve(self.node.pid)
        self.open('overview')
        self.wait('location.href == "about:blank" || new Promise(() => location.assign("about:blank"))')

    def test_a_missing_token_and_a_foreign_host_are_refused(self):
        self.serve(self.node.pid)
        for address, text in ((f'http://127.0.0.1:{self.port}/', 'missing token'), (self.address.replace('127.0.0.1', 'other.test'), 'Foreign Host')):
            self.browser.call('Page.navigate', url=address)
            self.see('body', text)


if __name__ == '__main__':
    runner.need('chromium')
    runner.main(sys.argv[8:])
