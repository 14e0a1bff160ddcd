/* upgrade/release/starts.h - the start of this node, and the versions whose starts have failed in the earlier
 * nodes of one es_release_run(). Call from: command/open.c, and the release handler while it runs. */
#ifndef UPGRADE_RELEASE_STARTS_H
#define UPGRADE_RELEASE_STARTS_H

#include "upgrade/load/version.h"
#include "upgrade/release/choice.h"

/* Finds the newest version that has completed a start here, and still exists. */
bool esi_starts_find_newest(char out[static ESI_VERSION_BYTES]);

/* Gathers the facts for esi_choose_start(), and counts the versions that its choice skips. */
struct esi_start_choice esi_starts_choose(void);

/* The node stops. An attempt that it has counted has thereby ended. Also any thread, after the last process. */
void esi_starts_close(void);

/* The node starts in `version`. `has_older`: another node could start in an earlier good version. */
void esi_starts_begin(const struct esi_version *version, bool has_older);

/* Records the completed start in the file `starts`, and logs the versions that have failed. */
void esi_starts_complete(void);

/* Whether the application has been running. Any thread may ask. */
void esi_starts_set_was_up(bool value);
bool esi_starts_was_up(void);

/* The node has ended with an error. Returns true if a new node should try the previous good version: the
 * current one has never completed a start in this folder. It then counts as failed. */
bool esi_starts_try_older(void);

bool esi_starts_have_failed(void);
/* Refuses them in the record, which the handler writes only when the application has started. */
void esi_starts_refuse_failed(void);
void esi_starts_forget_failed(void);

#endif
