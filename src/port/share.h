/* port/share.h - spawns a process that uses a descriptor of its parent.
 *
 * The number of a closed descriptor is reused immediately. A process that still uses it then reads or writes
 * an unrelated file, so the owner must not close a descriptor while another process can use it. */
#ifndef PORT_SHARE_H
#define PORT_SHARE_H

#include <engset/match.h>
#include <engset/spawn.h>

/* As es_spawn_link(), for a child that borrows descriptors which the caller already owns. When the caller
 * exits, for any reason, it kills the child and waits without a time limit until the child has stopped. Only
 * then are those descriptors closed and the caller's monitors notified. The child runs only the library's
 * code. Process only, at normal priority. */
es_pid esi_spawn_borrower(void (*function)(es_term), es_literal argument);

/* As es_spawn_opt() and es_fd_give() in one step, so that the child never uses `fd` while an exit of the caller
 * would close it. The caller owns `fd`, which is not in active mode, and still owns it if the spawn fails. A
 * negative `fd` gives nothing. Process only. */
es_pid esi_spawn_owner(const es_spawn_options *options, int fd, void (*function)(es_term),
                       es_literal argument);

/* The step that gives `fd` to a child which has not run yet. Without memory the child exits immediately, as after
 * es_fd_give(). In the runtime. */
struct esi_process;
void esi_fd_give_to_new(struct esi_process *self, int fd, struct esi_process *child);

#endif
