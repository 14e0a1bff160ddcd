/* behaviour/blocks.h - the option `.blocks` of servers and pools: which servers run their callbacks as in
 * ES_BLOCKING. The functions run in the process, outside the runtime. */
#ifndef BEHAVIOUR_BLOCKS_H
#define BEHAVIOUR_BLOCKS_H

#include <engset/blocking.h>
#include <engset/server.h>
#include "behaviour/gen.h"
#include "proc/schedule/schedule.h"

/* The mark stands among the extra fields, for which each message is checked anyway. */
static inline bool esi_server_blocks(const struct esi_gen *gen)
{
    return __builtin_expect(gen->more != NULL, 0) && gen->more->blocks;
}

/* Returns the answer of `call`, which runs as in ES_BLOCKING if `blocks` is true. Each kind of server has its own site,
 * for which the macro uses the variable `gen`. */
#define ESI_CALLBACK(blocks, call) ((blocks) ? ESI_BLOCKING_CALLBACK(call) : (call))
#define ESI_BLOCKING_CALLBACK(call)                                      \
    __extension__({                                                      \
        const bool is_outermost = esi_blocking_begin_at(gen->behaviour); \
        const es_answer callback_answer = (call);                        \
        esi_blocking_end(&is_outermost);                                 \
        callback_answer;                                                 \
    })

static inline bool esi_behaviour_blocks(const es_behaviour *server)
{
    const struct esi_server_calls *calls = server->calls;
    return calls->blocks && *calls->blocks;
}

/* Takes the option from the server's current version. Without memory the process ends with system_limit. */
static inline void esi_server_blocks_update(struct esi_gen *gen)
{
    if (esi_behaviour_blocks(gen->behaviour))
        esi_gen_more(gen)->blocks = true;
    else if (gen->more)
        gen->more->blocks = gen->more->pool_blocks;
}

/* Starts `server`, an ES_SERVER(), for a pool with the option. Otherwise as es_try_start(). In server.c. */
es_err esi_server_start_blocking(const es_spawn_options *options, const es_behaviour *server, es_term args,
                                 es_pid *out, es_term *why);

#endif
