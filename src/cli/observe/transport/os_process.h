/* cli/observe/transport/os_process.h - finds a node's mark, signals it, and connects to its listener.
 *
 * `folder` is an open /proc/PID. Like a pidfd it refers to one OS process, also when the pid is used again. */
#ifndef CLI_OBSERVE_TRANSPORT_OS_PROCESS_H
#define CLI_OBSERVE_TRANSPORT_OS_PROCESS_H

#include <stdbool.h>
#include <sys/types.h>
#include "observe/attach/protocol.h"

struct esi_os_process {
    pid_t pid;
    int folder;
    /* esi_os_process_scan() sets the rest. */
    pid_t marked_thread;                  /* 0: none */
    char listener[ESI_THREAD_NAME_BYTES]; /* "": none */
    uid_t user;
    bool is_stopped, is_signal_pending;
};

/* False: the OS process has ended. */
bool esi_os_process_scan(struct esi_os_process *process);

/* Returns the newest node below the keeper (cli/keep_pid.c) `pid`, with its `folder` open. The caller closes
 * that. `folder` is -1 if there is no such node. */
struct esi_os_process esi_os_process_open_kept(pid_t pid);

/* Signals the marked thread. False: see errno. */
bool esi_os_process_signal(const struct esi_os_process *process);

/* Returns a socket that does not block, in the network namespace of the OS process; or -1. */
int esi_os_process_socket(const struct esi_os_process *process);

/* Connects `fd` to the listener. False: none listens, or it belongs to another OS process. */
bool esi_os_process_connect(const struct esi_os_process *process, int fd);

#endif
