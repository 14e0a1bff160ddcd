/* proxy.c - see proxy.h. */
#include "code/proxy.h"

#include <engset/link.h>
#include <engset/receive.h>
#include <string.h>
#include "base/map.h"
#include "behaviour/retry.h"
#include "proc/call/call.h"

ES_ATOM(proxy_tag, "$proxy");
ES_ATOM(tick, "$proxy_tick");
ES_ATOMS(engset_proxies);

enum { TICK_MS = 100, NS_PER_MS = 1000000, WHOLE = 100, NO_SIDE = -1 };
#define UNANSWERED_MOST_NS (INT64_C(3600) * 1000000000) /* then the proxy forgets a call */

struct esi_proxy_board esi_proxy_board;

/* A caller, or a key. A caller is kept until it ends: it may have the proxy's pid. */
struct client {
    struct esi_map_node in_map;
    struct esi_list in_talking; /* while it has a side; the one that has been silent longest comes first */
    int side;
    int64_t last_ns;
    es_ref monitor; /* id 0: it is a key */
};

struct call {
    struct esi_map_node in_map; /* {the id of the alias, 0} */
    struct esi_list in_order;
    es_ref alias;
    es_term from; /* es_keep() */
    enum esi_side side;
    int64_t begun_ns;
};

struct proxy {
    struct esi_proxy_board *board, own_board;
    struct {
        es_pid pid; /* none: it does not run */
        es_ref monitor;
    } sides[ESI_SIDES];
    int only; /* a side, or NO_SIDE */
    bool is_last;
    int64_t callers, quiet_ticks;
    struct esi_map clients, calls;
    struct esi_list talking, order;
};

es_atom esi_proxy_group(void)
{
    return engset_proxies;
}

/* ---- conversations ---- */

static uint64_t hash_bytes(const void *data, size_t size)
{
    uint64_t hash = 14695981039346656037u; /* FNV-1a */
    for (size_t i = 0; i < size; i++)
        hash = (hash ^ ((const uint8_t *)data)[i]) * 1099511628211u;
    return hash ^ hash >> 32;
}

static struct esi_key key_of_caller(es_pid pid)
{
    return (struct esi_key){pid.id, (uint64_t)pid.node << 32 | pid.creation};
}

/* The hash depends on the term alone, so all nodes give a key to the same version. */
static struct esi_key key_of_term(es_term term)
{
    char text[256];
    es_bin bytes;
    if (!es_get_bin(term, &bytes)) {
        es_print(text, sizeof text, term);
        bytes = es_bytes(text, strlen(text));
    }
    return (struct esi_key){hash_bytes(bytes.data, bytes.size), UINT64_MAX};
}

static struct client *client_find(const struct proxy *p, struct esi_key key)
{
    struct esi_map_node *node = esi_map_find(&p->clients, key);
    return node ? ESI_CONTAINER_OF(node, struct client, in_map) : NULL;
}

static struct client *client_of(struct proxy *p, struct esi_key key)
{
    struct client *client = client_find(p, key);
    if (!client) {
        client = es_alloc(sizeof *client);
        client->side = NO_SIDE;
        (void)esi_map_insert(&p->clients, &client->in_map, key);
    }
    return client;
}

static struct client *caller_of(struct proxy *p, es_pid pid)
{
    struct client *client = client_of(p, key_of_caller(pid));
    if (!client->monitor.id) {
        client->monitor = es_monitor(pid);
        p->callers++;
    }
    return client;
}

static void conversation_end(struct proxy *p, struct client *client)
{
    if (client->side != NO_SIDE) {
        p->board->of[client->side].conversations--;
        esi_list_remove(&client->in_talking);
    }
    client->side = NO_SIDE;
    if (!client->monitor.id) {
        esi_map_remove(&p->clients, &client->in_map);
        es_free(client);
    }
}

static void conversations_end(struct proxy *p, enum esi_side side)
{
    ESI_LIST_EACH_SAFE(it, &p->talking)
    {
        struct client *client = ESI_CONTAINER_OF(it, struct client, in_talking);
        if (client->side == (int)side)
            conversation_end(p, client);
    }
}

/* `chance` is below 100. While the new process restarts, the old one takes its share. */
static enum esi_side side_for(const struct proxy *p, uint64_t chance)
{
    if (p->only != NO_SIDE)
        return (enum esi_side)p->only;
    return chance < (uint64_t)p->board->share && !es_pid_is_none(p->sides[ESI_NEW].pid) ? ESI_NEW : ESI_OLD;
}

/* Returns the side for a message. `caller` may be NULL. One without caller or key stays with the old version until
 * the last step. */
