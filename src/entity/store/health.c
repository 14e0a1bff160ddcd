/* health.c - keeps, for loads and for commits, the figures and the failures since the last success. */
#include "entity/store/health.h"

#include <engset/proc.h>
#include <stdatomic.h>
#include <stdio.h>
#include "base/uninterrupted.h"
#include "entity/key.h"
#include "platform/clock.h"

enum { STREAK_MS = 30000, REPEATED_MS = 90000 };

void esi_health_count(struct esi_store_health *h, enum esi_store_access access, int64_t begin_ns,
                      bool has_failed)
{
    struct esi_store_figures *figures = &h->figures[access];
    atomic_fetch_add_explicit(&figures->count, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&figures->time_ns, es_now_ns() - begin_ns, memory_order_relaxed);
    if (has_failed)
        atomic_fetch_add_explicit(&figures->failures, 1, memory_order_relaxed);
}

static bool streak_lasts(const struct esi_store_streak *streak, int64_t now_ns)
{
    return streak->last_ns && now_ns - streak->last_ns < STREAK_MS * (int64_t)ESI_NS_PER_MS;
}

static void streak_add_key(struct esi_store_streak *streak, uint64_t hash)
{
    for (int i = 0; i < streak->key_count; i++)
        if (streak->keys[i] == hash)
            return;
    if (streak->key_count < ESI_HEALTH_KEYS)
        streak->keys[streak->key_count++] = hash;
}

/* `key` is NULL for a failure of the whole store. */
static void health_note_failure(struct esi_store_health *h, enum esi_store_access access, const es_bin *key,
                                const char *cause)
{
    struct esi_store_streak *streak = &h->streaks[access];
    const int64_t now_ns = es_now_ns();
    const uint32_t before = esi_uninterrupted_lock(&h->lock);
    if (!streak_lasts(streak, now_ns)) {
        streak->is_whole = false;
        streak->key_count = 0;
    }
    if (key)
        streak_add_key(streak, esi_entity_key_hash(*key));
    else
        streak->is_whole = true;
    streak->last_ns = now_ns ? now_ns : 1;
    snprintf(streak->cause, sizeof streak->cause, "%s", cause);
    esi_uninterrupted_unlock(&h->lock, before);
}

void esi_health_note_bad_row(struct esi_store_health *h, enum esi_store_access access, es_bin key,
                             const char *cause)
{
    health_note_failure(h, access, &key, cause);
}

void esi_health_note_bad_store(struct esi_store_health *h, enum esi_store_access access, const char *cause)
{
    health_note_failure(h, access, NULL, cause);
}

void esi_health_note_success(struct esi_store_health *h, enum esi_store_access access, bool is_of_row)
{
    struct esi_store_streak *streak = &h->streaks[access];
    if (!streak->last_ns)
        return;
    const uint32_t before = esi_uninterrupted_lock(&h->lock);
    streak->is_whole = false;
    if (is_of_row || streak->key_count == 0)
        streak->last_ns = 0;
    esi_uninterrupted_unlock(&h->lock, before);
}

bool esi_health_is_failing(struct esi_store_health *h, char *text, size_t size)
{
    static const char *const names[ESI_STORE_ACCESSES] = {"loads", "writes"};
    const int64_t now_ns = es_now_ns();
    bool is_failing = false;
    const uint32_t before = esi_uninterrupted_lock(&h->lock);
    for (int access = 0; access < ESI_STORE_ACCESSES && !is_failing; access++) {
        const struct esi_store_streak *streak = &h->streaks[access];
        is_failing =
            streak_lasts(streak, now_ns) && (streak->is_whole || streak->key_count == ESI_HEALTH_KEYS);
        if (is_failing)
            snprintf(text, size, "its %s fail: %s", names[access], streak->cause);
    }
    esi_uninterrupted_unlock(&h->lock, before);
    return is_failing;
}

void esi_health_note_repeated(struct esi_store_health *h, uint64_t hash, const char *text)
{
    const int64_t until_ns = es_now_ns() + REPEATED_MS * (int64_t)ESI_NS_PER_MS;
    const uint32_t before = esi_uninterrupted_lock(&h->lock);
    h->repeated.hash = hash | 1;
    h->repeated.until_ns = until_ns;
    snprintf(h->repeated.text, sizeof h->repeated.text, "%s", text);
    esi_uninterrupted_unlock(&h->lock, before);
}

void esi_health_note_done(struct esi_store_health *h, uint64_t hash)
{
    uint64_t expected = hash | 1;
    if (h->repeated.hash == expected)
        atomic_compare_exchange_strong(&h->repeated.hash, &expected, 0);
}

bool esi_health_is_repeating(struct esi_store_health *h, char *text, size_t size)
{
    const int64_t now_ns = es_now_ns();
    const uint32_t before = esi_uninterrupted_lock(&h->lock);
    const bool is_repeating = h->repeated.hash && now_ns < h->repeated.until_ns;
    if (is_repeating)
        snprintf(text, size, "%s", h->repeated.text);
    esi_uninterrupted_unlock(&h->lock, before);
    return is_repeating;
}
