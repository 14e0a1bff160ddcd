/* conversations.c - runs the steps of examples/steps.h in one node, and between two.
 * ../cluster/erlang/contract_examples_test.erl runs them with Erlang. */
#include <engset/simulate.h>
#include "../simulate/joined.h"
#include "contract/runtime/conversation.h"
#include "examples/steps.h"
#include "pairs.h"
#include "story.h"

STORY(each_message_of_each_example_arrives_with_its_arguments_and_leads_to_its_state, "")
{
    example_steps(ES_NO_PID);
}

ES_ATOMS(proxies);

/* A table has the same address in all simulated machines. */
static void proxy(es_term request)
{
    uint64_t address = 0;
    es_term caller = es_none();
    WANT(es_match(request, ES_TUPLE(&caller, ES_ANY, &address)));
    const struct es_contract *contract = (const struct es_contract *)(uintptr_t)address;
    uint32_t *m = es_alloc((size_t)contract->size[ESI_CLIENT] + contract->size[ESI_SERVER]);
    void *ends[2] = {[ESI_SERVER] = pair_accept(contract)};
    ends[ESI_CLIENT] = esi_talk_connect(contract, caller, PAIR_PATIENCE_MS);
    for (uint16_t side = 0; ends[side];) {
        es_alt {
            es_alt_conversation(ends[ESI_CLIENT]) side = ESI_CLIENT;
            es_alt_conversation(ends[ESI_SERVER]) side = ESI_SERVER;
        }
        const struct es_contract_place in = esi_conversation_place(ends[side], contract, side),
                                       out = {contract, !side, in.state};
        if (esi_talk_recv(ends[side], &in, m, &ends[side], 0) < ESI_TALK_GONE)
            ends[!side] =
                esi_talk_post(ends[!side], &out, esi_conversation_step(&out, *m), &contract->messages[*m], m);
    }
}

static void runs_a_machine(void *unused)
{
    es_term from, request;
    es_pid pid = ES_NO_PID;
    (void)unused;
    join();
    WANT(es_register(proxies, es_self()) == ES_OK);
    while (es_simulated_machine() == 1)
        es_receive
            es_case_call(from, &request) {
                pid = es_is(request, go) ? es_self() : es_spawn(proxy, request);
                es_reply_to(from, pid);
            }
    es_sleep(1000); /* simulated time: the other node is there then */
    es_ask(ES_AT(proxies, node_of(1)), go, PAIR_PATIENCE_MS, &pid);
    WANT(pid.node != 0);
    example_steps(pid);
}

CASE(each_message_of_each_example_arrives_in_another_node, 1, "")
{
    assert_int_equal(es_simulate_cluster(2, runs_a_machine, 0, &(es_simulation){.seed = test_seed_or(1)}), 0);
}
