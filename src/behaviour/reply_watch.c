/* reply_watch.c - remembers the open calls of the watched server, and finds them among the node's replies.
 *
 * The server adds a call, and any thread may reply to it. The exchange that removes the call's key takes effect once,
 * so a reply that is repeated counts once. All operations are seq_cst. */
#include "behaviour/reply_watch.h"

#include <engset/send.h>
#include <stdatomic.h>
#include "proc/call/reply_hook.h"

ES_ATOM(watch_replies, "$watch_replies");

enum { SLOT_BITS = 10 };

static _Atomic(uint64_t) watched_server; /* 0: none */
static void (*_Atomic watch_count)(bool is_error);

/* 0: the slot is free. A call replaces an earlier one in its slot, whose reply then does not count. */
static _Atomic(uint64_t) open_calls[1 << SLOT_BITS];

/* Hashes the caller and the reference of a call. With a tag of another form, all calls of a caller share a key. */
static uint64_t call_key(es_term from)
{
    const uint64_t multiplier = 0x9e3779b97f4a7c15; /* Fibonacci hashing */
    es_pid caller = ES_NO_PID;
    es_ref ref = {0};
    es_term tag, head, tail;
    if (es_tuple_size(from) != 2 || !es_get_pid(es_tuple_get(from, 0), &caller))
        return 0;
    tag = es_tuple_get(from, 1);
    if (es_get_cons(tag, &head, &tail))
        tag = tail;
    const uint64_t id = es_get_ref(tag, &ref) ? ref.id : 0;
    return (caller.id * multiplier + id) * multiplier;
}

static _Atomic(uint64_t) *call_slot(uint64_t key)
{
    return &open_calls[key >> (64 - SLOT_BITS)];
}

/* Most replies are those of other servers, and only read their slot. */
static void watch_observe(es_term from, es_term reply)
{
    uint64_t key = call_key(from);
    _Atomic(uint64_t) *slot = call_slot(key);
    if (key == 0 || *slot != key)
        return;
    const bool is_first = atomic_compare_exchange_strong(slot, &key, 0);
    if (is_first)
        watch_count(esi_reply_is_error(reply));
}

es_err esi_reply_watch_begin(es_pid server, void (*count)(bool is_error))
{
    watch_count = count;
    watched_server = server.id;
    esi_reply_hook = watch_observe;
    const es_literal from = ES_TUPLE(es_self(), watch_replies);
    return es_send(server, ES_TUPLE(es_am_system, from, ES_TUPLE(es_am_debug, watch_replies)));
}

void esi_reply_watch_end(void)
{
    watched_server = 0;
    esi_reply_hook = NULL;
    for (size_t i = 0; i < sizeof open_calls / sizeof *open_calls; i++)
        open_calls[i] = 0;
}

bool esi_reply_watch_is_request(es_term option)
{
    return es_is(option, watch_replies);
}

bool esi_reply_watch_note(es_term message)
{
    es_term from;
    if (watched_server != es_self().id)
        return false;
    if (es_match(message, ES_TUPLE(es_am_gen_call, &from, ES_ANY))) {
        const uint64_t key = call_key(from);
        *call_slot(key) = key;
    }
    return true;
}
