/* consumer_fetch.c - the smallest program that uses an installed libengset-fetch. */
#include <engset.h>
#include <engset/fetch.h>

ES_MAIN(args)
{
    es_fetch_response *response;
    (void)args;
    if (es_fetch(&(es_fetch_request){.url = "file:///"}, &response) != ES_EINVAL)
        es_halt(1);
}
