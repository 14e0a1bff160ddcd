/* old_server.c - a new client talks to an old server, which ignores the messages that it does not know.
 *
 * The next version of this counter has three additions: the key `note` in `add`, the cast `flush`, and the
 * call `add_twice`. The client uses all three. None of them crashes the server or stays in its mailbox. */
#include <engset.h>
#include <stdio.h>

ES_ATOMS(add, amount, get, note, flush, add_twice, undef);

/* ---- the old server ---- */

static es_answer counter_call(int *total, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, get))
        return es_reply(*total);
    return es_unknown(request); /* the call fails with {undef, Request} */
}

static es_answer counter_cast(int *total, es_term message)
{
    int n;
    if (!es_match(message, ES_TUPLE(add, ES_MAP(amount, &n)))) /* the map may have other keys too */
        return es_unknown(message);                            /* the message is logged and dropped */
    *total += n;
    return es_noreply();
}
ES_SERVER(counter_server, int, .call = counter_call, .cast = counter_cast);

/* ---- the new client ---- */

static void print_total(es_pid counter, const char *event)
{
    int total;
    es_ask(counter, get, 5000, &total);
    printf("%s: the total is %d\n", event, total);
}

/* Tries the new request, and falls back on the old one. */
static void counter_add_twice(es_pid counter, int n)
{
    es_term result = es_none();
    const es_err error = es_try_call(counter, ES_TUPLE(add_twice, n), 5000, &result);
    if (error == ES_ECLOSED && es_match(result, ES_TUPLE(undef, ES_ANY))) {
        puts("the server does not know add_twice");
        es_cast(counter, ES_TUPLE(add, ES_MAP(amount, 2 * n)));
    } else {
        es_must(error);
    }
    es_drop(result);
}

ES_MAIN(args)
{
    es_pid counter = es_start_link(&counter_server, 0);

    es_cast(counter, ES_TUPLE(add, ES_MAP(amount, 5, note, "a gift")));
    print_total(counter, "after a new key");

    es_cast(counter, flush);
    print_total(counter, "after a new cast");

    counter_add_twice(counter, 10);
    print_total(counter, "after a new call");
}

/* Prints:
 *   after a new key: the total is 5
 *   after a new cast: the total is 5
 *   the server does not know add_twice
 *   after a new call: the total is 25
 */
