/* elastic.c - passes the results of the store to the rules, and sends the requests and statuses that those
 * decide. */
#include "cluster/elastic/elastic.h"

#include <engset/receive.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "cluster/elastic/application.h"
#include "cluster/elastic/gossip.h"
#include "cluster/elastic/report.h"
#include "cluster/elastic/store_process.h"
#include "cluster/service/common.h"
#include "platform/clock.h"
#include "supervise/application.h"

ES_ATOMS(swapped, refused, failed, invalid);

enum { PROBE_WAIT_MS = 250, PROBE_AGAIN_LEASES = 12 };

struct esi_elastic *esi_elastic_new(const struct esi_service_config *config, int shard_count,
                                    bool is_singleton)
{
    esi_assert(config->mode != ESI_MODE_LIST);
    if (is_singleton)
        esi_assert(shard_count == 1);
    struct esi_elastic *e = es_alloc(sizeof *e);
    struct esi_member *m = &e->rules.member;
    e->config = config;
    e->gossip.names = es_nil();
    m->shard_count = shard_count;
    m->shards = es_alloc((size_t)shard_count * sizeof *m->shards);
    m->is_singleton = is_singleton;
    m->lease_ns = config->lease_ms * ESI_NS_PER_MS;
    m->id = esi_service_incarnation();
    esi_membership_init(&e->rules);
    esi_elastic_application_init(e);
    return e;
}

/* ---- the results of the store ---- */

/* What one load has read. */
struct loaded {
    struct esi_shard_map map;
    struct esi_seat seats[ESI_SEATS];
};

static es_err elastic_read_row(struct esi_elastic *e, struct loaded *loaded, es_term term)
{
    const int shard_count = e->rules.member.shard_count;
    char key[ESI_MEMBER_KEY_BYTES];
    es_bin bytes;
    int64_t version;
    int row;
    if (!es_match(term, ES_TUPLE(&row, &version, &bytes)) || row < 0 ||
        row >= ESI_APPLICATION_ROW + ESI_SEATS)
        return es_fail(ES_EINVAL, "its store returned a row that was not requested");
    if (row >= ESI_APPLICATION_ROW) {
        esi_elastic_application_on_row(e, esi_member_row_shard(row), bytes);
        return ES_OK;
    }
    const bool is_valid = row == ESI_MAP_ROW ? esi_shard_map_decode(version, bytes, shard_count, &loaded->map)
                                             : esi_seat_decode(version, bytes, &loaded->seats[row]);
    if (is_valid)
        return ES_OK;
    esi_member_row_key(row, key);
    if (bytes.size > 0 && bytes.data[0] > ESI_ROWS_FORMAT)
        return es_fail(ES_EINVAL,
                       "the row %s of its members has the format %d, and this Engset reads %d: run the "
                       "version that wrote it",
                       key, bytes.data[0], ESI_ROWS_FORMAT);
    return es_fail(ES_EINVAL, "the row %s of its members is damaged: stop all nodes, and delete that row",
                   key);
}

static es_err elastic_on_loaded(struct esi_elastic *e, int64_t timeline, es_term rows, int64_t now_ns)
{
    const int shard_count = e->rules.member.shard_count;
    struct loaded *loaded = es_alloc(sizeof *loaded);
    es_err error = ES_OK;
    for (es_term row; error == ES_OK && es_get_cons(rows, &row, &rows);)
        error = elastic_read_row(e, loaded, row);
    if (error == ES_OK && loaded->map.shard_count != shard_count)
        error =
            es_fail(ES_EINVAL,
                    "its members have %d shards, not %d: set .shards = %d, or see docs/clusters/services.md",
                    loaded->map.shard_count, shard_count, loaded->map.shard_count);
    if (error == ES_OK)
        esi_membership_on_loaded(&e->rules, timeline, &loaded->map, loaded->seats, now_ns);
    es_free(loaded);
    return error;
}

