/* service.c - the process of a service. It carries out what lease.c decides. See engset/service.h.
 *
 * The processes of one service send each other {lease, 1, Node, {Nodes, LeaseMs}, Body}, where 1 is the
 * version of the protocol. Body is {status, Fields, PublishedPid | undefined} or {state, Number, State}. */
#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/receive.h>
#include <engset/server.h>
#include "behaviour/gen.h"
#include "behaviour/part.h"
#include "behaviour/retry.h"
#include "cluster/conn/connection_table.h"
#include "cluster/service/copy.h"
#include "cluster/service/lease.h"
#include "cluster/service/number_file.h"
#include "cluster/service/publish.h"
#include "cluster/signal/send.h"
#include "link/timer.h"
#include "platform/clock.h"
#include "proc/process/memory.h"
#include "proc/process/table.h"
#include "proc/schedule/schedule.h"
#include "supervise/application.h"

ES_ATOMS(lease, status, state, tick, ended, stopped, bad_service, whereis, number, is_moving, hand_over,
         take_state, holder, nodes, lease_ms);

enum { PROTOCOL = 1, SHUTDOWN_MS = 4000, HAND_OVER_MS = 5000, REPEAT_LEASES = 12 };

/* The lease of a service without nodes: 36 years. */
#define ENDLESS_NS (INT64_C(1) << 60)

/* The fields of a status in their order on the wire; `of` is `s.` for a literal and `&s.` for a pattern. */
#define STATUS_FIELDS(of)                                                                               \
    ES_TUPLE(of flags, of incarnation, of stamp_ns, of echo_incarnation, of echo_ns, of claim, of vote, \
             of vote_ns, of highest, of latest, of state, of released)

/* The behaviour of one process. An upgrade changes it. */
struct service_behaviour {
    es_behaviour behaviour;
    const es_service_spec *spec;
};

struct service {
    struct service_behaviour *about;
    struct esi_service_config config;
    struct esi_lease lease; /* .count is 0 while this node is not in the list */
    struct esi_copy copy;
    struct esi_publication publication;
    es_pid published[ESI_LEASE_NODES_MAX];     /* by the last status of each node */
    int64_t connected_ns[ESI_LEASE_NODES_MAX]; /* the last attempt */
    int64_t stored;                            /* the number in the file */
    es_term inherited, left;                   /* the state for the copy, and the one that it leaves */
    es_term failure;                           /* why this process is to end */
    es_ref timer;
    int64_t timer_ns, warn_ns, warn_mismatch_ns;
    bool is_deciding; /* still true after a crash */
};

#define SERVICE_LOG(s, level, format, ...) \
    es_log(level, "service %s: " format, es_atom_text((s)->config.name), __VA_ARGS__)

static bool service_is_alone(const struct service *s)
{
    return es_tuple_size(s->config.nodes) == 0;
}

static bool service_has_copy(const struct service *s)
{
    return !es_pid_is_none(s->copy.guard);
}

static int64_t service_lease_ns(const struct service *s)
{
    return s->config.lease_ms * ESI_NS_PER_MS;
}

static es_atom service_node(const struct service *s, int index)
{
    es_atom node = es_node_name();
    (void)es_get_atom(es_tuple_get(s->config.nodes, (size_t)index), &node); /* without a list: this node */
    return node;
}

static es_pid service_published(const struct service *s)
{
    const char *name = s->about->spec->published;
    if (s->lease.phase != ESI_LEASE_RUNNING || es_pid_is_none(s->copy.top))
        return ES_NO_PID;
    return name ? es_whereis(esi_service_atom(name)) : s->copy.top;
}

static void term_replace(es_term *slot, es_term owned)
{
    es_drop(*slot);
    *slot = owned;
}

/* Returns the exit reason for `error`, whose text is in es_last_detail(). */
static es_term service_refusal(const struct service *s, es_err error)
{
    if (error == ES_ENOMEM)
        return es_from_atom(es_am_system_limit);
    const es_term reason = es_keep(ES_TUPLE(bad_service, es_last_detail()));
    SERVICE_LOG(s, ES_LOG_ERROR, "%s", es_last_detail());
    return reason;
}

