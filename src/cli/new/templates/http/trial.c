/* trial.c - the server that decides whether the timeout of a request is a fault of the version.
 *
 * Requests also time out while the database cannot be reached, and no older version would do better. So a timeout
 * starts a probe: a new connection that runs SELECT 1. The timeout counts only if the database has answered that
 * probe, and also the last one before the request began. One probe runs at a time, and counts at most one timeout. */
#include "trial.h"
#include "worker.h"

ES_ATOMS(trial, request_timeout);

enum { PROBE_MS = 1000, PROBE_STACK_BYTES = 1 << 20 };

typedef struct {
    es_pid probe;       /* ES_NO_PID: none runs */
    es_ref timer;       /* of its time limit */
    es_atom version;    /* of the request that has started it */
    int64_t reached_ns; /* when the last probe has succeeded; 0: it has failed, or there was none */
} trial_state;

void trial_report_timeout(es_atom version, int64_t start_ns)
{
    if (version.w) /* `make test` runs without a release */
        es_cast(trial, ES_TUPLE(request_timeout, version, start_ns));
}

static void probe_main(void)
{
    if (!database_answers(es_deadline_in_ms(PROBE_MS)))
        es_exit(es_am_shutdown);
}

static es_answer trial_init(trial_state *self, es_term args)
{
    es_trap_exit(true);
    self->probe = ES_NO_PID;
    return es_ok();
}

static es_answer trial_cast(trial_state *self, es_term message)
{
    es_atom version;
    int64_t start_ns;
    if (!es_match(message, ES_TUPLE(request_timeout, &version, &start_ns)))
        return es_unknown(message);
    if (!es_pid_is_none(self->probe) || start_ns < self->reached_ns)
        return es_noreply();
    self->version = version;
    self->probe = es_spawn_opt(ES_WITH(.link = true, .stack_size_bytes = PROBE_STACK_BYTES), probe_main);
    self->timer = es_start_timer(PROBE_MS, es_self(), es_nil());
    return es_noreply();
}

static void trial_on_probe(trial_state *self, bool has_succeeded)
{
    if (has_succeeded && self->reached_ns)
        es_release_count_failure(self->version, request_timeout);
    self->reached_ns = has_succeeded ? es_now_ns() : 0;
    self->probe = ES_NO_PID;
}

/* It ignores the timer and the end of a probe that is over. */
static es_answer trial_info(trial_state *self, es_term message)
{
    es_term reason;
    if (es_pid_is_none(self->probe))
        return es_noreply();
    if (es_match(message, ES_TUPLE(es_am_EXIT, self->probe, &reason))) {
        trial_on_probe(self, es_is(reason, es_am_normal));
    } else if (es_match(message, ES_TUPLE(es_am_timeout, self->timer, ES_ANY))) {
        es_send_exit(self->probe, es_am_kill);
        trial_on_probe(self, false);
    }
    return es_noreply();
}

ES_SERVER(trial_server, trial_state, .init = trial_init, .cast = trial_cast, .info = trial_info);
