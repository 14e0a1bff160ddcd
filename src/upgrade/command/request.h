/* upgrade/command/request.h - a command on its way to a node, as a map. docs/reference/release-folder.md has the messages. */
#ifndef UPGRADE_COMMAND_REQUEST_H
#define UPGRADE_COMMAND_REQUEST_H

#include <engset/release.h>
#include "upgrade/load/folder.h"

enum { ESI_STEPS_MOST = 16 };

/* A command that has arrived. Its strings and its steps lie in the struct itself. */
struct esi_order {
    es_release_command command;
    es_term extra; /* lies in the map */
    char version[2 * ESI_VERSION_BYTES], service[256];
    int steps[ESI_STEPS_MOST + 2];
};

/* Makes the map, which the caller owns. ES_EINVAL; ES_ESYNTAX: `extra`. Process only. */
es_err esi_order_write(const es_release_command *command, es_term *out);

/* Reads a map of any origin, and fills in the defaults that do not depend on the verb. ES_EINVAL. Process only. */
es_err esi_order_read(es_term map, struct esi_order *out);

const char *esi_order_verb_name(es_release_verb verb);

#endif
