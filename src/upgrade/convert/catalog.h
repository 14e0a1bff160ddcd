/* upgrade/convert/catalog.h - lists the conversions of all versions, without loading any.
 * Call from: the release handler.
 *
 * The files of a version that is not loaded are not checked. So an entry only suggests which version is worth
 * loading. */
#ifndef UPGRADE_CONVERT_CATALOG_H
#define UPGRADE_CONVERT_CATALOG_H

#include <engset/code.h>
#include "upgrade/load/folder.h"

struct esi_catalog {
    struct esi_catalog_entry {
        char version[ESI_VERSION_BYTES]; /* that declares it */
        struct esi_conversion conversion;
        int distance; /* see esi_catalog_measure() */
    } * all;
    size_t count;
};

/* Lists the loaded versions, and then the others in `folder`, unless that is NULL. It skips what it
 * cannot read. ES_ENOMEM. In each case the caller frees `all` by esi_free(). */
es_err esi_catalog_read(const char *folder, struct esi_catalog *out);

/* Adds the conversions in the module file `fd`, which may have any contents. ES_ENOMEM. Any thread. */
es_err esi_catalog_add_file(struct esi_catalog *catalog, const char *version, int fd);

/* Gives each entry the length of the shortest chain of conversions that begins with it and ends at the
 * version `oldest`; 0: there is none. A chain has only conversions of `behaviour` and `kind`, or any if
 * `behaviour` is NULL. */
void esi_catalog_measure(struct esi_catalog *catalog, const char *behaviour, int kind, const char *oldest);

/* Returns the entry of `version` with the least distance above 0. NULL: there is none. */
const struct esi_catalog_entry *esi_catalog_nearest(const struct esi_catalog *catalog, const char *version);

#endif
