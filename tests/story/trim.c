/* tests/story/trim.c - a node gives the memory of a burst back to the operating system. The tests poll, which
 * is a light load; their timeout is the limit. */
#include <engset.h>
#include <fcntl.h>
#include <unistd.h>
#include "chan/chan.h"
#include "platform/clock.h"
#include "platform/sanitize.h"
#include "platform/stack_surplus.h"
#include "proc/node/node.h"
#include "proc/process/process.h"
#include "proc/schedule/quiet.h"
#include "needs.h"
#include "story.h"

enum { BURST = 100000, MESSAGE_BYTES = 64 };

static void take_all(void)
{
    for (int i = 0; i < BURST; i++)
        es_receive
            es_case(ES_TUPLE(message, ES_ANY)) {
            }
}

static size_t mapped(void)
{
    return esi_pool_stats(&esi_node.pool).mapped_bytes;
}

REAL_STORY(memory_of_a_burst_is_given_back_when_the_node_is_quiet, 1, "")
{
    for (int i = 0; i < BURST; i++)
        es_send(es_self(), ES_TUPLE(message, i));
    EXPECT(mapped() >= (size_t)BURST * MESSAGE_BYTES);
    take_all();
    while (mapped() > (size_t)BURST * MESSAGE_BYTES / 4) /* the test's time-out is the limit */
        es_sleep(10);
}

/* ---- a few survivors among many ---- */

enum { MANY = 10000, ONE_IN = 1000 };
static void *objects[MANY];

/* Have nine in ten objects lost their page? Unlike mincore(), this does not count the shared page of zeros.
 * Where pages are large, or the kernel does not tell, the stories check only the survivors. */
static bool are_most_released(void)
{
    enum { PAGE = 4096, EXCLUSIVE_BIT = 56 };
    const int fd = getpagesize() == PAGE ? open("/proc/self/pagemap", O_RDONLY) : -1;
    if (fd < 0)
        return true;
    int count = 0;
    for (int i = 0; i < MANY; i++) {
        uint64_t entry = 0;
        EXPECT(pread(fd, &entry, sizeof entry, (off_t)((uintptr_t)objects[i] / PAGE * sizeof entry)) > 0);
        count += entry >> EXCLUSIVE_BIT & 1;
    }
    close(fd);
    return count < MANY / 10;
}

static void wait_until_most_are_released(void)
{
    while (!are_most_released())
        es_sleep(10);
}

static es_next stops(void *state, es_term any)
{
    (void)state, (void)any;
    return ES_STOP;
}

static void reacts(void)
{
    es_react(stops, NULL);
}

static bool is_intact(es_pid pid)
{
    es_info info;
    return es_is_alive(pid) && es_process_info(pid, &info) && strcmp(info.label, "one of many") == 0;
}

REAL_STORY(the_table_shrinks_around_survivors_and_stale_pids_stay_stale, 1, "")
{
    static es_pid old[MANY], later[MANY];
    const es_spawn_options options = {.label = "one of many"};
    for (int i = 0; i < MANY; i++) {
        old[i] = es_spawn_opt(&options, reacts);
        objects[i] = esi_process_slot(old[i].id);
    }
    for (int i = 0; i < MANY; i++)
        if (i % ONE_IN)
            es_send(old[i], go);
    for (int i = 0; i < MANY; i++)
        while (i % ONE_IN && !esi_process_has_ended(old[i].id))
            es_yield();
    wait_until_most_are_released();
    EXPECT(es_processes(NULL, 0) > MANY / ONE_IN);
    for (int i = 0; i < MANY; i++)
        if (i % ONE_IN)
            es_send(old[i], go);
    wait_until_most_are_released(); /* no trim would release a page that these readers had brought back */
    for (int i = 0; i < MANY; i++)
        later[i] = es_spawn_opt(&options, reacts);
    for (int i = 0; i < MANY; i++) {
        EXPECT(is_intact(old[i]) == (i % ONE_IN == 0));
        es_send(old[i], go);
    }
    for (int i = 0; i < MANY; i++)
        EXPECT(is_intact(later[i]));
}

REAL_STORY(channels_shrink_and_stale_handles_stay_stale, 1, "")
{
    static es_chan(int) old[MANY];
    for (int i = 0; i < MANY; i++) {
        old[i] = es_chan_new(int, 1);
        objects[i] = esi_chan_of(old[i]);
    }
    for (int i = 1; i < MANY; i++) {
        es_chan_close(es_in(old[i]));
        es_chan_close(es_out(old[i]));
    }
    if (ESI_TSAN) /* the pages stay there */
        es_sleep(100);
    else
        wait_until_most_are_released();
    for (int round = 0; round < 2; round++) {
        for (int i = 1; i < MANY; i++)
            EXPECT(es_chan_send_wait(old[i], 1, 0) == ES_ECLOSED);
        for (int i = 0; i < MANY; i++) {
            es_chan(int) later = es_chan_new(int, 2);
            EXPECT(es_chan_send_wait(later, 1, 0) == ES_OK);
        }
    }
    EXPECT(es_chan_send_wait(old[0], 1, 0) == ES_OK);
}

