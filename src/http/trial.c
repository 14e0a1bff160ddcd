/* trial.c - decides whether the timeout of a request is a fault of the version.
 *
 * Requests also time out while a database cannot be reached, and no older version would do better. So with .probe a
 * timeout starts a probe. It counts only if that probe succeeds, and so has the last one before the request began.
 * One probe runs at a time, and counts at most one timeout. */
#include "http/trial.h"

#include <stdatomic.h>
#include <stdio.h>

ES_ATOMS(request_timeout);

enum { PROBE_MS = 1000, PROBE_STACK_BYTES = 1 << 20 };

/* Of one ES_HTTP(), in all its versions. The atomics are seq_cst. */
struct trial {
    _Atomic int64_t reached_ns; /* when the last probe has succeeded; 0: it has failed, or there was none */
    _Atomic int64_t busy_ns;    /* a probe runs until then at most. A flag would stay set after a kill */
};

/* NULL: there is no memory. */
static struct trial *trial_of(const struct esi_http_site *site)
{
    char name[64];
    (void)snprintf(name, sizeof name, "esi_trial_%s", site->connection->name); /* a long name is cut */
    return esi_persistent(name, sizeof(struct trial));
}

void esi_http_trial_timeout(const struct esi_http_site *site, es_atom version, int64_t start_ns)
{
    if (!version.w)
        return;
    if (!site->spec->probe) {
        es_release_count_failure(version, request_timeout);
        return;
    }
    struct trial *trial = trial_of(site);
    if (!trial || start_ns < trial->reached_ns)
        return;
    int64_t busy_ns = trial->busy_ns;
    if (es_now_ns() >= busy_ns &&
        atomic_compare_exchange_strong(&trial->busy_ns, &busy_ns, es_deadline_in_ms(2 * (int64_t)PROBE_MS)))
        es_spawn(site->request, version);
}

static void probe_main(const es_http_spec *spec)
{
    if (!spec->probe())
        es_exit(es_am_shutdown);
}

void esi_http_trial_main(const struct esi_http_site *site, es_atom version)
{
    const es_spawn_options options = {.link = true,
                                      .stack_size_bytes = site->spec->stack_size_bytes ?: PROBE_STACK_BYTES};
    struct trial *trial = trial_of(site);
    assert(trial);
    bool has_succeeded = false;
    es_trap_exit(true);
    const es_pid probe = es_spawn_opt(&options, probe_main, site->spec);
    es_term reason;
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, ES_ANY, &reason))
            has_succeeded = es_is(reason, es_am_normal);
        es_after(PROBE_MS) {
        }
    }
    if (!es_pid_is_none(probe))
        es_send_exit(probe, es_am_kill);
    if (has_succeeded && trial->reached_ns)
        es_release_count_failure(version, request_timeout);
    trial->reached_ns = has_succeeded ? es_now_ns() : 0;
    trial->busy_ns = 0;
    es_exit(es_am_normal);
}
