/* port/share.h - spawns a process that uses a descriptor of its parent.
 *
 * The number of a closed descriptor is reused immediately. A process that still uses it then reads or writes
 * an unrelated file, so the owner must not close a descriptor while another process can use it. */
#ifndef PORT_SHARE_H
#define PORT_SHARE_H

#include <engset/match.h>

/* As es_spawn_link(), for a child that borrows descriptors which the caller already owns. When the caller
 * exits, for any reason, it kills the child and waits without a time limit until the child has stopped. Only
 * then are those descriptors closed and the caller's monitors notified. The child runs only the library's
 * code. Process only, at normal priority. */
es_pid esi_spawn_borrower(void (*function)(es_term), es_literal argument);

#endif
