/* upgrade/command/request.h - the map in which a command is sent to a node. src/upgrade/command/protocol.md
 * has the messages. */
#ifndef UPGRADE_COMMAND_REQUEST_H
#define UPGRADE_COMMAND_REQUEST_H

#include <engset/release.h>
#include "upgrade/load/folder.h"

enum { ESI_STEPS_MAX = 16, ESI_STICKY_BYTES = 128, ESI_PROXY_IDLE_MS = 30000 };

/* As the service of a canary: the only listener. */
#define ESI_ONLY_LISTENER "$listener"

/* A decoded command. Its strings and its steps are stored in the struct itself. */
struct esi_release_request {
    es_release_command command;
    es_term extra;          /* borrowed from the map */
    es_bin peers;           /* likewise; `command.peers` is NULL */
    es_bin accepted_losses; /* likewise */
    char version[2 * ESI_VERSION_BYTES], service[256];
    char sticky_cookie[ESI_STICKY_BYTES], sticky_header[ESI_STICKY_BYTES];
    int steps[ESI_STEPS_MAX + 2];
};

/* Makes the map, which the caller owns. ES_EINVAL; ES_ESYNTAX: `extra`. Process only. */
es_err esi_release_request_write(const es_release_command *command, es_term *out);

/* Reads an untrusted map, and fills in the defaults that do not depend on the kind of command. ES_EINVAL.
 * Process only. */
es_err esi_release_request_read(es_term map, struct esi_release_request *out);

#endif
