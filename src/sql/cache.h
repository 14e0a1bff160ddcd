/* sql/cache.h - assigns a connection's frequent statements to a bounded number of slots. The driver keeps
 * what it knows or has prepared for each slot. A slot expires after ten seconds, and no statement displaces
 * another before that. */
#ifndef SQL_CACHE_H
#define SQL_CACHE_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_SQL_CACHE_SLOTS = 256, ESI_SQL_NO_SLOT = -1 };

#define ESI_SQL_CACHE_LIFETIME_NS INT64_C(10000000000)

/* All zero at first. */
struct esi_sql_cache {
    struct esi_sql_cache_slot {
        char *sql; /* of malloc() */
        uint64_t hash;
        int64_t expires_ns;
        int64_t use_count; /* 1: what the driver has for the slot is obsolete */
    } slots[ESI_SQL_CACHE_SLOTS];
    int last_slot;
};

/* Counts a use of `sql`, and returns its slot or ESI_SQL_NO_SLOT. */
int esi_sql_cache_use(struct esi_sql_cache *cache, const char *sql, int64_t now_ns);

/* Lets all slots expire, and frees their memory. It may run in a destructor. */
void esi_sql_cache_clear(struct esi_sql_cache *cache);

/* The generation counts the schema changes that this node has noticed, in any database. PostgreSQL's driver
 * uses no statement of an earlier generation. Any thread. */
uint64_t esi_sql_cache_generation(void);
void esi_sql_cache_next_generation(void);

#endif