/* ---- sending ---- */

/* The protocol allows for a lost message. */
static void service_send(const struct service *s, es_atom node, es_literal body)
{
    es_literal message = ES_TUPLE(lease, PROTOCOL, service_node(s, s->lease.self),
                                  ES_TUPLE(s->config.nodes, s->config.lease_ms), body);
    (void)esi_remote_send_exempt(ES_AT(s->config.process, node), es_lend(message));
}

static void service_send_status(const struct service *s, es_atom node, struct esi_lease_status fields)
{
    const es_pid pid = service_published(s);
    const es_term published = es_pid_is_none(pid) ? es_from_atom(es_am_undefined) : es_lend(pid);
    service_send(s, node, ES_TUPLE(status, STATUS_FIELDS(fields.), published));
}

/* A node that is down is tried seldom while the service runs: it connects by itself when it is back. */
static bool service_may_send(struct service *s, int to, int64_t now_ns)
{
    const int64_t leases = esi_lease_holder(&s->lease, now_ns) == ESI_LEASE_NO_NODE ? 1 : REPEAT_LEASES;
    if (now_ns < s->lease.peers[to].contact_until_ns ||
        !es_pid_is_none(esi_conn_table_find(service_node(s, to))))
        return true;
    if (s->connected_ns[to] && now_ns < s->connected_ns[to] + leases * service_lease_ns(s))
        return false;
    s->connected_ns[to] = now_ns;
    return true;
}

/* ---- carrying out decisions ---- */

/* A node may join after the service has started, and it changes its name at `engset upgrade --restart`.
 * Returns whether it has the name under which it votes. */
static bool service_follow_name(struct service *s, int64_t now_ns)
{
    const bool is_alone = service_is_alone(s);
    const int self = is_alone ? 0 : esi_service_node_index(&s->config, es_node_name());
    const int64_t hand_over_ms = s->about->spec->hand_over_ms;
    if (s->lease.count && self == s->lease.self)
        return true;
    if (service_has_copy(s)) {
        esi_lease_rest(&s->lease, now_ns + service_lease_ns(s));
        return false;
    }
    s->lease = (struct esi_lease){0};
    if (self == ESI_LEASE_NO_NODE)
        return false;
    const es_err error =
        s->config.number_file ? esi_number_file_read(s->config.number_file, &s->stored) : ES_OK;
    if (error != ES_OK)
        es_exit(service_refusal(s, error));
    /* A simulated machine draws the same numbers after each start. */
    const uint64_t incarnation = es_random() ^ esi_clock_wall_ns();
    s->lease =
        (struct esi_lease){.count = is_alone ? 1 : (int)es_tuple_size(s->config.nodes),
                           .self = self,
                           .lease_ns = is_alone ? ENDLESS_NS : service_lease_ns(s),
                           .hand_over_ns = (hand_over_ms > 0 ? hand_over_ms : HAND_OVER_MS) * ESI_NS_PER_MS,
                           .incarnation = (int64_t)(incarnation % ESI_LEASE_VALUE_MAX) + 1,
                           .highest = s->stored};
    esi_lease_init(&s->lease, is_alone, now_ns);
    return true;
}

static void service_store_number(struct service *s)
{
    if (s->lease.highest == s->stored)
        return;
    const es_err error =
        s->config.number_file ? esi_number_file_write(s->config.number_file, s->lease.highest) : ES_OK;
    if (error != ES_OK)
        es_exit(service_refusal(s, error));
    s->stored = s->lease.highest;
}

static void service_start_copy(struct service *s, int64_t expires_ns)
{
    const es_err error = esi_service_spec_check(s->about->spec); /* it may be that of another version */
    if (error != ES_OK)
        es_exit(service_refusal(s, error));
    esi_copy_start(&s->copy, &s->config, s->about->spec, expires_ns);
    SERVICE_LOG(s, service_is_alone(s) ? ES_LOG_INFO : ES_LOG_NOTICE, "starts here with the number %lld, %s",
                (long long)s->lease.claim,
                s->lease.state ? "and the state of the last copy" : "without a state");
}

