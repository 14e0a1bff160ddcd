/* listing.c - es_entities_each() in simulated worlds. Machine 0 is a client, unless a story starts `own` there. */
#include "../shard/machines.h"
#include <engset/entity.h>
#include "entity/key.h"
#include "entity/server/listing.h"
#include "cluster/store/choose.h"
#include "leftovers.h"

ES_ATOMS(secret, not_done, list);
ES_ATOM(host, "service/notes/host");

enum { PAGES = 3, KEYS = 2 * ESI_LISTING_ROWS_MAX + 10, FEW = 5, IDLE_MS = 1000 };

typedef struct {
    int64_t number;
    es_term text;
} note;
ES_STRUCT(note, number, text);

typedef struct {
    int64_t number;
} other;
ES_STRUCT(other, number);

static int init_count, change_count, list_count, locked_count;
static es_err list_error;

static es_answer note_init(note *self, es_term key)
{
    (void)self;
    init_count++;
    es_sensitive(es_is(key, secret));
    return es_ok();
}

static es_answer note_call(note *self, es_term request, es_from from)
{
    (void)from;
    es_get_int64(request, &self->number);
    es_drop(self->text);
    self->text = es_keep(ES_TUPLE("text", request));
    return es_reply(0);
}

static es_err note_change(note *self, es_term old, es_term fields)
{
    (void)self, (void)old, (void)fields;
    change_count++;
    return ES_OK;
}
ES_SERVER(note_server, note, .init = note_init, .call = note_call, .code_change = note_change,
          .state = ES_STATE(note));
ES_ENTITIES(notes, .server = &note_server, .stored_version = 1, .shards = 6, .settings = "bank",
            .lease_ms = 2000);

static es_store store;
static void (*damage)(es_store_row *rows);

static es_err store_list(void *connection, es_bin after, es_store_row *rows, size_t *count,
                         int64_t deadline_ns)
{
    list_count++;
    if (locked_count > 0) {
        locked_count--;
        return es_fail(ES_ETAKEN, "the table is locked");
    }
    if (list_error)
        return es_fail(list_error, "the disk is gone");
    const es_err error = esi_simulated_store->list(connection, after, rows, count, deadline_ns);
    for (size_t i = 0; damage && i < *count; i++)
        damage(&rows[i]);
    return error;
}

ES_ENTITIES(own, .server = &note_server, .stored_version = 1, .store = &store, .idle_ms = IDLE_MS);
ES_ENTITIES(unstored, .server = &note_server);

static void fill(const char *name, int count)
{
    for (int key = 0; key < count; key++)
        EXPECT_INT(es_try_ask(ES_ENTITY(name, key), key + 1, PATIENCE_MS, 0), ES_OK);
}

static void own_start(int count)
{
    store = *esi_simulated_store;
    store.list = store_list;
    service = es_start(&own, 0);
    fill("own", count);
}

/* Runs the loop, which must give the keys from `first` on. Returns their number. */
static int walk(es_listing *listing, int first)
{
    int key = first;
    note state;
    es_entities_each(listing, note, &state) {
        EXPECT_EQUAL(listing->key, key);
        EXPECT_INT(state.number, key + 1);
        EXPECT_EQUAL(state.text, ES_TUPLE("text", key + 1));
        EXPECT_INT(listing->stored_version, 1);
        key++;
    }
    return key - first;
}

static void expect_failure(es_listing listing, es_err error, const char *cause)
{
    EXPECT_INT(walk(&listing, 0), 0);
    EXPECT_INT(listing.error, error);
    if (!EXPECT(strstr(es_last_detail(), cause)))
        fprintf(stderr, "the detail is: %s\n", es_last_detail());
}

SIMULATED_CLUSTER_STORY(each_row_comes_once_in_pages_and_no_entity_starts)
{
    es_listing listing = {.service = "own"};
    own_start(KEYS);
    es_sleep(3 * (int64_t)IDLE_MS);
    init_count = 0;
    EXPECT_INT(walk(&listing, 0), KEYS);
    EXPECT_INT(listing.error, ES_OK);
    EXPECT_INT(list_count, PAGES + 1);
    EXPECT_INT(init_count, 0);
}

SIMULATED_CLUSTER_STORY(a_listing_resumes_after_a_key_or_a_break)
{
    es_listing listing = {.service = "own", .after = es_lend(1)};
    note state;
    own_start(FEW);
    es_entities_each(&listing, note, &state)
        break;
    EXPECT_INT(state.number, 3);
    EXPECT(es_is_none(state.text));
    EXPECT(es_is_none(listing.key));
    EXPECT_INT(walk(&listing, 3), FEW - 3);
    EXPECT_INT(walk(&listing, FEW), 0);
    EXPECT_INT(listing.error, ES_OK);
}

static int64_t memory_bytes(void)
{
    es_info info = {0};
    EXPECT(es_process_info(es_self(), &info));
    return info.memory_bytes;
}

static void leave_by_return(void)
{
    es_listing listing = {.service = "own"};
    note state;
    es_entities_each(&listing, note, &state) {
        state.text = listing.key = es_nil();
        if (state.number == 2)
            return;
    }
}

SIMULATED_CLUSTER_STORY(a_loop_holds_one_page_and_leaves_nothing)
{
    es_listing listing = {.service = "own"};
    int64_t first_bytes = 0;
    note state;
    own_start(KEYS);
    leave_by_return();
    const int64_t before_bytes = memory_bytes();
    es_entities_each(&listing, note, &state) {
        if (!first_bytes)
            first_bytes = memory_bytes();
        EXPECT(memory_bytes() < first_bytes + 1024);
    }
    leave_by_return();
    EXPECT_INT(memory_bytes(), before_bytes);
}

