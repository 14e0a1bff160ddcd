/* observe/attach/protocol.h - how a watcher reaches a node. observe/etf.h has the requests and replies.
 *
 * By pid:
 *   1. The watcher finds the thread called ESI_ATTACH_MARK in /proc, and sends it ESI_ATTACH_SIGNAL.
 *   2. The node listens at a random abstract address, which is also the name of the thread that listens.
 *   3. The watcher connects. The node sends an empty map, or the error with which it refuses.
 *   4. Requests and replies alternate. Each packet follows its size: 4 bytes, the most significant first.
 *
 * By name:
 *   1. The watcher calls engset:watch(Pid) by rex.
 *   2. Pid gets {Relay, Secret}, or {error, Text}. The session lasts as long as Pid.
 *   3. The watcher calls Relay with {Secret, Request}. */
#ifndef OBSERVE_ATTACH_PROTOCOL_H
#define OBSERVE_ATTACH_PROTOCOL_H

#include <signal.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

/* No file's name has a slash, so no program gets this name by exec. */
#define ESI_ATTACH_MARK     "engset/watch"
#define ESI_ATTACH_LISTENER "engset@" /* and 8 hexadecimal digits */
#define ESI_ATTACH_SIGNAL   (SIGRTMIN + 5)

enum { ESI_THREAD_NAME_BYTES = 16 };

/* Writes the address for the name of the listener's thread, and returns its size. */
static inline socklen_t esi_attach_address(const char *name, struct sockaddr_un *out)
{
    const size_t length = strnlen(name, ESI_THREAD_NAME_BYTES);
    *out = (struct sockaddr_un){.sun_family = AF_UNIX};
    memcpy(out->sun_path + 1, name, length);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + length);
}

#endif
