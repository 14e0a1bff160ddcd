/* proxy.c - the proxy's process: forwards calls and messages to the old process or the canary, and returns
 * the answers. */
#include "upgrade/canary/proxy.h"
#include "platform/clock.h"

#include <engset/registry.h>
#include <engset/link.h>
#include <engset/receive.h>
#include "base/map.h"
#include "behaviour/retry.h"
#include "proc/call/call.h"
#include "proc/process/process.h"
#include "proc/schedule/active_time.h"

ES_ATOM(proxy_tag, "$proxy");
ES_ATOM(tick, "$proxy_tick");
ES_ATOM(last_proxies, "$proxies"); /* a registry, and its only group */

enum { NO_SIDE = -1 };
#define UNANSWERED_MAX_NS (INT64_C(3600) * ESI_NS_PER_S) /* then the proxy forgets a call */

struct call {
    struct esi_map_node in_map; /* {the id of the alias, 0} */
    struct esi_list in_by_age;
    es_ref alias;
    es_term from; /* es_keep() */
    enum esi_side side;
    bool has_timed_out;
    int64_t begun_ns;
};

struct proxy {
    struct esi_routing_table *table;
    es_ref monitors[ESI_SIDES]; /* id 0: the side has no process */
    int last_side;              /* after ESI_PROXY_LAST; NO_SIDE before */
    int64_t quiet_ticks;
    struct esi_map calls;
    struct esi_list by_age;
};

es_term esi_proxies_left(void)
{
    es_term members = es_nil();
    ESI_RETRY(es_registry_members(last_proxies, last_proxies, &members));
    return members;
}

/* ---- calls ---- */

static void call_forget(struct proxy *p, struct call *call)
{
    esi_routing_table_add_unanswered(p->table, call->side, -1);
    esi_map_remove(&p->calls, &call->in_map);
    esi_list_remove(&call->in_by_age);
    es_unalias(call->alias);
    es_drop(call->from);
    es_free(call);
}

static void call_forward(struct proxy *p, es_term from, es_pid caller, es_term request)
{
    const enum esi_side side =
        esi_routing_table_side_of(p->table, esi_routing_table_caller(p->table, caller), request);
    const es_pid to = esi_routing_table_pid(p->table, side);
    if (es_pid_is_none(to)) {
        ESI_RETRY(esi_refuse_call(from, es_from_atom(es_am_noproc)));
        return;
    }
    struct call *call = es_alloc(sizeof *call);
    *call = (struct call){.alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS),
                          .from = es_keep(from),
                          .side = side,
                          .begun_ns = esi_active_now_ns()};
    (void)esi_map_insert(&p->calls, &call->in_map, (struct esi_key){call->alias.id, 0});
    esi_list_push_back(&p->by_age, &call->in_by_age);
    esi_routing_table_add_unanswered(p->table, side, 1);
    ESI_RETRY(
        es_send(to, ES_TUPLE(es_am_gen_call, ES_TUPLE(caller, ES_CONS(es_am_alias, call->alias)), request)));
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
    esi_routing_table_answered(p->table, call->side, answer, is_refused,
                               esi_active_now_ns() - call->begun_ns);
    call_forget(p, call);
}

/* ---- the two sides ---- */

static void side_ended(struct proxy *p, enum esi_side side, es_term reason)
{
    p->monitors[side] = (es_ref){0};
    esi_routing_table_side_ended(p->table, side);
    ESI_LIST_EACH_SAFE(it, &p->by_age)
    {
        struct call *call = ESI_CONTAINER_OF(it, struct call, in_by_age);
        if (call->side == side)
            call_answer(p, call, reason, true);
    }
    if (p->last_side == (int)side)
        esi_exit(reason);
}

static void side_set(struct proxy *p, enum esi_side side, es_pid pid)
{
    if (es_pid_equal(esi_routing_table_pid(p->table, side), pid))
        return;
    if (p->monitors[side].id) { /* its DOWN is on the way */
        es_demonitor(p->monitors[side], ES_DEMONITOR_FLUSH);
        side_ended(p, side, es_from_atom(es_am_noproc));
    }
    esi_routing_table_set_pid(p->table, side, pid);
    if (!es_pid_is_none(pid))
        p->monitors[side] = es_monitor(pid);
}

static void proxy_execute(struct proxy *p, enum esi_proxy_command command, enum esi_side side, es_pid pid)
{
    if (command != ESI_PROXY_ONLY)
        side_set(p, side, pid);
    if (command == ESI_PROXY_SIDE)
        return;
    esi_routing_table_set_only(p->table, side);
    if (command == ESI_PROXY_LAST) {
        esi_routing_table_close(p->table);
        p->last_side = (int)side;
        (void)!es_registry_join(last_proxies, last_proxies, es_nil());
    }
}

/* ---- the process ---- */

/* False: the message is for the service. */
static bool proxy_takes_down(struct proxy *p, es_ref ref, es_term object, es_term reason)
{
    struct call *call = call_find(p, ref);
    es_pid pid;
    if (call)
        call_answer(p, call, reason, true);
    else if (es_ref_equal(ref, p->monitors[ESI_OLD]) || es_ref_equal(ref, p->monitors[ESI_NEW]))
        side_ended(p, es_ref_equal(ref, p->monitors[ESI_OLD]) ? ESI_OLD : ESI_NEW, reason);
    else
        return es_get_pid(object, &pid) && esi_routing_table_caller_ended(p->table, pid, ref);
    return true;
}

