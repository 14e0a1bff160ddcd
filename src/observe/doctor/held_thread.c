/* held_thread.c - describes the thread of a process that does not come back. */
#include "observe/doctor/held_thread.h"

#include "inspect/running.h"
#include "term/print.h"

#define GIVE_AWAY \
    "Put ES_BLOCKING { } around the library's call, or set .blocks = true for its server or pool."

static const struct {
    const char *text, *advice;
} causes[] = {
    [ESI_BLOCKED_IN_SECTION] = {"the call is in ES_BLOCKING, or in a callback with .blocks",
                                "Remove that, so that it waits without a thread."},
    [ESI_BLOCKED_FOR_LOCK] = {"it waits for a pthread lock or condition variable", GIVE_AWAY},
    [ESI_BLOCKED_WITH_LOCK] = {"the process holds a lock (pthread or stdio)",
                               "If the lock is yours, unlock before the call or use es_mutex. Otherwise "
                               "begin ES_BLOCKING { } before the lock is taken."},
    [ESI_BLOCKED_RARE] = {"only the real call can wait with these flags, or for this descriptor", GIVE_AWAY},
    [ESI_BLOCKED_IN_OPENSSL] = {"OpenSSL makes the call, and keeps its errors in the thread", GIVE_AWAY},
    [ESI_BLOCKED_IN_OTHER] = {"another library makes the call", "Call es_cooperate() for that one too."},
    [ESI_BLOCKED_NOT_REDIRECTED] = {"this call is not redirected", GIVE_AWAY},
};

const char *esi_finding_print_cause(struct esi_finding *finding, const struct esi_blocked_call *call)
{
    if (!call->named_library[0])
        return NULL;
    esi_finding_print(finding, " es_cooperate() names %s, but %s", call->named_library,
                      causes[call->cause].text);
    if (call->cause == ESI_BLOCKED_IN_OTHER)
        esi_finding_print(finding, ": %s", call->socket_library);
    esi_finding_print(finding, ".");
    return causes[call->cause].advice;
}

const char *esi_finding_print_cause_of(struct esi_finding *finding, uint64_t id)
{
    struct esi_blocked_call call;
    if (!esi_running_blocked_call(id, &call))
        return NULL;
    return esi_finding_print_cause(finding, &call);
}

static void pid_print(struct esi_finding *finding, uint64_t id)
{
    char bytes[32];
    struct esi_text text;
    esi_text_init(&text, bytes, sizeof bytes);
    esi_print_short(&text, esi_from_local_pid(id));
    esi_finding_print(finding, " %s", bytes);
}

bool esi_finding_print_bound(struct esi_finding *finding, uint64_t id)
{
    uint64_t first;
    const int count = esi_running_count_sharers(id, &first);
    if (!count)
        return false;

    pid_print(finding, first);
    if (count > 1)
        esi_finding_print(finding, " and %d more", count - 1);
    esi_finding_print(finding, " %s ready, but must continue on the thread of", count > 1 ? "are" : "is");
    pid_print(finding, id);
    esi_finding_print(finding, ".");
    return true;
}
