/* steps.c - begins the conversations and makes the arguments for the steps that write_steps.py writes. */
#include "steps.h"
#include "../pairs.h"
#include "sectors.h"

ES_ATOMS(go);

/* One process has both ends: a send does not wait. */
struct conversation {
    void *client, *server;
    int arrived;
    es_pid proxies;
};

static void *connect_to_a_proxy(es_pid proxies, const struct es_contract *contract)
{
    es_pid proxy = ES_NO_PID;
    es_ask(proxies, ES_TUPLE(es_self(), contract->name, (uint64_t)(uintptr_t)contract), PAIR_PATIENCE_MS,
           &proxy);
    return esi_talk_connect(contract, es_lend(ES_T(proxy)), PAIR_PATIENCE_MS);
}

#define BEGIN(t, contract, state)                                             \
    do {                                                                      \
        contract##_client_##state *client;                                    \
        contract##_server_##state *server;                                    \
        if (es_pid_is_none((t)->proxies)) {                                   \
            contract##_new(&client, &server);                                 \
        } else {                                                              \
            client = connect_to_a_proxy((t)->proxies, &contract##_contract_); \
            server = pair_accept(&contract##_contract_);                      \
        }                                                                     \
        *(t) = (struct conversation){client, server, 0, (t)->proxies};        \
    } while (0)

#define EXPECT(...)   WANT((__VA_ARGS__))
#define TAKE(t, step) ((t)->arrived = 0, step(t), WANT((t)->arrived == 1))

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

void example_steps(es_pid proxies)
{
    _Static_assert(CONTRACT_COUNT >= 16, "the script has found the contracts");
    take_each_step(&(struct conversation){.proxies = proxies});
}
