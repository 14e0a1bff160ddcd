/* upgrade/load/objects.h - finds the metrics, contracts and databases of a module in its symbol table. Their macros
 * declare no part that leads to them, and modules of earlier releases must be compared, too. */
#ifndef UPGRADE_LOAD_OBJECTS_H
#define UPGRADE_LOAD_OBJECTS_H

#include <engset/behaviour.h>

struct esi_object {
    struct esi_object *next;
    enum { ESI_OBJECT_METRIC, ESI_OBJECT_CONTRACT, ESI_OBJECT_DATABASE } kind;
    const void *address; /* a struct esi_metric, a struct es_contract, or an es_behaviour */
    char name[];         /* of its symbol */
};

/* Lists the objects of the module that contains `address`, and whose file is `path`. A stripped module shows only those
 * that it exports. Reads the file. ES_ENOMEM; the caller frees `*out` even then. */
es_err esi_objects_read(const char *path, const void *address, struct esi_object **out);
void esi_objects_free(struct esi_object **list);

/* Returns the address of an object, or NULL. */
const void *esi_objects_find(const struct esi_object *list, const char *name);

#endif
