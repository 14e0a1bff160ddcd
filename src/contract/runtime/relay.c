/* relay.c - conversations between processes that are compiled from contracts of different age, or that are on
 * different nodes.
 *
 * The client calls the server with {'$converse', Client, Ref, Name, Levels}. Levels are {Name, Version,
 * Hash}, the oldest first; both sides use those that they have in common. The answer is {ok, Count, Server},
 * or {error, Reason}.
 *
 * In one node the server takes its end from the client's offer, and nothing stands between the two. Between
 * nodes each side has a relay: a process that acts as the remote side towards the local one, and sends the
 * messages as terms (wire.h) to the other relay: Client and Server are their pids. An Erlang process can
 * stand for one of them. Each relay monitors the other, and ends with it. An Erlang process lives on when it
 * closes its end, and sends {Name, Ref, '$closed'}.
 *
 * A monitor that comes after the end reports `noproc` in place of the reason. So the server answers only when
 * its relay monitors the client. The client's monitor follows that answer, so the server's relay also sends
 * its reason in a message: {Name, Ref, '$closed', Reason}.
 *
 * Two messages of a race can cross on either side of a relay. The relay passes messages one after the other,
 * and takes each step as the receiver of the message does. It drops a loser that comes after the winner.
 *
 * Only a stream sends more messages in a row than the contract has capacity for. Before the next one the
 * sender sends {Name, Ref, '$sync'}, and waits until the receiver has come to it and answers {Name, Ref,
 * '$synced'}. It does not do so in a state in which the receiver may send, too: no cycle of a stream has such
 * a state. */
#include <engset/build.h>
#include <engset/call.h>
#include <engset/contract.h>
#include <engset/link.h>
#include <engset/memory.h>
#include <engset/receive.h>
#include <engset/spawn.h>
#include <pthread.h>
#include <string.h>
#include "base/map.h"
#include "base/alloc.h"
#include "base/assert.h"
#include "base/list.h"
#include "base/uninterrupted.h"
#include "contract/runtime/conversation.h"
#include "contract/runtime/wire.h"
#include "proc/mailbox/send.h"
#include "proc/process/own.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "term/print.h"

ES_ATOM(converse, "$converse");
ES_ATOM(closed, "$closed");
ES_ATOM(sync_request, "$sync");
ES_ATOM(sync_reply, "$synced");
ES_ATOMS(start, no_common_version);

/* ---- levels ---- */

/* Returns how many levels the two have in common. */
static int common_levels(const struct es_contract *contract, es_term levels)
{
    int count = 0;
    es_term level;
    while (count < contract->level_count && es_get_cons(levels, &level, &levels)) {
        const struct es_contract_level *local = &contract->levels[count];
        es_bin name;
        uint64_t version, hash;
        if (!es_match(level, ES_TUPLE(&name, &version, &hash)) || name.size != strlen(local->name) ||
            memcmp(name.data, local->name, name.size) != 0 || version != local->version ||
            hash != local->hash)
            break;
        count++;
    }
    return count;
}

static bool has_level(es_term levels, const char *name)
{
    es_term level;
    while (es_get_cons(levels, &level, &levels))
        if (es_match(level, ES_TUPLE(es_bytes(name, strlen(name)), ES_ANY, ES_ANY)))
            return true;
    return false;
}

/* Are `levels` those of any release of the contract? */
static bool is_related(const struct es_contract *contract, es_term levels)
{
    for (int i = 0; i < contract->level_count; i++)
        if (has_level(levels, contract->levels[i].name))
            return true;
    return false;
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
    void *end; /* of the conversation with the local side */
    const struct es_contract *contract;
    uint16_t side; /* that it stands for */
    es_pid peer;
    es_term ref;          /* of the conversation; kept */
    void *message;        /* a buffer for one */
    es_ref monitor;       /* of the peer */
    uint32_t run;         /* how many messages it has sent to the peer since the peer's last one */
    bool *may_be_late[2]; /* by sender and message: it can have crossed a message that the relay has passed */
};

/* Returns the step that the receiver of a message takes. NULL: the message has lost a race. `*can_cross`: the
 * receiver may send in this state, too. Ends the relay if the message is not allowed; `name` is for that. */
static const struct es_contract_step *relay_step(struct relay *r, unsigned number, es_term name,
                                                 bool *can_cross)
{
    const struct es_contract *contract = r->contract;
    esi_assert(number < contract->message_count);
    const uint16_t sender = contract->messages[number].sender, receiver = !sender;
    struct es_contract_place place = esi_conversation_place(r->end, contract, receiver);
    const struct es_contract_state *state = &contract->states[receiver][place.state];
    const struct es_contract_step *step = esi_conversation_step(&place, number);
    if (step ? step->is_ignored : r->may_be_late[sender][number])
        return NULL;
    place.side = r->side;
    if (!step)
        esi_conversation_breach(&place, name);
    memset(r->may_be_late[sender], 0, contract->message_count);
    for (int i = 0; i < state->step_count; i++)
        if (contract->messages[state->steps[i].message].sender == receiver)
            *can_cross = r->may_be_late[receiver][state->steps[i].message] = true;
    return step;
}

