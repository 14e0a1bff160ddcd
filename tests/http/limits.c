/* limits.c - the application of test_limits.py: routes that hold locks beyond their limits.
 *
 * The locks come in groups. An explicit kill may leave those of its victim's group held, so it first excuses that
 * group. Later requests use a new one. */
#include <engset.h>
#include <engset/http.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define TEXT_OF(x)       #x
#define EXPANDED_TEXT(x) TEXT_OF(x)

enum { LANES = 8, GROUPS_MAX = 4096, LIMIT_MS = 40, MEMORY_BYTES = 1 << 20 };

struct group {
    pthread_mutex_t outer, inner;
    pthread_rwlock_t rwlock;
    pthread_cond_t condition;
    _Atomic(bool) is_excused;
};

struct shared {
    struct group groups[GROUPS_MAX];
    _Atomic(int) generations[LANES];
    _Atomic(int) late_count;
    pthread_mutex_t endless;
};

static struct shared *shared(void)
{
    return es_persistent_typed(shared, struct shared);
}

static int query_number(es_http *request, const char *name)
{
    return atoi(es_http_query(request, name) ?: "0");
}

/* ---- the swarm ---- */

static void computes(int time_ms)
{
    for (const int64_t end_ns = es_deadline_in_ms(time_ms); es_now_ns() < end_ns;)
        continue;
}

static void killer_main(es_term args)
{
    es_pid victim;
    int lane, generation, delay_ms;
    if (!es_match(args, ES_TUPLE(&victim, &lane, &generation, &delay_ms)))
        es_exit(es_am_badarg);
    es_sleep(delay_ms);
    if ((generation + 2) * LANES > GROUPS_MAX)
        return;
    shared()->groups[generation * LANES + lane].is_excused = true;
    shared()->generations[lane] = generation + 1;
    es_send_exit(victim, es_am_kill);
}

/* Each letter is a step under the lock. */
static void swarm_work(struct group *group, const char *steps, int time_ms)
{
    for (; *steps; steps++) {
        if (*steps == 'i')
            pthread_mutex_lock(&group->inner);
        if (*steps == 's' || *steps == 'i')
            es_sleep(time_ms);
        if (*steps == 'i')
            pthread_mutex_unlock(&group->inner);
        if (*steps == 'b')
            usleep((useconds_t)time_ms * 1000);
        if (*steps == 'c')
            computes(time_ms / 4);
        if (*steps == 'l')
            es_log(ES_LOG_DEBUG, "under the lock");
        if (*steps == 'm')
            es_free(es_alloc(2 * MEMORY_BYTES));
    }
}

static void swarm_get(es_http *request)
{
    const int lane = query_number(request, "lane"), time_ms = query_number(request, "ms");
    const int generation = shared()->generations[lane];
    struct group *group = &shared()->groups[generation * LANES + lane];
    const char how = *es_http_query(request, "how");
    const int64_t deadline_ns = es_http_deadline_ns(request);
    if (query_number(request, "kill"))
        es_spawn(killer_main, ES_TUPLE(es_self(), lane, generation, query_number(request, "kill")));
    if (how == 'r')
        pthread_rwlock_rdlock(&group->rwlock);
    else if (how == 'w')
        pthread_rwlock_wrlock(&group->rwlock);
    else
        pthread_mutex_lock(&group->outer);
    if (how == 'c') {
        const struct timespec end = {.tv_sec = time(NULL) + 1};
        pthread_cond_timedwait(&group->condition, &group->outer, &end);
    }
    swarm_work(group, es_http_query(request, "steps"), time_ms);
    shared()->late_count += es_now_ns() > deadline_ns;
    pthread_cond_signal(&group->condition);
    if (how == 'r' || how == 'w')
        pthread_rwlock_unlock(&group->rwlock);
    else
        pthread_mutex_unlock(&group->outer);
    es_http_respond(request, 200, NULL, "");
}

static bool mutex_is_free(pthread_mutex_t *mutex)
{
    return pthread_mutex_trylock(mutex) == 0 && pthread_mutex_unlock(mutex) == 0;
}

static bool group_is_free(struct group *group)
{
    if (!mutex_is_free(&group->outer) || !mutex_is_free(&group->inner))
        return false;
    return pthread_rwlock_trywrlock(&group->rwlock) == 0 && pthread_rwlock_unlock(&group->rwlock) == 0;
}

/* Responds with the groups that are held without an excuse, the excused ones, and the unlocks after a limit. */
static void state_get(es_http *request)
{
    int held_count = 0, excused_count = 0;
    for (struct group *group = shared()->groups; group < shared()->groups + GROUPS_MAX; group++) {
        if (group->is_excused)
            excused_count++;
        else if (!group_is_free(group))
            held_count++;
    }
    char text[100];
    snprintf(text, sizeof text, "%d %d %d", held_count, excused_count, shared()->late_count);
    es_http_respond(request, 200, "text/plain", &text[0]);
}

/* ---- a request that outlives its 504 ---- */

static void endless_get(es_http *request)
{
    es_trap_exit(query_number(request, "traps"));
    if (query_number(request, "locks"))
        pthread_mutex_lock(&shared()->endless);
    es_sleep(ES_INFINITY);
    es_http_respond(request, 200, NULL, "");
}

/* So that no timeout counts against a version. */
static bool site_probe(void)
{
    return false;
}

#define SITE                                                                         \
    .request_ms = LIMIT_MS, .memory_limit_bytes = MEMORY_BYTES, .probe = site_probe, \
    ES_ROUTES({"GET /swarm", swarm_get}, {"GET /state", state_get}, {"GET /endless", endless_get})
ES_HTTP(web, .listener = {.setting = "listen"}, .grace_ms = 1, .late_max = ES_INFINITY, SITE);
ES_HTTP(other, .listener = {.setting = "other"}, SITE);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "web", ES_START(web), .shutdown_ms = ES_INFINITY},
                                {.id = "other", ES_START(other), .shutdown_ms = ES_INFINITY}));
ES_APPLICATION(site, .version = EXPANDED_TEXT(VERSION), .supervisor = &root);
