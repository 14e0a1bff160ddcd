/* proc_files.c - repeats a read on another thread. The caller cannot leave the node's descriptor table itself,
 * because it wakes schedulers through it. */
#include "inspect/proc_files.h"

#include <errno.h>
#include <pthread.h>
#include "platform/sanitize.h"
#include "platform/thread.h"
#include "platform/valgrind.h"
#include "proc/schedule/current.h"

struct retry {
    void (*reader)(void *);
    void *context;
};

static void *retry_main(void *argument)
{
    const struct retry *retry = argument;
    if (esi_thread_unshare_descriptors())
        retry->reader(retry->context);
    return NULL;
}

void esi_proc_files_read(void (*reader)(void *context), void *context)
{
    errno = 0;
    reader(context);
    /* These tools assume that all threads have one descriptor table. */
    if (errno != EMFILE || esi_is_worker_thread() || ESI_TSAN || esi_valgrind_is_running())
        return;
    struct retry retry = {reader, context};
    pthread_t thread;
    if (pthread_create(&thread, NULL, retry_main, &retry) == 0)
        pthread_join(thread, NULL);
}
