/* user.c - the process `user`, which prints for processes of other nodes.
 *
 * It gets {io_request, From, ReplyAs, Request}, and answers {io_reply, ReplyAs, Reply}. Source: "The Erlang
 * I/O Protocol". */
#include "cluster/io/user.h"

#include <engset/match.h>
#include <engset/memory.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <stdio.h>
#include "behaviour/retry.h"
#include "cluster/io/format.h"
#include "cluster/signal/send.h"

ES_ATOMS(io_request, io_reply, put_chars, io_lib, format_, requests, request_, getopts, setopts, binary_,
         encoding, unicode_, get_geometry, enotsup, get_line, get_chars, get_until);

/* {put_chars, Encoding, Chars}, {put_chars, Encoding, io_lib, format, [Format, Arguments]}, and the old forms
 * without the encoding. */
static bool print(es_term request, bool *is_ok)
{
    es_term chars, format, arguments;
    if (es_match(request, ES_TUPLE(put_chars, ES_ANY, io_lib, format_, ES_LIST(&format, &arguments))) ||
        es_match(request, ES_TUPLE(put_chars, io_lib, format_, ES_LIST(&format, &arguments))))
        *is_ok = esi_write_format(stdout, format, arguments);
    else if (es_match(request, ES_TUPLE(put_chars, es_am_latin1, &chars)))
        *is_ok = esi_write_latin1(stdout, chars);
    else if (es_match(request, ES_TUPLE(put_chars, ES_ANY, &chars)) ||
             es_match(request, ES_TUPLE(put_chars, &chars)))
        *is_ok = esi_write_chars(stdout, chars);
    else
        return false;
    *is_ok = fflush(stdout) == 0 && *is_ok;
    return true;
}

static es_term answer_one(es_term request)
{
    es_atom label = {0};
    bool is_ok;
    if (print(request, &is_ok))
        return is_ok ? es_from_atom(es_am_ok) : es_keep(ES_TUPLE(es_am_error, put_chars));
    if (!es_get_atom(request, &label))
        es_get_atom(es_tuple_get(request, 0), &label);
    if (es_atom_equal(label, getopts))
        return es_keep(ES_LIST(ES_TUPLE(binary_, true), ES_TUPLE(encoding, unicode_)));
    if (es_atom_equal(label, setopts))
        return es_from_atom(es_am_ok);
    if (es_atom_equal(label, get_line) || es_atom_equal(label, get_chars) || es_atom_equal(label, get_until))
        return es_from_atom(es_am_eof);
    return es_keep(ES_TUPLE(es_am_error, es_atom_equal(label, get_geometry) ? enotsup : request_));
}

/* {requests, List}: the answer is that of the last one, or of the first that fails. */
static es_term answer(es_term request)
{
    es_term list, head, result = es_from_atom(es_am_ok);
    if (!es_match(request, ES_TUPLE(requests, &list)))
        return answer_one(request);
    while (!es_match(result, ES_TUPLE(es_am_error, ES_ANY)) && es_get_cons(list, &head, &list)) {
        es_drop(result);
        result = answer_one(head);
    }
    return result;
}

void esi_user_main(es_term unused)
{
    es_pid from;
    es_term as, request;
    (void)unused;
    for (;;)
        es_receive {
            es_case(ES_TUPLE(io_request, &from, &as, &request)) {
                es_term result = answer(request);
                ESI_RETRY(esi_send_exempt(es_lend(from), es_lend(ES_TUPLE(io_reply, as, result))));
                es_drop(result);
            }
            es_case(ES_ANY) {
            }
        }
}
