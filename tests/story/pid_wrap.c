/* tests/story/pid_wrap.c - processes work while the generations of their pids cross 2^24, 2^32 and 2^33. */
#include <engset/logger.h>
#include <engset/supervisor.h>
#include <engset/server.h>
#include "aged_pids.h"
#include "bounds.h"
#include "expect.h"

enum { CLIENTS = 4, JOBS = 1000, AGED_BLOCKS = 512, GENERATIONS_LEFT = 20 };

ES_ATOMS(ping, pong, crash, worker);

static uint64_t boundary;
static uint64_t ids[CLIENTS][JOBS];

static void job(es_term client)
{
    es_send(client, ES_TUPLE(ping, es_self()));
    EXPECT(got(pong));
}

static void run_jobs(uint64_t *seen)
{
    for (int i = 0; i < JOBS && !story_notes.failures; i++) {
        es_ref monitor;
        const es_pid pid = es_spawn_opt(ES_WITH(.monitor = &monitor, .message_limit = 1), job, es_self());
        es_pid from = ES_NO_PID;
        EXPECT(got(ES_TUPLE(ping, &from)));
        EXPECT_INT(from.id, pid.id);
        es_send(from, pong);
        EXPECT(got_down(monitor, pid, es_am_normal));
        seen[i] = pid.id;
    }
}

static es_answer worker_call(int *state, es_term request, es_from from)
{
    (void)state, (void)from;
    if (es_match(request, crash))
        es_exit(es_am_shutdown);
    return es_reply(pong);
}

ES_SERVER(worker_server, int, .call = worker_call);
ES_SUPERVISOR(root, .intensity = JOBS, .period_s = 1,
              ES_CHILDREN({.id = "worker", ES_START(worker_server, .name = "worker")}));

static void restart_worker(void)
{
    es_start_link(&root, 0);
    for (int i = 0; i < JOBS && !story_notes.failures; i++) {
        es_term reply;
        EXPECT(es_try_call(worker, crash, ES_INFINITY, &reply) != ES_OK);
        REPEAT_UNTIL(es_try_ask(worker, ping, ES_INFINITY, pong) == ES_OK, es_yield());
    }
}

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

static void cross_the_boundary(void)
{
    es_log_set_level(ES_LOG_NONE);
    es_pid pids[CLIENTS + 1];
    for (int i = 0; i < CLIENTS; i++)
        pids[i] = es_spawn(run_jobs, &ids[i][0]);
    pids[CLIENTS] = es_spawn(restart_worker);
    for (int i = 0; i <= CLIENTS; i++)
        wait_for_end(pids[i]);

    uint64_t *all = &ids[0][0];
    qsort(all, CLIENTS * JOBS, sizeof *all, compare_ids);
    int at_the_boundary = 0;
    for (int i = 0; i < CLIENTS * JOBS; i++) {
        EXPECT(i == 0 || all[i] != all[i - 1]);
        EXPECT_COMPARE(all[i] >> PID_INDEX_BITS, <=, GENERATION_MAX);
        at_the_boundary += all[i] >> PID_INDEX_BITS == boundary - 1;
    }
    EXPECT_COMPARE(at_the_boundary, >, 0);
}

static void counts_old_pids(void)
{
    int old_count = 0;
    for (int i = 0; i < 100; i++)
        old_count += es_spawn(waits).id >> PID_INDEX_BITS > GENERATION_MAX - GENERATIONS_LEFT;
    EXPECT_INT(old_count > 0, IS_AGED_BUILD);
}

/* It must run first, while the table is new. */
TEST(only_an_aged_build_starts_pids_near_their_last_generation)
{
    play_real(counts_old_pids);
}

static void spawns_in_turn(void)
{
    for (int i = 0; i < 2 * GENERATIONS_LEFT; i++)
        dead_pid();
}

TEST(a_simulated_world_is_the_same_when_generations_cross_24_bits_in_it)
{
    const uint64_t trace = story_trace(spawns_in_turn, 1);
    age_blocks(AGED_BLOCKS / 4, (UINT64_C(1) << 24) - GENERATIONS_LEFT);
    assert_int_equal(story_trace(spawns_in_turn, 1), trace);
}

/* Some modules keep only the low 24 or 32 bits of a generation. The test above has passed 2^24. */
TEST(pids_stay_valid_and_unique_while_their_generations_cross_each_boundary)
{
    static const int widths[] = {25, 32, 33};
    play_real(returns);
    for (size_t i = 0; i < sizeof widths / sizeof *widths; i++) {
        boundary = UINT64_C(1) << widths[i];
        age_blocks(AGED_BLOCKS, boundary - GENERATIONS_LEFT);
        play_real(cross_the_boundary);
    }
}
