/* proc/node/rights_check.h - logs an error if the node's threads differ in capabilities, seccomp filters or
 * no_new_privs. The watchdog calls it while it is awake anyway. */
#ifndef PROC_NODE_RIGHTS_CHECK_H
#define PROC_NODE_RIGHTS_CHECK_H

#include <stdbool.h>
#include <stdint.h>

/* The node starts. */
void esi_rights_check_init(uint64_t now_ns);

/* Compares the threads if that is due. `is_quiet`: the watchdog is about to sleep.
 * True: a difference is still to be confirmed, so the watchdog must stay awake. */
bool esi_rights_check(uint64_t now_ns, bool is_quiet);

#endif
