/* behaviour/reply_watch.h - reports the replies of one server to a higher layer. It is a debug option of sys, so other
 * servers pay nothing for it. In debug.c.
 *
 * The loop of a behaviour does not see es_reply_to(). A call that is answered by it counts as a success, when the next
 * call arrives. */
#ifndef BEHAVIOUR_REPLY_WATCH_H
#define BEHAVIOUR_REPLY_WATCH_H

#include <engset/match.h>
#include <engset/proc.h>

static inline bool esi_reply_is_error(es_term reply)
{
    return es_is(reply, es_am_error) || es_is(es_tuple_get(reply, 0), es_am_error);
}

/* From now on `server`, a behaviour of this node, calls `count` for each reply, and the server before it no longer
 * does. Does not wait. ES_ENOMEM. Process only. */
es_err esi_reply_watch_begin(es_pid server, void (*count)(bool is_error));

/* Any thread. */
void esi_reply_watch_end(void);

#endif
