/* message_policy.c - proves what an isolated child may send, and to which processes. */
#include "../cluster/signal_capture.h"
#include "isolate/isolate.h"

#define TERM(x) es_lend(ES_T(x))

static bool may_send(es_term to, es_term message)
{
    es_pid receiver;
    return esi_isolated_may_send(es_self(), to, message, &receiver);
}

SHORT_STORY(an_isolated_child_reaches_neither_the_runtime_nor_other_nodes_and_forges_no_signal)
{
    const es_atom forged[] = {es_am_system, es_am_EXIT, es_am_DOWN}, heartbeat = atom_of("heartbeat");
    const es_pid ordinary = es_spawn_opt(ES_WITH(.name = "echo"), waits);
    EXPECT(may_send(TERM(ordinary), TERM(hello)) && may_send(TERM(echo), TERM(hello)));
    EXPECT(!may_send(TERM(pid_there()), TERM(hello)));
    EXPECT(may_send(TERM(ref_there(1)), TERM(hello))); /* the answer to a call of another node */
    EXPECT(!may_send(TERM(ES_TUPLE(echo, peer_name)), TERM(hello)));
    for (int i = 0; i < 3; i++)
        EXPECT(!may_send(TERM(ordinary), TERM(ES_TUPLE(forged[i], 1, 2))));
    const es_pid marked = esi_spawn(ES_WITH(.name = "any_name"), waits, (esi_argument){ESI_KIND_MARKED, 0});
    EXPECT(!may_send(TERM(marked), TERM(hello)));
    EXPECT(!may_send(TERM(atom_of("any_name")), TERM(ES_TUPLE(ES_TUPLE(heartbeat, es_self()), 1))));
}

/* Otherwise a process of the library could get the name, or the pid, between the check and the sending. */
SHORT_STORY(the_message_of_an_isolated_child_goes_only_to_the_process_that_was_checked)
{
    es_pid receiver;
    const es_pid ordinary = es_spawn_opt(ES_WITH(.name = "echo"), waits);
    EXPECT(esi_isolated_may_send(es_self(), TERM(echo), TERM(hello), &receiver));
    EXPECT(es_pid_equal(receiver, ordinary));
    es_send_exit(ordinary, es_am_kill);
    settle();
    EXPECT(esi_isolated_may_send(es_self(), TERM(echo), TERM(hello), &receiver) && es_pid_is_none(receiver));
    EXPECT(esi_isolated_may_send(es_self(), TERM(ordinary), TERM(hello), &receiver) &&
           es_pid_is_none(receiver));
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
