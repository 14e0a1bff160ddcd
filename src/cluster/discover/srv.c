/* srv.c - queries SRV records with the resolver of the C library, in a separate thread. */
#include "cluster/discover/srv.h"

#include <arpa/nameser.h>
#include <engset/blocking.h>
#include <engset/memory.h>
#include <netdb.h>
#include <resolv.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"

enum {
    ANSWER_BYTES = 65536,
    HEAD = 12,
    AFTER_QUESTION = 4,
    BEFORE_DATA = 10,
    SRV_PORT = 4, /* after priority and weight */
    SRV_HOST = 6
};

struct sockaddr_in esi_srv_server;

struct question {
    char service[ESI_HOST_BYTES];
    int length, error; /* of the answer */
    unsigned char answer[ANSWER_BYTES];
};

static void srv_ask(void *block)
{
    struct question *q = block;
    struct __res_state state = {0};
    if (res_ninit(&state) != 0) {
        q->length = -1;
        q->error = TRY_AGAIN;
        return;
    }
    if (esi_srv_server.sin_family) {
        state.nsaddr_list[0] = esi_srv_server;
        state.nscount = 1;
    }
    q->length = res_nsearch(&state, q->service, ns_c_in, ns_t_srv, q->answer, sizeof q->answer);
    if (q->length > ANSWER_BYTES)
        q->length = ANSWER_BYTES; /* the answer is truncated */
    q->error = state.res_h_errno;
    res_nclose(&state);
}

static size_t u16_at(const unsigned char *at)
{
    return (size_t)at[0] << 8 | at[1];
}

/* The answer has a header, the question, and the records. Each record has a name, type, class, TTL, data
 * length and data. */
static void read_hosts(const struct question *q, void (*found)(void *, const char *, uint16_t), void *state)
{
    esi_assert(q->length >= HEAD);
    esi_assert(q->length <= ANSWER_BYTES);
    const unsigned char *start = q->answer, *end = start + q->length, *at = start + HEAD;
    size_t questions = u16_at(start + 4), records = u16_at(start + 6);
    char host[ESI_HOST_BYTES];
    int name;
    for (; questions > 0 && (name = dn_skipname(at, end)) >= 0; questions--)
        at += name + AFTER_QUESTION;
    for (; questions == 0 && records > 0; records--) {
        name = dn_skipname(at, end);
        if (name < 0 || end - at < name + BEFORE_DATA)
            break;
        at += name + BEFORE_DATA;
        size_t type = u16_at(at - BEFORE_DATA), size = u16_at(at - 2);
        if ((size_t)(end - at) < size)
            break;
        if (type == ns_t_srv && size > SRV_HOST &&
            dn_expand(start, end, at + SRV_HOST, host, sizeof host) >= 0)
            found(state, host, (uint16_t)u16_at(at + SRV_PORT));
        at += size;
    }
}

es_err esi_srv_hosts(const char *service, void (*found)(void *state, const char *host, uint16_t port),
                     void *state)
{
    struct question *q = es_alloc(sizeof *q);
    memset(q, 0, sizeof *q);
    snprintf(q->service, sizeof q->service, "%s", service);
    es_err result = es_blocking(srv_ask, q, sizeof *q, ES_INFINITY);
    if (result == ES_OK && q->length >= HEAD)
        read_hosts(q, found, state);
    else if (result == ES_OK)
        result = es_fail(q->error == HOST_NOT_FOUND || q->error == NO_DATA ? ES_ENOTFOUND : ES_EOS, "%s: %s",
                         service, hstrerror(q->error));
    es_free(q);
    return result;
}
