/* entity_wake_up.c - an alarm wakes an entity without .info once, and one that .info ignores rings once. */
#include "support/check.h"

typedef struct {
    int64_t due_ms;
} job;
ES_STRUCT(job, due_ms);

static int wake_count, ring_count;

static es_answer job_init(job *self, es_term args)
{
    wake_count += self->due_ms != 0;
    return es_ok();
}

static es_answer job_call(job *self, es_term request, es_from from)
{
    self->due_ms = es_wall_ms() + 5000;
    es_must(es_entity_set_alarm(self->due_ms));
    return es_reply(es_am_ok);
}

static es_answer job_info(job *self, es_term message)
{
    ring_count++;
    return es_noreply();
}
ES_SERVER(waking, job, .init = job_init, .call = job_call, .state = ES_STATE(job));
ES_SERVER(ignoring, job, .call = job_call, .info = job_info, .state = ES_STATE(job));
ES_ENTITIES(wakers, .server = &waking, .stored_version = 1, .idle_ms = 500);
ES_ENTITIES(ignorers, .server = &ignoring, .stored_version = 1);

static void first(void *unused)
{
    es_start_link(&wakers, 0);
    es_start_link(&ignorers, 0);
    es_ask(ES_ENTITY("wakers", 1), 0, ES_INFINITY, es_am_ok);
    es_ask(ES_ENTITY("ignorers", 1), 0, ES_INFINITY, es_am_ok);
    es_sleep(120000);
    CHECK(wake_count == 1);
    CHECK(ring_count == 1);
    pass();
}

int main(void)
{
    return es_run_simulated(1, first, NULL, NULL, NULL);
}