static enum esi_side side_of(struct proxy *p, struct client *caller, es_term request, int64_t now_ns)
{
    const int position = p->board->how.key;
    es_term key = position > 0 ? es_tuple_get(request, (size_t)position - 1) : es_none();
    if (p->only != NO_SIDE || (es_is_none(key) && !caller))
        return side_for(p, WHOLE - 1);
    struct client *client = es_is_none(key) ? caller : client_of(p, key_of_term(key));
    if (client->side == NO_SIDE) {
        const uint64_t chance = p->board->how.at_random
                                    ? es_random()
                                    : hash_bytes(&client->in_map.key, sizeof client->in_map.key);
        client->side = (int)side_for(p, chance % WHOLE);
        p->board->of[client->side].conversations++;
    } else {
        esi_list_remove(&client->in_talking);
    }
    client->last_ns = now_ns;
    esi_list_push_back(&p->talking, &client->in_talking);
    return (enum esi_side)client->side;
}

/* ---- calls ---- */

static void call_forget(struct proxy *p, struct call *call)
{
    p->board->of[call->side].unanswered--;
    esi_map_remove(&p->calls, &call->in_map);
    esi_list_remove(&call->in_order);
    es_unalias(call->alias);
    es_drop(call->from);
    es_free(call);
}

static void call_pass_on(struct proxy *p, es_term from, es_pid caller, es_term request)
{
    const int64_t now_ns = es_now_ns();
    const enum esi_side side = side_of(p, caller_of(p, caller), request, now_ns);
    if (es_pid_is_none(p->sides[side].pid)) {
        ESI_RETRY(esi_refuse_call(from, es_from_atom(es_am_noproc)));
        return;
    }
    struct call *call = es_alloc(sizeof *call);
    *call = (struct call){.alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS),
                          .from = es_keep(from),
                          .side = side,
                          .begun_ns = now_ns};
    (void)esi_map_insert(&p->calls, &call->in_map, (struct esi_key){call->alias.id, 0});
    esi_list_push_back(&p->order, &call->in_order);
    p->board->of[side].unanswered++;
    ESI_RETRY(
        es_send(p->sides[side].pid,
                ES_TUPLE(es_am_gen_call, ES_TUPLE(caller, ES_CONS(es_am_alias, call->alias)), request)));
}

static struct call *call_find(const struct proxy *p, es_ref alias)
{
    struct esi_map_node *node = alias.node ? NULL : esi_map_find(&p->calls, (struct esi_key){alias.id, 0});
    return node ? ESI_CONTAINER_OF(node, struct call, in_map) : NULL;
}

/* `is_refused`: the caller gets `answer` as the reason for which the service has ended. */
static void call_answer(struct proxy *p, struct call *call, es_term answer, bool is_refused)
{
    ESI_RETRY(is_refused ? esi_refuse_call(call->from, answer) : esi_reply_to(call->from, answer));
    p->board->of[call->side].errors +=
        is_refused || es_is(answer, es_am_error) || es_is(es_tuple_get(answer, 0), es_am_error);
    p->board->of[call->side].times[esi_trial_class_of(es_now_ns() - call->begun_ns)]++;
    p->board->of[call->side].calls++;
    call_forget(p, call);
}

/* ---- the two sides ---- */

static void side_ended(struct proxy *p, enum esi_side side, es_term reason)
{
    p->sides[side].pid = ES_NO_PID;
    p->sides[side].monitor = (es_ref){0};
    p->board->of[side].violations +=
        es_is(reason, es_am_protocol) || es_is(es_tuple_get(reason, 0), es_am_protocol);
    ESI_LIST_EACH_SAFE(it, &p->order)
    {
        struct call *call = ESI_CONTAINER_OF(it, struct call, in_order);
        if (call->side == side)
            call_answer(p, call, reason, true);
    }
    conversations_end(p, side);
    if (p->is_last && p->only == (int)side)
        esi_exit(reason);
}

static void side_set(struct proxy *p, enum esi_side side, es_pid pid)
{
    if (es_pid_equal(p->sides[side].pid, pid))
        return;
    if (p->sides[side].monitor.id) { /* its DOWN is on the way */
        es_demonitor(p->sides[side].monitor, ES_DEMONITOR_FLUSH);
        side_ended(p, side, es_from_atom(es_am_noproc));
    }
    p->sides[side].pid = pid;
    if (!es_pid_is_none(pid))
        p->sides[side].monitor = es_monitor(pid);
}

static void proxy_obey(struct proxy *p, enum esi_proxy_wish wish, enum esi_side side, es_pid pid)
{
    if (wish != ESI_PROXY_ONLY)
        side_set(p, side, pid);
    if (wish == ESI_PROXY_SIDE)
        return;
    p->only = (int)side;
    conversations_end(p, ESI_OLD);
    conversations_end(p, ESI_NEW);
    if (wish == ESI_PROXY_LAST) {
        p->board = &p->own_board;
        p->is_last = true;
        (void)!es_join(engset_proxies, es_self());
    }
}

/* ---- the process ---- */

/* False: the message is for the service. */
static bool proxy_takes_down(struct proxy *p, es_ref ref, es_term object, es_term reason)
{
    struct call *call = call_find(p, ref);
    es_pid pid;
    struct client *caller = es_get_pid(object, &pid) ? client_find(p, key_of_caller(pid)) : NULL;
    if (call) {
        call_answer(p, call, reason, true);
    } else if (caller && es_ref_equal(caller->monitor, ref)) {
        p->callers--;
        caller->monitor.id = 0;
        conversation_end(p, caller);
    } else if (es_ref_equal(ref, p->sides[ESI_OLD].monitor) || es_ref_equal(ref, p->sides[ESI_NEW].monitor)) {
        side_ended(p, es_ref_equal(ref, p->sides[ESI_OLD].monitor) ? ESI_OLD : ESI_NEW, reason);
    } else {
        return false;
    }
    return true;
}

