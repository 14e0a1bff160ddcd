/* entity/server/internal.h - the calls of an entity that no callback sees: an entity's part in the delivery of posted
 * messages. alarm/courier.c explains the protocol, and models/outbox.pml checks it.
 *
 *   wake                                         the receivers for which a courier is due
 *   {fetch, Receiver, Applied, Closed, IsFirst}  as esi_outbox_next()
 *   open                                         {ok, Token}
 *   {deliver, Sender, Number, Bytes, Token}      ok; or `stale`: the token is no longer good
 *   {close, Sender, Number}                      ok
 *   pending; {drop, Receiver}                    as esi_extra_describe(); as esi_outbox_drop()
 *   {drop, alarm}                                dropped or none
 *
 * Each may also get {error, Text}. The reply waits for the commit, as that of any call. Call from: the entity. */
#ifndef ENTITY_SERVER_INTERNAL_H
#define ENTITY_SERVER_INTERNAL_H

#include "entity/server/stored.h"

/* Returns whether `request` delivers a message that .cast must get. It does not wait, and may run in the runtime. */
bool esi_internal_needs_callback(const struct esi_stored *stored, es_term request);

/* A new message for .cast. The entity stores its receipt when that has handled it. */
struct esi_post {
    es_term kept;   /* {Sender, Number, Message}, which the entity owns; none: there is no post */
    uint64_t stamp; /* stamp.h; 0: 0.4.0 has posted it */
};

/* Changes the entity's extra, and returns the reply, which the caller owns. */
es_term esi_internal_handle(struct esi_stored *stored, es_term request, struct esi_post *post);

/* Returns the next number of a message or a token, which the caller owns. Those of one key rise, also across a
 * deletion, a restart and a move, as far as they are committed. */
es_term esi_internal_next_number(const struct esi_stored *stored);

#endif
