/* entity/store/health.h - counts the loads and commits of a service on this node, and says whether they fail.
 *
 * One bad row is no problem of the service, and neither is a lock. Loads or commits *fail* if, since the last one that
 * has succeeded, the store has failed as a whole or for three different keys. The next success ends that, and so does
 * half a minute without a failure. Any process. */
#ifndef ENTITY_STORE_HEALTH_H
#define ENTITY_STORE_HEALTH_H

#include <pthread.h>
#include <engset/term.h>
#include "cluster/store/choose.h"

enum { ESI_HEALTH_KEYS = 3 };
enum {
    ESI_REPEATED_MAX = 8,
    ESI_REPEATED_KEY_BYTES = 1100,
    ESI_REPEATED_TEXT_BYTES = 2 * ESI_REPEATED_KEY_BYTES + 512
};

enum esi_store_access { ESI_STORE_LOAD, ESI_STORE_COMMIT, ESI_STORE_ACCESSES };

enum { ESI_UNSENT_MESSAGES, ESI_MESSAGE_AGE_MS, ESI_DUE_ALARMS, ESI_ALARM_AGE_MS, ESI_BACKLOG_GAUGES };

/* All zero at first, but for the lock. */
struct esi_store_health {
    pthread_mutex_t lock; /* guards the streaks and `repeated`; no other lock is taken under it */
    struct esi_store_figures {
        _Atomic(int64_t) count, failures, time_us; /* of the requests of entities; relaxed: only counted */
    } figures[ESI_STORE_ACCESSES];
    _Atomic(int64_t) backlog[ESI_BACKLOG_GAUGES]; /* of outbox/backlog.h */
    struct esi_store_streak {
        _Atomic(int64_t)
            last_ns; /* of its last failure; 0: there is no streak. Read without the lock, as a hint */
        bool is_whole;
        int key_count;
        uint64_t keys[ESI_HEALTH_KEYS]; /* hashes */
        char cause[ESI_STORE_TEXT_BYTES];
    } streaks[ESI_STORE_ACCESSES];
    struct esi_repeated {
        _Atomic(uint64_t) hash; /* 0: none. Read without the lock, as a hint */
        int64_t until_ns;
        char text[ESI_REPEATED_TEXT_BYTES];
    } repeated[ESI_REPEATED_MAX]; /* alarms and messages that keep failing */
};

/* Counts a request that has begun at `begin_ns`, and ends now. */
void esi_health_count(struct esi_store_health *h, enum esi_store_access access, int64_t begin_ns,
                      bool has_failed);

/* Returns the sum of the times that were counted. Requests wait concurrently, so the sum can grow much faster than
 * the clock. It begins again at 0 after 2^63, which Prometheus takes for a restart. */
int64_t esi_health_time_us(const struct esi_store_health *h, enum esi_store_access access);

void esi_health_note_bad_row(struct esi_store_health *h, enum esi_store_access access, es_bin key,
                             const char *cause);
void esi_health_note_bad_store(struct esi_store_health *h, enum esi_store_access access, const char *cause);

/* `is_of_row`: a row has been read or written. A key without a row says nothing about the rows that exist. */
void esi_health_note_success(struct esi_store_health *h, enum esi_store_access access, bool is_of_row);

/* Returns whether loads or commits fail, and then writes a sentence with the cause. */
bool esi_health_is_failing(struct esi_store_health *h, char *text, size_t size);

/* An alarm or a message, for which `hash` stands, has failed and is repeated. The text stays until that one has
 * succeeded, or its next attempt is overdue. While there are ESI_REPEATED_MAX of them, further ones are left out. */
void esi_health_note_repeated(struct esi_store_health *h, uint64_t hash, const char *text);
void esi_health_note_done(struct esi_store_health *h, uint64_t hash);

/* Returns whether there is such a text, and then writes it. */
bool esi_health_is_repeating(struct esi_store_health *h, char *text, size_t size);

#endif
