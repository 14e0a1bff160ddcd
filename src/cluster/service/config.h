/* cluster/service/config.h - reads and checks the specification and the settings of a service. */
#ifndef CLUSTER_SERVICE_CONFIG_H
#define CLUSTER_SERVICE_CONFIG_H

#include <engset/service.h>

enum { ESI_SERVICE_NAME_BYTES = 256, ESI_SERVICE_LEASE_MAX_MS = 3600000 };

/* Where the leases come from. A list may be empty. */
enum esi_service_mode { ESI_MODE_LIST, ESI_MODE_ELASTIC, ESI_MODE_ELASTIC_CLIENT };

/* It has no pointer into a module. The calling process owns the term and the path. */
struct esi_service_config {
    es_atom name;
    es_atom process, guard; /* the local names of the service's process, and of its guard (copy.h) */
    enum esi_service_mode mode;
    es_term nodes; /* a tuple of atoms; empty in the elastic modes */
    int64_t lease_ms;
    char *number_file; /* NULL: none */
    bool lacks_nodes;  /* it has .settings, but no list at all, not even an empty one */
};

/* On an error es_last_detail() names the field and the rule. */
es_err esi_service_spec_check(const es_service_spec *spec);
es_err esi_service_config_read(const char *name, const es_service_spec *spec, struct esi_service_config *out);

/* Returns the mode that .nodes of a specification selects. */
enum esi_service_mode esi_service_mode_of(const char *const *nodes);

/* Writes the setting `database` of the application `settings`, or else `fallback`, to `*out`, which the
 * caller owns; NULL: there is neither. It may have a password, so no error shows it. */
ES_CHECKED es_err esi_service_read_database(const char *settings, const char *fallback, char **out);

/* Returns the position of `node` in the list, or ESI_LEASE_NO_NODE. */
int esi_service_node_index(const struct esi_service_config *config, es_atom node);

/* Returns the process of the service `name` on this node, or ES_NO_PID. */
es_pid esi_service_process(const char *name);

/* Returns `text` as an atom, and `undefined` for NULL. If there is none, the caller ends with system_limit. */
es_atom esi_service_atom(const char *text);

#endif