REAL_STORY(the_arenas_of_malloc_shrink_around_survivors, 1, "")
{
    enum { BYTES = 5000 };
    for (int i = 0; i < MANY; i++)
        objects[i] = memset(malloc(BYTES), 1, BYTES);
    for (int i = 0; i < MANY; i++)
        if (i % ONE_IN)
            free(objects[i]);
    while (!ESI_TSAN && !are_most_released()) /* that sanitizer has its own malloc() */
        es_sleep(200); /* for passes without load, which do not wait for the end of a pause */
    for (int i = 0; i < MANY; i += ONE_IN)
        free(objects[i]);
}

REAL_STORY(all_schedulers_give_their_warm_stacks_back, 1, "")
{
    enum { COUNT = 300 };
    es_pid pids[COUNT];
    struct esi_stack_stats stats;
    for (int i = 0; i < COUNT; i++)
        pids[i] = es_spawn(waits);
    for (esi_stack_stats(&stats); stats.open_count <= COUNT; esi_stack_stats(&stats))
        es_yield();
    for (int i = 0; i < COUNT; i++)
        es_send(pids[i], never_sent);
    for (; stats.open_count > COUNT / 10 || stats.cached_count > 0; esi_stack_stats(&stats))
        es_sleep(10);
}

/* ---- the surplus of stacks needs no pass ---- */

enum { STACKS = 1500 }; /* more than the pool holds */

static void ends_a_burst_of_stacks(void)
{
    static es_pid pids[STACKS];
    struct esi_stack_stats stats;
    do { /* again if the machine was so slow that the delay has passed */
        for (int i = 0; i < STACKS; i++)
            pids[i] = es_spawn(waits);
        for (esi_stack_stats(&stats); stats.open_count <= STACKS; esi_stack_stats(&stats))
            es_yield();
        for (int i = 0; i < STACKS; i++)
            es_send(pids[i], never_sent);
        for (; stats.open_count > STACKS / 100; esi_stack_stats(&stats))
            es_yield();
    } while (!esi_surplus_count());
}

static void *reports_the_end_of_the_surplus(void *pid)
{
    while (esi_surplus_count())
        usleep(1000);
    es_send(*(es_pid *)pid, go);
    return NULL;
}

static void is_busy_and_idle_after_bursts(void *unused)
{
    (void)unused;
    ends_a_burst_of_stacks();
    while (esi_surplus_count())
        es_yield();

    es_pid self = es_self();
    pthread_t thread;
    ends_a_burst_of_stacks();
    if (pthread_create(&thread, NULL, reports_the_end_of_the_surplus, &self) != 0)
        abort();
    es_receive
        es_case(go)
            pthread_join(thread, NULL);
}

TEST(a_busy_node_and_an_idle_one_free_the_stacks_of_a_burst)
{
    struct rlimit data;
    need_address_space();
    need_processes(STACKS);
    if (ESI_TSAN || getrlimit(RLIMIT_DATA, &data) != 0 || data.rlim_cur != RLIM_INFINITY)
        skip_since("no stack waits under `ulimit -d`, and ThreadSanitizer needs gigabytes for so many");
    const uint64_t before_ns = esi_trim_every_ns;
    esi_trim_every_ns = 0;
    const int result = es_run(is_busy_and_idle_after_bursts, NULL, &(es_options){.schedulers = 1});
    esi_trim_every_ns = before_ns;
    assert_int_equal(result, 0);
}

/* ---- trims during the load, and none after it ---- */

static void makes_bursts(void)
{
    for (long round = 0; round < 20 + rounds(500); round++) {
        const int count = round % 2 ? 1500 : 10;
        es_chan(int) *channels = es_alloc((size_t)count * sizeof *channels);
        for (int i = 0; i < count; i++) {
            channels[i] = es_chan_new(int, 1);
            es_send_after(1, es_spawn_opt(&(es_spawn_options){.label = "brief"}, reacts), go);
            es_send(es_self(), ES_TUPLE(message, i));
        }
        for (int i = 0; i < count; i++) {
            EXPECT(got(ES_TUPLE(message, i)));
            EXPECT(es_chan_send_wait(channels[i], i, 0) == ES_OK);
            es_chan_close(es_in(channels[i]));
            es_chan_close(es_out(channels[i]));
        }
        es_free(channels);
        es_sleep(round % 3);
    }
}

TEST(trims_beside_bursts_lose_nothing)
{
    const uint64_t before_ns = esi_trim_every_ns;
    esi_trim_every_ns = ESI_NS_PER_MS / 10;
    play_real(makes_bursts);
    esi_trim_every_ns = before_ns;
}

static void *reports_the_last_pass(void *pid)
{
    while (esi_trim_job.due_ns != ESI_NO_DEADLINE || esi_node.idle_count < esi_node.scheduler_count)
        usleep(1000);
    es_send(*(es_pid *)pid, go);
    return NULL;
}

REAL_STORY(an_idle_node_stops_trimming, 1, "")
{
    es_pid self = es_self();
    pthread_t thread;
    makes_bursts();
    EXPECT(pthread_create(&thread, NULL, reports_the_last_pass, &self) == 0);
    if (EXPECT(got(go)))
        pthread_join(thread, NULL);
}

int main(void)
{
    if (ESI_ASAN) {
        puts("skipped: with AddressSanitizer, the blocks come from malloc()");
        return 77;
    }
    esi_trim_every_ns = 20 * ESI_NS_PER_MS;
    return run_all_tests(NULL, NULL);
}
