/* counter.h - the data that all clients share: a total, in a table. Each connection reads and changes it itself,
 * so a request that crashes closes only its own connection. docs/processes/shared-data.md of Engset compares this with
 * a mutex and with one server. */
#ifndef COUNTER_H
#define COUNTER_H

#include <engset.h>

/* Owns the table, and runs no requests. */
extern const es_behaviour counter_server;

es_err counter_setup(void);
int64_t counter_read_limit(void);

int64_t counter_get(void);
/* Writes the new total to `*out`. False: `amount` is negative, or the total would exceed `limit`. */
bool counter_add(int64_t amount, int64_t limit, int64_t *out);

#endif
