/* fetch.c - gets SIZE bytes from the HTTP server at $BENCH_PORT, over a connection that stays open. */
#include <engset.h>
#include <engset/fetch.h>
#include "timing.h"

ES_MAIN(args)
{
    char url[64];
    timing_init(args.count, args.values);
    snprintf(url, sizeof url, "http://127.0.0.1:%s/", setting("BENCH_PORT"));
    while (repeats("fetch", 1)) {
        es_fetch_response *response;
        es_must(es_fetch(&(es_fetch_request){.url = url}, &response));
        CHECK(response->body_bytes == (size_t)size);
        es_free(response);
    }
}
