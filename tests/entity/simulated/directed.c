/* directed.c - puts one fault at the worst moment. tests/seeded takes out the safeguard against each. */
#include "entity/store/writer.h"
#include "machines.h"

enum {
    KEY = 0,
    KEYS = 24,
    POLL_MS = 50,
    SETTLE_MS = 4 * LEASE_MS,
    FAILOVER_MAX_MS = 6000,
    FOR_EVER_MS = 500000
};

/* What happens to the next commit or call. */
enum fault { NO_FAULT, ANSWER_IS_LOST, COMMIT_IS_LATE, COMMIT_OUTLIVES_NODE, PAUSE_IN_CALLBACK };
enum command { NO_COMMAND, DIE, RESTART, READ_WITH_PAUSE };

static struct world {
    enum fault fault;
    enum command commands[MACHINES];
    int holder;        /* the machine of the last callback */
    es_store_row late; /* the write that is held back */
    char late_key[64], late_state[256];
    struct history history;
} * w;

static const es_store *memory_store;
static void (*scenario)(void);

static es_err faulty_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    const enum fault fault = w->fault;
    w->fault = NO_FAULT;
    if (fault == NO_FAULT)
        return memory_store->commit(connection, rows, count, deadline_ns);
    if (fault == ANSWER_IS_LOST)
        REQUIRE_INT(memory_store->commit(connection, rows, count, deadline_ns), ES_OK);
    w->late = rows[0];
    w->late.key.data = memcpy(w->late_key, rows[0].key.data, rows[0].key.size);
    w->late.state.data = memcpy(w->late_state, rows[0].state.data, rows[0].state.size);
    if (fault == COMMIT_OUTLIVES_NODE)
        machine_pause(FOR_EVER_MS);
    return es_fail(ES_ECLOSED, "the connection is lost");
}

/* The write that was held back reaches the store. Returns its result. */
static es_err commit_late(void)
{
    void *connection;
    REQUIRE_INT(memory_store->open("", "lists", SHARDS, INT64_MAX, &connection), ES_OK);
    REQUIRE_INT(memory_store->commit(connection, &w->late, 1, INT64_MAX), ES_OK);
    memory_store->close(connection);
    return w->late.result;
}

static es_answer faulty_call(list *self, es_term request, es_from from)
{
    w->holder = es_simulated_machine();
    if (w->fault == PAUSE_IN_CALLBACK) {
        w->fault = NO_FAULT;
        machine_pause(2 * (int64_t)SETTLE_MS);
    }
    return list_call(self, request, from);
}
ES_SERVER(list_server, list, .call = faulty_call, .state = ES_STATE(list));
ES_ENTITIES(lists, .server = &list_server, LISTS_FIELDS);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "lists", ES_START(lists)}));

/* With the default tick time, the connection to a dead machine stays for a minute. */
static es_pid node_start(void)
{
    const es_join_options options = {.cookie = "secret", .insecure_cleartext = true};
    REQUIRE_INT(es_node_join(name_of(es_simulated_machine()), &options), ES_OK);
    return es_start(&root, 0);
}

/* Another caller appends at the successor during the pause. */
static void read_with_pause(void)
{
    const struct operation *read = &w->history.operations[w->history.count];
    w->fault = PAUSE_IN_CALLBACK;
    if (client_operate(&w->history, KEY, false, 3 * (int64_t)SETTLE_MS) == ANSWERED)
        REQUIRE_INT(read->length, 2);
}

static void machine(void *shared)
{
    const int me = es_simulated_machine();
    w = shared;
    es_pid tree = node_start();
    es_sleep(SETTLE_MS + (int64_t)(es_random() % LEASE_MS));
    while (es_simulated_machine() > 0) {
        es_sleep(POLL_MS);
        if (w->commands[me] == DIE)
            machine_pause(FOR_EVER_MS);
        if (w->commands[me] == READ_WITH_PAUSE) {
            read_with_pause();
            w->commands[me] = NO_COMMAND;
        }
        if (w->commands[me] == RESTART) {
            REQUIRE_INT(es_stop_process(tree, es_am_shutdown, PATIENCE_MS), ES_OK);
            REQUIRE_INT(es_node_leave(PATIENCE_MS), ES_OK);
            es_sleep((int64_t)(es_random() % LEASE_MS));
            tree = node_start();
            es_sleep(2 * (int64_t)LEASE_MS); /* until it votes */
            w->commands[me] = NO_COMMAND;
        }
    }
    es_sleep(LEASE_MS);
    REQUIRE_INT(client_operate(&w->history, KEY, true, PATIENCE_MS), ANSWERED);
    scenario();
    REQUIRE_INT(client_read_all(KEYS, &w->history), true);
}

