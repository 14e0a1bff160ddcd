/* listing.c - gets pages of rows from a writer or from a listed node, and runs the loop es_entities_each().
 *
 * Only the last key connects two pages. So each may come from another node, and no transaction stays open. */
#include "entity/server/listing.h"

#include <engset/build.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include "behaviour/part.h"
#include "entity/row.h"
#include "entity/server/route.h"
#include "entity/store/fences.h"
#include "entity/store/writer.h"
#include "platform/clock.h"
#include "proc/schedule/schedule.h"
#include "term/struct.h"

ES_ATOMS(list, locked, not_done);
ES_ATOM(private_row, "private");

enum {
    DEFAULT_TIMEOUT_MS = 30000,
    PAUSE_MS = 50,
    FIRST_ATTEMPT_MS = ESI_STORE_TIMEOUT_MS + 1000,
};

_Static_assert((int)ESI_LISTING_ROWS_MAX <= (int)ESI_STORE_BATCH_ROWS_MAX, "a writer refuses a larger page");
_Static_assert(sizeof((es_listing *)0)->esi_position == ESI_KEY_BYTES_MAX, "the position is an encoded key");

es_err esi_listing_find(const char *name, struct esi_listing *out)
{
    struct esi_entities *service = esi_entities_find(es_bytes(name, strlen(name)));
    if (!service || es_pid_is_none(es_whereis(service->host))) {
        es_fail(ES_EINVAL, "this node runs no service of entities \"%.200s\"", name);
        return ES_EINVAL;
    }
    const es_entities_spec *spec = service->spec;
    *out = (struct esi_listing){service, spec->server, *esi_part_of(spec->server)->layout};
    if (!esi_entities_stored_version(spec))
        return es_fail(ES_EINVAL, "%s has no rows to list: it has no .stored_version", name);
    if (spec->store && !spec->store->list)
        return es_fail(ES_EINVAL, "%s cannot be listed: its .store has no function `list`", name);
    return ES_OK;
}

/* ---- pages ---- */

struct fetch {
    struct esi_entities *service;
    es_bin after;
    int count;
    uint64_t deadline_ns;
};

static int64_t fetch_left_ms(const struct fetch *f)
{
    return f->deadline_ns == ESI_NO_DEADLINE ? ES_INFINITY : esi_ms_until(f->deadline_ns);
}

/* False: the time is over. */
static bool fetch_pause(const struct fetch *f)
{
    if (esi_deadline_in_ms(PAUSE_MS) >= f->deadline_ns)
        return false;
    es_sleep(PAUSE_MS);
    return true;
}

/* ES_ETAKEN: a lock is in the way. ES_ECLOSED: `to` is gone, or stops. */
static es_err fetch_ask(es_literal to, es_literal request, int64_t timeout_ms, es_term *out)
{
    es_term answer = es_none(), page;
    es_bin text;
    es_err error = es_try_call(to, request, timeout_ms, &answer);
    if (error != ES_OK)
        es_fail(error, "%s", error == ES_ETIMEOUT ? "its store did not respond in time" : es_strerror(error));
    else if (es_match(answer, ES_TUPLE(es_am_ok, &page)) && es_list_length(page) >= 0)
        *out = es_keep(page);
    else if (es_match(answer, ES_TUPLE(not_done, &text)))
        error = es_fail(ES_EBUSY, "%.*s", (int)text.size, (const char *)text.data);
    else if (es_match(answer, ES_TUPLE(locked, &text)))
        error = es_fail(ES_ETAKEN, "%.*s", (int)text.size, (const char *)text.data);
    else
        error = ES_ECLOSED;
    es_drop(answer);
    return error;
}

static es_err fetch_here(const struct fetch *f, es_term *out)
{
    es_err error;
    do {
        const es_pid writer = esi_writer_of(f->service, 0);
        error = es_pid_is_none(writer)
                    ? ES_ECLOSED
                    : fetch_ask(ES_T(writer), ES_TUPLE(list, f->after, f->count), fetch_left_ms(f), out);
    } while (error == ES_ETAKEN && fetch_pause(f));
    if (error == ES_ECLOSED)
        return es_fail(ES_EBUSY, "the service has no store open on this node");
    return error == ES_ETAKEN ? ES_EBUSY : error;
}

