/* sample.c - changes the node at an exact step of the doctor's sampling. The linker redirects its pauses. */
#include "observe/doctor/sample.h"

#include <engset.h>
#include <unistd.h>
#include "case.h"
#include "quiet.h"

ES_ATOMS(get);

static es_pid callers[2];
static _Atomic(int) calls;
static int pauses;

static void caller_main(void)
{
    es_pid partner;
    es_receive
        es_case(&partner) {
            calls++;
            es_drop(es_call(partner, get, 3600000));
        }
}

static bool is_waiting(es_pid pid, int64_t messages)
{
    es_info info;
    return es_process_info(pid, &info) && info.state == ES_STATE_WAITING && info.messages >= messages;
}

/* The suspects are chosen between the first pause and the second. */
bool sampler_pause(struct esi_query *query, int64_t ms) __asm__("__wrap_esi_query_sleep");
bool sampler_pause(struct esi_query *query, int64_t ms)
{
    (void)query;
    if (++pauses == 2) {
        es_send(callers[0], callers[1]);
        es_send(callers[1], callers[0]);
        while (calls < 2 || !is_waiting(callers[0], 1) || !is_waiting(callers[1], 1))
            usleep(1000);
    }
    usleep((useconds_t)ms * 1000);
    return true;
}

TEST(test_a_deadlock_that_begins_after_the_choice_of_suspects_is_found)
{
    assert_int_equal(es_node_start(NULL), ES_OK);
    for (int i = 0; i < 2; i++)
        for (callers[i] = es_spawn(caller_main); !is_waiting(callers[i], 0);)
            usleep(1000);
    struct esi_sampling *sampling = esi_sampling_new(NULL, 500, NULL, NULL);
    assert_int_equal(sampling->cycle_count, 1);
    assert_int_equal(sampling->cycles[0]->length, 2);
    esi_sampling_free(&sampling);
    assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
