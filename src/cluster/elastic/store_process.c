/* store_process.c - carries out the loads and swaps of a member, one at a time. */
#include "cluster/elastic/store_process.h"

#include <engset/build.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/receive.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include "base/assert.h"
#include "behaviour/retry.h"
#include "cluster/service/common.h"
#include "cluster/store/choose.h"
#include "cluster/store/identity.h"
#include "cluster/store/extension.h"

ES_ATOMS(swap, swapped, refused, failed, invalid, address, store);

enum { TIMEOUT_MIN_MS = 250, SIMULATED_TIMELINE = 1 };

/* In memory of es_alloc(), where an upgrade finds that `store` holds a version. */
struct store_process {
    es_pid parent;
    const es_store *store;
    bool follows_spec, is_open;
    void *connection;
    int64_t timeline, timeout_ms;
    _Atomic(int64_t) store_id;
    struct esi_store_identity identity;
    char address[ESI_STORE_ADDRESS_BYTES];
    /* The arguments of one call of the store. */
    es_store_row rows[ESI_SEATS];
    es_store_extra extras[ESI_SEATS];
    int numbers[ESI_SEATS]; /* of the rows */
    char keys[ESI_SEATS][ESI_MEMBER_KEY_BYTES];
    uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX];
};

static void process_reply(const struct store_process *p, es_literal result)
{
    ESI_RETRY(es_send(p->parent, ES_TUPLE(esi_members_store, es_self(), result)));
}

/* ---- the connection ---- */

static void connection_destroy(void *argument)
{
    struct store_process *p = argument;
    p->is_open = false;
    p->store->close(p->connection);
    p->connection = NULL;
}

static void connection_close(struct store_process *p)
{
    if (!p->is_open)
        return;
    es_disown(p);
    connection_destroy(p);
}

/* The store of a simulated world never goes back in time. */
static int64_t connection_timeline(const struct store_process *p)
{
    const struct esi_store_extension *extension = esi_store_extension_of(p->store);
    if (extension)
        return extension->timeline(p->connection);
    return p->store == esi_simulated_store ? SIMULATED_TIMELINE : -esi_service_incarnation();
}

static es_err connection_open(struct store_process *p)
{
    p->identity.may_create = p->store_id == 0;
    es_err error = p->store->open(p->address, es_atom_text(p->identity.service), ESI_MEMBER_ROWS,
                                  es_deadline_in_ms(ESI_STORE_TIMEOUT_MS), &p->connection);
    if (error != ES_OK)
        return error;
    error = es_own(p, connection_destroy);
    if (error != ES_OK) {
        connection_destroy(p);
        return error;
    }
    p->is_open = true;
    p->timeline = connection_timeline(p);
    return ES_OK;
}

static void process_fail(struct store_process *p, es_atom tag, es_err error)
{
    char cause[ESI_STORE_TEXT_BYTES];
    esi_store_cause(error, cause);
    connection_close(p);
    process_reply(p, ES_TUPLE(tag, (const char *)cause));
}

/* ---- loads ---- */

static void process_set_row(struct store_process *p, size_t index, int row)
{
    p->extras[index] = (es_store_extra){0};
    p->numbers[index] = row;
    p->rows[index] = (es_store_row){.shard = esi_member_row_shard(row),
                                    .key = esi_member_row_key(row, p->keys[index]),
                                    .extra = p->store->migrate ? &p->extras[index] : NULL};
}

/* Loads the first `count` rows, and adds them to the list of `builder`. A store may leave large rows to its
 * next call. */
static es_err process_load_rows(struct store_process *p, size_t count, es_builder *builder)
{
    const int64_t deadline_ns = es_deadline_in_ms(p->timeout_ms);
    for (size_t first = 0, next = 0; first < count; first = next) {
        const es_err error = p->store->load(p->connection, p->rows + first, count - first, deadline_ns);
        if (error != ES_OK)
            return error;
        for (; next < count && p->rows[next].result == ES_OK; next++) {
            const es_store_row *row = &p->rows[next];
            es_build(builder, ES_TUPLE(p->numbers[next], row->version,
                                       row->state.size ? row->state : es_bytes("", 0)));
        }
        if (next < count && (p->rows[next].result != ES_EFULL || next == first))
            return es_fail(ES_EPROTO, "the row %s is damaged in the database", p->keys[next]);
        for (size_t i = next; i < count; i++)
            process_set_row(p, i, p->numbers[i]);
    }
    return ES_OK;
}

