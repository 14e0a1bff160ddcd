/* port/store.h - the sockets that the OS process keeps by name: es_socket_store(), and those of systemd.
 *
 * A socket that a listener has bound has a tag, which stands for the address that the listener has asked for. The
 * others have the tag "". Any thread may call these functions. */
#ifndef PORT_STORE_H
#define PORT_STORE_H

#include <engset/socket.h>

enum { ESI_STORE_NAME_BYTES = 256, ESI_STORE_TAG_BYTES = 32 };

/* As es_socket_store(). */
ES_CHECKED es_err esi_store_put(const char *name, const char *tag, int fd);

/* Stores `fd` itself, which this OS process has inherited. Call from: a constructor. */
void esi_store_inherit(const char *name, int fd);

/* Copies the tag of the socket `name`. False: there is none. */
bool esi_store_find(const char *name, char tag[static ESI_STORE_TAG_BYTES]);

/* Calls `visit` for each socket, under a lock. It must not call a function of this header. */
typedef void esi_store_visit(void *context, const char *name, const char *tag, int fd);
void esi_store_each(esi_store_visit *visit, void *context);

#endif
