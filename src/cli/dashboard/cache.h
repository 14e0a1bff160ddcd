/* dashboard/cache.h - shares the node's replies among all tabs, and bounds what they cost the node.
 *
 * Time is divided into periods. In a period the node gets each distinct query at most once. A period
 * begins with the query `overview`, which tells what watching has cost; a high cost makes it longer.
 *
 * A period has one connection, and ends with it. So all its replies describe one OS process, whose
 * identity is the overview's field `instance`. Each request first checks that this OS process is alive.
 * A request with the argument `instance` fails as lost if another OS process has taken over: a pid that
 * the old one has shown means another process there. */
#ifndef CLI_DASHBOARD_CACHE_H
#define CLI_DASHBOARD_CACHE_H

#include <stdint.h>

#include "cli/dashboard/source.h"

/* The owner sets the first two fields. The lock of `source` guards all. */
struct esi_cache {
    struct esi_source source;
    int64_t period_min_ms;
    int64_t expires_ms;
    int64_t paid_ms;               /* when the cost until now will be within the budget */
    json_t *overview;              /* NULL: the node is lost */
    struct esi_target_error error; /* why it is lost */
    json_t *replies;               /* by query and arguments */
};

/* Returns a copy of this period's reply, or NULL. It also has its Unix time, `time_ms`. */
json_t *esi_cache_ask(struct esi_cache *cache, const char *query, json_t *arguments,
                      struct esi_target_error *error);

/* Sends a query whose reply is not shared, and ends the period. */
json_t *esi_cache_act(struct esi_cache *cache, const char *query, json_t *arguments,
                      struct esi_target_error *error);

void esi_cache_fini(struct esi_cache *cache);

#endif
