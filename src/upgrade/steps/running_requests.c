/* running_requests.c - asks the connection of each request whether its client still waits. */
#include "upgrade/steps/running_requests.h"

#include <engset/link.h>
#include "listener/http_hooks.h"
#include "proc/process/kin.h"
#include "upgrade/trial/trial.h"

enum { POLL_MS = 5 };

/* A connection that has become a stream runs another behaviour, and drops the question. */
static bool request_is_awaited(es_pid request)
{
    es_info info, connection;
    if (!es_process_info(request, &info) || !es_process_info(info.parent, &connection))
        return false;
    const struct esi_http_hooks *http = esi_version_http_hooks(connection.function);
    return http && !http->has_responded(info.parent, request, POLL_MS);
}

bool esi_running_requests_await(const struct esi_upgrade_plan *plan)
{
    const int64_t deadline_ns = es_deadline_in_ms(plan->requests_ms);
    struct esi_kin process;
    es_info info;
    for (uint64_t index = 0; esi_kin_next(&index, &process);) {
        if (!es_process_info(process.pid, &info) || esi_version_at((uintptr_t)info.function) != plan->from ||
            !esi_version_is_http_request(info.function))
            continue;
        while (request_is_awaited(process.pid)) {
            if (esi_trial_interrupts_command())
                return true;
            if (es_now_ns() >= deadline_ns)
                return false;
        }
    }
    return true;
}
