/* relay.c - conversations between processes that are compiled from contracts of different age, or that are on
 * different nodes.
 *
 * The client calls the server with {'$converse', Client, Ref, Name, Levels}. Levels are {Name, Version,
 * Hash}, the oldest first; both sides use those that they have in common. The answer is {ok, Count, Server},
 * or {error, Reason}.
 *
 * In one node the server takes its end from the client's offer, and nothing stands between the two.
 * Between nodes each side has a relay: a process that talks to its own side as the other side would, and
 * sends the messages as terms (wire.h) to the other relay: Client and Server are their pids. An Erlang
 * process can stand for one of them. Each relay monitors the other, and ends with it. An Erlang process lives
 * on when it closes its end, and sends {Name, Ref, '$closed'}.
 *
 * A monitor that comes after the end tells `noproc` in place of the reason. So the server answers only when
 * its relay monitors the client. The client's monitor follows that answer, so the server's relay also sends
 * its reason in a message: {Name, Ref, '$closed', Reason}. */
#include <engset/build.h>
#include <engset/call.h>
#include <engset/contract.h>
#include <engset/link.h>
#include <engset/memory.h>
#include <engset/receive.h>
#include <engset/spawn.h>
#include <pthread.h>
#include <string.h>
#include "base/alloc.h"
#include "base/list.h"
#include "base/uninterrupted.h"
#include "chan/talk.h"
#include "chan/wire.h"
#include "proc/mailbox/send.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

ES_ATOM(converse, "$converse");
ES_ATOM(closed, "$closed");
ES_ATOMS(start, no_common_version);

/* ---- levels ---- */

/* Returns how many levels the two have in common. */
static int common_levels(const struct es_contract *contract, es_term levels)
{
    int count = 0;
    es_term level;
    while (count < contract->level_count && es_get_cons(levels, &level, &levels)) {
        const struct es_contract_level *own = &contract->levels[count];
        es_bin name;
        uint64_t version, hash;
        if (!es_match(level, ES_TUPLE(&name, &version, &hash)) || name.size != strlen(own->name) ||
            memcmp(name.data, own->name, name.size) != 0 || version != own->version || hash != own->hash)
            break;
        count++;
    }
    return count;
}

static es_term build_levels(const struct es_contract *contract)
{
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (int i = 0; i < contract->level_count; i++) {
        const struct es_contract_level *level = &contract->levels[i];
        es_build(b, ES_TUPLE(level->name, level->version, level->hash));
    }
    es_build_end(b);
    return es_builder_finish(b);
}

/* ---- the relay ---- */

struct relay {
    void *end; /* of the conversation with its own side */
    const struct es_contract *contract;
    uint16_t side; /* that it stands for */
    es_pid peer;
    es_term ref;   /* of the conversation; kept */
    void *message; /* room for one */
};

/* Sends a message of its own side to the other node. False: the conversation is over. */
static bool send_on(struct relay *r)
{
    struct es_contract_place place = esi_talk_place(r->end, r->contract, r->side);
    void *next;
    es_term term;
    unsigned step = esi_talk_recv(r->end, &place, r->message, &next, 0);
    r->end = next;
    if (step == ESI_TALK_NOTHING)
        return true;
    if (step >= ESI_TALK_GONE) { /* the other side gets the same reason as in one node */
        if (r->side == ESI_CLIENT)
            es_send(r->peer, ES_TUPLE(r->contract->name, r->ref, closed, es_peer_reason()));
        es_exit(es_peer_reason());
    }
    es_err error = esi_wire_write(r->contract, r->ref, r->message, &term);
    esi_talk_drop(r->contract, r->message);
    if (error != ES_OK) /* esi_talk_send() has refused endpoints */
        es_exit(es_am_system_limit);
    es_send(r->peer, term);
    es_drop(term);
    return r->end != NULL;
}

/* A message has come from the other node. */
static bool pass_in(struct relay *r, es_term term)
{
    struct es_contract_place place = esi_talk_place(r->end, r->contract, r->side);
    int number = esi_wire_number(r->contract, term);
    int step = number < 0 ? -1 : esi_talk_step(&place, (unsigned)number);
    if (step < 0 || esi_wire_read(r->contract, number, term, r->message) != ES_OK)
        esi_talk_breach(&place, es_tuple_get(term, 2));
    r->end = esi_talk_send(r->end, &place, (unsigned)step, r->message);
    return r->end != NULL;
}