/* Only a commit shows that the store works. ES_EINVAL: it rejects the service. */
static es_err elastic_on_result(struct esi_elastic *e, es_term result, int64_t now_ns)
{
    const enum esi_member_ask kind = e->rules.request.kind;
    es_term rows;
    es_bin text;
    int64_t number;
    bool is_fenced;
    if (kind == ESI_ASK_LOAD && es_match(result, ES_TUPLE(es_am_loaded, &number, &rows)))
        return elastic_on_loaded(e, number, rows, now_ns);
    if (es_match(result, ES_TUPLE(invalid, &text)))
        return es_fail(ES_EINVAL, "%.*s", (int)text.size, (const char *)text.data);
    if (kind == ESI_ASK_SWAP && es_match(result, ES_TUPLE(swapped, &number))) {
        e->failures.count = 0;
        esi_membership_on_swapped(&e->rules, number, now_ns);
    } else if (kind == ESI_ASK_SWAP && es_match(result, ES_TUPLE(refused, &is_fenced))) {
        esi_membership_on_refused(&e->rules, is_fenced, now_ns);
    } else if (kind != ESI_ASK_NOTHING && es_match(result, ES_TUPLE(failed, &text))) {
        e->failures.count = MIN(e->failures.count + 1, INT16_MAX);
        snprintf(e->failures.cause, sizeof e->failures.cause, "%.*s", (int)text.size,
                 (const char *)text.data);
        esi_membership_on_failed(&e->rules, now_ns);
    }
    return ES_OK;
}

bool esi_elastic_handle(struct esi_elastic *e, es_term message)
{
    es_term result;
    if (es_pid_is_none(e->store) || !es_match(message, ES_TUPLE(esi_members_store, e->store, &result)))
        return esi_gossip_handle(e, message, es_now_ns());
    const es_err error = elastic_on_result(e, result, es_now_ns());
    if (error != ES_OK)
        es_exit(esi_service_refusal(es_atom_text(e->config->name), error));
    return true;
}

/* ---- other modes ---- */

void esi_elastic_on_other_mode(struct esi_elastic *e, es_atom node)
{
    const int64_t now_ns = es_now_ns();
    e->other_mode.node = node;
    e->other_mode.until_ns = now_ns + e->rules.member.lease_ns;
    e->other_mode.probe_ns = MIN(e->other_mode.probe_ns, now_ns + e->rules.member.lease_ns / ESI_BEATS);
}

/* A node may have the name of a member that has died, so only a status shows its mode. */
static bool elastic_is_member(const struct esi_elastic *e, es_atom node, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (m->peers[seat].node == node.w && esi_view_receives(m, seat, now_ns))
            return true;
    return false;
}

/* A node that does not run the service sends nothing, so the wait for the answers has a fixed time. */
static void elastic_probe(struct esi_elastic *e, int64_t now_ns)
{
    const struct esi_member *m = &e->rules.member;
    es_atom nodes[ESI_GOSSIP_NODES_MAX];
    int64_t wait_ns = 0;
    if (now_ns < e->other_mode.probe_ns)
        return;
    const size_t count = es_nodes(nodes, ESI_GOSSIP_NODES_MAX);
    for (size_t i = 0; i < count && i < ESI_GOSSIP_NODES_MAX; i++) {
        if (elastic_is_member(e, nodes[i], now_ns))
            continue;
        e->probe(e->context, nodes[i]);
        wait_ns = MIN(m->lease_ns / ESI_BEATS / 2, PROBE_WAIT_MS * ESI_NS_PER_MS);
    }
    const bool is_urgent = !m->is_admitted || now_ns < e->other_mode.until_ns;
    e->other_mode.probe_ns =
        now_ns + (is_urgent ? m->lease_ns / ESI_BEATS : PROBE_AGAIN_LEASES * m->lease_ns);
    if (!e->other_mode.answered_ns)
        e->other_mode.answered_ns = now_ns + wait_ns;
}

/* ---- decisions ---- */

