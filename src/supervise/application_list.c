/* application_list.c - the applications that are linked into the program or loaded with a module, and the
 * time that they have to stop. */
#include "supervise/application.h"

#include <pthread.h>
#include <string.h>
#include <sys/param.h>
#include "base/uninterrupted.h"
#include "behaviour/closed.h"
#include "behaviour/part.h"
#include "platform/clock.h"
#include "proc/node/ends.h"
#include "proc/node/stages.h"
#include "proc/schedule/schedule.h"
#include "supervise/snapshot.h"

/* Newest first. `lock` guards the list and its links. Each link lies in its application's module, which may
 * be closed. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_application_link *known;

void esi_application_known(struct esi_application_link *link)
{
    esi_declares();
    uint32_t before = esi_uninterrupted_lock(&lock);
    link->next = known;
    known = link;
    esi_uninterrupted_unlock(&lock, before);
}

const es_application *esi_application_find(const char *name)
{
    const es_application *found = NULL;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (const struct esi_application_link *link = known; link && !found; link = link->next)
        if (strcmp(link->application->name, name) == 0 && esi_is_current(link))
            found = link->application;
    esi_uninterrupted_unlock(&lock, before);
    return found;
}

const es_application *esi_application_within(uintptr_t start, uintptr_t end, const char *version)
{
    const es_application *found = NULL;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (const struct esi_application_link *link = known; link; link = link->next) {
        const char *its = link->application->version;
        if ((uintptr_t)link >= start && (uintptr_t)link < end &&
            (!found || (its && strcmp(its, version) == 0)))
            found = link->application;
    }
    esi_uninterrupted_unlock(&lock, before);
    return found;
}

const es_application *esi_application_next_within(uintptr_t start, uintptr_t end, const es_application *after)
{
    const es_application *found = NULL;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (const struct esi_application_link *link = known; link && link->application != after;
         link = link->next) {
        if ((uintptr_t)link >= start && (uintptr_t)link < end)
            found = link->application;
    }
    esi_uninterrupted_unlock(&lock, before);
    return found;
}

__attribute__((constructor(150))) static void application_list_register(void)
{
    static struct esi_closed_list list = {&lock, (void *)&known, offsetof(struct esi_application_link, next),
                                          NULL};
    esi_closed_keep_clean(&list);
}

const char *esi_application_omission(const es_application *application)
{
    if (!application->supervisor && !application->start)
        return "it has nothing to start: set .supervisor or .start in ES_APPLICATION()";
    for (int64_t i = 0; i < application->phase_count; i++)
        if (!application->phases || !application->phases[i].run)
            return "a start phase has no function: write ES_PHASES({name, function})";
    return NULL;
}

enum { STOP_MS = 30000 };

int64_t esi_application_stop_ms(void)
{
    const int64_t limit_ms = esi_stop_limit_ms();
    return limit_ms == ES_INFINITY ? STOP_MS : limit_ms;
}

int64_t esi_application_stop_left_ms(void)
{
    const uint64_t begun_ns = esi_ends.stop_begun_ns;
    const int64_t elapsed_ms = begun_ns ? (es_now_ns() - (int64_t)begun_ns) / ESI_NS_PER_MS : 0;
    const int64_t left_ms = MAX(esi_application_stop_ms() - elapsed_ms, 0);
    const uint64_t deadline_ns = esi_sup_stop_deadline_ns();
    return deadline_ns == ESI_NO_DEADLINE ? left_ms : MIN(left_ms, esi_ms_until(deadline_ns));
}