static void service_stop_copy(struct service *s, int64_t now_ns)
{
    esi_copy_stop(&s->copy, s->about->spec->shutdown_ms ? s->about->spec->shutdown_ms : SHUTDOWN_MS);
    if (s->lease.successor != ESI_LEASE_NO_NODE)
        SERVICE_LOG(s, ES_LOG_NOTICE, "moves to %s", es_atom_text(service_node(s, s->lease.successor)));
    else if (now_ns >= s->lease.rest_until_ns)
        SERVICE_LOG(s, ES_LOG_WARNING,
                    "stops here: no majority of its %d nodes has renewed the lease in time", s->lease.count);
}

static void service_follow_phase(struct service *s, int64_t now_ns)
{
    const struct esi_lease *l = &s->lease;
    const int64_t expires_ns = service_is_alone(s) ? INT64_MAX : l->expires_ns;
    if (!l->state)
        term_replace(&s->inherited, es_none());
    if (l->phase != ESI_LEASE_RUNNING && l->phase != ESI_LEASE_STOPPING)
        return;
    if (!service_has_copy(s))
        service_start_copy(s, expires_ns);
    esi_copy_set_expiry(&s->copy, expires_ns);
    if (l->phase == ESI_LEASE_STOPPING && !s->copy.is_stopping)
        service_stop_copy(s, now_ns);
}

static void service_warn(struct service *s, int64_t now_ns)
{
    if (!s->warn_ns || s->lease.is_eligible || now_ns < s->lease.rest_until_ns)
        s->warn_ns = now_ns + 2 * service_lease_ns(s);
    if (now_ns < s->warn_ns)
        return;
    s->warn_ns = INT64_MAX;
    SERVICE_LOG(s, ES_LOG_WARNING, "cannot run here: %s %s", es_atom_text(es_node_name()),
                s->lease.count ? "reaches no majority of its nodes" : "is not one of its nodes");
}

static void service_set_timer(struct service *s, int64_t at_ns)
{
    if (s->timer_ns && s->timer_ns <= at_ns)
        return;
    if (s->timer_ns)
        es_cancel_timer(s->timer);
    ESI_RETRY(esi_remind_try(esi_ms_until((uint64_t)at_ns), ES_T(tick), &s->timer));
    s->timer_ns = at_ns;
}

/* A number is at least the wall clock's microseconds, so that it rises also when all voters have lost theirs. */
static void service_decide(struct service *s, int64_t now_ns)
{
    struct esi_lease_plan plan = {.next_ns = now_ns + service_lease_ns(s) / 4};
    s->is_deciding = true;
    const bool is_voter = service_follow_name(s, now_ns);
    if (s->lease.count)
        plan = esi_lease_decide(&s->lease, now_ns, (int64_t)(esi_clock_wall_ns() / 1000));
    if (is_voter)
        service_store_number(s);
    service_follow_phase(s, now_ns);
    const bool is_news = !es_pid_equal(service_published(s), s->publication.pid);
    for (int to = 0; is_voter && to < s->lease.count; to++)
        if ((plan.receivers >> to & 1 || (is_news && to != s->lease.self)) && service_may_send(s, to, now_ns))
            service_send_status(s, service_node(s, to), esi_lease_status_for(&s->lease, &plan, to));
    if (!service_is_alone(s)) {
        esi_publication_set(&s->publication, s->config.name, service_published(s));
        service_warn(s, now_ns);
        service_set_timer(s, plan.next_ns);
    }
    s->is_deciding = false;
}

/* ---- events ---- */