/* Waits until the peer has passed on all that it was sent. False: the conversation is over. */
static bool relay_sync(struct relay *r)
{
    es_term reason;
    es_send(r->peer, ES_TUPLE(r->contract->name, r->ref, sync_request));
    es_receive {
        es_case(ES_TUPLE(ES_ANY, r->ref, sync_reply)) {
            r->run = 0;
            return true;
        }
        es_case(ES_TUPLE(ES_ANY, r->ref, closed))
            esi_talk_close(r->end);
        es_case(ES_TUPLE(ES_ANY, r->ref, closed, &reason))
            esi_conversation_close_with(r->end, reason);
        es_case(ES_TUPLE(es_am_DOWN, r->monitor, ES_ANY, ES_ANY, &reason))
            esi_conversation_close_with(r->end, reason);
    }
    return false;
}

/* Sends a message of the local side to the other node. False: the conversation is over. */
static bool relay_send(struct relay *r)
{
    es_term term;
    es_err error = esi_conversation_take(r->end, r->message);
    if (error == ES_ETIMEOUT)
        return true;
    if (error != ES_OK) { /* the other side gets the same reason as in one node */
        if (r->side == ESI_CLIENT)
            es_send(r->peer, ES_TUPLE(r->contract->name, r->ref, closed, es_peer_reason()));
        es_exit(es_peer_reason());
    }
    error = esi_wire_write(r->contract, r->ref, r->message, &term);
    esi_conversation_drop(r->contract, r->message);
    if (error != ES_OK) /* esi_talk_send() has refused endpoints */
        es_exit(es_am_system_limit);
    bool can_cross = false;
    const struct es_contract_step *step =
        relay_step(r, *(uint32_t *)r->message, es_tuple_get(term, 2), &can_cross);
    if (step) {
        if (r->run >= r->contract->room[r->side] && !can_cross && !relay_sync(r))
            return false;
        r->run++;
        es_send(r->peer, term);
        r->end = esi_conversation_advance(r->end, step->next);
    }
    es_drop(term);
    return r->end != NULL;
}

/* A message has come from the other node. Waits at the bound of a stream. */
static bool relay_deliver(struct relay *r, es_term term)
{
    struct es_contract_place place = esi_conversation_place(r->end, r->contract, r->side);
    const es_term name = es_tuple_get(term, 2);
    int number = esi_wire_number(r->contract, term);
    if (number < 0 || r->contract->messages[number].sender != r->side)
        esi_conversation_breach(&place, name);
    const struct es_contract_step *step = relay_step(r, (unsigned)number, name, &(bool){false});
    if (!step)
        return true;
    if (esi_wire_read(r->contract, number, term, r->message) != ES_OK)
        esi_conversation_breach(&place, name);
    r->run = 0;
    r->end = esi_talk_post(r->end, &place, step, &r->contract->messages[number], r->message);
    return r->end != NULL;
}

static bool relay_receive(struct relay *r)
{
    es_term message, reason;
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, r->monitor, ES_ANY, ES_ANY, &reason)) {
            esi_conversation_close_with(r->end, reason);
            return false;
        }
        es_case(ES_TUPLE(ES_ANY, r->ref, sync_request))
            es_send(r->peer, ES_TUPLE(r->contract->name, r->ref, sync_reply));
        es_case(&message) {
            if (es_tuple_size(message) < 3 || !es_equal(es_tuple_get(message, 1), r->ref))
                return true;
            if (!es_is(es_tuple_get(message, 2), closed))
                return relay_deliver(r, message);
            if (es_tuple_size(message) > 3)
                esi_conversation_close_with(r->end, es_tuple_get(message, 3));
            else
                esi_talk_close(r->end);
            return false;
        }
    }
    return true;
}

