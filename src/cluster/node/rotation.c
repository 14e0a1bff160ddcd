/* rotation.c - rereads the cookie file, and keeps the node's keyring up to date.
 *
 * It opens the path anew each time, so it follows a symbolic link that was swapped. A file that is missing,
 * unsafe, empty or weak changes nothing. */
#include "cluster/node/rotation.h"

#include <engset/logger.h>
#include <engset/process.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "base/uninterrupted.h"
#include "platform/clock.h"

enum { POLL_MS = 1000, MS_PER_S = 1000, OVERLAP_MAX_S = 366 * 24 * 60 * 60, DETAIL_BYTES = 256 };

static const char previous_suffix[] = ".previous";

/* Guards `keyring` and `rotation.changes` of each struct esi_self. No other lock is taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* ---- the start ---- */

static es_err rotation_read_variable(int64_t *overlap_ms)
{
    const char *text = getenv("ES_COOKIE_ROTATION_S");
    if (!text)
        return ES_OK;
    const long long seconds = strtoll(text, NULL, 10);
    if (text[strspn(text, "0123456789")] || seconds > OVERLAP_MAX_S)
        return es_fail(ES_EINVAL, "join: ES_COOKIE_ROTATION_S=%s is not a number of seconds from 0 to %d",
                       text, OVERLAP_MAX_S);
    *overlap_ms = seconds * MS_PER_S;
    return ES_OK;
}

es_err esi_rotation_read_option(const es_join_options *options, int64_t *overlap_ms)
{
    *overlap_ms = options->cookie_rotation_ms;
    if (*overlap_ms < 0 || *overlap_ms > (int64_t)OVERLAP_MAX_S * MS_PER_S)
        return es_fail(ES_EINVAL, "join: .cookie_rotation_ms must be from 0 to a year");
    if (*overlap_ms && options->cookie)
        return es_fail(ES_EINVAL,
                       "join: .cookie_rotation_ms needs a cookie file, but the cookie is given as a string");
    if (*overlap_ms)
        return ES_OK;

    /* The variable may be meant for another program, so a cookie without a file is only a warning here. */
    const es_err error = rotation_read_variable(overlap_ms);
    if (*overlap_ms && options->cookie) {
        es_log(ES_LOG_WARNING,
               "join: ES_COOKIE_ROTATION_S is not applied: the cookie does not come from a file");
        *overlap_ms = 0;
    }
    return error;
}

/* A node that starts during a rotation has never seen the old cookie, which its peers may still need. */
static es_err rotation_add_previous(struct esi_self *self)
{
    char path[PATH_MAX + sizeof previous_suffix], cookie[ESI_COOKIE_MAX + 1];
    const char *difference;
    (void)snprintf(path, sizeof path, "%s%s", self->rotation.path, previous_suffix);
    if (access(path, F_OK) != 0)
        return ES_OK;
    const es_err error = esi_cookie_reread(path, cookie, &difference);
    if (error == ES_OK) {
        const int64_t until_ns = es_deadline_in_ms(self->rotation.overlap_ms);
        const uint32_t before = esi_uninterrupted_lock(&lock);
        esi_keyring_add_previous(&self->keyring, cookie, until_ns);
        esi_uninterrupted_unlock(&lock, before);
        es_log(ES_LOG_NOTICE, "the cookie in %s is valid for %lld ms; remove that file after the rotation",
               path, (long long)self->rotation.overlap_ms);
    }
    explicit_bzero(cookie, sizeof cookie);
    return error;
}

es_err esi_rotation_begin(const char *file, int64_t overlap_ms)
{
    struct esi_self *self = esi_self();
    const es_err error = esi_cookie_locate(file, self->rotation.path);
    if (error != ES_OK || !self->rotation.path[0])
        return error;
    self->rotation.overlap_ms = overlap_ms;
    return rotation_add_previous(self);
}

/* ---- rereading ---- */

void esi_rotation_copy(const struct esi_self *self, struct esi_keyring *out)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    *out = self->keyring;
    esi_uninterrupted_unlock(&lock, before);
}

static uint64_t rotation_count_changes(const struct esi_self *self)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const uint64_t changes = self->rotation.changes;
    esi_uninterrupted_unlock(&lock, before);
    return changes;
}

/* Applies the `cookie` that was read after `changes` changes. It may be stale if another process has applied
 * one since. ES_EAUTH: it is new and weak, as the beginning of a half-written file is. */
static es_err rotation_apply(struct esi_self *self, const char *cookie, uint64_t changes, bool *has_changed)
{
    const int64_t now_ns = es_now_ns(), overlap_ns = self->rotation.overlap_ms * ESI_NS_PER_MS;
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const bool is_rejected = esi_cookie_is_weak(cookie) && !esi_keyring_has(&self->keyring, cookie);
    if (!is_rejected && changes == self->rotation.changes)
        *has_changed = esi_keyring_change(&self->keyring, cookie, now_ns, overlap_ns);
    if (*has_changed)
        self->rotation.changes++;
    esi_uninterrupted_unlock(&lock, before);
    if (is_rejected)
        return es_fail(ES_EAUTH,
                       "%s has a cookie that is easy to guess: generate one with openssl rand -hex 32",
                       self->rotation.path);
    return ES_OK;
}

static es_err rotation_reread(struct esi_self *self)
{
    char cookie[ESI_COOKIE_MAX + 1];
    const char *path = self->rotation.path, *difference = NULL;
    bool has_changed = false;
    const uint64_t changes = rotation_count_changes(self);
    es_err error = esi_cookie_reread(path, cookie, &difference);
    if (error == ES_OK)
        error = rotation_apply(self, cookie, changes, &has_changed);
    explicit_bzero(cookie, sizeof cookie);
    if (!has_changed)
        return error;
    es_log(ES_LOG_NOTICE, "%s has a new cookie; the old one stays valid for %lld ms", path,
           (long long)self->rotation.overlap_ms);
    if (difference)
        es_log(ES_LOG_WARNING, "%s %s", path, difference);
    return ES_OK;
}

static void rotation_expire(struct esi_self *self)
{
    const int64_t now_ns = es_now_ns();
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const bool has_dropped = esi_keyring_expire(&self->keyring, now_ns);
    esi_uninterrupted_unlock(&lock, before);
    if (has_dropped)
        es_log(ES_LOG_NOTICE, "an old cookie is no longer valid");
}

void esi_rotation_refresh(struct esi_self *self)
{
    if (!self->rotation.overlap_ms)
        return;
    rotation_expire(self);
    (void)!rotation_reread(self); /* esi_rotation_main() reports a failure that lasts */
}

/* The first failure is not logged, since the file may be in the middle of a write. */
void esi_rotation_main(es_term unused)
{
    enum { FAILURES_TO_WARN = 2 };
    struct esi_self *self = esi_self();
    char detail[DETAIL_BYTES];
    (void)unused;
    es_label("cookie rotation");
    for (int64_t failures = 0;;) {
        es_sleep(POLL_MS);
        rotation_expire(self);
        failures = rotation_reread(self) == ES_OK ? 0 : failures + 1;
        if (failures != FAILURES_TO_WARN)
            continue;
        (void)snprintf(detail, sizeof detail, "%s", es_last_detail());
        es_log(ES_LOG_WARNING, "the node keeps its cookie: %s", detail);
    }
}
