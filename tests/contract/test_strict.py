#!/usr/bin/env python3
"""test_strict.py COMPILER FLAG... - what ES_STRICT_CONTRACTS refuses, and where the error for a missing handler begins."""
import os
import pathlib
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / 'support'))
import os_process
import runner

PROGRAM = '''#include "tcp.h"
#include "booking.h"
#include "pop3.h"
unsigned serve(booking_server_Start *s)
{
    booking_server_Start_RECV(s, m)
        ES_ON(Ask, asked)
            booking_server_Held_RECV(booking_server_Deciding_send_Granted(asked, 7, es_nil()), n)
                ES_ON(Pay) return m.Ask.seats * n.Pay.cents;
                ES_ON(Withdraw, next) booking_server_Withdrawing_send_Withdrawn(next, 0);
                ES_ON(TIMEOUT) return 1;
                ES_ON(PEER_GONE) return 2;
            ES_ON_END
        ES_ON(TIMEOUT, next) booking_server_Start_close(next);
        ES_ON(PEER_GONE) return 3;
    ES_ON_END
    return 0;
}
'''
STRICT = '-DES_STRICT_CONTRACTS'


def errors(source, *flags):
    """Returns all that the compiler says if it refuses the source."""
    done = os_process.run(*sys.argv[1:], *flags, '-fsyntax-only', '-xc', '-', status=None, input=source, env={**os.environ, 'LC_ALL': 'C'})
    return done.stderr if done.returncode else ''


class Strict(unittest.TestCase):
    def test_nested_handlers_read_the_fields_of_their_messages(self):
        self.assertEqual(errors(PROGRAM, STRICT, '-Wall', '-Wextra', '-Wpedantic', '-Werror'), '')

    def test_the_field_of_another_message_is_refused_only_on_request(self):
        wrong = PROGRAM.replace('return 1', 'return n.Pay.cents')
        self.assertRegex(errors(wrong, STRICT), 'error.*es_only_in_ES_ON_Pay')
        self.assertEqual(errors(wrong), '')

    def test_a_string_for_a_number_is_refused(self):
        self.assertIn('int-conversion', errors(PROGRAM.replace('next, 0', 'next, "0"'), STRICT))

    def test_null_as_a_callback_is_refused(self):
        self.assertIn('nonnull', errors(PROGRAM.replace('_close(next)', '_dispatch(next, NULL, NULL, NULL, NULL)'), STRICT))

    def test_the_error_for_a_missing_handler_is_at_the_line_of_the_program(self):
        printed = errors(PROGRAM.replace('ES_ON(PEER_GONE) return 3;', ''))
        self.assertRegex(next(line for line in printed.splitlines() if 'error' in line), '^<stdin>:6:.*es_on_PEER_GONE')


if __name__ == '__main__':
    runner.main([])
