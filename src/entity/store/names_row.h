/* entity/store/names_row.h - keeps a service's record of names (entity/names.h) in its store, as the only row of the
 * service NAME/names. Errors have a detail. Process only. */
#ifndef ENTITY_STORE_NAMES_ROW_H
#define ENTITY_STORE_NAMES_ROW_H

#include <engset/entity.h>
#include <pthread.h>

/* The record as this node has last read or written it. */
struct esi_names_cache {
    pthread_mutex_t lock; /* guards the rest; no other lock is taken under it */
    char *text;           /* of esi_alloc(); NULL: it is not known */
    size_t size;
};

/* `text` may be NULL. ES_ENOMEM. */
es_err esi_names_cache_set(struct esi_names_cache *cache, const char *text);

/* Returns a copy, of es_alloc(). It is empty if the record is not known. */
char *esi_names_cache_copy(struct esi_names_cache *cache);

/* Would the version of `spec` leave the cached record as it is? */
bool esi_names_cache_is_current(struct esi_names_cache *cache, const es_entities_spec *spec);

/* Checks the version of `spec` against the stored record, adds its names, and sets the cache. It opens a connection of
 * its own. The errors are those of the store, and:
 *   ES_EINVAL  the version would misread rows, or the record cannot be read. Nothing was written
 *   ES_ETAKEN  other nodes keep changing the record */
ES_CHECKED es_err esi_names_row_update(const es_store *store, const char *address, es_atom service,
                                       const es_entities_spec *spec, struct esi_names_cache *cache);

/* Returns the stored record as a binary, which the caller owns. It is empty if there is none, or the store fails. It
 * opens a connection of its own. */
es_term esi_names_row_read(const es_store *store, const char *address, es_atom service);

/* Checks the version of `spec` against such a binary. ES_EINVAL: as for an update. */
ES_CHECKED es_err esi_names_row_check(es_term record, const es_entities_spec *spec);

#endif
