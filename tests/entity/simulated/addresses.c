/* addresses.c - the run of a seed does not depend on the addresses of the terms in an entity's state. */
#include <engset.h>
#include <engset/simulate.h>
#include "case.h"

typedef struct {
    es_term text;
} note;
ES_STRUCT(note, text);

enum { SEEDS = 10, WRITES = 20 };

static bool drops_first;

/* Both orders make the same number of calls. With `drops_first` the new term may get the old address. */
static es_answer note_call(note *self, es_term request, es_from from)
{
    const es_term old = self->text;
    (void)from;
    if (drops_first)
        es_drop(old);
    self->text = es_keep(request);
    if (!drops_first)
        es_drop(old);
    return es_reply(0);
}
ES_SERVER(note_server, note, .call = note_call, .state = ES_STATE(note));
ES_ENTITIES(notes, .server = &note_server, .stored_version = 1, .shards = 1);

static void writes(void *unused)
{
    (void)unused;
    es_start(&notes, 0);
    for (int i = 0; i < WRITES; i++)
        es_ask(ES_ENTITY("notes", 1), ES_TUPLE("text", i), ES_INFINITY, 0);
}

static uint64_t trace_of(uint64_t seed)
{
    uint64_t trace = 0;
    const es_simulation how = {.seed = seed, .faults = ES_FAULT_HAND_OVER, .trace = &trace};
    assert_int_equal(es_simulate(writes, NULL, &how), 0);
    return trace;
}

TEST(test_the_reuse_of_an_address_does_not_change_the_trace)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        drops_first = true;
        const uint64_t trace_with_reuse = trace_of(seed);
        drops_first = false;
        assert_int_equal(trace_of(seed), trace_with_reuse);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