static bool receive_one(struct relay *r, es_ref monitor)
{
    es_term message, reason;
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason)) {
            esi_talk_close_with(r->end, reason);
            return false;
        }
        es_case(&message) {
            if (es_tuple_size(message) < 3 || !es_equal(es_tuple_get(message, 1), r->ref))
                return true;
            if (!es_is(es_tuple_get(message, 2), closed))
                return pass_in(r, message);
            if (es_tuple_size(message) > 3)
                esi_talk_close_with(r->end, es_tuple_get(message, 3));
            else
                esi_talk_close(r->end);
            return false;
        }
    }
    return true;
}

static void relay_until_end(struct relay *r, es_ref monitor)
{
    bool goes_on = true;
    while (goes_on) {
        enum { OWN_SIDE = 1, OTHER_NODE } ready = OWN_SIDE;
        es_alt {
            es_alt_talk(r->end) ready = OWN_SIDE;
            es_alt_message ready = OTHER_NODE;
        }
        goes_on = ready == OWN_SIDE ? send_on(r) : receive_one(r, monitor);
    }
}

/* Begins with its end of the conversation. The rest comes as a call from the process that started it. */
static void relay_main(void *end)
{
    struct relay r = {.end = end};
    uint64_t contract, side;
    es_term ref, from;
    es_info info;
    es_label("relay of a conversation");
    es_ref maker = es_monitor(es_process_info(es_self(), &info) ? info.parent : ES_NO_PID);
    es_receive {
        es_case_call(from, ES_TUPLE(start, &contract, &side, &r.peer, &ref)) {
            r.ref = es_keep(ref);
            from = es_keep(from);
        }
        es_case(ES_TUPLE(es_am_DOWN, maker, ES_ANY, ES_ANY, ES_ANY))
            return;
    }
    es_demonitor(maker, ES_DEMONITOR_FLUSH);
    es_ref monitor = es_monitor(r.peer);
    es_reply_to(from, es_am_ok);
    es_drop(from);
    r.contract = (const struct es_contract *)(uintptr_t)contract;
    r.side = (uint16_t)side;
    uint32_t size = r.contract->size[ESI_CLIENT];
    if (size < r.contract->size[ESI_SERVER])
        size = r.contract->size[ESI_SERVER];
    r.message = es_alloc(size);
    relay_until_end(&r, monitor);
}

/* Returns when the relay monitors `peer`. A relay that has ended has closed its end, which tells the caller. */
static void start_relay(es_pid relay, const struct es_contract *contract, int side, es_pid peer, es_term ref)
{
    es_term answer = es_none();
    (void)!es_try_call(relay, ES_TUPLE(start, (uint64_t)(uintptr_t)contract, side, peer, ref), ES_INFINITY,
                       &answer);
    es_drop(answer);
}

/* ---- offers: ends that clients of this node have ready for their servers ----
 *
 * The call has no address of the end: it may come from another node. */

