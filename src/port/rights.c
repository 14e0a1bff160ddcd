/* rights.c - es_in_all_threads(). */
#include <engset/rights.h>

#include <string.h>
#include "platform/all_threads.h"
#include "port/child_servers.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

static es_err rights_report(struct esi_process *self, es_err error,
                            const struct esi_all_threads_result *result)
{
    char text[64];
    const char *reason = strerror_r(result->code, text, sizeof text);
    switch (error) {
    case ES_OK:
        if (!result->failed)
            return ES_OK;
        return esi_fail(self, ES_EOS, "in_all_threads: the function has failed in %d of %d threads: %s",
                        result->failed, result->count, reason);
    case ES_ENOTFOUND:
        return esi_fail(
            self, error,
            "in_all_threads: /proc/self/task cannot be read (%s): mount /proc for this PID namespace, "
            "and make the call before chroot() and Landlock",
            reason);
    case ES_ETIMEOUT:
        return esi_fail(
            self, error,
            "in_all_threads: the thread %d takes no signal: make the call before that thread starts",
            (int)result->tid);
    case ES_ELIMIT:
        return esi_fail(self, error,
                        "in_all_threads: a signal cannot be sent (%s): allow rt_tgsigqueueinfo in the system "
                        "call filter, and check ulimit -i",
                        reason);
    default:
        return esi_fail(self, error, "in_all_threads: %s", es_strerror(error));
    }
}

es_err es_in_all_threads(int (*function)(void *argument), void *argument)
{
    struct esi_all_threads_result result = {.code = 0};
    struct esi_process *self = esi_enter(); /* a process stays in this thread, and cannot be killed */
    es_err error = ES_EINVAL;
    if (function) {
        error = esi_all_threads_run(function, argument, &result);
        if (error == ES_OK)
            esi_child_servers_replace();
        error = rights_report(self, error, &result);
    } else {
        esi_fail(self, error, "in_all_threads: the function is NULL");
    }
    esi_leave();
    if (error == ES_EOS)
        *es_errno() = result.code;
    return error;
}
