/* behaviours.c - mailboxes, monitors, tasks, pools, state machines and event managers, with SIZE of their items. */
#include "echo.h"
#include "lists.h"
#include "timing.h"

ES_ATOMS(hello, reply, job, unlock, arm);

enum { SELECTIVE_RECEIVES = 20 };

ES_POOL(pool, .worker = &echo, .size = 4, .queue_limit = 1000);

static void measure_receive(void)
{
    const es_pid self = es_self();
    while (repeats("receive_by_value", size)) {
        for (long i = 0; i < size; i++)
            es_send(self, ES_TUPLE(reply, i, i));
        for (int i = 0; i < SELECTIVE_RECEIVES; i++) {
            es_send(self, ES_TUPLE(reply, -1, 0));
            es_receive {
                es_case(ES_TUPLE(reply, -1, ES_ANY)) {
                }
            }
        }
        for (long i = 0; i < size; i++)
            es_receive {
                es_case(ES_ANY) {
                }
            }
    }
}

static void measure_monitors(es_pid server)
{
    es_ref *refs = es_alloc((size_t)size * sizeof *refs);
    while (repeats("monitor", size)) {
        for (long i = 0; i < size; i++)
            refs[i] = es_monitor(server);
        for (long i = 0; i < size; i++)
            es_demonitor(refs[i], 0);
        es_ask(server, hello, TIMEOUT_MS, hello);
    }
}

static es_term identity(es_term term)
{
    return term;
}

static void measure_tasks(void)
{
    const es_term list = list_of(size, build_index);
    while (repeats("task", 1))
        es_drop(es_task_await(es_task_async(identity, 1), TIMEOUT_MS));
    while (repeats("task_each", size))
        es_drop(es_task_each(list, identity, ES_TASKS(.max_concurrency = (int)size)));
}

static void measure_calls(es_pid server)
{
    const es_pid workers = es_start(&pool, es_nil());
    while (repeats("pool_call", 1)) {
        es_term result;
        es_must(es_pool_call(workers, 1, TIMEOUT_MS, &result));
    }
    while (repeats("requests", size)) {
        es_requests *set = es_requests_new();
        es_response response;
        for (long i = 0; i < size; i++)
            es_must(es_requests_add(set, es_send_request(server, i), i));
        for (long i = 0; i < size; i++)
            es_must(es_requests_receive(set, TIMEOUT_MS, true, &response));
        es_requests_free(set);
    }
}

/* Postpones each job until the call `unlock`. */
static es_step machine_event(int *self, const es_event *event, es_term state)
{
    int64_t name;
    (void)self;
    if (event->type == ES_EVENT_CALL) {
        es_reply_to(event->from, hello);
        return es_is(event->content, unlock) ? es_next_state(unlock) : es_keep_state();
    }
    if (es_match(event->content, ES_TUPLE(arm, &name)))
        es_named_timeout(name, TIMEOUT_MS, hello);
    else if (!es_is(state, unlock))
        es_postpone();
    return es_keep_state();
}
ES_STATEM(machine, int, .handle_event = machine_event);

static void machine_finish(es_pid pid, es_atom last_call)
{
    es_ask(pid, last_call, TIMEOUT_MS, hello);
    es_must(es_stop_process(pid, es_am_normal, TIMEOUT_MS));
}

static void measure_machines(void)
{
    while (repeats("statem_postpone", size)) {
        const es_pid pid = es_start(&machine, es_nil());
        for (long i = 0; i < size; i++)
            es_cast(pid, job);
        machine_finish(pid, unlock);
    }
    while (repeats("statem_timeouts", size)) {
        const es_pid pid = es_start(&machine, es_nil());
        for (long i = 0; i < size; i++)
            es_cast(pid, ES_TUPLE(arm, i));
        machine_finish(pid, hello);
    }
}

static es_answer counter_event(int *self, es_term event)
{
    (void)event;
    ++*self;
    return es_ok();
}
ES_EVENT_HANDLER(counter, int, .event = counter_event);

static void measure_events(void)
{
    const es_pid manager = es_event_start(NULL);
    timing_begin();
    for (long i = 0; i < size; i++)
        es_must(es_event_add(manager, ES_HANDLER(counter, i), 0, NULL));
    timing_end("event_add", size);
    while (repeats("event_notify", size))
        es_must(es_event_sync_notify(manager, hello));
    timing_begin();
    for (long i = 0; i < size; i++)
        es_must(es_event_delete(manager, ES_HANDLER(counter, i), 0, NULL));
    timing_end("event_delete", size);
}

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    const es_pid server = es_start(&echo, es_nil());
    measure_receive();
    measure_monitors(server);
    measure_tasks();
    measure_calls(server);
    measure_machines();
    if (wants("event"))
        measure_events();
}
