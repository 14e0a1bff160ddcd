/* dashboard/source.c - connects to the node on demand, and follows a pid file. */
#include "cli/dashboard/source.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

void esi_source_init(struct esi_source *source, const struct esi_target_options *options,
                     const char *pid_file)
{
    *source =
        (struct esi_source){.lock = PTHREAD_MUTEX_INITIALIZER, .options = *options, .pid_file = pid_file};
    if (pid_file)
        source->options.node = source->pid;
}

static void source_disconnect(struct esi_source *source)
{
    if (source->target)
        esi_target_close(source->target);
    source->target = NULL;
}

void esi_source_fini(struct esi_source *source)
{
    source_disconnect(source);
    pthread_mutex_destroy(&source->lock);
}

/* Returns NULL, or what is wrong with the file. */
static const char *source_read_pid(struct esi_source *source)
{
    FILE *file = fopen(source->pid_file, "re");
    if (!file)
        return strerror(errno);
    char pid[sizeof source->pid] = "";
    int found = fscanf(file, " %15[0-9]", pid);
    (void)fclose(file); /* it was only read */
    if (found != 1)
        return "the file has no pid";
    if (strcmp(pid, source->pid) != 0) {
        source_disconnect(source);
        memcpy(source->pid, pid, sizeof pid);
    }
    return NULL;
}

struct esi_target *esi_source_get(struct esi_source *source, struct esi_target_error *error)
{
    const char *cause = source->pid_file ? source_read_pid(source) : NULL;
    if (cause)
        snprintf(error->text, sizeof error->text, "%s: %s", source->pid_file, cause);
    else if (!source->target)
        source->target = esi_target_open(&source->options, error);
    error->is_lost = cause || !source->target;
    return error->is_lost ? NULL : source->target;
}

bool esi_source_is_alive(struct esi_source *source)
{
    if (source->pid_file && source_read_pid(source))
        return false;
    if (!source->target)
        return false;
    /* No node knows this query. Its error is the cheapest reply, and nodes of all releases send it. */
    struct esi_target_error error = {0};
    json_decref(esi_target_ask(source->target, "ping", NULL, &error));
    return !error.is_lost;
}
