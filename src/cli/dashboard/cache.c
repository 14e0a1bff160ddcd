/* dashboard/cache.c - keeps the replies of one period, and chooses its length. */
#include "cli/dashboard/cache.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

enum {
    BUDGET_NS_PER_MS = 40000, /* 4 % of a core */
    CREDIT_MS = 10000,        /* unused budget lasts so long, and pays for a single costly query */
    PERIOD_MAX_MS = 30000,    /* the cost includes other watchers, which must not stop the page */
    RETRY_MS = 1000,
    REPLIES_MAX = 64,
};

static int64_t clock_ms(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static int64_t overview_cost_ns(const json_t *overview)
{
    return MAX(0, json_integer_value(json_object_get(overview, "watching_cpu_ns")));
}

static json_t *overview_instance_new(const json_t *overview)
{
    return json_sprintf("%" JSON_INTEGER_FORMAT "-%" JSON_INTEGER_FORMAT,
                        json_integer_value(json_object_get(overview, "os_pid")),
                        json_integer_value(json_object_get(overview, "start_time_ms")));
}

static void cache_begin_period(struct esi_cache *cache)
{
    struct esi_target *target = esi_source_get(&cache->source, &cache->error);
    json_t *overview = target ? esi_target_ask(target, "overview", NULL, &cache->error) : NULL;
    json_object_set_new(overview, "instance", overview_instance_new(overview));
    json_object_set_new(overview, "time_ms", json_integer(clock_ms(CLOCK_REALTIME)));

    int64_t now_ms = clock_ms(CLOCK_MONOTONIC);
    int64_t cost_ns = cache->overview ? overview_cost_ns(overview) - overview_cost_ns(cache->overview) : 0;
    cache->paid_ms += MAX(0, cost_ns) / BUDGET_NS_PER_MS;
    cache->paid_ms = MIN(MAX(cache->paid_ms, now_ms - CREDIT_MS), now_ms + PERIOD_MAX_MS);
    cache->expires_ms = overview ? MAX(cache->paid_ms, now_ms + cache->period_min_ms) : now_ms + RETRY_MS;

    json_decref(cache->overview);
    cache->overview = overview;
    json_decref(cache->replies);
    cache->replies = json_object();
}

/* Forgets an OS process that has exited, and what watching it has cost. */
static void cache_forget(struct esi_cache *cache)
{
    json_decref(cache->overview);
    cache->overview = NULL;
    cache->paid_ms = 0;
    cache->expires_ms = 0;
}

/* Begins a period if one is due. Returns whether it describes the OS process that the request means. */
static bool cache_enter(struct esi_cache *cache, const json_t *arguments, struct esi_target_error *error)
{
    if (cache->overview && !esi_source_is_alive(&cache->source))
        cache_forget(cache);
    if (clock_ms(CLOCK_MONOTONIC) >= cache->expires_ms)
        cache_begin_period(cache);
    if (!cache->overview) {
        *error = cache->error;
        return false;
    }
    const json_t *instance = json_object_get(arguments, "instance");
    if (instance && !json_equal(instance, json_object_get(cache->overview, "instance"))) {
        *error = (struct esi_target_error){.is_lost = true, .text = "The node has restarted."};
        return false;
    }
    return true;
}

/* Sends a query on the period's connection. After a loss the next connection may reach another OS process. */
static json_t *cache_send(struct esi_cache *cache, const char *query, json_t *arguments,
                          struct esi_target_error *error)
{
    json_t *reply = esi_target_ask(cache->source.target, query, json_incref(arguments), error);
    if (!reply && error->is_lost)
        cache->expires_ms = 0;
    return reply;
}

static json_t *cache_find(struct esi_cache *cache, const char *query, json_t *arguments,
                          struct esi_target_error *error)
{
    if (strcmp(query, "overview") == 0)
        return json_deep_copy(cache->overview);
    json_t *request = json_pack("[sO]", query, arguments);
    char *key = json_dumps(request, JSON_SORT_KEYS);
    json_t *reply = json_deep_copy(json_object_get(cache->replies, key));
    if (!reply) {
        reply = cache_send(cache, query, arguments, error);
        json_object_set_new(reply, "time_ms", json_integer(clock_ms(CLOCK_REALTIME)));
        if (reply && json_object_size(cache->replies) < REPLIES_MAX)
            json_object_set_new(cache->replies, key, json_deep_copy(reply));
    }
    free(key);
    json_decref(request);
    return reply;
}

json_t *esi_cache_ask(struct esi_cache *cache, const char *query, json_t *arguments,
                      struct esi_target_error *error)
{
    json_t *reply = NULL;
    pthread_mutex_lock(&cache->source.lock);
    if (cache_enter(cache, arguments, error))
        reply = cache_find(cache, query, arguments, error);
    pthread_mutex_unlock(&cache->source.lock);
    return reply;
}

json_t *esi_cache_act(struct esi_cache *cache, const char *query, json_t *arguments,
                      struct esi_target_error *error)
{
    json_t *reply = NULL;
    pthread_mutex_lock(&cache->source.lock);
    if (cache_enter(cache, arguments, error))
        reply = cache_send(cache, query, arguments, error);
    cache->expires_ms = 0;
    pthread_mutex_unlock(&cache->source.lock);
    return reply;
}

void esi_cache_fini(struct esi_cache *cache)
{
    json_decref(cache->overview);
    json_decref(cache->replies);
    esi_source_fini(&cache->source);
}
