/* health.c - keeps, for loads and for commits, the figures and the failures since the last success. */
#include "entity/store/health.h"

#include <engset/proc.h>
#include <stdatomic.h>
#include <stdio.h>
#include "base/uninterrupted.h"
#include "entity/key.h"
#include "platform/clock.h"

enum { STREAK_MS = 30000, REPEATED_MS = 90000, NS_PER_US = 1000 };

void esi_health_count(struct esi_store_health *h, enum esi_store_access access, int64_t begin_ns,
                      bool has_failed)
{
    struct esi_store_figures *figures = &h->figures[access];
    atomic_fetch_add_explicit(&figures->count, 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&figures->time_us, (es_now_ns() - begin_ns) / NS_PER_US, memory_order_relaxed);
    if (has_failed)
        atomic_fetch_add_explicit(&figures->failures, 1, memory_order_relaxed);
}

int64_t esi_health_time_us(const struct esi_store_health *h, enum esi_store_access access)
{
    return atomic_load_explicit(&h->figures[access].time_us, memory_order_relaxed) & INT64_MAX;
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

static bool repeated_lasts(const struct esi_repeated *repeated, int64_t now_ns)
{
    return repeated->hash && now_ns < repeated->until_ns;
}

/* Returns the slot of `hash`, or else a free one, or NULL. */
static struct esi_repeated *health_find_slot(struct esi_store_health *h, uint64_t hash, int64_t now_ns)
{
    struct esi_repeated *unused = NULL;
    for (struct esi_repeated *slot = h->repeated; slot < h->repeated + ESI_REPEATED_MAX; slot++) {
        if (slot->hash == hash)
            return slot;
        if (!unused && !repeated_lasts(slot, now_ns))
            unused = slot;
    }
    return unused;
}

void esi_health_note_repeated(struct esi_store_health *h, uint64_t hash, const char *text)
{
    const int64_t now_ns = es_now_ns();
    const uint32_t before = esi_uninterrupted_lock(&h->lock);
    struct esi_repeated *slot = health_find_slot(h, hash | 1, now_ns);
    if (slot) {
        slot->hash = hash | 1;
        slot->until_ns = now_ns + REPEATED_MS * (int64_t)ESI_NS_PER_MS;
        snprintf(slot->text, sizeof slot->text, "%s", text);
    }
    esi_uninterrupted_unlock(&h->lock, before);
}

void esi_health_note_done(struct esi_store_health *h, uint64_t hash)
{
    for (struct esi_repeated *slot = h->repeated; slot < h->repeated + ESI_REPEATED_MAX; slot++) {
        uint64_t expected = hash | 1;
        if (slot->hash == expected)
            atomic_compare_exchange_strong(&slot->hash, &expected, 0);
    }
}

bool esi_health_is_repeating(struct esi_store_health *h, char *text, size_t size)
{
    const int64_t now_ns = es_now_ns();
    bool is_repeating = false;
    const uint32_t before = esi_uninterrupted_lock(&h->lock);
    for (int i = 0; i < ESI_REPEATED_MAX && !is_repeating; i++) {
        is_repeating = repeated_lasts(&h->repeated[i], now_ns);
        if (is_repeating)
            snprintf(text, size, "%s", h->repeated[i].text);
    }
    esi_uninterrupted_unlock(&h->lock, before);
    return is_repeating;
}