/* A client may have looked up the name just before the name moved: the proxy waits for two quiet ticks. */
static void proxy_tick(struct proxy *p)
{
    const int64_t now_ns = esi_active_now_ns();
    es_info info;
    esi_routing_table_tick(p->table);
    ESI_LIST_EACH_SAFE(it, &p->by_age)
    {
        struct call *call = ESI_CONTAINER_OF(it, struct call, in_by_age);
        if (now_ns - call->begun_ns < ESI_TRIAL_TIMEOUT_MS * ESI_NS_PER_MS)
            break;
        if (!call->has_timed_out)
            esi_routing_table_timed_out(p->table, call->side);
        call->has_timed_out = true;
        if (now_ns - call->begun_ns >= UNANSWERED_MAX_NS)
            call_forget(p, call);
    }
    const bool has_clients = esi_routing_table_callers(p->table) > 0 || !es_process_info(es_self(), &info) ||
                             info.links > 0 || info.monitored_by > 0 || info.messages > 0;
    p->quiet_ticks = p->last_side != NO_SIDE && !has_clients ? p->quiet_ticks + 1 : 0;
    if (p->quiet_ticks > 2)
        es_exit(es_am_normal);
    es_send_after(ESI_CONVERSATIONS_TICK_MS, es_self(), tick);
}

static void proxy_forward(struct proxy *p, es_term message)
{
    es_term content;
    if (!es_match(message, ES_TUPLE(es_am_gen_cast, &content)))
        content = message;
    const es_pid to = esi_routing_table_pid(p->table, esi_routing_table_side_of(p->table, NULL, content));
    p->quiet_ticks = 0;
    if (!es_pid_is_none(to))
        ESI_RETRY(es_send(to, message));
}

static void proxy_handle_command(struct proxy *p, es_term from, es_term command)
{
    int what, side;
    es_pid pid;
    if (!es_match(command, ES_TUPLE(&what, &side, ES_ANY)) || p->last_side != NO_SIDE || side < 0 ||
        side >= ESI_SIDES)
        return;
    if (!es_get_pid(es_tuple_get(command, 2), &pid))
        pid = ES_NO_PID;
    proxy_execute(p, (enum esi_proxy_command)what, (enum esi_side)side, pid);
    ESI_RETRY(es_reply_to(from, es_am_ok));
    if (p->last_side != NO_SIDE && es_pid_is_none(pid))
        es_exit(es_am_shutdown);
}

static void proxy_handle(struct proxy *p, es_term message)
{
    es_term a, b;
    es_pid pid;
    es_ref ref;
    const bool is_reply = es_match(message, ES_TUPLE(ES_CONS(es_am_alias, &ref), ES_ANY));
    struct call *call = is_reply ? call_find(p, ref) : NULL;
    if (es_match(message, ES_TUPLE(es_am_gen_call, &a, &b)) && es_match(a, ES_TUPLE(&pid, ES_ANY)))
        call_forward(p, a, pid, b);
    else if (call)
        call_answer(p, call, es_tuple_get(message, 1), false);
    else if (es_match(message, ES_TUPLE(proxy_tag, &a, &b)) && es_match(a, ES_TUPLE(&pid, ES_ANY)) &&
             !pid.node)
        proxy_handle_command(p, a, b);
    else if (es_is(message, tick))
        proxy_tick(p);
    else if (es_match(message, ES_TUPLE(es_am_EXIT, es_am_undefined, es_am_shutdown))) /* the node stops */
        es_exit(es_am_shutdown);
    else if (!es_match(message, ES_TUPLE(es_am_EXIT, ES_ANY, ES_ANY)) &&
             !(es_match(message, ES_TUPLE(es_am_DOWN, &ref, ES_ANY, &a, &b)) &&
               proxy_takes_down(p, ref, a, b)))
        proxy_forward(p, message);
}

/* `arguments` is {Name, Key, AtRandom, IdleMs}. */
static void proxy_main(es_term arguments)
{
    struct proxy *p = es_alloc(sizeof *p);
    es_release_proxy options = {0};
    es_atom name = es_am_undefined;
    if (!es_match(arguments, ES_TUPLE(&name, &options.key, &options.at_random, &options.idle_ms)))
        es_exit(es_am_badarg);
    es_label("proxy of %.22s", es_atom_text(name));
    es_trap_exit(true);
    p->table = esi_routing_table_open(&options);
    p->last_side = NO_SIDE;
    esi_list_init(&p->by_age);
    es_send_after(ESI_CONVERSATIONS_TICK_MS, es_self(), tick);
    for (es_term message;;)
        es_receive
            es_case(&message)
                proxy_handle(p, message);
}

es_pid esi_proxy_spawn(es_atom name, const es_release_proxy *options)
{
    return esi_spawn_unmarked(NULL, proxy_main,
                              ES_TUPLE(name, options->key, options->at_random, options->idle_ms));
}

void esi_proxy_control(es_pid proxy, enum esi_proxy_command command, enum esi_side side, es_pid pid)
{
    es_term answer = es_none(),
            who = es_pid_is_none(pid) ? es_from_atom(es_am_none) : esi_from_local_pid(pid.id);
    ESI_RETRY(esi_try_call_as(es_from_atom(proxy_tag), es_lend(proxy),
                              es_lend(ES_TUPLE((int)command, (int)side, who)), ES_INFINITY, &answer));
    es_drop(answer);
}
