/* echo.h - a server that replies to each call with its request. */
#ifndef BENCH_MATRIX_ECHO_H
#define BENCH_MATRIX_ECHO_H

#include <engset.h>

static es_answer echo_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    return es_reply(request);
}
ES_SERVER(echo, int, .call = echo_call);

#endif
