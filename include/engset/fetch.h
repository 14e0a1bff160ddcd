/* engset/fetch.h - an HTTP client. A call blocks only the process that makes it.
 *
 * This header is not part of engset.h. It belongs to a separate library, libengset-fetch.so (pkg-config
 * engset-fetch), which uses libcurl.
 *
 *     const es_fetch_request request = {.url = "https://example.org/prices"};
 *     es_fetch_response *response;
 *     if (es_fetch(&request, &response) == ES_OK) {
 *         printf("%d: %s\n", response->status, response->body);
 *         es_free(response);
 *     } */
#ifndef ENGSET_FETCH_H
#define ENGSET_FETCH_H

#include <engset/memory.h>

ES_BEGIN_DECLS

/* A header of a request or a response. A row whose name is NULL ends an array of them. */
typedef struct es_fetch_header {
    const char *name, *value;
} es_fetch_header;

/* Describes a request. A field that is 0 has its default. */
typedef struct es_fetch_request {
    const char *method; /* NULL: "GET" */
    const char *url;    /* begins with http:// or https:// */
    /* NULL: none. The library adds Host and Accept unless they are here, and Content-Length for a body. */
    const es_fetch_header *headers;
    es_bin body;           /* as in es_bytes(data, size) */
    int64_t timeout_ms;    /* for the whole call; 0: 30,000; ES_INFINITY: no limit */
    size_t body_bytes_max; /* of the response; 0: 16 MiB */
    ESI_RESERVED(64);
} es_fetch_request;

/* A response. It is one block, which contains all that its fields point to. */
typedef struct es_fetch_response {
    int status;
    const es_fetch_header *headers; /* in the order of their arrival, with names in lower case */
    const char *body;               /* followed by a zero byte */
    size_t body_bytes;
    ESI_RESERVED(32);
} es_fetch_response;

/* Sends `request` with HTTP/1.1, and waits for the whole response. The result is ES_OK for every status, and
 * a redirect is not followed. `*out` belongs to the calling process until es_free(), or until the process
 * exits. After an error it is NULL, and es_last_detail() names the server and the cause.
 *
 * The node keeps up to 64 idle connections, for further requests of any process. If such a connection turns
 * out to be closed, a GET, HEAD or OPTIONS is sent again. A request with another method is never repeated.
 *
 * The server's certificate must be valid for its name, by the system's authorities, or by those in the file
 * that the environment variable SSL_CERT_FILE names. The variables http_proxy, https_proxy and no_proxy
 * apply as in curl(1). A kill closes the connection, and leaks nothing.
 *
 * After these errors the server has not received the request:
 *   ES_EINVAL     the method, the URL or a header is invalid, for example with a line break; a header is
 *                 Content-Length or Transfer-Encoding; a HEAD has a body; or the world is simulated
 *   ES_ENOTFOUND  the host name has no address
 *   ES_EOS        there is no connection to the server
 *   ES_EAUTH      its certificate is not valid
 *
 * After these it may have received the request, and acted on it:
 *   ES_ETIMEOUT
 *   ES_ECLOSED    the connection has ended before the end of the response, or the response is not HTTP
 *   ES_ELIMIT     the body exceeds .body_bytes_max, or the headers exceed 64 KiB or 256 lines
 *   ES_ENOMEM
 *
 * Process only. */
ES_API ES_CHECKED es_err es_fetch(const es_fetch_request *request, es_fetch_response **out);

ES_END_DECLS
#endif