#define SCENARIO(name)                                                  \
    static void name(void);                                             \
    TEST(test_##name)                                                   \
    {                                                                   \
        scenario = name;                                                \
        run_seeds(machine, sizeof *w, rounds(200), (es_simulation){0}); \
    }                                                                   \
    static void name(void)

static enum outcome append_with(enum fault fault)
{
    w->fault = fault;
    return client_operate(&w->history, KEY, true, SETTLE_MS);
}

static uint32_t read_length(void)
{
    REQUIRE_INT(client_operate(&w->history, KEY, false, PATIENCE_MS), ANSWERED);
    return w->history.operations[w->history.count - 1].length;
}

SCENARIO(a_write_that_is_delayed_past_a_move_is_refused)
{
    REQUIRE_INT(append_with(COMMIT_OUTLIVES_NODE), UNKNOWN);
    es_sleep(SETTLE_MS);
    REQUIRE_INT(read_length(), 1);
    REQUIRE_INT(commit_late(), ES_ECLOSED);
    REQUIRE_INT(append_with(NO_FAULT), ANSWERED);
}

SCENARIO(a_commit_whose_answer_is_lost_is_unknown_and_is_loaded)
{
    REQUIRE_INT(append_with(ANSWER_IS_LOST), UNKNOWN);
    REQUIRE_INT(read_length(), 2);
    REQUIRE_INT(append_with(NO_FAULT), ANSWERED);
}

SCENARIO(an_unknown_commit_cannot_land_after_the_next_load)
{
    REQUIRE_INT(append_with(COMMIT_IS_LATE), UNKNOWN);
    REQUIRE_INT(read_length(), 1);
    REQUIRE_INT(commit_late(), ES_ECLOSED);
    REQUIRE_INT(append_with(NO_FAULT), ANSWERED);
}

static void appends_at_the_successor(void)
{
    es_sleep(SETTLE_MS);
    REQUIRE_INT(append_with(NO_FAULT), ANSWERED);
}

SCENARIO(a_read_after_a_pause_does_not_show_the_old_state)
{
    es_spawn_link(appends_at_the_successor);
    read_with_pause();
    es_sleep(2 * (int64_t)SETTLE_MS);
    REQUIRE_INT(read_length(), 2);
}

/* A remote caller gives up when the holder has been replaced. This one pauses with the holder, and gets its reply. */
SCENARIO(a_local_read_after_a_pause_does_not_show_the_old_state)
{
    enum command *command = &w->commands[w->holder];
    *command = READ_WITH_PAUSE;
    appends_at_the_successor();
    while (*command == READ_WITH_PAUSE)
        es_sleep(POLL_MS);
    REQUIRE_INT(read_length(), 2);
}

SCENARIO(each_entity_answers_within_three_leases_after_a_node_dies)
{
    REQUIRE_INT(client_read_all(KEYS, NULL), true);
    const int64_t start_ms = now_ms();
    w->commands[1 + es_random() % (MACHINES - 1)] = DIE;
    es_sleep(POLL_MS + 1);
    REQUIRE_INT(client_read_all(KEYS, NULL), true);
    const int64_t failover_ms = now_ms() - start_ms;
    if (failover_ms > FAILOVER_MAX_MS)
        REQUIRE_INT(failover_ms, FAILOVER_MAX_MS);
}

static void calls_during_the_restart_of(enum command *command)
{
    while (*command == RESTART) {
        const uint32_t key = (uint32_t)(es_random() % KEYS);
        REQUIRE_INT(client_operate(&w->history, key, es_random() % 2, PATIENCE_MS), ANSWERED);
        es_sleep((int64_t)(es_random() % POLL_MS));
    }
}

SCENARIO(a_rolling_restart_fails_no_call)
{
    enum { CALLERS = 3 };
    for (int i = 1; i < MACHINES; i++) {
        w->commands[i] = RESTART;
        es_par {
            for (int k = 0; k < CALLERS; k++)
                es_branch(calls_during_the_restart_of, &w->commands[i]);
        }
    }
}

int main(void)
{
    static es_store faulty;
    memory_store = esi_simulated_store;
    faulty = *memory_store;
    faulty.commit = faulty_commit;
    esi_simulated_store = &faulty;
    return run_all_tests(NULL, NULL);
}