static bool status_read(es_term body, struct esi_lease_status *out, es_pid *published)
{
    es_term fields, pid;
    int64_t value;
    if (!es_match(body, ES_TUPLE(status, &fields, &pid)) || !es_match(fields, STATUS_FIELDS(&out->)))
        return false;
    for (size_t i = 0; es_get_int64(es_tuple_get(fields, i), &value); i++)
        if (value < 0 || value > ESI_LEASE_VALUE_MAX)
            return false;
    return es_get_pid(pid, published) || es_is(pid, es_am_undefined);
}

/* The sender gets a reply, since it may not be in the list of this node. */
static void service_on_mismatch(struct service *s, es_atom node, es_term config,
                                const struct esi_lease_status *fields, int64_t now_ns)
{
    char text[256];
    int64_t peer_ms;
    if (!es_match(config, ES_TUPLE(ES_ANY, &peer_ms)) || peer_ms < 0 || peer_ms > ESI_SERVICE_LEASE_MAX_MS)
        return;
    if (!service_is_alone(s))
        esi_lease_on_mismatch(&s->lease, fields, peer_ms * ESI_NS_PER_MS, now_ns);
    if (!(fields->flags & ESI_STATUS_REPLY))
        service_send_status(
            s, node,
            esi_lease_status_for(&s->lease, &(struct esi_lease_plan){.is_reply = true}, ESI_LEASE_NO_NODE));
    if (now_ns < s->warn_mismatch_ns)
        return;
    s->warn_mismatch_ns = now_ns + REPEAT_LEASES * service_lease_ns(s);
    es_print(text, sizeof text, config);
    SERVICE_LOG(s, ES_LOG_ERROR,
                "%s has other nodes or another lease, %s, and gets no vote: give all nodes the same",
                es_atom_text(node), text);
}

static void service_on_peer(struct service *s, es_atom node, es_term config, es_term body, int64_t now_ns)
{
    const int from = esi_service_node_index(&s->config, node);
    const bool is_peer = from != ESI_LEASE_NO_NODE && from != s->lease.self &&
                         es_equal(config, es_lend(ES_TUPLE(s->config.nodes, s->config.lease_ms)));
    struct esi_lease_status fields;
    es_pid published = ES_NO_PID;
    es_term term;
    int64_t of;
    if (status_read(body, &fields, &published)) {
        if (is_peer) {
            esi_lease_on_status(&s->lease, from, &fields, now_ns);
            s->published[from] = published;
        } else {
            service_on_mismatch(s, node, config, &fields, now_ns);
        }
    } else if (is_peer && es_match(body, ES_TUPLE(state, &of, &term)) && of <= ESI_LEASE_VALUE_MAX &&
               esi_lease_on_state(&s->lease, of, now_ns)) {
        term_replace(&s->inherited, es_keep(term));
    }
}

/* `reason` is the guard's: see copy.h. */
static void service_on_copy_ended(struct service *s, es_term reason, int64_t now_ns)
{
    esi_copy_close(&s->copy);
    esi_lease_on_stopped(&s->lease, !es_is_none(s->left), now_ns);
    term_replace(&s->inherited, s->left);
    s->left = es_none();
    if (s->lease.phase == ESI_LEASE_OFFERING)
        service_send(s, service_node(s, s->lease.successor), ES_TUPLE(state, s->lease.claim, s->inherited));
    if (es_is(reason, es_am_shutdown))
        return;
    esi_lease_rest(&s->lease, INT64_MAX);
    if (es_match(reason, ES_TUPLE(es_am_shutdown, stopped)))
        return;
    (void)!es_match(reason, ES_TUPLE(es_am_shutdown, ES_TUPLE(ended, &reason))); /* or the guard has failed */
    s->failure = esi_keep_reason(reason);
}

static void service_handle(struct service *s, es_term message)
{
    const int64_t now_ns = es_now_ns();
    es_term config, term;
    es_atom node;
    s->is_deciding = true;
    if (es_is(message, tick)) {
        es_cancel_timer(s->timer); /* the message may be that of an earlier one */
        s->timer_ns = 0;
    } else if (s->lease.count && es_match(message, ES_TUPLE(lease, PROTOCOL, &node, &config, &term))) {
        service_on_peer(s, node, config, term, now_ns);
    } else if (service_has_copy(s) && es_match(message, ES_TUPLE(es_am_EXIT, s->copy.guard, &term))) {
        service_on_copy_ended(s, term, now_ns);
    } else if (service_has_copy(s)) {
        (void)!es_match(message, ES_TUPLE(es_am_started, &s->copy.top));
    }
    service_decide(s, es_now_ns());
}

