/* exchange/listener.c - the only one that reads the socket and the only one that parses.
 *
 * The socket is the master's (tree.c): when this process crashes the datagrams wait in it for the next one.
 * libosip2 is a foreign library that knows nothing of processes that are killed: it runs uninterrupted, and
 * what comes out is a plain struct. What does not parse is dropped and counted, and told once a second. */
#include "calls.h"
#include "exchange.h"
#include "handover.h"
#include <engset/release.h>
#include <arpa/inet.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>

ES_ATOMS(garbage, router, board, read_on, datagram, keeper, rewrite, listener);

enum { SECOND_NS = 1000000000, LOOK_UP_NS = 100000000, PAUSE_MS = 100 };

typedef struct {
    int64_t end_ns;  /* of this second */
    int64_t dropped; /* what it brought that was not SIP */
    char *bytes;     /* the datagram that is read: one byte more than a datagram may have */
    bool is_paused;  /* the socket is that of a new OS process: see handover.h */
} ear;

static struct sip_address source_of(const es_address *from)
{
    struct sockaddr_in in;
    memcpy(&in, &from->storage, sizeof in);
    return (struct sip_address){ntohl(in.sin_addr.s_addr), ntohs(in.sin_port)};
}

struct reading {
    const char *bytes;
    size_t length;
    struct sip_address source;
    parcel *into;
    enum sip_err result;
};

static void parse(void *argument)
{
    struct reading *r = argument;
    r->result = sip_parse(r->bytes, r->length, r->source, parcel_message(r->into), r->into->room);
}

/* What is read takes a little more room than the datagram, or much more when it has many short lines: what
 * does not fit is read again. NULL: it is no SIP. */
static parcel *parcel_of(es_bin bytes, struct sip_address source)
{
    struct reading r = {(const char *)bytes.data, bytes.size, source, NULL, SIP_ETOOBIG};
    size_t room = bytes.size;
    while (r.result == SIP_ETOOBIG && (r.into = parcel_new(room))) {
        r.into->arrived_ns = es_now_ns();
        room = r.into->room + 1;
        (void)es_uninterrupted(SIP_PARSER_STACK, parse, &r);
        if (r.result != SIP_GOOD)
            es_free(r.into);
    }
    return r.result == SIP_GOOD ? r.into : NULL;
}

/* Sends the datagram of `m` to the old OS process if it may be for that one. False: it is for this one.
 * A request that begins something new stays here, so it does not depend on the old OS process. */
static bool listener_pass_on(const struct sip_message *m, es_bin bytes)
{
    const es_atom old = es_release_predecessor();
    const bool is_in_call = m->status != 0 || m->at[SIP_TO_TAG] || m->method == SIP_CANCEL;
    char key[SIP_CALL_ID_MAX];
    const enum calls_owner owner = old.w ? calls_find(sip_text(m, SIP_CALL_ID), key) : CALLS_OURS;
    if (owner == CALLS_OURS || (owner == CALLS_NONE && !is_in_call))
        return false;
    es_send(ES_AT(listener, old), ES_TUPLE(datagram, m->source.ip, m->source.port, bytes));
    return true;
}

/* The router also gets an answer that was passed on: it may be that to a text. What an old OS process reads
 * in its last moment may be for the new one, which gets the repetition. */
static bool is_for_router(const struct sip_message *m, es_bin bytes)
{
    char key[SIP_CALL_ID_MAX];
    if (handover_is_old())
        return calls_find(sip_text(m, SIP_CALL_ID), key) == CALLS_OURS;
    return !listener_pass_on(m, bytes) || m->status != 0;
}

/* While the socket's buffer is half full, new calls are dropped unparsed: otherwise the kernel would drop the
 * messages of all calls alike. Only the From of a first INVITE has a tag. */
static bool is_dropped_for_overload(es_bin bytes)
{
    static const char invite[] = "INVITE ", tag[] = ";tag=";
    const char *text = (const char *)bytes.data;
    uint32_t memory[SK_MEMINFO_VARS];
    if (bytes.size < strlen(invite) || memcmp(text, invite, strlen(invite)) != 0 ||
        getsockopt(exchange->fd, SOL_SOCKET, SO_MEMINFO, memory, &(socklen_t){sizeof memory}) != 0 ||
        memory[SK_MEMINFO_RMEM_ALLOC] <= memory[SK_MEMINFO_RCVBUF] / 2)
        return false;
    const char *first = memmem(text, bytes.size, tag, strlen(tag));
    return !first || !memmem(first + 1, bytes.size - (size_t)(first + 1 - text), tag, strlen(tag));
}

static void on_datagram(ear *self, es_bin bytes, const es_address *from)
{
    if (sip_is_keep_alive((const char *)bytes.data, bytes.size) || is_dropped_for_overload(bytes))
        return;
    parcel *p = parcel_of(bytes, source_of(from));
    if (!p)
        self->dropped++;
    else if (is_for_router(parcel_message(p), bytes))
        exchange_give(router, p);
    else
        es_free(p);
}

static void end_second(ear *self)
{
    if (self->dropped > 0) {
        exchange_note(garbage, self->dropped);
        es_send(board, ES_TUPLE(garbage, self->dropped));
    }
    self->end_ns = es_now_ns() + SECOND_NS;
    self->dropped = 0;
}

/* What others have to say comes before. */
static void read_on_later(void)
{
    if (es_send(es_self(), read_on) != ES_OK)
        es_exit(es_am_system_limit);
}

static void read_for_a_while(ear *self)
{
    es_address from;
    const int64_t until_ns = es_now_ns() + LOOK_UP_NS;
    while (es_now_ns() < until_ns && !handover_is_old()) {
        int64_t length = es_recvfrom(exchange->fd, self->bytes, SIP_DATAGRAM_MAX + 1, &from, until_ns);
        if (length >= 0)
            on_datagram(self, es_bytes(self->bytes, (size_t)length), &from);
        if (es_now_ns() >= self->end_ns)
            end_second(self);
    }
}

/* A new OS process that did not come up may have replaced the store. */
static void take_turn(ear *self)
{
    const bool was_paused = self->is_paused;
    self->is_paused = handover_is_old();
    if (self->is_paused) {
        es_send_after(PAUSE_MS, es_self(), read_on);
        return;
    }
    if (was_paused)
        es_cast(keeper, rewrite);
    read_for_a_while(self);
    read_on_later();
}

static es_answer listener_init(ear *self, es_term args)
{
    (void)args;
    self->end_ns = es_now_ns() + SECOND_NS;
    self->bytes = es_alloc(SIP_DATAGRAM_MAX + 1);
    read_on_later();
    return es_ok();
}

static es_answer listener_info(ear *self, es_term message)
{
    unsigned ip, port;
    es_bin bytes;
    parcel *p;
    if (es_is(message, read_on))
        take_turn(self);
    else if (!es_match(message, ES_TUPLE(datagram, &ip, &port, &bytes)))
        return es_unknown(message);
    else if (bytes.size <= SIP_DATAGRAM_MAX &&
             (p = parcel_of(bytes, (struct sip_address){ip, (uint16_t)port})))
        exchange_give(router, p);
    return es_noreply();
}

ES_SERVER(listener_server, ear, .init = listener_init, .info = listener_info);
