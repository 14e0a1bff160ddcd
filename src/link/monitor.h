/* link/monitor.h - monitors, for the other files of this module. The public half is in engset/link.h. */
#ifndef LINK_MONITOR_H
#define LINK_MONITOR_H

#include "proc/process/process.h"

/* Removes the monitor `ref_id` of `self`: no DOWN comes from it. False: it does not exist. Needs no memory.
 * On behalf of `self`. */
bool esi_monitor_remove(struct esi_process *self, uint64_t ref_id);

/* Makes the calling process monitor `child`, which was not started yet, so no signal is needed. This is the
 * last step of a spawn: on ES_ENOMEM a link between the two is removed as well, so that the child can be
 * discarded without a signal. */
ES_CHECKED es_err esi_monitor_spawn(struct esi_process *self, struct esi_process *child, es_ref *out);

/* Returns whether the caller has the monitor. False: it was removed, or its DOWN is or was in the mailbox.
 * The process itself, outside the runtime. */
bool esi_monitor_exists(es_ref monitor);

/* Returns whether the DOWN of `monitor` is in the caller's mailbox. The process itself, outside the runtime. */
bool esi_monitor_has_fired(es_ref monitor);

/* Call this directly before a receive that matches only the reply with the reference `reply`, or the DOWN of
 * `monitor`. That receive then reads no other message of a long mailbox: proc/mailbox/skip.h. The process
 * itself, outside the runtime. */
void esi_monitor_expect(es_ref reply, es_ref monitor);

/* Returns the id of the process that the caller monitors; 0: there was none, or it has ended. The process
 * itself, outside the runtime. */
uint64_t esi_monitor_target(es_ref monitor);

/* As es_monitor(), but ES_ENOMEM comes back. The process itself, outside the runtime. */
ES_CHECKED es_err esi_monitor_try(es_pid pid, es_ref *out);

/* Returns the id of the process whose monitor an attachment of the order MONITORED_BY is. On behalf of the
 * process that has the attachment. */
uint64_t esi_monitor_watcher(const struct esi_attachment *attachment);

/* The same for the process that an attachment of the order MONITORS watches; 0: none. */
uint64_t esi_monitor_watched(const struct esi_attachment *attachment);

#endif
