"""test_ignored.py - where src/ ignores that a system call or a library function fails, it says why.

A call whose result the code ignores is cast to (void), and a comment on its lines or directly above gives the reason. One comment speaks for
all such calls that follow it in a row. What cannot fail as this tree calls it stands below instead, with its reason, once for all calls.

Which functions are meant tells the built library: all that it has from others.
"""
from __future__ import annotations

import bisect
import pathlib
import re
import sys
from typing import Iterator, NamedTuple

import source_tree

# Reason -> functions.
CANNOT_FAIL: dict[str, str] = {
    'gives no failure': '_exit abort dl_iterate_phdr exit explicit_bzero free freeaddrinfo freeifaddrs freelocale globfree longjmp memcpy memmove memset pthread_exit qsort qsort_r siglongjmp stpcpy strcpy '
                        'strncpy strtoull tdestroy thrd_exit umask __chk_fail __pthread_register_cancel __pthread_unregister_cancel _pthread_cleanup_pop _pthread_cleanup_push',
    'cuts what is too long, and always ends it': 'snprintf vsnprintf',
    'its descriptor, folder or library is open, and is closed whatever it says': 'close closedir dlclose',
    'its clock, limit or child processes exist': 'clock_gettime getrlimit getrusage',
    'the year is a small number, the buffer is large': 'gmtime_r localtime_r strftime inet_ntop',
    'ends early by a signal, and the caller does not need the whole time': 'nanosleep pause',
    'its stream remembers the error, and a later flush or close returns it': 'fprintf fputc fputs printf putchar puts',
    'its signal or mask is a valid one': 'pthread_sigmask sigaddset sigdelset sigemptyset sigfillset signal sigpending raise sigaction',
    'its object is valid, and the kind that checks nothing': '''
        pthread_attr_destroy pthread_cond_broadcast pthread_cond_destroy pthread_cond_init pthread_cond_signal pthread_cond_wait
        pthread_condattr_destroy pthread_condattr_init pthread_condattr_setclock pthread_mutex_destroy pthread_mutex_init pthread_mutex_lock
        pthread_mutex_unlock pthread_mutexattr_destroy pthread_once pthread_spin_destroy pthread_spin_init pthread_spin_lock pthread_spin_unlock
        pthread_rwlock_rdlock pthread_rwlock_unlock pthread_rwlock_wrlock timer_delete sem_destroy sem_init sem_post''',
    'the thread exists, and no other thread joins it': 'pthread_detach pthread_join',
    "libpq's and SQLite's own: gives no failure, only one for a wrong argument, or that of the last step again": '''
        PQclear PQconninfoFree PQfinish PQsetNoticeProcessor sqlite3_bind_int sqlite3_busy_timeout sqlite3_finalize sqlite3_reset
        PQfreeCancel PQfreemem sqlite3_busy_handler sqlite3_close_v2 sqlite3_commit_hook sqlite3_progress_handler sqlite3_set_authorizer
        sqlite3_sleep sqlite3_value_free''',
    "libcurl's own: gives no failure, or only one for a wrong argument; an option that copies a string is checked": '''
        curl_easy_cleanup curl_easy_getinfo curl_easy_setopt curl_free curl_multi_cleanup curl_multi_remove_handle curl_multi_setopt
        curl_multi_timeout curl_slist_free_all curl_url_cleanup''',
    'Linux always succeeds': 'sched_yield',
    "OpenSSL's own: gives no failure, or only one for a wrong argument": '''
        BIO_free BIO_meth_set_ctrl BIO_meth_set_destroy BIO_meth_set_read_ex BIO_meth_set_write_ex BIO_set_data BIO_set_init ERR_clear_error
        GENERAL_NAMES_free SSL_CTX_free SSL_CTX_set_alpn_select_cb SSL_CTX_set_client_CA_list SSL_CTX_set_default_passwd_cb
        SSL_CTX_set_default_passwd_cb_userdata SSL_CTX_set_mode SSL_CTX_set_num_tickets SSL_CTX_set_options SSL_CTX_set_session_cache_mode
        SSL_CTX_set_verify SSL_free SSL_get0_alpn_selected SSL_set_accept_state SSL_set_bio SSL_set_connect_state SSL_set_hostflags X509_free
        X509_STORE_CTX_free''',
}
# Called by names that no symbol has: macros, and what a compiler replaces by something shorter.
HIDDEN = set('''printf fprintf fputs fputc putc fwrite SSL_CTX_set_min_proto_version SSL_CTX_set_max_proto_version SSL_CTX_set_mode
                SSL_CTX_set_session_cache_mode SSL_CTX_set_app_data SSL_set_app_data SSL_set_tlsext_host_name'''.split())