static es_answer service_info(void *self, es_term message)
{
    struct service *s = self;
    service_handle(s, message);
    return es_is_none(s->failure) ? es_noreply() : es_stop(s->failure);
}

/* ---- requests of client.c ---- */

static es_answer service_reply(es_from from, es_literal value)
{
    ESI_RETRY(es_reply_to(from, ES_TUPLE(es_am_ok, value)));
    return es_noreply();
}

static es_answer service_refuse(es_from from, es_err error, const char *text)
{
    ESI_RETRY(es_reply_to(from, ES_TUPLE(es_am_error, (int)error, text)));
    return es_noreply();
}

static es_answer service_hand_over(struct service *s, es_term term, es_from from)
{
    if (s->lease.successor == ESI_LEASE_NO_NODE)
        return service_refuse(from, ES_ECLOSED, "it is not moving to a preferred node");
    if (!es_is_none(s->left))
        return service_refuse(from, ES_EEXIST, "this copy has left a state already");
    if (esi_keep_try(term, &s->left) != ES_OK)
        return service_refuse(from, ES_ENOMEM, "there is no memory for the state");
    return service_reply(from, ES_T(es_am_ok));
}

static es_answer service_take_state(struct service *s, es_from from)
{
    if (es_is_none(s->inherited))
        return service_refuse(from, ES_ENOTFOUND, "no state was handed over, or it was taken already");
    const es_answer answer = service_reply(from, ES_T(s->inherited));
    term_replace(&s->inherited, es_none());
    return answer;
}

static es_answer service_call(void *self, es_term request, es_from from)
{
    struct service *s = self;
    const int at = esi_lease_holder(&s->lease, es_now_ns());
    es_term term;
    if (s->lease.count && es_is(request, whereis)) {
        const es_pid pid = at == ESI_LEASE_NO_NODE ? ES_NO_PID
                           : at == s->lease.self   ? service_published(s)
                                                   : s->published[at];
        return service_reply(from, es_pid_is_none(pid) ? ES_T(es_am_undefined) : ES_T(pid));
    }
    if (at != s->lease.self || !service_has_copy(s))
        return service_refuse(from, ES_ECLOSED, "this node does not hold its lease");
    if (es_is(request, number))
        return service_reply(from, ES_T(s->lease.claim));
    if (es_is(request, is_moving))
        return service_reply(from, ES_T((bool)(s->lease.successor != ESI_LEASE_NO_NODE)));
    if (es_match(request, ES_TUPLE(hand_over, &term)))
        return service_hand_over(s, term, from);
    if (es_is(request, take_state))
        return service_take_state(s, from);
    return service_refuse(from, ES_EINVAL, "the request is unknown");
}

/* ---- the server ---- */

/* Handles one message within init or terminate, where the copy may call and the lease must be renewed.
 * Returns false for an exit signal that is not the guard's. */
static bool service_serve_one(struct service *s)
{
    es_term from, message;
    es_pid pid;
    es_receive {
        es_case_call(from, &message)
            service_call(s, message, from);
        es_case_when(ES_TUPLE(es_am_EXIT, &pid, ES_ANY), !es_pid_equal(pid, s->copy.guard))
            return false;
        es_case_when(&message, !es_is(es_tuple_get(message, 0), es_am_system))
            service_handle(s, message);
    }
    return true;
}

/* After a crash of this process the guard kills the copy, and the lease runs out. */
static void service_terminate(void *self, es_term reason)
{
    struct service *s = self;
    (void)reason;
    if (s->is_deciding || !s->lease.count)
        return;
    esi_lease_rest(&s->lease, INT64_MAX);
    service_decide(s, es_now_ns());
    while (s->lease.phase != ESI_LEASE_IDLE)
        service_serve_one(s);
}