struct offer {
    struct esi_list in_offers;
    es_ref ref;
    void *server;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards the list */
static struct esi_list offers = {&offers, &offers};

/* Returns the end, which is no longer offered; NULL: there is none. */
static void *take_offer(es_ref ref)
{
    void *server = NULL;
    uint32_t before = esi_uninterrupted_lock(&lock);
    ESI_LIST_EACH(it, &offers)
    {
        struct offer *offer = ESI_CONTAINER_OF(it, struct offer, in_offers);
        if (offer->server && offer->ref.id == ref.id) {
            server = offer->server;
            offer->server = NULL;
            break;
        }
    }
    esi_uninterrupted_unlock(&lock, before);
    return server;
}

/* The client waits no more, or ends. */
static void withdraw(void *argument)
{
    struct offer *offer = argument;
    uint32_t before = esi_uninterrupted_lock(&lock);
    esi_list_remove(&offer->in_offers);
    esi_uninterrupted_unlock(&lock, before);
    esi_free(offer);
}

/* Without memory the caller ends. */
static struct offer *make_offer(es_ref ref, void *server)
{
    struct offer *offer = esi_alloc_zeroed(1, sizeof *offer);
    if (offer) {
        *offer = (struct offer){.ref = ref, .server = server};
        esi_list_init(&offer->in_offers);
    }
    if (!offer || es_own(offer, withdraw) != ES_OK) {
        esi_free(offer);
        es_exit(es_am_system_limit);
    }
    uint32_t before = esi_uninterrupted_lock(&lock);
    esi_list_push_back(&offers, &offer->in_offers);
    esi_uninterrupted_unlock(&lock, before);
    return offer;
}

/* ---- the client ---- */

/* Notes why there is no conversation. `answer` is valid after ES_OK and ES_ECLOSED. */
static void *refused(es_err error, es_term answer)
{
    char why[200] = "";
    if (error == ES_OK || error == ES_ECLOSED) {
        es_print(why, sizeof why, answer);
        es_drop(answer);
    }
    struct esi_process *self = esi_enter();
    esi_fail(self, error == ES_OK ? ES_EPROTO : error, "connect: %s", why[0] ? why : es_strerror(error));
    esi_leave();
    return NULL;
}

static bool is_accepted(const struct es_contract *contract, es_term answer, uint64_t *count, es_pid *server)
{
    return es_match(answer, ES_TUPLE(es_am_ok, count, server)) && *count > 0 &&
           *count <= contract->level_count;
}

/* The server is in this node. */
static void *connect_here(const struct es_contract *contract, es_term to, es_term levels, int64_t timeout_ms)
{
    void *client, *server;
    uint64_t count;
    es_pid peer;
    es_term answer = es_none();
    es_ref ref = es_make_ref();
    esi_talk_new(contract, &client, &server);
    struct offer *offer = make_offer(ref, server);
    es_err error =
        es_try_call(to, ES_TUPLE(converse, es_self(), ref, contract->name, levels), timeout_ms, &answer);
    bool was_taken = take_offer(ref) == NULL;
    es_disown(offer);
    withdraw(offer);
    if (error == ES_OK && is_accepted(contract, answer, &count, &peer)) {
        esi_talk_agree(client, (uint16_t)count, false);
        es_drop(answer);
        return client;
    }
    esi_talk_close(client);
    if (!was_taken)
        esi_talk_close(server);
    return refused(error, answer);
}

static void *connect_far(const struct es_contract *contract, es_term to, es_term levels, int64_t timeout_ms)
{
    void *client, *server;
    uint64_t count;
    es_pid peer;
    es_term answer = es_none();
    es_ref ref = es_make_ref();
    esi_talk_new(contract, &client, &server);
    es_pid relay = esi_spawn_unmarked(NULL, relay_main, server);
    es_err error = es_last_error();
    if (!es_pid_is_none(relay))
        error = es_try_call(to, ES_TUPLE(converse, relay, ref, contract->name, levels), timeout_ms, &answer);
    if (error == ES_OK && is_accepted(contract, answer, &count, &peer)) {
        esi_talk_agree(client, (uint16_t)count, true);
        start_relay(relay, contract, ESI_SERVER, peer, es_lend(ES_T(ref)));
        es_drop(answer);
        return client;
    }
    esi_talk_close(client);
    if (es_pid_is_none(relay))
        esi_talk_close(server);
    else
        es_send_exit(relay, es_am_kill);
    return refused(error, answer);
}

void *esi_talk_connect(const struct es_contract *contract, es_term to, int64_t timeout_ms)
{
    es_term levels = build_levels(contract);
    void *client = esi_is_far(to) ? connect_far(contract, to, levels, timeout_ms)
                                  : connect_here(contract, to, levels, timeout_ms);
    es_drop(levels);
    return client;
}

/* ---- the server ---- */

static void *accept_far(const struct es_contract *contract, es_term from, es_pid peer, es_term ref, int count)
{
    void *client, *server;
    esi_talk_new(contract, &client, &server);
    esi_talk_agree(server, (uint16_t)count, true);
    es_pid relay = esi_spawn_unmarked(NULL, relay_main, client);
    if (es_pid_is_none(relay)) {
        es_reply_to(from, ES_TUPLE(es_am_error, es_am_system_limit));
        esi_talk_close(server);
        esi_talk_close(client);
        return NULL;
    }
    start_relay(relay, contract, ESI_CLIENT, peer, ref);
    es_reply_to(from, ES_TUPLE(es_am_ok, count, relay));
    return server;
}

void *esi_talk_accept(const struct es_contract *contract, es_term from, es_term request)
{
    es_pid peer;
    es_term ref, levels;
    es_ref offered;
    es_bin name;
    if (!es_match(request, ES_TUPLE(converse, &peer, &ref, &name, &levels)) || !es_get_ref(ref, &offered))
        return NULL;
    int count = common_levels(contract, levels);
    if (count == 0) {
        es_reply_to(from, ES_TUPLE(es_am_error, no_common_version));
        return NULL;
    }
    if (peer.node != 0)
        return accept_far(contract, from, peer, ref, count);
    void *server = take_offer(offered);
    if (server)
        server = esi_talk_adopt(server, contract, (uint16_t)count);
    if (server)
        es_reply_to(from, ES_TUPLE(es_am_ok, count, es_self()));
    return server; /* NULL: the client waits no more */
}
