/* consumer_http.c - the smallest program that uses an installed libengset-http. */
#include <engset.h>
#include <engset/http.h>

ES_HTTP(web, .listener = {.address = "127.0.0.1:0"});

ES_MAIN(args)
{
    if (es_pid_is_none(es_start(&web, 0)))
        es_halt(1);
}
