/* conversations.c - runs the C files of all contracts in examples/contracts: both ends, through each step of
 * each state. examples/write_steps.py writes the steps. */
#include "story.h"
#include "sectors.h"

/* One process has both ends: a send does not wait. */
struct conversation {
    void *client, *server;
    int arrived;
};

#define BEGIN(t, contract, state)                        \
    do {                                                 \
        contract##_client_##state *client;               \
        contract##_server_##state *server;               \
        contract##_new(&client, &server);                \
        *(t) = (struct conversation){client, server, 0}; \
    } while (0)

#define TAKE(t, step) ((t)->arrived = 0, step(t), story_expect((t)->arrived == 1, #step, __FILE__, __LINE__))

#define TEXT "a text that needs memory"

static bool is_the_text(es_term term)
{
    const bool is_it = es_match(term, TEXT);
    es_drop(term);
    return is_it;
}

static sectors *new_sectors(uint32_t count)
{
    sectors *data = es_new(sectors);
    data->count = count;
    return data;
}

static bool are_the_sectors(sectors *data, uint32_t count)
{
    const bool are_they = data->count == count;
    es_free(data);
    return are_they;
}

#include "example_steps.h"

STORY(each_message_of_each_example_arrives_with_its_arguments_and_leads_to_its_state, "")
{
    _Static_assert(CONTRACT_COUNT >= 16, "the script has found the contracts");
    take_each_step(&(struct conversation){0});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_message_of_each_example_arrives_with_its_arguments_and_leads_to_its_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
