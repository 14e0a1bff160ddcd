/* ordinary.c - does ordinary C make a call expensive? For bench/accept-instructions.
 *
 *     engset-instructions-ordinary ordinary N
 *
 * Each of N calls to a server comes from a callback of a shared library, below a local buffer of 32 KiB, and after a use
 * of errno in that library. */
#include <engset.h>

void ordinary_library_call(const char *text, void (*callback)(long number));

static es_pid server;

static es_answer adds(int64_t *sum, es_term request, es_from from)
{
    int64_t number;
    (void)from;
    return es_match(request, &number) ? es_reply(*sum += number) : es_unknown(request);
}
ES_SERVER(adder, int64_t, .call = adds);

static void calls(long number)
{
    es_drop(es_call(server, number, 5000));
}

ES_MAIN(args, .schedulers = 1)
{
    char buffer[32 << 10] = "7";
    server = es_start(&adder, 0);
    for (long i = strtol(args.values[2], NULL, 10); i > 0; i--)
        ordinary_library_call(buffer, calls);
    es_halt(0);
}
