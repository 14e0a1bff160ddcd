/* observe/attach/peer.h - decides who may attach by pid, and what such a watcher may do. Any thread. */
#ifndef OBSERVE_ATTACH_PEER_H
#define OBSERVE_ATTACH_PEER_H

#include <sys/socket.h>

/* Returns why `peer` may not attach, or NULL. */
const char *esi_attach_refusal(const struct ucred *peer);

/* Returns why actions are refused now, or NULL. */
const char *esi_attach_restriction(void);

#endif
