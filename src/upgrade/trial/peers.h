/* upgrade/trial/peers.h - the nodes that must run a version before this one promotes it.
 *
 * The node asks them itself, so the rule holds whatever becomes of the command's client. A node that starts
 * again needs no list, since it runs its known good version. The successor of a restart gets the list in
 * ES_SUCCESSOR_PEERS. Call from: the release handler. */
#ifndef UPGRADE_TRIAL_PEERS_H
#define UPGRADE_TRIAL_PEERS_H

#include <engset/term.h>

enum { ESI_PEERS_BYTES = 64 * 256 };

/* Copies the names, which have spaces between them, for the trial that has just begun. */
void esi_peers_set(es_bin names);

/* Asks each, or else each present member of an elastic service, whether it runs the current version.
 * ES_EBUSY: es_last_detail() names one that may not. */
es_err esi_peers_check(void);

/* The same for repeated use: after a failure it asks less and less often, and logs the first one. */
bool esi_peers_poll(void);

#endif
