/* starter.c - starts the sides of the stories, and has the steps that they share. */
#include "../pairs.h"

ES_ATOMS(go, list);

struct pair *pair_list;
int pair_machines;
int64_t pair_delay_ms[2];
uint32_t *pair_sent;

static void pair_play(es_term request)
{
    es_pid peer = ES_NO_PID;
    es_receive
        es_case(ES_TUPLE(go, &peer))
            break;
    for (const struct pair *pair = pair_list; pair; pair = pair->next)
        for (int side = 0; side < 2; side++)
            if (es_match(request, ES_TUPLE(pair->name, side))) {
                pair->sides[side](peer);
                return;
            }
    es_exit(es_am_badarg);
}

void pair_starter(void)
{
    es_term from, request;
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (const struct pair *pair = pair_list; pair; pair = pair->next)
        es_build(b, ES_TUPLE(pair->name, pair->reasons[ESI_CLIENT], pair->reasons[ESI_SERVER]));
    es_build_end(b);
    const es_term all = es_builder_finish(b);
    for (;;)
        es_receive {
            es_case_call(from, list)
                es_reply_to(from, all);
            es_case_call(from, &request) {
                const es_pid pid = es_spawn(pair_play, request);
                es_reply_to(from, pid);
            }
        }
}

void pair_notify(es_pid peer)
{
    es_send(peer, go);
}

void pair_wait(void)
{
    es_receive
        es_case(go)
            return;
}

bool pair_is_ready_within(void *s, int64_t time_ms)
{
    bool is_ready = false;
    es_alt {
        es_alt_conversation(s) is_ready = true;
        es_alt_after(time_ms) is_ready = false;
    }
    return is_ready;
}

unsigned pair_receive(const struct es_contract *contract, int side, const char *state, void **s,
                      int64_t timeout_ms)
{
    struct es_contract_place place = {contract, (uint16_t)side, 0};
    while (strcmp(contract->states[side][place.state].name, state) != 0)
        place.state++;
    return esi_talk_recv(*s, &place, es_alloc(contract->size[side]), s, timeout_ms);
}