/* A client may have looked up the name just before it went on: the proxy waits for two quiet ticks. */
static void proxy_tick(struct proxy *p)
{
    const int64_t now_ns = es_now_ns();
    es_info info;
    ESI_LIST_EACH_SAFE(it, &p->talking)
    {
        struct client *client = ESI_CONTAINER_OF(it, struct client, in_talking);
        if ((now_ns - client->last_ns) / NS_PER_MS < p->board->how.idle_ms)
            break;
        conversation_end(p, client);
    }
    ESI_LIST_EACH_SAFE(it, &p->order)
    {
        struct call *call = ESI_CONTAINER_OF(it, struct call, in_order);
        if (now_ns - call->begun_ns < UNANSWERED_MOST_NS)
            break;
        call_forget(p, call);
    }
    const bool has_clients = p->callers > 0 || !es_process_info(es_self(), &info) || info.links > 0 ||
                             info.monitored_by > 0 || info.messages > 0;
    p->quiet_ticks = p->is_last && !has_clients ? p->quiet_ticks + 1 : 0;
    if (p->quiet_ticks > 2)
        es_exit(es_am_normal);
    es_send_after(TICK_MS, es_self(), tick);
}

static void proxy_pass_on(struct proxy *p, es_term message)
{
    es_term content = message;
    (void)!es_match(message, ES_TUPLE(es_am_gen_cast, &content));
    const es_pid to = p->sides[side_of(p, NULL, content, es_now_ns())].pid;
    p->quiet_ticks = 0;
    if (!es_pid_is_none(to))
        ESI_RETRY(es_send(to, message));
}

static void proxy_take_wish(struct proxy *p, es_term from, es_term wish)
{
    int what, side;
    es_pid pid = ES_NO_PID;
    if (!es_match(wish, ES_TUPLE(&what, &side, ES_ANY)) || p->is_last || side < 0 || side >= ESI_SIDES)
        return;
    (void)es_get_pid(es_tuple_get(wish, 2), &pid);
    proxy_obey(p, (enum esi_proxy_wish)what, (enum esi_side)side, pid);
    ESI_RETRY(es_reply_to(from, es_am_ok));
    if (p->is_last && es_pid_is_none(pid))
        es_exit(es_am_shutdown);
}

static void proxy_handle(struct proxy *p, es_term message)
{
    struct call *call;
    es_term a, b;
    es_pid pid;
    es_ref ref;
    if (es_match(message, ES_TUPLE(es_am_gen_call, &a, &b)) && es_match(a, ES_TUPLE(&pid, ES_ANY)))
        call_pass_on(p, a, pid, b);
    else if (es_match(message, ES_TUPLE(ES_CONS(es_am_alias, &ref), &a)) && (call = call_find(p, ref)))
        call_answer(p, call, a, false);
    else if (es_match(message, ES_TUPLE(proxy_tag, &a, &b)) && es_match(a, ES_TUPLE(&pid, ES_ANY)) &&
             !pid.node)
        proxy_take_wish(p, a, b);
    else if (es_is(message, tick))
        proxy_tick(p);
    else if (es_match(message, ES_TUPLE(es_am_EXIT, es_am_undefined, es_am_shutdown))) /* the node stops */
        es_exit(es_am_shutdown);
    else if (!es_match(message, ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY)) &&
             !(es_match(message, ES_TUPLE(es_am_DOWN, &ref, ES_ANY, &a, &b)) &&
               proxy_takes_down(p, ref, a, b)))
        proxy_pass_on(p, message);
}

void esi_proxy_main(es_term name)
{
    struct proxy *p = es_alloc(sizeof *p);
    es_atom atom = es_am_undefined;
    (void)es_get_atom(name, &atom);
    es_label("proxy of %.22s", es_atom_text(atom));
    es_trap_exit(true);
    p->board = &esi_proxy_board;
    p->only = NO_SIDE;
    esi_list_init(&p->talking);
    esi_list_init(&p->order);
    es_send_after(TICK_MS, es_self(), tick);
    for (es_term message;;)
        es_receive
            es_case(&message)
                proxy_handle(p, message);
}

void esi_proxy_tell(es_pid proxy, enum esi_proxy_wish wish, enum esi_side side, es_pid pid)
{
    es_term answer = es_none(),
            who = es_pid_is_none(pid) ? es_from_atom(es_am_none) : esi_from_local_pid(pid.id);
    ESI_RETRY(esi_try_call_as(es_from_atom(proxy_tag), es_lend(proxy),
                              es_lend(ES_TUPLE((int)wish, (int)side, who)), ES_INFINITY, &answer));
    es_drop(answer);
}
