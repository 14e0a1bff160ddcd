/* cluster/discover/sources.h - the names of other nodes in a file, and those that the name server knows. */
#ifndef CLUSTER_DISCOVER_SOURCES_H
#define CLUSTER_DISCOVER_SOURCES_H

#include <engset/term.h>

/* Gets the name of each node that a source has. `port` is that of an SRV record, or 0. `state` is the
 * caller's. */
typedef void esi_found_node(void *state, const char *name, uint16_t port);

/* Reads the file. A file that cannot be read has no names; the result is the error. */
es_err esi_names_in_file(const char *path, esi_found_node *found, void *state);

/* Asks the name server: see es_discovery.dns. Errors as es_resolve(). */
es_err esi_names_in_dns(const char *what, esi_found_node *found, void *state);

#endif
