/* blocking_stress.c - processes enter and leave ES_BLOCKING in each way while they are killed, with enough spare
 * threads and with too few. */
#include <sys/syscall.h>
#include <unistd.h>
#include "blocking_block.h"
#include "quiet.h"
#include "real_node.h"

enum { PROCESSES = 24, STEPS = 12 };

static _Atomic(int) owned_count;

static void release(void *unused)
{
    (void)unused;
    ES_BLOCKING {
        owned_count--;
    }
}

static void takes_a_step(int depth)
{
    switch (es_random() % 6) {
    case 0:
        es_yield();
        break;
    case 1:
        es_sleep(1);
        break;
    case 2:
        usleep(100);
        break;
    default:
        ES_BLOCKING {
            const long thread = syscall(SYS_gettid);
            for (int i = depth; i < 3; i++)
                takes_a_step(depth + 1);
            EXPECT(syscall(SYS_gettid) == thread);
            if (es_random() % 64 == 0)
                es_exit(es_am_normal);
        }
    }
}

static void takes_steps(void)
{
    EXPECT(es_own(&owned_count, release) == ES_OK);
    owned_count++;
    if (es_random() % 4 == 0)
        es_pin();
    for (int i = 0; i < STEPS; i++)
        takes_a_step(0);
}

static void starts_and_kills(void)
{
    es_pid pids[PROCESSES];
    for (int round = 0; round < 2 + (int)rounds(100); round++) {
        for (int i = 0; i < PROCESSES; i++)
            pids[i] = es_spawn(takes_steps);
        for (int i = 0; i < PROCESSES; i += 3) {
            es_sleep(1);
            es_send_exit(pids[i], es_am_kill);
        }
        for (int i = 0; i < PROCESSES; i++)
            wait_for_end(pids[i]);
    }
    EXPECT(no_thread_stays_reserved());
    EXPECT(owned_count <= 0); /* a kill may come between es_own() and the count */
}

TEST(test_all_processes_end_and_free_their_threads)
{
    static const es_options options[] = {
        {.schedulers = 1},
        {.schedulers = 3},
        {.schedulers = 1, .spare_thread_limit = 1},
        {.schedulers = 2, .spare_thread_limit = 5},
    };
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        owned_count = 0;
        play_with(starts_and_kills, &options[i]);
    }
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