static void damage_three(es_store_row *row)
{
    static uint8_t key[] = {'i', 0, 0, 0, 0, 0, 0, 0, 3, '?'};
    const int number = row->key.data[row->key.size - 1];
    if (number == 1)
        row->state = es_bytes("nonsense", 8);
    if (number == 2)
        row->result = ES_EINVAL;
    if (number == 3)
        row->key = es_bytes(key, sizeof key);
}

SIMULATED_CLUSTER_STORY(an_unreadable_row_ends_the_loop_and_the_next_loop_passes_it)
{
    const char *const causes[] = {"entity 1 of own: the row is damaged",
                                  "entity 2 of own: the row is damaged", "a key that cannot be read"};
    es_listing listing = {.service = "own"};
    own_start(FEW);
    damage = damage_three;
    for (int i = 0; i < 3; i++) {
        EXPECT_INT(walk(&listing, 0), i == 0);
        EXPECT_INT(listing.error, ES_ESYNTAX);
        EXPECT(strstr(es_last_detail(), causes[i]));
    }
    EXPECT_INT(walk(&listing, 4), 1);
    EXPECT_INT(listing.error, ES_OK);
}

SIMULATED_CLUSTER_STORY(an_older_row_is_given_with_its_number_and_not_converted)
{
    es_entities_spec newer = own_spec;
    es_listing listing = {.service = "own"};
    own_start(FEW);
    newer.stored_version = 2;
    esi_entities_find(es_bytes("own", 3))->spec = &newer;
    EXPECT_INT(walk(&listing, 0), FEW);
    EXPECT_INT(change_count, 0);
    stops();
}

SIMULATED_CLUSTER_STORY(what_cannot_be_listed_is_refused_by_name)
{
    es_listing listing = {.service = "own"};
    other state;
    own_start(1);
    es_start(&unstored, 0);
    expect_failure((es_listing){0}, ES_EINVAL, "needs .service");
    expect_failure((es_listing){.service = "own", .timeout_ms = -7}, ES_EINVAL, ".timeout_ms");
    expect_failure((es_listing){.service = "own", .after = es_lend(1.5)}, ES_EINVAL, "cannot be in a key");
    expect_failure((es_listing){.service = "absent"}, ES_EINVAL, "runs no service");
    expect_failure((es_listing){.service = "unstored"}, ES_EINVAL, "no .stored_version");
    es_entities_each(&listing, other, &state)
        EXPECT(false);
    EXPECT_INT(listing.error, ES_EINVAL);
    store.list = NULL;
    expect_failure(listing, ES_EINVAL, "no function `list`");
    stops();
    expect_failure(listing, ES_EINVAL, "runs no service");
}

SIMULATED_CLUSTER_STORY(a_lock_is_awaited_and_a_failure_is_named)
{
    es_listing listing = {.service = "own", .timeout_ms = ES_INFINITY};
    own_start(FEW);
    locked_count = 5;
    EXPECT_INT(walk(&listing, 0), FEW);
    locked_count = INT32_MAX;
    expect_failure((es_listing){.service = "own", .timeout_ms = 2000}, ES_EBUSY, "the table is locked");
    locked_count = 0;
    list_error = ES_ECLOSED;
    expect_failure((es_listing){.service = "own"}, ES_EBUSY, "the disk is gone");
}

static void cluster_start(int count)
{
    on_all_listed(starts);
    es_sleep(15000); /* of simulated time: the shards are spread */
    starts();
    fill("notes", count);
}

SIMULATED_CLUSTER_STORY(an_idle_client_lists_while_the_listed_nodes_end)
{
    es_listing listing = {.service = "notes"};
    int count = 0;
    note state;
    cluster_start(KEYS);
    es_sleep(20000);
    es_trap_exit(true);
    es_entities_each(&listing, note, &state) {
        EXPECT_EQUAL(listing.key, count);
        if (count % ESI_LISTING_ROWS_MAX == 1 && count < 2 * ESI_LISTING_ROWS_MAX)
            on(1 + count / ESI_LISTING_ROWS_MAX, stops_and_leaves);
        count++;
    }
    EXPECT_INT(listing.error, ES_OK);
    EXPECT_INT(count, KEYS);
    on(3, stops_and_leaves);
    expect_failure((es_listing){.service = "notes"}, ES_ETIMEOUT, "no listed node");
}

SIMULATED_CLUSTER_STORY(a_node_with_a_sensitive_entity_sends_no_rows)
{
    int hiding_count = 0;
    cluster_start(0);
    EXPECT_INT(es_try_ask(ES_ENTITY("notes", secret), 1, PATIENCE_MS, 0), ES_OK);
    for (int machine = 1; machine < MACHINES; machine++) {
        const es_name to = ES_AT(host, node_of(machine));
        const es_term answer = es_call(to, ES_TUPLE(list, "", 1, PATIENCE_MS), PATIENCE_MS);
        es_atom row;
        hiding_count += es_match(answer, ES_TUPLE(es_am_ok, ES_LIST(ES_TUPLE(ES_ANY, &row))));
        EXPECT_INT(
            es_try_ask(to, ES_TUPLE(list, "", -1, PATIENCE_MS), PATIENCE_MS, ES_TUPLE(not_done, ES_ANY)),
            ES_OK);
        EXPECT_INT(es_try_ask(to, ES_TUPLE(list, 1, 1, 1), PATIENCE_MS, ES_TUPLE(not_done, ES_ANY)), ES_OK);
    }
    EXPECT_INT(hiding_count, 1);
}

int main(void)
{
    tested = &notes;
    return run_all_tests(NULL, NULL);
}
