/* proc/process/specific.h - the values of es_set_specific(), in a map by their keys. */
#ifndef PROC_PROCESS_SPECIFIC_H
#define PROC_PROCESS_SPECIFIC_H

#include "base/map.h"

/* Frees the entries of a process that has ended. */
void esi_specifics_free(struct esi_map *map);

#endif
