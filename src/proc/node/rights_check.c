/* rights_check.c - logs an error if the node's threads differ in their privileges.
 *
 * It compares the worker threads and the first thread with the watchdog's. The program's other threads may differ
 * on purpose. A program gives up its rights at its start, so the checks become rarer as the node gets older. */
#include "proc/node/rights_check.h"

#include <stdio.h>
#include <unistd.h>
#include "base/log.h"
#include "platform/clock.h"
#include "platform/thread_rights.h"
#include "proc/schedule/worker.h"

#define PAUSE_MAX_NS  (60 * ESI_NS_PER_S)
#define BUSY_PAUSE_NS ESI_NS_PER_S /* at least, while processes run and keep their threads */
#define CONFIRM_NS    (50 * ESI_NS_PER_MS)

/* A thread may differ for a moment, so a difference must be seen again. setuid() changes the capabilities of one
 * thread after the other, and waits for each of them to get a core. */
enum { SIGHTINGS = 2, SIGHTINGS_WITH_OTHER_USER = 100 };

static struct {
    uint64_t started_ns, due_ns, busy_due_ns;
    pid_t suspect; /* the thread that has differed at the last check; 0: none */
    int sightings;
    int64_t handovers; /* of the node, at the last check */
    bool is_logged;
} check;

static int64_t rights_check_handovers(void)
{
    return (int64_t)atomic_load_explicit(&esi_node.handovers, memory_order_relaxed); /* only a hint */
}

void esi_rights_check_init(uint64_t now_ns)
{
    check.started_ns = check.due_ns = now_ns;
    check.busy_due_ns = now_ns + BUSY_PAUSE_NS;
    check.handovers = rights_check_handovers();
    check.suspect = 0;
    check.is_logged = false;
}

/* Returns the kinds in which the thread differs from `own`; 0 if only its user does, or it has ended. */
static unsigned rights_check_thread(pid_t tid, const struct esi_rights *own)
{
    char path[64];
    struct esi_rights other;
    (void)snprintf(path, sizeof path, "/proc/self/task/%d/status", (int)tid);
    if (!tid || !esi_rights_read(path, &other) || other.is_zombie)
        return 0;
    const unsigned kinds = esi_rights_compare(own, &other);
    return kinds == 1u << ESI_RIGHTS_USER ? 0 : kinds;
}

/* Returns a thread that differs, or 0. */
static pid_t rights_check_find(const struct esi_rights *own)
{
    for (int i = 0; i < esi_worker_slots(); i++) {
        const struct esi_worker *w = atomic_load_explicit(&esi_node.workers[i], memory_order_acquire);
        const pid_t tid = w && !esi_worker_is_dedicated(w) ? w->tid : 0; /* there may be thousands */
        if (tid && rights_check_thread(tid, own))
            return tid;
    }
    const pid_t first = getpid();
    return rights_check_thread(first, own) ? first : 0;
}

static void rights_check_log(pid_t tid, unsigned kinds)
{
    esi_log(ESI_LOG_ERROR,
            "the node's threads differ in their rights (thread %d:%s%s%s), so a process can regain dropped "
            "privileges: make the change with es_in_all_threads(), or in main() before the node starts",
            (int)tid, kinds & 1u << ESI_RIGHTS_CAPABILITIES ? " capabilities" : "",
            kinds & 1u << ESI_RIGHTS_SECCOMP ? " seccomp" : "",
            kinds & 1u << ESI_RIGHTS_NO_NEW_PRIVS ? " no_new_privs" : "");
}

static void rights_check_confirm(const struct esi_rights *own)
{
    const unsigned kinds = rights_check_thread(check.suspect, own);
    check.sightings++;
    check.is_logged =
        kinds && check.sightings >= (kinds & 1u << ESI_RIGHTS_USER ? SIGHTINGS_WITH_OTHER_USER : SIGHTINGS);
    if (check.is_logged)
        rights_check_log(check.suspect, kinds);
    if (check.is_logged || !kinds)
        check.suspect = 0;
}

static void rights_check_plan(uint64_t now_ns)
{
    const uint64_t age_ns = now_ns - check.started_ns;
    const uint64_t pause_ns = age_ns / 2 < PAUSE_MAX_NS ? age_ns / 2 : PAUSE_MAX_NS;
    check.handovers = rights_check_handovers();
    check.due_ns = now_ns + (check.suspect ? CONFIRM_NS : pause_ns);
    check.busy_due_ns = check.suspect ? check.due_ns : check.due_ns + pause_ns + BUSY_PAUSE_NS;
}

bool esi_rights_check(uint64_t now_ns, bool is_quiet)
{
    struct esi_rights own;
    const bool is_early = is_quiet || rights_check_handovers() != check.handovers;
    if (check.is_logged || now_ns < (is_early ? check.due_ns : check.busy_due_ns))
        return check.suspect != 0;
    if (!esi_rights_read("/proc/thread-self/status", &own)) {
        check.suspect = 0;
    } else if (check.suspect) {
        rights_check_confirm(&own);
    } else {
        check.suspect = rights_check_find(&own);
        check.sightings = 1;
    }
    rights_check_plan(now_ns);
    return check.suspect != 0;
}
