/* cache.c - a hash table of statements with a short linear probe. */
#include "sql/cache.h"

#include <stdlib.h>
#include <string.h>
#include "base/fnv.h"

enum { PROBES = 8, STATEMENT_BYTES_MAX = 8192 };

static _Atomic(uint64_t) generation;

static int cache_search(struct esi_sql_cache *cache, const char *sql, int64_t now_ns)
{
    const size_t length = strnlen(sql, STATEMENT_BYTES_MAX);
    if (length == STATEMENT_BYTES_MAX)
        return ESI_SQL_NO_SLOT;
    const uint64_t hash = esi_fnv(sql, length);
    struct esi_sql_cache_slot *expired = NULL;
    for (unsigned i = 0; i < PROBES; i++) {
        struct esi_sql_cache_slot *slot = &cache->slots[(hash + i) % ESI_SQL_CACHE_SLOTS];
        if (slot->expires_ns <= now_ns) {
            expired = expired ? expired : slot;
        } else if (slot->hash == hash && strcmp(slot->sql, sql) == 0) {
            slot->use_count++;
            return (int)(slot - cache->slots);
        }
    }
    char *copy = expired ? strdup(sql) : NULL;
    if (!copy)
        return ESI_SQL_NO_SLOT;
    char *old = expired->sql;
    *expired = (struct esi_sql_cache_slot){copy, hash, now_ns + ESI_SQL_CACHE_LIFETIME_NS, 1};
    free(old);
    return (int)(expired - cache->slots);
}

/* A loop often repeats one statement, and the hash takes much longer than a comparison. */
int esi_sql_cache_use(struct esi_sql_cache *cache, const char *sql, int64_t now_ns)
{
    struct esi_sql_cache_slot *last = &cache->slots[cache->last_slot];
    if (last->expires_ns > now_ns && strcmp(last->sql, sql) == 0) {
        last->use_count++;
        return cache->last_slot;
    }
    const int slot = cache_search(cache, sql, now_ns);
    if (slot != ESI_SQL_NO_SLOT)
        cache->last_slot = slot;
    return slot;
}

void esi_sql_cache_clear(struct esi_sql_cache *cache)
{
    for (int i = 0; i < ESI_SQL_CACHE_SLOTS; i++) {
        char *old = cache->slots[i].sql;
        cache->slots[i] = (struct esi_sql_cache_slot){0};
        free(old);
    }
}

uint64_t esi_sql_cache_generation(void)
{
    return generation;
}

void esi_sql_cache_next_generation(void)
{
    generation++;
}
