/* upgrade/trial/responses.h - watches the 5xx responses of each ES_HTTP() during a trial, and the error replies of a
 * server that has had a canary.
 *
 * The old version no longer serves, so a bad version cannot be told from an outage. Excess errors therefore only
 * postpone the promotion, and set a note. Call from: the release handler. */
#ifndef UPGRADE_TRIAL_RESPONSES_H
#define UPGRADE_TRIAL_RESPONSES_H

#include <engset/term.h>
#include "upgrade/trial/excess.h"

/* What the responses since the last call have belonged to. */
enum esi_responses_period {
    ESI_RESPONSES_OF_GOOD,     /* the version that remains known good */
    ESI_RESPONSES_OF_PROMOTED, /* the version that is known good from now on */
    ESI_RESPONSES_OF_TRIAL,    /* a version that has not passed its trial */
    ESI_RESPONSES_OF_REPLACED, /* the version that was known good, and is not any more */
};

/* The node starts, or has changed or promoted its version. Ends the watch of a server. */
void esi_responses_end_period(enum esi_responses_period period);

/* Continues the canary's `excess` for the server that has `name`, and for its successors after restarts. `old` is the
 * sample of the version before it. */
void esi_responses_watch_server(es_atom name, const struct esi_excess *excess, struct esi_errors old);

/* Returns an environment variable that gives a successor the error rates of the known good version. The calling
 * process owns it. */
char *esi_responses_describe(void);

/* In that successor, takes them over. Call from: the process that opens the release. */
void esi_responses_inherit(void);

/* Updates the note. True: the version on trial has excess errors. */
bool esi_responses_check(void);

#endif
