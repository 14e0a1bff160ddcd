/* snapshot.c - copies the release handler's state under a lock. */
#include "upgrade/release/snapshot.h"

#include <stdio.h>
#include "base/uninterrupted.h"
#include "proc/node/hooks.h"
#include "upgrade/release/state.h"

static struct {
    pthread_mutex_t lock; /* guards the copy. No other lock is taken while it is held */
    struct esi_release_snapshot copy;
} published = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void release_publish(void)
{
    const uint32_t before = esi_uninterrupted_lock(&published.lock);
    for (int i = 0; i < ESI_VERSIONS; i++) {
        const struct esi_version *version = &esi_versions[i];
        (void)snprintf(published.copy.names[i], ESI_VERSION_BYTES, "%s", version->end ? version->name : "");
        published.copy.is_old[i] = version->may_retire;
    }
    published.copy.current = esi_version_current;
    (void)snprintf(published.copy.application, sizeof published.copy.application, "%s",
                   published.copy.current ? published.copy.current->application->name : "");
    published.copy.trial_ms = esi_release_options.trial_ms;
    published.copy.record = esi_release_record;
    esi_uninterrupted_unlock(&published.lock, before);
}

void esi_release_publish(void)
{
    if (es_self().id == esi_release_handler)
        release_publish();
}

void esi_release_publish_command(const char *name, const char *version)
{
    release_publish();
    const uint32_t before = esi_uninterrupted_lock(&published.lock);
    (void)snprintf(published.copy.command, sizeof published.copy.command, "%s%s%s", name, version ? " " : "",
                   version ? version : "");
    esi_uninterrupted_unlock(&published.lock, before);
}

void esi_release_snapshot_read(struct esi_release_snapshot *out)
{
    const uint32_t before = esi_uninterrupted_lock(&published.lock);
    *out = published.copy;
    esi_uninterrupted_unlock(&published.lock, before);
}

void esi_release_snapshot_read_good(char out[static ESI_VERSION_BYTES])
{
    const uint32_t before = esi_uninterrupted_lock(&published.lock);
    const char *good = published.copy.current ? esi_record_good(&published.copy.record, 0) : NULL;
    (void)snprintf(out, ESI_VERSION_BYTES, "%s", good ? good : "");
    esi_uninterrupted_unlock(&published.lock, before);
}

static void release_snapshot_clear(void)
{
    pthread_mutex_lock(&published.lock);
    published.copy.current = NULL;
    pthread_mutex_unlock(&published.lock);
}

__attribute__((constructor(150))) static void release_snapshot_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = release_snapshot_clear};
    esi_node_hooks_add(&hooks);
}
