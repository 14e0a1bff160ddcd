/* extension.c - what depends on the extension of a store: the marks of two databases, and unchanged states. */
#include "cluster/store/extension.h"
#include "entity/outbox/marks.h"
#include "wallets.h"

/* The address of each database is also its id and its timeline. */
enum { EAST = 1, WEST = 2, CONNECTIONS_MAX = 8 };

/* The commits of one message, in order. */
enum { POST, FETCH, DELIVERY, ACKNOWLEDGEMENT, CLOSE, COMMITS };

static struct {
    struct {
        const void *handle;
        int database;
    } connections[CONNECTIONS_MAX];
    int64_t marks[WEST + 1];
    int connection_count, step_count, commit_count, same_state_count;
    int steps_before[COMMITS]; /* of the marks, since the previous commit */
} databases;

static es_err database_open(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                            void **out)
{
    es_must(esi_simulated_store->open(address, service, shards, deadline_ns, out));
    const int index = databases.connection_count++ % CONNECTIONS_MAX;
    const int database = strcmp(address, "1") == 0 ? EAST : WEST;
    databases.connections[index].handle = *out;
    databases.connections[index].database = database;
    return es_store_check_id(address, database, address);
}

static es_err database_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    if (databases.commit_count < COMMITS)
        databases.steps_before[databases.commit_count] = databases.step_count;
    databases.step_count = 0;
    databases.commit_count++;
    if (rows[0].extra && rows[0].extra->esi_is_same_state)
        databases.same_state_count++;
    return esi_simulated_store->commit(connection, rows, count, deadline_ns);
}

static int64_t database_of(const void *connection)
{
    for (int i = 0; i < CONNECTIONS_MAX; i++) {
        if (databases.connections[i].handle == connection)
            return databases.connections[i].database;
    }
    es_exit("the connection is unknown");
}

static es_err database_swap_mark(void *connection, struct esi_store_mark *swap, int64_t deadline_ns)
{
    int64_t *mark = &databases.marks[database_of(connection)];
    (void)deadline_ns;
    if (*mark == swap->expected && *mark != swap->desired) {
        *mark = swap->desired;
        databases.step_count++;
    }
    swap->value = *mark;
    return ES_OK;
}

static es_err database_next_busy_service(void *connection, char *name, size_t size, int64_t deadline_ns)
{
    (void)connection, (void)size, (void)deadline_ns;
    name[0] = '\0';
    return ES_OK;
}

static es_store original;

static const struct esi_store_extension extension = {
    .store = &original,
    .timeline = database_of,
    .swap_mark = database_swap_mark,
    .next_busy_service = database_next_busy_service,
};

typedef struct {
    uint8_t bytes[2048];
} large;
ES_STRUCT(large, bytes);

/* Each call posts a message. Only the first one changes the state. */
static es_answer large_call(large *self, es_term request, es_from from)
{
    (void)request, (void)from;
    memset(self->bytes, 1, sizeof self->bytes);
    return es_reply((int64_t)es_entity_post(ES_ENTITY("west", 1), increment));
}

ES_SERVER(large_server, large, .call = large_call, .state = ES_STATE(large));
ES_ENTITIES(east, .server = &large_server, .stored_version = 1, .shards = SHARDS, .store = &store,
            .database = "1");
ES_ENTITIES(west, .server = &wallet_server, .stored_version = 1, .shards = SHARDS, .store = &store,
            .database = "2");

static void databases_set_up(void)
{
    memset(&databases, 0, sizeof databases);
    wallets_set_up();
    store.open = database_open;
    store.commit = database_commit;
    store.esi_extension = &extension;
    original = store;
}

static void start_and_deliver(void)
{
    es_start(&west, 0);
    es_start(&east, 0);
    databases.commit_count = 0; /* each service has recorded its names */
    EXPECT_INT(DO(ES_ENTITY("east", 1), post), ES_OK);
    es_sleep(SETTLE_MS);
    EXPECT_INT(DIGITS(ES_ENTITY("west", 1)), 1);
}

SHORT_STORY(the_marks_advance_three_times_before_each_dependent_commit)
{
    databases_set_up();
    start_and_deliver();
    EXPECT_INT(databases.steps_before[DELIVERY], 3);
    EXPECT_INT(databases.steps_before[ACKNOWLEDGEMENT], 3);
    EXPECT_INT(databases.steps_before[CLOSE], 3);
}

SHORT_STORY(marks_that_advance_on_another_timeline_permit_no_commit)
{
    enum { LOST = 3 };
    databases_set_up();
    start_and_deliver();
    struct esi_marks marks = {.service = record_of("east")};
    es_pid keeper;
    es_must(esi_marks_find_keeper(&marks, es_lend(ES_T("west")), &keeper));
    EXPECT_INT(esi_marks_advance(keeper, EAST, WEST), ES_OK);
    EXPECT_INT(esi_marks_advance(keeper, LOST, WEST), ES_EEXIST);
    EXPECT_INT(esi_marks_advance(keeper, EAST, LOST), ES_EEXIST);
}

SHORT_STORY(a_restore_is_reported_although_no_message_is_pending)
{
    databases_set_up();
    start_and_deliver();
    databases.marks[WEST] = 0;
    es_sleep(40000);
    EXPECT_IN(problem_of("east"), "--resume west");
}

/* The sender commits the fetch, the acknowledgement, and the removal of its record. */
SHORT_STORY(a_delivery_does_not_rewrite_the_large_state_of_its_sender)
{
    databases_set_up();
    start_and_deliver();
    EXPECT_INT(databases.same_state_count, 3);
}

static es_err wrapper_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    return original.commit(connection, rows, count, deadline_ns);
}

SHORT_STORY(a_modified_copy_of_a_store_gets_full_states_and_no_marks)
{
    databases_set_up();
    store.commit = wrapper_commit;
    start_and_deliver();
    EXPECT_INT(databases.same_state_count, 0);
    EXPECT_INT(databases.marks[EAST], 0);
}