static void relay_until_end(struct relay *r)
{
    bool goes_on = true;
    while (goes_on) {
        enum { LOCAL_SIDE = 1, OTHER_NODE } ready = LOCAL_SIDE;
        es_alt {
            ESI_ALT_GUARD(ESI_GUARD_CONVERSATION, r->end, NULL, ESI_GUARD_ANY_MESSAGE) ready = LOCAL_SIDE;
            es_alt_message ready = OTHER_NODE;
        }
        goes_on = ready == LOCAL_SIDE ? relay_send(r) : relay_receive(r);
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
    r.monitor = es_monitor(r.peer);
    es_reply_to(from, es_am_ok);
    es_drop(from);
    r.contract = (const struct es_contract *)(uintptr_t)contract;
    r.side = (uint16_t)side;
    uint32_t size = r.contract->size[ESI_CLIENT];
    if (size < r.contract->size[ESI_SERVER])
        size = r.contract->size[ESI_SERVER];
    r.message = es_alloc(size);
    for (int sender = 0; sender < 2; sender++)
        r.may_be_late[sender] = memset(es_alloc(r.contract->message_count), 0, r.contract->message_count);
    relay_until_end(&r);
}

/* Returns when the relay monitors `peer`. A relay that has ended has closed its end, so the caller gets
 * PEER_GONE. */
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
    struct esi_map_node by_ref; /* {the reference's id, 0} */
    void *server;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards the map */
static struct esi_map offers;

/* Returns the end, which is no longer offered; NULL: there is none. */
static void *take_offer(es_ref ref)
{
    void *server = NULL;
    uint32_t before = esi_uninterrupted_lock(&lock);
    struct esi_map_node *node = esi_map_find(&offers, (struct esi_key){ref.id, 0});
    if (node) {
        struct offer *offer = ESI_CONTAINER_OF(node, struct offer, by_ref);
        server = offer->server;
        offer->server = NULL;
    }
    esi_uninterrupted_unlock(&lock, before);
    return server;
}

/* The client waits no more, or ends. */
static void withdraw(void *argument)
{
    struct offer *offer = argument;
    uint32_t before = esi_uninterrupted_lock(&lock);
    esi_map_take(&offers, offer->by_ref.key); /* the client may have ended before the insertion */
    esi_uninterrupted_unlock(&lock, before);
    esi_free(offer);
}

/* Without memory the caller ends. */
static struct offer *make_offer(es_ref ref, void *server)
{
    struct offer *offer = esi_alloc_zeroed(1, sizeof *offer);
    const struct esi_key key = {ref.id, 0};
    if (offer)
        *offer = (struct offer){.by_ref.key = key, .server = server};
    if (!offer || esi_own_private(offer, withdraw) != ES_OK) {
        esi_free(offer);
        es_exit(es_am_system_limit);
    }
    uint32_t before = esi_uninterrupted_lock(&lock);
    esi_map_insert(&offers, &offer->by_ref, key);
    esi_uninterrupted_unlock(&lock, before);
    return offer;
}

/* ---- the client ---- */

/* Records the error for es_last_error(). `answer` is valid after ES_OK and ES_ECLOSED. */
static void *refused(es_err error, es_term answer)
{
    char reason[200] = "";
    if (error == ES_OK || error == ES_ECLOSED) {
        esi_print_reason(reason, sizeof reason, answer);
        es_drop(answer);
    }
    struct esi_process *self = esi_enter();
    esi_fail(self, error == ES_OK ? ES_EPROTO : error, "connect: %s",
             reason[0] ? reason : es_strerror(error));
    esi_leave();
    return NULL;
}

static bool is_accepted(const struct es_contract *contract, es_term answer, uint64_t *count, es_pid *server)
{
    return es_match(answer, ES_TUPLE(es_am_ok, count, server)) && *count > 0 &&
           *count <= contract->level_count;
}

/* The server is in this node. */
static void *connect_local(const struct es_contract *contract, es_term to, es_term levels, int64_t timeout_ms)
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
        esi_conversation_agree(client, (uint16_t)count, false);
        es_drop(answer);
        return client;
    }
    esi_talk_close(client);
    if (!was_taken)
        esi_talk_close(server);
    return refused(error, answer);
}

static void *connect_remote(const struct es_contract *contract, es_term to, es_term levels,
                            int64_t timeout_ms)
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
        esi_conversation_agree(client, (uint16_t)count, true);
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
    void *client = esi_is_remote(to) ? connect_remote(contract, to, levels, timeout_ms)
                                     : connect_local(contract, to, levels, timeout_ms);
    es_drop(levels);
    return client;
}

/* ---- the server ---- */

static void *accept_remote(const struct es_contract *contract, es_term from, es_pid peer, es_term ref,
                           int count)
{
    void *client, *server;
    esi_talk_new(contract, &client, &server);
    esi_conversation_agree(server, (uint16_t)count, true);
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

bool esi_talk_is_requested(const struct es_contract *contract, es_term request)
{
    es_term levels;
    return es_match(request, ES_TUPLE(converse, ES_ANY, ES_ANY, ES_ANY, &levels)) &&
           has_level(levels, contract->name);
}

void *esi_talk_accept(const struct es_contract *contract, es_term from, es_term request)
{
    es_pid peer;
    es_term ref, levels;
    es_ref offered;
    es_bin name;
    if (!es_match(request, ES_TUPLE(converse, &peer, &ref, &name, &levels)) || !es_get_ref(ref, &offered) ||
        !is_related(contract, levels))
        return NULL;
    int count = common_levels(contract, levels);
    if (count == 0) {
        es_reply_to(from, ES_TUPLE(es_am_error, no_common_version));
        return NULL;
    }
    if (peer.node != 0)
        return accept_remote(contract, from, peer, ref, count);
    void *server = take_offer(offered);
    if (server)
        server = esi_conversation_adopt(server, contract, (uint16_t)count);
    if (server)
        es_reply_to(from, ES_TUPLE(es_am_ok, count, es_self()));
    return server; /* NULL: the client waits no more */
}