/* Loads the row `first_row` + seat for each of `seats`. */
static es_err process_load_set(struct store_process *p, int first_row, es_bin seats, es_builder *builder)
{
    size_t count = 0;
    esi_assert(seats.size == ESI_SEATS / 8);
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (esi_set_has(seats.data, seat))
            process_set_row(p, count++, first_row + seat);
    return process_load_rows(p, count, builder);
}

/* If the store rejects the row, the next load shows that, and the member asks again. */
static es_err process_write_application(struct store_process *p, int seat, es_bin bytes)
{
    const int64_t deadline_ns = es_deadline_in_ms(p->timeout_ms);
    const es_store_row *stored = &p->rows[0];
    process_set_row(p, 0, ESI_APPLICATION_ROW + seat);
    const es_err error = p->store->load(p->connection, p->rows, 1, deadline_ns);
    if (error != ES_OK || stored->result != ES_OK)
        return error;
    if (stored->state.size == bytes.size && memcmp(stored->state.data, bytes.data, bytes.size) == 0)
        return ES_OK;
    memcpy(p->bytes, bytes.data, bytes.size);
    es_store_row row = {.shard = seat,
                        .fence = esi_member_row_fence(p->bytes),
                        .key = esi_member_row_key(ESI_APPLICATION_ROW + seat, p->keys[0]),
                        .state = es_bytes(p->bytes, bytes.size),
                        .version = stored->version};
    return p->store->commit(p->connection, &row, 1, deadline_ns);
}

/* The arguments of esi_store_process_load(). */
struct load {
    es_bin seats, applications, own_bytes;
    int own_seat;
};

/* A load of several rows need not be a snapshot. So the seats get a call of their own, after the map. A member
 * writes its application before it reads the others, so that of two joiners at least one sees the other's. */
static es_err process_load_all(struct store_process *p, const struct load *load, es_builder *builder)
{
    process_set_row(p, 0, ESI_MAP_ROW);
    es_err error = process_load_rows(p, 1, builder);
    if (error == ES_OK)
        error = process_load_set(p, 0, load->seats, builder);
    if (error == ES_OK && load->own_seat != ESI_NO_SEAT)
        error = process_write_application(p, load->own_seat, load->own_bytes);
    if (error == ES_OK)
        error = process_load_set(p, ESI_APPLICATION_ROW, load->applications, builder);
    return error;
}

static void process_load(struct store_process *p, const struct load *load)
{
    es_err error = p->is_open ? ES_OK : connection_open(p);
    if (error != ES_OK) {
        process_fail(p, error == ES_EINVAL ? invalid : failed, error);
        return;
    }
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    error = process_load_all(p, load, builder);
    if (error != ES_OK) {
        process_fail(p, failed, error);
        es_builder_free(builder);
        return;
    }
    es_build_end(builder);
    const es_term rows = es_builder_finish(builder);
    process_reply(p, ES_TUPLE(es_am_loaded, p->timeline, rows));
    es_drop(rows);
}

/* ---- swaps ---- */

static es_err process_commit(struct store_process *p, es_store_row *row, bool must_raise)
{
    const int64_t deadline_ns = es_deadline_in_ms(p->timeout_ms);
    if (!p->is_open)
        return es_fail(ES_ECLOSED, "an upgrade has replaced its store");
    es_err error =
        must_raise ? p->store->raise_fences(p->connection, &row->shard, 1, deadline_ns, &row->fence) : ES_OK;
    if (error != ES_OK)
        return error;
    esi_member_row_set_fence(p->bytes, row->fence);
    (void)es_fail(ES_EINVAL, "the database rejects the row"); /* unless the store says more */
    error = p->store->commit(p->connection, row, 1, deadline_ns);
    return error == ES_OK && row->result == ES_EINVAL ? ES_EINVAL : error;
}

static void process_swap(struct store_process *p, int index, int64_t version, bool must_raise, es_bin bytes)
{
    memcpy(p->bytes, bytes.data, bytes.size);
    es_store_row row = {.shard = index,
                        .fence = esi_member_row_fence(p->bytes),
                        .key = esi_member_row_key(index, p->keys[0]),
                        .state = es_bytes(p->bytes, bytes.size),
                        .version = version};
    const es_err error = process_commit(p, &row, must_raise);
    if (error != ES_OK)
        process_fail(p, failed, error);
    else if (row.result == ES_OK)
        process_reply(p, ES_TUPLE(swapped, row.fence));
    else
        process_reply(p, ES_TUPLE(refused, (bool)(row.result == ES_ECLOSED)));
}

