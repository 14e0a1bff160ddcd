/* exchange/common.c - what the processes of the exchange have in common. */
#include "exchange.h"
#include <malloc.h>
#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdlib.h>

ES_ATOMS(calls, legs, retired, journal, begun, registrar, lookup, farewell, farewells);

enum { PATIENCE_MS = 20000, START_MS = 1000, AGAIN_MS = 1, DEEPEST = 8 };

const struct exchange *exchange;
es_atom exchange_calls, exchange_legs, exchange_retired, exchange_journal;

/* Atoms are made before main(), in constructors of priority 200; these copies come after them. */
__attribute__((constructor(300))) static void name_groups(void)
{
    exchange_calls = calls;
    exchange_legs = legs;
    exchange_retired = retired;
    exchange_journal = journal;
}

/* The keeper frees buffers of many megabytes. Unless this limit is set, malloc() then keeps twice as much in the
 * arena of each thread. */
__attribute__((constructor)) static void exchange_limit_arenas(void)
{
    mallopt(M_TRIM_THRESHOLD, 1 << 20);
}

void *exchange_persistent(const char *name, size_t size_bytes)
{
    void *memory = es_persistent(name, size_bytes);
    if (!memory) {
        fprintf(stderr, "exchange: %s has another size in the version that runs, or there is no memory\n",
                name);
        abort();
    }
    return memory;
}

void exchange_join(es_atom group)
{
    if (es_join(group, es_self()) != ES_OK)
        es_exit(es_am_system_limit);
}

es_pid *exchange_members(es_atom group, int64_t *count)
{
    enum { SLACK = 64 }; /* more may join before we look again */
    es_node_info node;   /* to count the members would take as long as to list them */
    es_node_info_get(&node);
    for (int64_t room = node.processes + SLACK;; room = *count + SLACK) {
        es_pid *pids = es_alloc((size_t)room * sizeof *pids);
        *count = es_members(group, pids, room);
        if (*count <= room)
            return pids;
        es_free(pids);
    }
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
    for (;;) {
        es_term answer = es_none();
        es_err error = es_try_call(server, request, PATIENCE_MS, &answer);
        if (error == ES_OK)
            return answer;
        es_drop(answer);
        if (error == ES_ETIMEOUT || es_now_ns() > give_up_ns)
            es_exit(ES_TUPLE(es_am_timeout, server));
        es_sleep(AGAIN_MS);
    }
}

void exchange_lookup(const char *user, struct bindings *out)
{
    es_bin found;
    es_term answer = exchange_ask(registrar, ES_TUPLE(lookup, user));
    *out = (struct bindings){0};
    if (es_get_bin(answer, &found) && found.size == sizeof *out)
        memcpy(out, found.data, sizeof *out);
    es_drop(answer);
}

es_err exchange_start_term(es_atom supervisor, es_term args, es_pid *out)
{
    const int64_t give_up_ns = es_now_ns() + START_MS * INT64_C(1000000);
    for (;;) {
        es_err error = es_start_child(supervisor, args, out, NULL);
        if (error == ES_OK || error == ES_EIGNORE || es_now_ns() > give_up_ns)
            return error;
        es_sleep(AGAIN_MS);
    }
}

es_err exchange_say_goodbye(const struct leg_card *card)
{
    char folded[sizeof *card];
    es_pid pid;
    const size_t size = leg_card_fold(card, folded);
    return exchange_start(farewells, ES_TUPLE(farewell, es_bytes(folded, size)), &pid);
}

/* From the parent up, as far as they live. */
static es_term ancestors(es_pid pid, int depth)
{
    es_info info;
    if (depth == DEEPEST || !es_process_info(pid, &info) || es_pid_is_none(info.parent))
        return es_nil();
    es_term above = ancestors(info.parent, depth + 1), all = es_keep(ES_CONS(info.parent, above));
    es_drop(above);
    return all;
}

void exchange_note_begun(es_atom what, const char *call_id)
{
    es_term above = ancestors(es_self(), 0);
    exchange_note(begun, what, call_id, es_self(), above);
    es_drop(above);
}

/* ---- parcels ---- */

parcel *parcel_new(size_t size)
{
    void *p;
    uint32_t room;
    if (size == 0)
        p = es_new(bare_parcel), room = 0;
    else if (size <= (room = sizeof((parcel *)0)->message))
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
        p = es_struct_of(bare_parcel, content);
    if (!p)
        p = es_struct_of(large_parcel, content);
    return p ? p : es_struct_of(huge_parcel, content);
}

parcel *parcel_copy(const parcel *p, bool is_head)
{
    const struct sip_message *m = parcel_message(p);
    parcel *copy = parcel_new(is_head ? sip_keep_head(m, NULL) : m->size);
    copy->arrived_ns = p->arrived_ns;
    if (is_head)
        sip_keep_head(m, copy->message);
    else
        memcpy(copy->message, m, m->size);
    return copy;
}
