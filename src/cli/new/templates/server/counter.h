/* counter.h - a server that keeps a total. It is registered as `counter`, and handles these calls:
 *
 *     {add, Amount}   {ok, Total}, or {error, out_of_range}
 *     get             {ok, Total}
 *     hello           a greeting */
#ifndef COUNTER_H
#define COUNTER_H

#include <engset.h>

ES_ATOMS(counter, add, get, hello, ok, out_of_range);

extern const es_behaviour counter_server;

es_err counter_setup(void);

#endif
