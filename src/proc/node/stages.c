/* stages.c - runs the process that stops the supervision trees, and records which processes it has signalled. */
#include "proc/node/stages.h"

#include <pthread.h>
#include <stdlib.h>
#include "base/alloc.h"
#include "base/log.h"
#include "proc/node/ends.h"
#include "proc/node/outside.h"
#include "proc/process/process.h"

void (*esi_await_name_hook)(void);
struct esi_tree_hooks esi_tree_hooks;

static pthread_mutex_t lock =
    PTHREAD_MUTEX_INITIALIZER;   /* guards `signalled`; only the allocator's is taken under it */
static struct esi_map signalled; /* bare nodes, under {id, 0} */
static int64_t stopper_limit_ms;

int64_t esi_stop_limit_ms(void)
{
    const char *text = getenv("ES_STOP_MS");
    const long wanted = text ? strtol(text, NULL, 10) : 0;
    return wanted > 0 ? wanted : ES_INFINITY;
}

bool esi_stop_claim_signal(uint64_t id)
{
    const struct esi_key key = {id, 0};
    pthread_mutex_lock(&lock);
    const bool is_new = !esi_map_find(&signalled, key);
    if (is_new && !esi_ends.stopper_is_done) {
        struct esi_map_node *node = esi_alloc(sizeof *node);
        if (node) /* without memory the process gets the signal twice */
            esi_map_insert(&signalled, node, key);
    }
    pthread_mutex_unlock(&lock);
    return is_new;
}

void esi_stop_forget_signals(void)
{
    pthread_mutex_lock(&lock);
    while (signalled.root) {
        struct esi_map_node *node = signalled.root;
        esi_map_remove(&signalled, node);
        esi_free(node);
    }
    pthread_mutex_unlock(&lock);
}

static void stopper_main(void *unused)
{
    (void)unused;
    esi_tree_hooks.stop(stopper_limit_ms);
}

static void stopper_exited(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)self;
    (void)attachment;
    (void)reason;
    esi_ends.stopper_is_done = true;
    sem_post(&esi_ends.ended);
}

void esi_stopper_start(int64_t limit_ms)
{
    static const struct esi_attachment_kind kind = {"stopper", ESI_ATTACHMENT_WAITER, stopper_exited};
    static struct esi_attachment attachment;
    if (!esi_tree_hooks.exist || !esi_tree_hooks.exist() || !esi_outside_enter())
        return;
    stopper_limit_ms = limit_ms;
    const es_pid stopper = esi_spawn_attached(stopper_main, NULL, &attachment, &kind, 0);
    esi_outside_leave();
    if (es_pid_is_none(stopper))
        esi_log(ESI_LOG_WARNING, "the supervision trees cannot be stopped in order: %s", es_last_detail());
    else
        esi_ends.has_stopper = true;
}
