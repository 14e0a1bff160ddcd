/* static_link.c - a cycle of calls in a program that takes from libengset.a only what it refers to. */
#include <engset.h>

static void calls(es_term server)
{
    es_drop(es_call(server, es_am_ok, ES_INFINITY)); /* @static */
}

ES_MAIN(args)
{
    calls(es_lend(es_spawn(calls, es_self())));
}
