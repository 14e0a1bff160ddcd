/* observe/attach/relay.h - the process that passes the requests of another node to a session. */
#ifndef OBSERVE_ATTACH_RELAY_H
#define OBSERVE_ATTACH_RELAY_H

#include <engset/term.h>

/* engset:watch/1 of protocol.h. Process only. */
es_term esi_watch_relay_start(es_term arguments);

#endif
