/* fetch/check.h - rejects a request that would not reach the server as its caller wrote it. libcurl sends a method and
 * a header as they are, so a line break in one would begin another header, or another request. */
#ifndef FETCH_CHECK_H
#define FETCH_CHECK_H

#include <engset/fetch.h>

/* Checks all but the syntax of the URL. ES_EINVAL, with the cause. No cause shows a value, which may be a secret. */
es_err esi_fetch_check(const es_fetch_request *request);

#endif
