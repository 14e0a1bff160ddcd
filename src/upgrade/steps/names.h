/* upgrade/steps/names.h - decides what a local name means while the supervision tree changes.
 *
 * No order of starts and commit suits every program: new code may need a new child, and that child's init may need new
 * code. Processes find each other by name, so both cases show here.
 *
 * - A child that starts before the commit is *isolated*: it exits when it looks up a process of the old version. It is
 *   then started again after the commit.
 * - While children start after the commit, a call or a send to a name that one of them may take waits for it. A process
 *   that a starting child has looked up does not wait, as at a fresh start.
 * - Each version finds a renamed child under its own name for it.
 *
 * Call from: the release handler. */
#ifndef UPGRADE_STEPS_NAMES_H
#define UPGRADE_STEPS_NAMES_H

#include "upgrade/load/version.h"

/* Forgets the last change. */
void esi_names_clear(void);

/* Isolates the candidate's processes until the commit or esi_names_end(). */
void esi_names_isolate(void);
bool esi_names_isolation_has_failed(void);

/* `name` means `pid` for the code of `version`; for another one than `to`, from the commit on. ES_ENOMEM. */
es_err esi_names_add_alias(const struct esi_version *to, const struct esi_version *version, es_term name,
                           es_pid pid);

/* `pid` restarts under another name. From the commit on, the code of `to` does not find it. ES_ENOMEM. */
es_err esi_names_hide(const struct esi_version *to, es_pid pid);

/* From the commit to `to` on, `name` is awaited while it is free, for 5 s in all. es_none(): any name is. ES_ENOMEM. */
es_err esi_names_await(const struct esi_version *to, es_term name);

/* While all new children run, nothing is awaited, unless the isolation fails. That can happen until the commit. */
void esi_names_set_all_started(bool is_true);

/* The next step stops `pid`, or none. Its name counts as free, and nothing below it waits. */
void esi_names_begin_step(es_pid pid);

/* Only the aliases for old code remain. */
void esi_names_end(void);

#endif
