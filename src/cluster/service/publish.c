/* publish.c - gives the copy of a service its global name. */
#include "cluster/service/publish.h"

#include <engset/cluster.h>
#include <engset/global.h>
#include <engset/process.h>
#include "behaviour/retry.h"

ES_ATOMS(engset_service, resolve);

enum { CHECK_MS = 1000 };

/* The default method would kill one of the two processes, perhaps the holder's. Here both lose the name, and
 * the holder registers it again. */
static es_term publish_resolve(es_term arguments)
{
    (void)arguments;
    return es_from_atom(es_am_none);
}
ES_EXPORT(engset_service, resolve, 3, publish_resolve);

static void publisher_main(es_term argument)
{
    const es_global_options options = {.module = engset_service, .function = resolve};
    es_atom name;
    es_pid pid;
    if (!es_match(argument, ES_TUPLE(&name, &pid)))
        es_exit(es_am_badarg);
    for (;; es_sleep(CHECK_MS)) {
        const es_pid found = es_global_whereis(name);
        if (!es_pid_equal(found, pid) && (es_pid_is_none(found) || es_global_unregister(name) == ES_OK))
            (void)es_global_register(name, pid, &options); /* the next check repeats it */
    }
}

void esi_publication_set(struct esi_publication *p, es_atom name, es_pid pid)
{
    es_info info;
    const bool runs = es_process_info(p->publisher, &info);
    if (runs && es_pid_equal(p->pid, pid))
        return;
    if (runs)
        ESI_RETRY(es_send_exit(p->publisher, es_am_shutdown));
    p->pid = pid;
    p->publisher = es_pid_is_none(pid) ? ES_NO_PID : es_spawn_link(publisher_main, ES_TUPLE(name, pid));
}