/* ---- the process ---- */

/* Not inlined: the address would stay on the stack, and keep its version loaded. */
static __attribute__((noinline)) void process_follow_upgrade(struct store_process *p, es_term message)
{
    uint64_t pointer = 0;
    es_match(message, ES_TUPLE(store, &pointer));
    const es_store *declared = (const es_store *)(uintptr_t)pointer;
    if (!p->follows_spec || !declared || declared == p->store || !esi_store_is_complete(declared))
        return;
    connection_close(p);
    p->store = declared;
}

static __attribute__((noinline)) struct store_process *process_new(es_term start)
{
    struct store_process *p = es_alloc(sizeof *p);
    uint64_t pointer = 0;
    const bool is_valid = es_match(
        start, ES_TUPLE(&p->parent, &p->identity.service, &pointer, &p->follows_spec, &p->timeout_ms));
    esi_assert(is_valid);
    p->store = (const es_store *)(uintptr_t)pointer;
    p->identity.address = p->address;
    p->identity.id = &p->store_id;
    esi_store_identity_use(&p->identity);
    return p;
}

/* A link alone would not end it when its parent returns. */
static void store_process_main(es_term start)
{
    es_sensitive(true); /* the address may have a password */
    struct store_process *p = process_new(start);
    const es_ref monitor = es_monitor(p->parent);
    for (;;) {
        es_term message;
        es_bin bytes;
        struct load load;
        int64_t version;
        int row;
        bool must_raise;
        es_receive {
            es_case_when(ES_TUPLE(address, &bytes), bytes.size < sizeof p->address)
                memcpy(p->address, bytes.data, bytes.size);
            es_case_when(
                ES_TUPLE(es_am_load, &load.seats, &load.applications, &load.own_seat, &load.own_bytes),
                load.own_bytes.size <= sizeof p->bytes)
                process_load(p, &load);
            es_case_when(ES_TUPLE(swap, &row, &version, &must_raise, &bytes), bytes.size <= sizeof p->bytes)
                process_swap(p, row, version, must_raise, bytes);
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                es_exit(es_am_shutdown);
            es_case(&message)
                process_follow_upgrade(p, message);
        }
    }
}

/* A request that takes half a lease would come too late for a renewal. The connection is then replaced. */
es_err esi_store_process_start(const struct esi_service_config *config, const es_store *own_store,
                               const char *database, es_pid *out)
{
    char text[ESI_STORE_ADDRESS_BYTES] = "", name[ESI_SERVICE_NAME_BYTES];
    const es_store *chosen = NULL;
    const es_err error =
        esi_store_choose(config->name, own_store, database, ESI_ELASTIC_NODES, text, &chosen);
    if (error != ES_OK)
        return error;
    snprintf(name, sizeof name, "%.200s/members", es_atom_text(config->name));
    const int64_t timeout_ms = MIN(MAX(config->lease_ms / 2, TIMEOUT_MIN_MS), ESI_STORE_TIMEOUT_MS);
    const es_spawn_options options = {.link = true,
                                      .label = "store: members",
                                      .priority = ES_PRIORITY_HIGH,
                                      .stack_size_bytes = ESI_STORE_STACK_BYTES};
    *out = es_spawn_opt(&options, store_process_main,
                        ES_TUPLE(es_self(), esi_service_atom(name), (uint64_t)(uintptr_t)chosen,
                                 (bool)own_store, timeout_ms));
    if (es_pid_is_none(*out))
        return es_last_error();
    ESI_RETRY(es_send(*out, ES_TUPLE(address, (const char *)text)));
    return ES_OK;
}

void esi_store_process_load(es_pid process, const struct esi_member_request *request,
                            const struct esi_application_request *applications)
{
    ESI_RETRY(es_send(process,
                      ES_TUPLE(es_am_load, es_bytes(request->seats, sizeof request->seats),
                               es_bytes(applications->seats, sizeof applications->seats),
                               applications->own_seat, es_bytes(applications->bytes, applications->size))));
}

void esi_store_process_swap(es_pid process, const struct esi_member_request *request)
{
    ESI_RETRY(es_send(process, ES_TUPLE(swap, request->row, request->version, request->must_raise,
                                        es_bytes(request->bytes, request->size))));
}

void esi_store_process_renew(es_pid process, const es_store *own_store)
{
    ESI_RETRY(es_send(process, ES_TUPLE(store, (uint64_t)(uintptr_t)own_store)));
}