static es_err service_open(struct service *s)
{
    const es_service_spec *spec = s->about->spec;
    es_err error = esi_service_config_read(s->about->behaviour.name, spec, &s->config);
    if (error == ES_OK)
        error = es_register(s->config.process, es_self());
    if (error == ES_ETAKEN)
        return es_fail(error, "start it once on a node, and without a .name");
    if (error != ES_OK)
        return error;
    esi_copy_await_previous(&s->config);
    es_info info;
    if (spec->application &&
        es_process_info(esi_application_master_of(esi_service_atom(spec->application)), &info))
        return es_fail(ES_EEXIST, "the application %s runs already: only the service may start it",
                       spec->application);
    if (!s->config.number_file)
        return ES_OK;
    error = esi_number_file_read(s->config.number_file, &s->stored);
    return error == ES_OK ? esi_number_file_write(s->config.number_file, s->stored) : error;
}

static es_answer service_init(void *self, es_term args)
{
    struct service *s = self;
    (void)args;
    s->about = (struct service_behaviour *)(uintptr_t)esi_gen_self()->behaviour;
    const es_err error = service_open(s);
    if (error != ES_OK)
        return es_stop(service_refusal(s, error));
    if (service_is_alone(s))
        es_sleep(1); /* so that the wall clock gives a new number, also a simulated one */
    es_trap_exit(true);
    es_set_priority(ES_PRIORITY_HIGH);
    esi_reserve_use(true);
    service_decide(s, es_now_ns());
    while (service_has_copy(s) && es_pid_is_none(s->copy.top))
        if (!service_serve_one(s))
            return es_stop(es_am_shutdown);
    return es_is_none(s->failure) ? es_ok() : es_stop(s->failure);
}

static es_answer service_cast(void *self, es_term message)
{
    (void)self;
    return es_unknown(message);
}

static es_term service_format_status(void *self, es_atom reason)
{
    const struct service *s = self;
    const int at = esi_lease_holder(&s->lease, es_now_ns());
    (void)reason;
    if (es_is_none(s->config.nodes))
        return es_none();
    return es_keep(ES_LIST(ES_TUPLE(holder, at == ESI_LEASE_NO_NODE ? es_am_undefined : service_node(s, at)),
                           ES_TUPLE(number, s->lease.latest), ES_TUPLE(nodes, s->config.nodes),
                           ES_TUPLE(lease_ms, s->config.lease_ms)));
}

static es_err service_code_change(void *self, es_term old, es_term extra)
{
    (void)self, (void)old, (void)extra;
    return ES_OK;
}

static es_err service_replace_state(void *self, es_term term)
{
    (void)self, (void)term;
    return ES_EINVAL;
}

static void service_describe(struct service_behaviour *about, const es_behaviour *service)
{
    about->behaviour.name = service->name;
    about->behaviour.main = service->main;
    about->spec = service->calls;
}

/* The lease and the copy go on. The next copy has the new specification. */
static void service_renew(void *self, const es_behaviour *service)
{
    service_describe(((struct service *)self)->about, service);
}

static const struct esi_server_calls service_calls = {.init = service_init,
                                                      .call = service_call,
                                                      .cast = service_cast,
                                                      .info = service_info,
                                                      .terminate = service_terminate,
                                                      .code_change = service_code_change,
                                                      .format_status = service_format_status,
                                                      .replace_state = service_replace_state,
                                                      .renew = service_renew};

ES_NORETURN void esi_service_main(const es_behaviour *service, es_term args)
{
    struct service_behaviour *about = es_alloc(sizeof *about); /* for the lifetime of the process */
    about->behaviour = (es_behaviour){.state_bytes = sizeof(struct service), .calls = &service_calls};
    service_describe(about, esi_behaviour_begins(service));
    esi_server_main(&about->behaviour, args);
}