/* Asks each listed node or member that is in contact. ES_ETIMEOUT: none has given a page or a cause. */
static es_err fetch_from_contacts(const struct fetch *f, int64_t attempt_ms, es_term *out)
{
    char cause[ESI_DETAIL_BYTES] = "";
    es_err result = ES_ETIMEOUT;
    for (int i = 0; i < ESI_HOLDERS_MAX && fetch_left_ms(f) != 0; i++) {
        const es_atom node = {f->service->contacts[i]};
        if (!node.w)
            continue;
        const int64_t wait_ms = esi_ms_until(MIN(f->deadline_ns, esi_deadline_in_ms(attempt_ms)));
        /* The other node gives up a tenth earlier, so that its cause arrives in time. */
        const es_literal request = ES_TUPLE(list, f->after, f->count, wait_ms - wait_ms / 10);
        const es_err error = fetch_ask(ESI_TO(ES_AT(f->service->host, node)), request, wait_ms, out);
        if (error == ES_OK || error == ES_ENOMEM)
            return error;
        if (error == ES_EBUSY) {
            result = error;
            snprintf(cause, sizeof cause, "%s: %s", es_atom_text(node), es_last_detail());
        }
    }
    return es_fail(result, "%s", cause);
}

/* A silent node must leave time for the others, and a large page may be slow: so the attempts grow. */
static es_err fetch_there(const struct fetch *f, es_term *out)
{
    int64_t attempt_ms = FIRST_ATTEMPT_MS;
    const uint64_t begin_ns = esi_clock_now_ns();
    do {
        esi_route_holder(f->service, 0); /* an idle client renews its contacts */
        const es_err error = fetch_from_contacts(f, attempt_ms, out);
        if (error != ES_ETIMEOUT)
            return error;
        attempt_ms = FIRST_ATTEMPT_MS + (int64_t)(esi_clock_now_ns() - begin_ns) / ESI_NS_PER_MS;
    } while (fetch_pause(f));
    return es_fail(ES_ETIMEOUT, "no listed node responded in time: see `engset services`");
}

es_err esi_listing_fetch(struct esi_entities *service, es_bin after, int count, int64_t timeout_ms,
                         es_term *out)
{
    const struct fetch f = {service, after, count, esi_deadline_in_ms(timeout_ms)};
    const es_err error = service->writers ? fetch_here(&f, out) : fetch_there(&f, out);
    if (error != ES_OK)
        es_fail(error, "%s cannot be listed: %s", es_atom_text(service->name), es_last_detail());
    return error;
}

static es_term page_hide_rows(es_term page)
{
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    for (es_term entry; es_get_cons(page, &entry, &page);)
        es_build(builder, ES_TUPLE(es_tuple_get(entry, 0), private_row));
    es_build_end(builder);
    return es_builder_finish(builder);
}

bool esi_listing_is_call(es_term call)
{
    return es_is(es_tuple_get(call, 0), list);
}

void esi_listing_relay(struct esi_entities *service, es_term from, es_term call)
{
    struct fetch f = {.service = service};
    es_term page = es_nil();
    uint32_t timeout_ms;
    es_err error;
    es_sensitive(true);
    if (es_match(call, ES_TUPLE(list, &f.after, &f.count, &timeout_ms))) {
        f.deadline_ns = esi_deadline_in_ms(timeout_ms);
        error = fetch_here(&f, &page);
    } else {
        error = es_fail(ES_EINVAL, "the request must be {list, After, Count, Timeout}");
    }
    if (error != ES_OK)
        es_must(es_reply_to(from, ES_TUPLE(not_done, es_last_detail())));
    else if (service->is_sensitive)
        es_must(es_reply_to(from, ES_TUPLE(es_am_ok, page_hide_rows(page))));
    else
        es_must(es_reply_to(from, ES_TUPLE(es_am_ok, page)));
}

/* ---- states ---- */

es_err esi_listing_decode(const struct es_struct_descriptor *type, es_term row, void *state,
                          int32_t *stored_version)
{
    es_term fields = es_none();
    es_bin bytes;
    if (es_is(row, private_row))
        return es_fail(ES_EAUTH, "its state is sensitive, so only a listed node may read it");
    if (!es_get_bin(row, &bytes))
        return es_fail(ES_ESYNTAX, "the row is damaged: the store cannot read it");
    const es_err error = esi_row_decode(type, bytes, state, stored_version, &fields);
    es_drop(fields);
    if (error == ES_ENOMEM || error == ES_ELIMIT)
        return es_fail(error, "the row cannot be decoded: %s", es_strerror(error));
    return error == ES_OK ? ES_OK : es_fail(ES_ESYNTAX, "%s", es_last_detail());
}

static es_err term_drop(es_term *term, void *unused)
{
    (void)unused;
    es_drop(*term);
    return ES_OK;
}

void esi_listing_clear(const struct es_struct_descriptor *type, void *state)
{
    esi_struct_each_term(type, state, term_drop, NULL);
    memset(state, 0, type->size);
}

/* ---- the loop ---- */

/* The program gets copies of `key` and `state`, so it may change them without a leak. */
struct esi_listing_walk {
    struct esi_entities *service;
    es_term page, rest;
    es_bin last; /* the encoded key of the last row: in `page`, or at first the listing's position */
    es_term key;
    void *state;
    bool has_filled; /* the program's state */
};

