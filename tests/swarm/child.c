/* tests/swarm/child.c - synchronizes a step with the processes that it starts. */
#include "swarm.h"

ES_ATOMS(ready);

es_pid swarm_parent(void)
{
    es_info self;
    const bool exists = es_process_info(es_self(), &self);
    if (!exists)
        es_exit(es_am_killed); /* the caller is stranded */
    return self.parent;
}

void swarm_notify_ready(void)
{
    es_send(swarm_parent(), ES_TUPLE(ready, es_self()));
}

void swarm_await_ready(es_pid child)
{
    es_term reason;
    es_receive {
        es_case(ES_TUPLE(ready, child))
            return;
        es_case(ES_TUPLE(es_am_EXIT, child, &reason))
            FAIL("LNK-31", "a child exited early with %s", TEXT(reason));
    }
}

void swarm_join(es_pid child)
{
    es_term reason;
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, child, &reason))
            CHECK_MATCH("LNK-04", reason, es_am_normal);
    }
}
