/* upgrade/restart/successor.h - what one OS process passes to the next at a restart.
 *
 * The variable ES_SUCCESSOR has "VERSION SOCKET NODE NAME=FD ...". NODE is the name under which the old OS
 * process drains. The two communicate over SOCKET, a byte at a time:
 *
 *   new                                old
 *   loads the version   --LOADED-->
 *                       <---GO-----    has given up the node's name
 *   joins, and starts   ----UP---->    drains; the socket closes when it ends
 *
 * The variable ES_SOCKETS has a line "FD NAME" for each stored socket (port/store.h). One that a listener has bound
 * is not among them: it goes by its tag, as if that listener had passed it.
 *
 * The new one begins with SIGHUP and its like blocked: proc/node/os_signal.h.
 *
 * The name of the application follows LOADED. FAILED and a text may come in place of LOADED and UP.
 * VERSION is * for the known good one.
 *
 * Without a port mapper the old one may be unable to call the client of the command. That client sends
 * {awaits, Pid} to the process engset_successor of the new one, which then passes the result on. */
#ifndef UPGRADE_RESTART_SUCCESSOR_H
#define UPGRADE_RESTART_SUCCESSOR_H

#include <engset/release.h>
#include <spawn.h>

enum {
    ESI_SUCCESSOR_LOADED = 'L',
    ESI_SUCCESSOR_GO = 'G',
    ESI_SUCCESSOR_UP = 'U',
    ESI_SUCCESSOR_FAILED = 'F'
};
/* A longer name of an application is cut. */
enum { ESI_SUCCESSOR_VARIABLE_BYTES = 1200, ESI_SUCCESSOR_NAME_LENGTH = 100 };

/* Reads from the socket, which no process owns. 0: it is closed. ES_ETIMEOUT, ES_ENOMEM. Process only. */
int64_t esi_successor_read(int socket, char *out, size_t size, int64_t deadline_ns);

/* In the old OS process: writes the variable with its name, and adds the descriptors to `actions`. False: no
 * memory. `version` NULL: the known good one. A descriptor that its owner has closed is left out. */
bool esi_successor_describe(const char *version, int socket, const char *node,
                            posix_spawn_file_actions_t *actions,
                            char out[static ESI_SUCCESSOR_VARIABLE_BYTES]);

/* Likewise for ES_SOCKETS. The caller frees the result with free(). NULL: no memory. */
char *esi_successor_describe_sockets(posix_spawn_file_actions_t *actions);

/* In the old OS process: leaves the paths of its Unix listeners to the new one. Process only. */
void esi_successor_keep_paths(void);

/* In the old OS process: lets the new one, `node`, end the command of `client` with success and the line
 * `text`. False: that client has not contacted `node`. Process only. */
bool esi_successor_relay(const char *node, es_pid client, es_ref tag, const char *text);

/* In the new OS process: returns the version to start in; NULL: the known good one. In an OS process that is
 * not a successor it returns NULL, and the other functions do nothing. */
const char *esi_successor_version(void);

/* Sends LOADED, and waits for GO. ES_ECLOSED. Process only. */
es_err esi_successor_await_name(const char *application);

/* Sends FAILED with the text `failure`; for NULL, UP. Any thread. */
void esi_successor_notify(const char *failure);

/* Joins the cluster with these options, under the name `node`. */
es_err esi_release_join(const es_release_options *options, const char *node, bool is_hidden);

/* ---- for ES_LISTENER() ---- */

/* In the old OS process: keeps a duplicate of each listener's socket, or closes the duplicates. A listener that
 * restarts gets it from es_release_take_fd(), since it cannot bind the address that the successor has. */
void esi_successor_keep_listeners(bool keeps);

#endif
