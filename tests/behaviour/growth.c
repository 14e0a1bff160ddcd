/* growth.c - for test_growth.py. `growth N` does work on N handlers, timeouts or elements, and prints the name of
 * each kind of work. It calls growth_mark() before the first and after each. */
#include <engset.h>
#include <stdio.h>
#include <stdlib.h>

ES_ATOMS(ping, arm, arm_all, update, cancel, count, rest);

static int64_t size;
static volatile int marks;

#define EACH(i)        for (int64_t i = 0; i < size; i++)
#define REQUIRE(holds) ((holds) ? (void)0 : es_exit(ES_TUPLE(es_am_error, __LINE__)))

static __attribute__((noinline)) void growth_mark(void)
{
    marks++;
}

static void report(const char *work)
{
    puts(work);
    growth_mark();
}

static void expect_length(es_term list, int64_t length)
{
    REQUIRE(es_list_length(list) == length);
    es_drop(list);
}

/* ---- event handlers ---- */

static int64_t events;

static es_answer counter_event(int *self, es_term event)
{
    (void)self;
    (void)event;
    events++;
    return es_ok();
}
ES_EVENT_HANDLER(counter, int, .event = counter_event);

/* Its handlers have one name, and stand behind the others. */
static void owner(es_term manager)
{
    EACH(i) es_must(es_event_add_supervised(manager, ES_HANDLER(counter), 0, NULL));
    EACH(i) es_must(es_event_add(manager, ES_HANDLER(counter, i), 0, NULL));
    report("event_add");
}

static void handlers(void)
{
    const es_pid manager = es_event_start(NULL);
    es_ref monitor;
    es_term list;
    es_spawn_monitor(&monitor, owner, manager);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, es_am_normal)) {
        }
    es_must(es_event_handlers(manager, &list));
    expect_length(list, size);
    report("event_owner_exits_and_list");
    es_must(es_event_sync_notify(manager, ping));
    REQUIRE(events == size);
    report("event_notify");
    es_must(es_sys_get_state(manager, &list));
    expect_length(list, size);
    report("event_state");
    EACH(i) es_must(es_event_delete(manager, ES_HANDLER(counter, i), 0, NULL));
    report("event_delete");
}

/* ---- timeouts ---- */

enum { NEVER_MS = 100000000 };

static es_step machine_event(int64_t *fired, const es_event *event, es_term state)
{
    int64_t i;
    (void)state;
    if (event->type == ES_EVENT_NAMED_TIMEOUT)
        ++*fired;
    else if (event->type == ES_EVENT_CALL)
        es_must(es_reply_to(event->from, *fired));
    else if (es_match(event->content, ES_TUPLE(arm, &i)))
        es_named_timeout(ES_TUPLE(ping, i), NEVER_MS, ping);
    else if (es_match(event->content, ES_TUPLE(update, &i)))
        es_named_timeout(ES_TUPLE(ping, i), ES_UPDATE, update);
    else if (es_match(event->content, ES_TUPLE(cancel, &i)))
        es_cancel_named_timeout(ES_TUPLE(ping, i));
    else if (es_is(event->content, arm_all))
        EACH(name) es_named_timeout(name, 0, ping);
    return es_keep_state();
}
ES_STATEM(machine, int64_t, .handle_event = machine_event);

static void cast_each(es_pid to, es_atom request)
{
    EACH(i) es_must(es_cast(to, ES_TUPLE(request, size - i)));
    es_ask(to, count, ES_INFINITY, 0);
}

static void timeouts(void)
{
    const es_pid pid = es_start(&machine, es_nil());
    cast_each(pid, arm);
    report("timeout_start");
    cast_each(pid, update);
    report("timeout_update");
    cast_each(pid, cancel);
    report("timeout_cancel");
    es_must(es_cast(pid, arm_all));
    es_ask(pid, count, ES_INFINITY, size);
    report("timeout_all_in_one_callback");
}

/* ---- a field beside a list ---- */

static void fields(void)
{
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    EACH(i) es_build(builder, i);
    es_build_end(builder);
    const es_term list = es_builder_finish(builder);
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        es_table table;
        int64_t field;
        es_must(es_table_new(&(es_table_options){.kind = kind}, &table));
        es_must(es_table_insert(table, 1, ES_TUPLE(ES_MAP(count, 7, rest, list), list)));
        EACH(i) REQUIRE(es_table_lookup(table, 1, ES_TUPLE(ES_MAP(count, &field), ES_ANY)));
    }
    report("table_field");
}

static void first(void *unused)
{
    (void)unused;
    growth_mark();
    handlers();
    timeouts();
    fields();
    fflush(stdout);
    es_halt(0);
}

int main(int argc, char **argv)
{
    if (argc != 2)
        return 2;
    size = atoll(argv[1]);
    return es_run(first, NULL, &(es_options){.schedulers = 1});
}
