/* entity/server/migration.h - gives a service's store format 2, when an entity first needs that. */
#ifndef ENTITY_SERVER_MIGRATION_H
#define ENTITY_SERVER_MIGRATION_H

#include "entity/server/stored.h"

/* A host replies to the call `format` with this, or with 1 if its store lacks `migrate`. */
enum { ESI_ENTITIES_FORMAT = 2 };

/* Returns at once if the store is migrated. The detail of an error names `feature`. Errors as in engset/entity.h.
 * Call from: the entity. */
ES_CHECKED es_err esi_migration_ensure(const struct esi_stored *stored, const char *feature);

#endif
