/* cluster/discover/sources.h - reads node names from a file and from DNS. */
#ifndef CLUSTER_DISCOVER_SOURCES_H
#define CLUSTER_DISCOVER_SOURCES_H

#include <engset/term.h>

/* A source calls this for each node name. `port` is that of an SRV record, or 0. `state` is the caller's. */
typedef void esi_found_node(void *state, const char *name, uint16_t port);

/* Reads the file. A file that cannot be read has no names; the result is the error. */
es_err esi_names_in_file(const char *path, esi_found_node *found, void *state);

/* Asks the name server: see es_discovery.dns. Errors as es_resolve(). */
es_err esi_names_in_dns(const char *what, esi_found_node *found, void *state);

#endif
