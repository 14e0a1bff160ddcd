/* tests/story/queue.c - what grows in the memory of a process: the queue of terms, and es_realloc(). */
#include <engset.h>
#include "quiet.h"
#include "story.h"

ES_ATOMS(job, queue_push, realloc_);

typedef struct {
    int x;
} point;
ES_STRUCT(point, x);

static int64_t own_bytes(void)
{
    es_info info = {0};
    EXPECT(es_process_info(es_self(), &info));
    return info.memory_bytes;
}

/* The queue always holds the jobs from `low` to `high` - 1. It grows and shrinks in turns. */
STORY(a_queue_keeps_its_order_at_both_ends, "")
{
    const int64_t before = own_bytes();
    es_queue queue = {0};
    unsigned seed = 1;
    for (int step = 0, low = 0, high = 0; step < 4500; step++) {
        bool at_front = rand_r(&seed) % 2, pushes = rand_r(&seed) % 10 < (step / 500 % 2 ? 1 : 8);
        if (pushes && at_front) {
            es_queue_push_front(&queue, ES_TUPLE(job, --low));
        } else if (pushes) {
            es_queue_push(&queue, ES_TUPLE(job, high++));
        } else {
            es_term term = at_front ? es_queue_pop(&queue) : es_queue_pop_back(&queue);
            if (low == high) {
                EXPECT(es_is_none(term) && own_bytes() == before);
                continue;
            }
            const int wanted = at_front ? low++ : --high;
            EXPECT(es_match(term, ES_TUPLE(job, wanted)));
            es_drop(term);
        }
        const size_t length = es_queue_length(&queue);
        EXPECT(length == (size_t)(high - low) && es_is_none(es_queue_get(&queue, length)));
        EXPECT(length == 0 || es_match(es_queue_get(&queue, length - 1), ES_TUPLE(job, high - 1)));
    }
    EXPECT(own_bytes() > before);
    es_queue_clear(&queue);
    EXPECT(own_bytes() == before);
}

STORY(realloc_keeps_the_contents_and_adds_zeros, "")
{
    const int64_t before = own_bytes();
    char *text = es_realloc(NULL, 6);
    strcpy(text, "bytes");
    text = es_realloc(text, 3);
    text = es_realloc(text, 1000000);
    EXPECT(strcmp(text, "byt") == 0 && text[999999] == 0 && own_bytes() >= before + 1000000);
    es_free(es_realloc(text, 0));
    EXPECT(own_bytes() == before);
}

static void pushes_a_pattern(void)
{
    es_queue queue = {0};
    es_queue_push(&queue, ES_ANY);
}

static void takes_all_memory(void *memory)
{
    es_free(es_realloc(memory ? memory : es_alloc(1), SIZE_MAX));
}

static void resizes_a_struct(void)
{
    takes_all_memory(es_new(point));
}

STORY(misuse_ends_the_process, "")
{
    es_trap_exit(true);
    es_pid pid = es_spawn_link(pushes_a_pattern);
    EXPECT(got_exit(pid, ES_TUPLE(es_am_badarg, queue_push)));
    pid = es_spawn_link(resizes_a_struct);
    EXPECT(got_exit(pid, ES_TUPLE(es_am_badarg, realloc_)));
    pid = es_spawn_link(takes_all_memory, NULL);
    EXPECT(got_exit(pid, es_am_system_limit));
    pid = es_spawn_link(takes_all_memory, es_alloc(1));
    EXPECT(got_exit(pid, ES_TUPLE(es_am_not_owner, ES_ANY)));
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1);
    be_quiet();
    return run_all_tests(NULL, NULL);
}
