/* upgrade/trial/responses.h - watches a listener's 5xx responses, or a server's error replies, during the trial that
 * follows its canary.
 *
 * The old version no longer serves, so a bad version cannot be told from an outage. Excess errors therefore only
 * postpone the promotion, and set a note. Call from: the release handler, unless a function says otherwise. */
#ifndef UPGRADE_TRIAL_RESPONSES_H
#define UPGRADE_TRIAL_RESPONSES_H

#include <engset/listener.h>
#include "upgrade/trial/excess.h"

/* Continues the canary's `excess` for `listener`, which belongs to the current version. `old` is the sample of the
 * version before it. */
void esi_responses_watch(const es_listener_spec *listener, const struct esi_excess *excess,
                         struct esi_errors old);

/* Likewise for the server that has `name`, and for its successors after restarts. */
void esi_responses_watch_server(es_atom name, const struct esi_excess *excess, struct esi_errors old);

/* The trial is over. Does nothing if nothing is watched. */
void esi_responses_unwatch(void);

/* Returns the listener that is watched, or NULL. Any thread. */
const es_listener_spec *esi_responses_listener(void);

/* Counts a response of that listener, or a reply to a call of that server. Any thread. */
void esi_responses_count(bool is_error);

/* Updates the note. True: the version has excess errors. */
bool esi_responses_check(void);

#endif
