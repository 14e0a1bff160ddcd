/* local_node.c - starts the command's node. */
#include "cli/observe/transport/local_node.h"

#include <engset.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include "cli/node/join.h"
#include "cli/node/numbered_name.h"
#include "cli/observe/transport/codec.h"
#include "cluster/node/command_name.h"

enum { NAME_BYTES = 256, LEAVE_MS = 1000 };

static pthread_mutex_t node_lock = PTHREAD_MUTEX_INITIALIZER; /* guards `references`, and the name */
static int references;

static pthread_mutex_t warning_lock = PTHREAD_MUTEX_INITIALIZER;
static char warning[400];

static es_err warning_keep(const es_log_event *event, void *unused)
{
    (void)unused;
    pthread_mutex_lock(&warning_lock);
    (void)snprintf(warning, sizeof warning, "%s", event->message);
    pthread_mutex_unlock(&warning_lock);
    return ES_OK;
}

bool esi_local_node_take_warning(char *out, size_t size)
{
    (void)!es_log_flush(LEAVE_MS); /* otherwise the cause is missing */
    pthread_mutex_lock(&warning_lock);
    (void)snprintf(out, size, "%s", warning);
    *warning = 0;
    pthread_mutex_unlock(&warning_lock);
    return *out;
}

static bool name_complete(const char *name, char out[NAME_BYTES])
{
    return snprintf(out, NAME_BYTES, "%s%s", name, strchr(name, '@') ? "" : "@127.0.0.1") < NAME_BYTES;
}

static es_err local_node_join(const struct esi_target_options *o, const char *target)
{
    char name[NAME_BYTES];
    const es_join_options join = {.cookie_file = o->cookie_file,
                                  .insecure_cleartext = o->insecure_cleartext,
                                  .insecure_cookie = o->insecure_cookie,
                                  .hidden = true,
                                  .peer_port = o->port,
                                  .listen_address = o->listen_address,
                                  .never_mapper = true};
    if (o->name)
        return name_complete(o->name, name) ? esi_command_join(name, &join, o->certs, name)
                                            : es_fail(ES_EINVAL, "--name is too long");
    return esi_numbered_name_join(ESI_WATCHER_NAME, target, &join, o->certs);
}

static void local_node_stop(void)
{
    es_node_leave(LEAVE_MS);
    (void)!es_node_stop(LEAVE_MS); /* it stops also after a timeout */
    esi_numbered_name_release();
}

static bool local_node_start(const struct esi_target_options *options, const char *target,
                             struct esi_target_error *error)
{
    (void)unsetenv("ENGSET_NODE"); /* that name belongs to the target */
    if (es_node_start(&(es_options){.schedulers = 1}) != ES_OK)
        return esi_target_lost(error, "%s", es_last_detail());
    if (local_node_join(options, target) != ES_OK) {
        esi_target_lost(error, "%s cannot be reached by its name: %s", target, es_last_detail());
        local_node_stop();
        return false;
    }
    if (es_log_add_handler("warning", ES_LOG_WARNING, warning_keep, NULL) == ES_OK)
        (void)!es_log_remove_handler("default"); /* an earlier node may have removed it */
    return true;
}

bool esi_local_node_ref(const struct esi_target_options *options, es_atom *out,
                        struct esi_target_error *error)
{
    char target[NAME_BYTES];
    if (!name_complete(options->node, target) || es_atom_make(target, strlen(target), out) != ES_OK)
        return esi_target_misused(error, "the node's name is too long, or not UTF-8");
    pthread_mutex_lock(&node_lock);
    const bool is_running = references > 0 || local_node_start(options, target, error);
    references += is_running;
    pthread_mutex_unlock(&node_lock);
    return is_running;
}

void esi_local_node_unref(void)
{
    pthread_mutex_lock(&node_lock);
    if (--references == 0)
        local_node_stop();
    pthread_mutex_unlock(&node_lock);
}
