/* service.c - sweeps the functions of engset/service.h. */
#include "sweep.h"

ES_SERVER(store_server, int, .init = NULL);
ES_SERVICE(shop, ES_START(store_server, .args = "{1, 2}"));
ES_ATOM(name, "shop");
ES_ATOM(process_name, "service/shop");
ES_ATOM(guard_name, "service/shop/guard");

/* The service still works, or it has ended for lack of memory. Nothing is left of it afterwards. */
static void finish(void)
{
    const es_pid service = es_whereis(process_name);
    EXPECT(es_service_number("shop") > 0 || !had_memory());
    if (!es_pid_is_none(service))
        es_stop_process(service, es_am_normal, ES_INFINITY);
    es_sleep(100);
    EXPECT(es_pid_is_none(es_whereis(guard_name)));
}

SWEEP(esi_service_main, 0)
{
    es_pid service;
    const es_err error = TRY(es_try_start(NULL, &shop, 0, &service, NULL));
    EXPECT(error == ES_OK || (!had_memory() && (error == ES_ENOMEM || error == ES_ECLOSED)));
    finish();
}

SWEEP(es_store_check_id, TAKES_NOTHING)
{
    EXPECT(TRY(es_store_check_id("a.db", 1, "a file")) == ES_OK);
}

/* Inside an entity a lack of memory ends it before its commit, as any crash does. */
SWEEP(es_entity_set_alarm, AT_TIMES)
{
    EXPECT(TRY(es_entity_set_alarm(1)) == ES_ENOPROC);
}

SWEEP(es_entity_delete, AT_TIMES)
{
    EXPECT(TRY(es_entity_delete()) == ES_ENOPROC);
}

SWEEP(esi_entity_post, AT_TIMES)
{
    EXPECT(TRY(es_entity_post(ES_ENTITY("shop", 1), 1)) == ES_ENOPROC);
}

SWEEP(es_wall_ms, TAKES_NOTHING)
{
    EXPECT(TRY(es_wall_ms()) > 0);
}

SWEEP(es_service_whereis, 0)
{
    es_start(&shop, 0);
    EXPECT(!es_pid_is_none(TRY(es_service_whereis("shop"))) || !had_memory());
    finish();
}

SWEEP(es_service_node, 0)
{
    es_start(&shop, 0);
    EXPECT(es_atom_equal(TRY(es_service_node("shop")), es_node_name()) || !had_memory());
    finish();
}

SWEEP(es_service_check, 0)
{
    es_start(&shop, 0);
    EXPECT(TRY(es_service_check("shop")) == ES_OK || !had_memory());
    finish();
}

SWEEP(es_service_number, 0)
{
    es_start(&shop, 0);
    EXPECT(TRY(es_service_number("shop")) > 0 || !had_memory());
    finish();
}

SWEEP(es_service_is_moving, 0)
{
    es_start(&shop, 0);
    EXPECT(!TRY(es_service_is_moving("shop")) || !had_memory());
    finish();
}

SWEEP(esi_service_hand_over, 0)
{
    es_start(&shop, 0);
    EXPECT(TRY(es_service_hand_over("shop", 1)) == ES_ECLOSED || !had_memory());
    finish();
}

SWEEP(es_service_take_state, 0)
{
    es_start(&shop, 0);
    EXPECT(TRY(es_service_take_state("shop", &(es_term){0})) == ES_ENOTFOUND || !had_memory());
    finish();
}

ES_ENTITIES(accounts, .server = &store_server, .shards = 2);
ES_ATOM(host_name, "service/accounts/host");

SWEEP(esi_entities_main, 0)
{
    es_pid service;
    const es_err error = TRY(es_try_start(NULL, &accounts, 0, &service, NULL));
    EXPECT(error == ES_OK || (!had_memory() && (error == ES_ENOMEM || error == ES_ECLOSED)));
    if (error == ES_OK)
        es_stop_process(service, es_am_normal, ES_INFINITY);
    es_sleep(100);
    EXPECT(es_pid_is_none(es_whereis(host_name)));
}

typedef struct {
    es_term text;
} note;
ES_STRUCT(note, text);

/* The store has one row, and takes no memory of the node. */
static es_err one_row_open(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                           void **connection)
{
    (void)address, (void)service, (void)shards, (void)deadline_ns;
    *connection = connection;
    return ES_OK;
}

static void one_row_close(void *connection)
{
    (void)connection;
}

static es_err one_row_raise(void *connection, const int32_t *shards, size_t count, int64_t deadline_ns,
                            int64_t *fences)
{
    (void)connection, (void)shards, (void)deadline_ns;
    for (size_t i = 0; i < count; i++)
        fences[i] = 1;
    return ES_OK;
}

static es_err one_row_ignore(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    (void)connection, (void)rows, (void)count, (void)deadline_ns;
    return ES_OK;
}

static es_err one_row_list(void *connection, es_bin after, es_store_row *rows, size_t *count,
                           int64_t deadline_ns)
{
    static const char row[] = "\x83h\3a\1a\1t\0\0\0\1w\4texth\0"; /* {1, 1, #{text => {}}} */
    (void)connection, (void)deadline_ns;
    rows[0] =
        (es_store_row){.key = es_bytes("b\0\1k", 4), .state = es_bytes(row, sizeof row - 1), .version = 1};
    *count = after.size == 0;
    return ES_OK;
}

static const es_store one_row_store = {.connections = 1,
                                       .open = one_row_open,
                                       .close = one_row_close,
                                       .raise_fences = one_row_raise,
                                       .load = one_row_ignore,
                                       .commit = one_row_ignore,
                                       .list = one_row_list};
ES_SERVER(note_server, note, .state = ES_STATE(note));
ES_ENTITIES(notes, .server = &note_server, .stored_version = 1, .shards = 1, .store = &one_row_store);

SWEEP(esi_listing_next, MAY_END)
{
    es_listing listing = {.service = "notes"};
    note state;
    struct esi_listing_cursor cursor = {.listing = &listing, .type = ES_STATE(note), .state = &state};
    es_start(&notes, 0);
    es_sleep(100);
    const bool has_row = TRY(esi_listing_next(&cursor));
    EXPECT(has_row == (listing.error == ES_OK));
    EXPECT(has_row || !had_memory());
    esi_listing_fini(&cursor);
}

SWEEP(esi_listing_fini, TAKES_NOTHING)
{
    es_listing listing = {.service = "notes"};
    note state;
    struct esi_listing_cursor cursor = {.listing = &listing, .type = ES_STATE(note), .state = &state};
    es_start(&notes, 0);
    EXPECT(esi_listing_next(&cursor));
    TRY_VOID(esi_listing_fini(&cursor));
}

SWEEP(es_entity_key, TAKES_NOTHING)
{
    EXPECT(es_is_none(TRY(es_entity_key())));
}

int main(int argc, char **argv)
{
    return sweep_all(argc, argv);
}
