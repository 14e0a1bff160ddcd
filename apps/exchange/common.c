/* exchange/common.c - what the processes of the exchange have in common. */
#include "exchange.h"
#include <malloc.h>
#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdlib.h>

ES_ATOMS(calls, journal, calls_up);
ES_ATOM(store, "exchange_store");

enum { PATIENCE_MS = 20000, AGAIN_MAX_MS = 128 };

const struct exchange *exchange;
es_atom exchange_calls, exchange_store, exchange_journal;

/* Atoms are made before main(), in constructors of priority 200; these copies come after them. */
__attribute__((constructor(300))) static void name_groups(void)
{
    exchange_calls = calls;
    exchange_store = store;
    exchange_journal = journal;
}

/* The file of the store is read into many megabytes. Unless this limit is set, malloc() then keeps twice as much in the
 * arena of each thread. */
__attribute__((constructor)) static void exchange_limit_arenas(void)
{
    mallopt(M_TRIM_THRESHOLD, 1 << 20);
}

void *exchange_require(void *persistent)
{
    if (!persistent) {
        fprintf(stderr, "exchange: %s\n", es_last_detail());
        abort();
    }
    return persistent;
}

es_err exchange_calls_join(void)
{
    return es_registry_join(calls_up, calls_up, es_nil());
}

void exchange_calls_leave(void)
{
    es_registry_leave(calls_up, calls_up);
}

int64_t exchange_calls_count(void)
{
    return es_registry_member_count(calls_up, calls_up);
}

es_pid *exchange_calls_list(int64_t *count)
{
    es_term members;
    if (es_registry_members(calls_up, calls_up, &members) != ES_OK)
        es_exit(es_am_system_limit);
    es_pid *pids = es_alloc(((size_t)es_list_length(members) + 1) * sizeof *pids);
    *count = 0;
    for (es_term rest = members; es_match(rest, ES_CONS(ES_TUPLE(&pids[*count], ES_ANY), &rest));)
        ++*count;
    es_drop(members);
    return pids;
}

int64_t exchange_now_ms(void)
{
    return es_now_ns() / 1000000;
}

void exchange_send(struct sip_address to, const char *bytes, size_t length)
{
    es_address address = {.length = sizeof(struct sockaddr_in)};
    struct sockaddr_in in = {
        .sin_family = AF_INET, .sin_port = htons(to.port), .sin_addr.s_addr = htonl(to.ip)};
    memcpy(&address.storage, &in, sizeof in);
    if (length > 0)
        (void)es_sendto(exchange->fd, bytes, length, &address, es_now_ns() + 100000000);
}

static void send_response(const struct sip_message *request, const struct sip_response *r)
{
    enum { LINES_MAX = 2048 };
    const size_t room = request->size + LINES_MAX;
    char *bytes = es_alloc(room);
    exchange_send(request->head.reply_to, bytes, sip_write_response(r, bytes, room));
    es_free(bytes);
}

void exchange_answer(const struct sip_message *request, uint16_t status, const char *contact,
                     int32_t expires_s)
{
    send_response(request, &(struct sip_response){.status = status,
                                                  .head = &request->head,
                                                  .to_tag = "exchange",
                                                  .contact = contact,
                                                  .expires_s = expires_s});
}

void exchange_answer_with(const struct sip_message *request, uint16_t status, const char *reason,
                          const char *lines)
{
    send_response(request, &(struct sip_response){.status = status,
                                                  .head = &request->head,
                                                  .reason = reason,
                                                  .to_tag = "exchange",
                                                  .others = lines});
}

void exchange_give(es_atom to, void *memory)
{
    es_pid pid = es_whereis(to);
    if (es_pid_is_none(pid))
        es_free(memory);
    else
        (void)es_give(pid, memory);
}

es_term exchange_ask_term(es_atom server, es_term request)
{
    const int64_t give_up_ns = es_now_ns() + PATIENCE_MS * INT64_C(1000000);
    for (int pause_ms = 1;; pause_ms += pause_ms < AGAIN_MAX_MS ? pause_ms : 0) {
        es_term answer = es_none();
        es_err error = es_try_call(server, request, PATIENCE_MS, &answer);
        if (error == ES_OK)
            return answer;
        es_drop(answer);
        if (error == ES_ETIMEOUT || es_now_ns() > give_up_ns)
            es_exit(ES_TUPLE(es_am_timeout, server));
        es_sleep(pause_ms);
    }
}

es_term exchange_ancestors(es_pid pid)
{
    es_info info;
    if (!es_process_info(pid, &info) || es_pid_is_none(info.parent))
        return es_nil();
    es_term above = exchange_ancestors(info.parent), all = es_keep(ES_CONS(info.parent, above));
    es_drop(above);
    return all;
}

/* ---- parcels ---- */

parcel *parcel_new(size_t size)
{
    void *p;
    uint32_t room;
    if (size <= (room = sizeof((parcel *)0)->message))
        p = es_new(parcel);
    else if (size <= (room = sizeof((large_parcel *)0)->message))
        p = es_new(large_parcel);
    else if (size <= (room = sizeof((huge_parcel *)0)->message))
        p = es_new(huge_parcel);
    else
        return NULL;
    ((parcel *)p)->room = room;
    return p;
}

parcel *parcel_in(es_term content)
{
    void *p = es_struct_of(parcel, content);
    if (!p)
        p = es_struct_of(large_parcel, content);
    return p ? p : es_struct_of(huge_parcel, content);
}
