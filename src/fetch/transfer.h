/* fetch/transfer.h - one request in libcurl, as steps that never wait.
 *
 * Each step runs in es_uninterrupted(), and the process waits between two steps. So a kill always finds libcurl's
 * objects consistent, and the last step can free them.
 *
 *     begin, then advance while is_running, then end */
#ifndef FETCH_TRANSFER_H
#define FETCH_TRANSFER_H

#include <engset/fetch.h>
#include "fetch/session.h"

enum { ESI_FETCH_HEADERS_MAX = 256, ESI_FETCH_HEADER_BYTES_MAX = 64 << 10 };

struct esi_fetch_transfer {
    es_fetch_request request; /* with its defaults */
    bool is_running;
    long wait_ms; /* until libcurl's next timer; -1: it has none */

    /* The outcome, once the transfer does not run. */
    es_err error;
    char cause[CURL_ERROR_SIZE];
    long status;
    es_fetch_header headers[ESI_FETCH_HEADERS_MAX]; /* of malloc(), with the value after the name */
    size_t header_count;
    char *body;
    size_t body_bytes;

    struct esi_fetch_session *session;
    CURLU *url;
    CURL *easy;
    struct curl_slist *lines; /* the headers of the request */
    bool was_sent;
    size_t head_lines, head_bytes, body_capacity;
};

/* The argument is a transfer. Before the first step all but its request is 0. */
void esi_fetch_transfer_begin(void *transfer);

/* Call it when a socket of the session has `revents`, or after `wait_ms`. */
void esi_fetch_transfer_advance(void *transfer);

/* Frees all that the other steps have allocated. The connection stays open only after a whole response. */
void esi_fetch_transfer_end(void *transfer);

#endif
