/* term/map_sort.h - puts the pairs of a new map into the order of their keys. Any thread. */
#ifndef TERM_MAP_SORT_H
#define TERM_MAP_SORT_H

#include <engset/term.h>

/* Sorts a map that esi_put_map() has begun, in O(n log n) comparisons. It never ends the caller.
 *
 * ES_EINVAL: a key has occurred more than once. The map is valid: it has the last value of that key, and so
 * takes fewer words. ES_ENOMEM: the map is unchanged, and must not be used. */
es_err esi_map_finish(es_term map);

#endif
