/* cluster/node/watcher_name.h - how the names of commands that watch a node begin. A script may run such a
 * command every second, so its connections are logged at a lower level. */
#ifndef CLUSTER_NODE_WATCHER_NAME_H
#define CLUSTER_NODE_WATCHER_NAME_H

#include <engset/logger.h>
#include <string.h>

#define ESI_WATCHER_NAME "engset_watcher_"

static inline es_log_level esi_connection_log_level(const char *peer)
{
    return strncmp(peer, ESI_WATCHER_NAME, strlen(ESI_WATCHER_NAME)) == 0 ? ES_LOG_DEBUG : ES_LOG_INFO;
}

#endif