static es_err walk_begin(struct esi_listing_cursor *cursor)
{
    es_listing *listing = cursor->listing;
    struct esi_listing found;
    if (es_pid_is_none(es_self()))
        return es_fail(ES_ENOPROC, "only a process can list entities");
    if (!listing->service || (listing->timeout_ms < 0 && listing->timeout_ms != ES_INFINITY))
        return es_fail(ES_EINVAL, "a listing needs .service, and a .timeout_ms of 0 or more, or ES_INFINITY");
    const es_err error = esi_listing_find(listing->service, &found);
    if (error != ES_OK)
        return error;
    if (!esi_struct_is_same(found.type, cursor->type))
        return es_fail(ES_EINVAL, "this type %s is not the state of %s, which is its server's %s",
                       cursor->type->name, listing->service, found.type->name);
    if (!listing->esi_position_size && !es_is_none(listing->after)) {
        const int64_t size = esi_entity_key_encode(listing->after, listing->esi_position);
        if (size < 0)
            return ES_EINVAL;
        listing->esi_position_size = (size_t)size;
    }
    cursor->walk = es_alloc(sizeof *cursor->walk);
    *cursor->walk = (struct esi_listing_walk){
        .service = found.service,
        .rest = es_nil(),
        .last = es_bytes(listing->esi_position, listing->esi_position_size),
        .state = es_alloc(cursor->type->size),
    };
    return ES_OK;
}

/* ES_ENOTFOUND: the end. */
static es_err walk_take_row(struct esi_listing_walk *walk, int64_t timeout_ms, es_term *row)
{
    es_term page = es_none();
    if (es_is_nil(walk->rest)) {
        const es_err error =
            esi_listing_fetch(walk->service, walk->last, ESI_LISTING_ROWS_MAX, timeout_ms, &page);
        if (error != ES_OK)
            return error;
        es_drop(walk->page);
        walk->page = walk->rest = page;
    }
    if (es_is_nil(walk->rest))
        return ES_ENOTFOUND;
    if (!es_match(walk->rest, ES_CONS(ES_TUPLE(&walk->last, row), &walk->rest)))
        return es_fail(ES_EPROTO, "a listed node has sent an invalid page");
    return ES_OK;
}

static void walk_clear_row(struct esi_listing_cursor *cursor)
{
    es_drop(cursor->walk->key);
    cursor->listing->key = cursor->walk->key = es_none();
    esi_listing_clear(cursor->type, cursor->walk->state);
}

static es_err walk_step(struct esi_listing_cursor *cursor)
{
    struct esi_listing_walk *walk = cursor->walk;
    es_listing *listing = cursor->listing;
    const char *name = es_atom_text(walk->service->name);
    es_term row = es_none();
    es_err error;
    walk_clear_row(cursor);
    /* No entity has an empty or a longer key, and no position could pass it. */
    do {
        error = walk_take_row(walk, listing->timeout_ms ? listing->timeout_ms : DEFAULT_TIMEOUT_MS, &row);
    } while (error == ES_OK && (walk->last.size == 0 || walk->last.size > ESI_KEY_BYTES_MAX));
    if (error != ES_OK)
        return error;

    walk->key = esi_entity_key_decode(walk->last);
    if (es_is_none(walk->key)) {
        error = es_fail(ES_ESYNTAX, "a row of %s has a key that cannot be read", name);
    } else {
        error = esi_listing_decode(cursor->type, row, walk->state, &listing->stored_version);
        char key[48];
        if (error != ES_OK) {
            es_print(key, sizeof key, walk->key);
            es_fail(error, "entity %s of %s: %s", key, name, es_last_detail());
        }
    }
    if (error == ES_OK || error == ES_ESYNTAX) {
        memcpy(listing->esi_position, walk->last.data, walk->last.size);
        listing->esi_position_size = walk->last.size;
    }
    return error;
}

bool esi_listing_next(struct esi_listing_cursor *cursor)
{
    es_err error = cursor->walk ? ES_OK : walk_begin(cursor);
    if (error == ES_OK)
        error = walk_step(cursor);
    cursor->listing->error = error == ES_ENOTFOUND ? ES_OK : error;
    if (error != ES_OK)
        return false;
    cursor->listing->key = cursor->walk->key;
    memcpy(cursor->state, cursor->walk->state, cursor->type->size);
    cursor->walk->has_filled = true;
    return true;
}

static es_err term_forget(es_term *term, void *unused)
{
    (void)unused;
    *term = es_none();
    return ES_OK;
}

void esi_listing_fini(struct esi_listing_cursor *cursor)
{
    struct esi_listing_walk *walk = cursor->walk;
    if (!walk)
        return;
    if (walk->has_filled)
        esi_struct_each_term(cursor->type, cursor->state, term_forget, NULL);
    walk_clear_row(cursor);
    es_drop(walk->page);
    es_free(walk->state);
    es_free(walk);
    cursor->walk = NULL;
}