# Symbols that headers make of other names.
IN_SOURCE = {'__cxa_atexit': 'atexit', '__register_atfork': 'pthread_atfork', '__getdelim': 'getline', 'preadv64v2': 'preadv2', 'pwritev64v2': 'pwritev2'}
# What the search must find, and what not.
SAMPLE = '''
{
    unlink("lost");
    if (is_old)
        unlink("lost");
    is_old && unlink("lost");
    is_old ? unlink("lost") : unlink("lost");
    (void)unlink("lost");
    for (unlink("lost"); is_old; unlink("lost"))
        EACH(item) unlink("lost");
    case 1: unlink("lost");
    int code = unlink("lost");
    (void)code;
    more = 0; /* what is more */
    (void)unlink("lost");
    /* reason */
    (void)unlink("kept");
    (void)unlink("kept"); /* reason */
    int more = unlink("kept"); /* reason */
    (void)more;
    if (unlink("kept") != 0 || is_old)
        return is_old ? unlink("kept") : (int)unlink("kept");
    call(unlink("kept"), unlink("kept"));
    struct two both = {is_old ? unlink("kept") : 0, unlink("kept")};
}
'''
TOKEN = re.compile(r'"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'|\w+|->|&&|\|\||[=!<>+\-*/|&^%]=|\S')
ENDS = (';', '{', '}', 'else', 'do')
CONTROLS = ('if', 'for', 'while', 'switch')
# Between the beginning of a statement and a call whose result is lost: x && f(); x ? f() : g(); (void)!f();
PASSES_ON = re.compile(r'&&|\|\||->|[?:,!.]|\w+')


class Call(NamedTuple):
    name: str
    first_line: int
    last_line: int
    is_cast: bool


class Source:
    """One file as tokens."""

    def __init__(self, text: str) -> None:
        code = source_tree.without_comments(text)
        self.lines, self.code_lines = text.splitlines(), code.splitlines()
        found = list(TOKEN.finditer(code))
        self.tokens = [m.group() for m in found]
        line_ends = [m.start() for m in re.finditer('\n', code)]
        self.line_of = [bisect.bisect(line_ends, m.start()) + 1 for m in found]
        self.partner: dict[int, int] = {}  # of a bracket
        open_ones: list[int] = []
        for i, token in enumerate(self.tokens):
            if token in ('(', '['):
                open_ones.append(i)
            elif token in (')', ']') and open_ones:
                self.partner[i] = open_ones.pop()
                self.partner[self.partner[i]] = i

    def ignored(self, names: set[str]) -> Iterator[Call]:
        """The calls of `names` whose result the code ignores."""
        for i, token in enumerate(self.tokens):
            name = token.removeprefix('esi_os_')
            if name not in names or self.tokens[i + 1] != '(' or self.tokens[i - 1] in ('.', '->'):
                continue
            end = self.partner[i + 1]
            start = self.start_of_lost(i)
            if start is not None and self.is_last(end):
                yield Call(name, self.line_of[start], self.line_of[end], self.tokens[start:start + 3] == ['(', 'void', ')'])
            elif self.tokens[i - 1] == '=' and self.tokens[end + 1:end + 7] == [';', '(', 'void', ')', self.tokens[i - 2], ';']:
                yield Call(name, self.line_of[i], self.line_of[end + 6], True)

    def start_of_lost(self, i: int) -> int | None:
        """Where the statement begins that token `i` stands in; None: what stands before the token takes its value."""
        while i > 0 and self.tokens[i - 1] not in ENDS:
            before = self.tokens[i - 1]
            is_word = re.match(r'\w', self.tokens[i]) is not None
            if before == ')':
                word = self.tokens[self.partner[i - 1] - 1]
                if word in CONTROLS or (is_word and re.match(r'[A-Z]\w+$', word)):  # a macro that is a loop
                    return i
                i = self.partner[i - 1]
            elif (before == ':' and self.is_label(i - 1)) or self.tokens[i - 2:i] == ['for', '(']:
                return i
            elif before == 'return' or (is_word and re.match(r'\w', before)) or not PASSES_ON.fullmatch(before):
                return None
            else:
                i -= 1
        return i

    def is_label(self, colon: int) -> bool:
        while colon > 0 and self.tokens[colon - 1] not in (*ENDS, '?'):
            colon -= 1
        return self.tokens[colon - 1] != '?'

    def is_last(self, end: int) -> bool:
        """Nothing behind the call takes its value, up to the end of the statement or of the head of a loop."""
        if self.tokens[end + 1] not in (';', ':', ',', ')'):
            return False
        while self.tokens[end + 1] not in (';', '}', ')'):
            end = self.partner.get(end + 1, end + 1)
        if self.tokens[end + 1] == ')':
            return self.tokens[self.partner[end + 1] - 1] == 'for'
        return self.tokens[end + 1] == ';'

    def has_reason(self, call: Call) -> bool:
        """A comment on its lines, or above it and behind no other statement."""
        above = call.first_line - 1
        first = above if ';' not in self.code_lines[above - 1] else call.first_line
        return any(self.lines[i - 1].rstrip() != self.code_lines[i - 1].rstrip() for i in range(first, call.last_line + 1))


def without_reason(source: Source, names: set[str]) -> Iterator[Call]:
    excused_line = 0  # the last line of a call that has its reason
    for call in source.ignored(names):
        if call.is_cast and (source.has_reason(call) or excused_line == call.first_line - 1):
            excused_line = call.last_line
        else:
            yield call


def of_others(build: pathlib.Path) -> set[str]:
    """The functions that the library and the command have from others, as a source names them."""
    built = [f for f in (build / 'src').rglob('*') if f.is_file() and (f.suffix == '.so' or f.parts[-2:] == ('cli', 'engset'))]
    status, said = source_tree.run('nm', '-D', '-u', *built)
    if status or not built:
        sys.exit(f'no library in {build}: {said}')
    symbols = set(re.findall(r' U (\w+)', said))
    return HIDDEN | {IN_SOURCE.get(symbol) or re.sub(r'^__isoc\d+_|^__(?=\w+_chk$)|_chk$|64$', '', symbol)
                       for symbol in symbols if not symbol.startswith(('es_', 'esi_'))}


def check_itself() -> None:
    found = [call.first_line for call in without_reason(Source(SAMPLE), {'unlink'})]
    wanted = [number for number, line in enumerate(SAMPLE.splitlines(), 1) for _ in range(line.count('"lost"'))]
    if found != wanted:
        sys.exit(f'the search finds {found} in its sample, not {wanted}')


if __name__ == '__main__':
    root, build = source_tree.arguments()
    source_tree.have('nm')
    check_itself()
    names = of_others(build) - set(' '.join(CANNOT_FAIL.values()).split())
    files = source_tree.sources(root, 'src')
    faults = [f'{file.relative_to(root)}:{call.first_line}: {call.name}() may fail, and the code ignores that: handle it, or write (void){call.name}(...) '
              'and beside it, in a comment, why its failure may be ignored'
              for file in files for call in without_reason(Source(file.read_text()), names)]
    source_tree.verdict(faults, len(files))