static void elastic_update_intent(struct esi_elastic *e, int64_t now_ns)
{
    struct esi_member_intent *intent = &e->rules.member.intent;
    if (e->config->mode == ESI_MODE_ELASTIC_CLIENT)
        intent->must_leave = true;
    if (!intent->must_leave)
        elastic_probe(e, now_ns);
    snprintf(intent->name, sizeof intent->name, "%s", es_atom_text(es_node_name()));
    intent->is_prepared =
        e->has_opened && now_ns >= e->other_mode.answered_ns && now_ns >= e->other_mode.until_ns;
    if (!es_pid_equal(e->published, e->gossip.sent_published))
        e->rules.send_ns = 0;
    e->gossip.sent_published = e->published;
}

static void elastic_send_request(const struct esi_elastic *e)
{
    struct esi_application_request applications;
    if (e->rules.request.kind == ESI_ASK_SWAP) {
        esi_store_process_swap(e->store, &e->rules.request);
        return;
    }
    esi_elastic_application_plan(e, &applications);
    esi_store_process_load(e->store, &e->rules.request, &applications);
}

/* A node with `elastic_client` has no store, so it must never take a seat or make a request. */
static void elastic_check(const struct esi_elastic *e) /* after each decision */
{
    const bool has_store = !es_pid_is_none(e->store);
    esi_assert(has_store == (e->config->mode == ESI_MODE_ELASTIC));
    if (has_store)
        return;
    esi_assert(esi_elastic_is_client(e));
    esi_assert(e->rules.request.kind == ESI_ASK_NOTHING);
    esi_assert(e->rules.member.held_count == 0);
}

/* The wall clock's microseconds make the numbers rise also when the store has lost claims, or the mode has
 * changed. */
int64_t esi_elastic_decide(struct esi_elastic *e)
{
    const int64_t now_ns = es_now_ns();
    const int64_t application_ns = esi_elastic_application_poll(e, now_ns);
    elastic_update_intent(e, now_ns);
    struct esi_member_plan plan =
        esi_membership_decide(&e->rules, now_ns, (int64_t)(esi_clock_wall_ns() / 1000));
    elastic_check(e);
    if (plan.must_request)
        elastic_send_request(e);
    if (plan.must_send)
        esi_gossip_send_status(e, now_ns);
    if (esi_elastic_is_client(e)) {
        const int64_t poll_ns = esi_gossip_poll(e, now_ns);
        plan.next_ns = MIN(plan.next_ns, poll_ns);
    }
    if (now_ns < e->other_mode.answered_ns)
        plan.next_ns = MIN(plan.next_ns, e->other_mode.answered_ns);
    plan.next_ns = MIN(plan.next_ns, application_ns);
    esi_elastic_observe(e, now_ns);
    esi_assert(plan.next_ns > now_ns); /* or the process would spin */
    return plan.next_ns;
}

/* The other half is for the children that stop later. */
void esi_elastic_allow_stay(struct esi_elastic *e, int64_t reserve_ms)
{
    const int64_t spare_ms = esi_application_stop_left_ms() - reserve_ms;
    e->rules.member.intent.stay_until_ns = spare_ms > 0 ? es_deadline_in_ms(spare_ms / 2) : 0;
}

bool esi_elastic_is_leaving(const struct esi_elastic *e)
{
    return e->rules.member.phase != ESI_MEMBER_OUTSIDE && e->failures.count < ESI_ELASTIC_FAILURES_MIN;
}

/* ---- the start, and upgrades ---- */

es_err esi_elastic_start(struct esi_elastic *e, const es_store *own_store, const char *database, bool waits)
{
    es_term result;
    esi_assert(e->probe);
    esi_assert(es_pid_is_none(e->store));
    if (e->config->mode == ESI_MODE_ELASTIC_CLIENT)
        return ES_OK;
    es_err error = esi_store_process_start(e->config, own_store, database, &e->store);
    if (error != ES_OK || !waits)
        return error;
    esi_elastic_decide(e);
    es_receive {
        es_case(ES_TUPLE(esi_members_store, e->store, &result))
            error = elastic_on_result(e, result, es_now_ns());
        es_after(ESI_STORE_TIMEOUT_MS) {
        }
    }
    return error;
}

void esi_elastic_renew(const struct esi_elastic *e, const es_store *own_store)
{
    if (!es_pid_is_none(e->store))
        esi_store_process_renew(e->store, own_store);
}
