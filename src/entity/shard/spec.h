/* entity/shard/spec.h - checks the specification of a service of entities. Errors have a detail. Process only. */
#ifndef ENTITY_SHARD_SPEC_H
#define ENTITY_SHARD_SPEC_H

#include <engset/entity.h>
#include "cluster/service/config.h"

int32_t esi_entities_shard_count(const es_entities_spec *spec);

ES_CHECKED es_err esi_entities_check(const es_entities_spec *spec);

/* May a running service change from one version to the other? Each is an ES_ENTITIES() or an ES_SERVICE(). */
ES_CHECKED es_err esi_entities_check_change(const es_behaviour *from, const es_behaviour *to);

/* The same if `to` is the older version. Its arrays may be shorter. */
ES_CHECKED es_err esi_entities_check_rollback(const es_behaviour *from, const es_behaviour *to);

/* Checks more, after esi_entities_check_change(), for a change that is no way back. It may wait for the store. */
ES_CHECKED es_err esi_entities_check_advance(const es_behaviour *from, const es_behaviour *to);

/* Is `service` an ES_ENTITIES() that stores the states of `server`? */
bool esi_entities_stores(const es_behaviour *service, const es_behaviour *server);

/* Writes the address of the database to `*out`, which the caller owns; NULL: none is set. It may have a
 * password, so no error shows it. */
ES_CHECKED es_err esi_entities_read_database(const es_entities_spec *spec, enum esi_service_mode mode,
                                             char **out);

/* Writes the setting `connections`, which only an elastic member reads; 0: it is not set. */
ES_CHECKED es_err esi_entities_read_connections(const es_entities_spec *spec, enum esi_service_mode mode,
                                                int32_t *out);

#endif
