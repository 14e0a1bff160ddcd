/* event_swap.c - an event handler takes the place of another. */
#include "event.h"

static void notifies(es_pid *manager)
{
    for (int i = 0; i < 50; i++)
        es_event_notify(*manager, i);
}

STORY(a_swap_loses_no_event_and_shows_none_twice, "GEV-11")
{
    static es_pid m;
    m = manager_of_one(none);
    es_pid notifier = es_spawn(notifies, &m);
    for (int i = 0; i < 10; i++) {
        EXPECT(es_event_swap(m, ES_HANDLER(alarm_handler), r, ES_HANDLER(audit_handler), second, NULL) ==
               ES_OK);
        EXPECT(is_heard(alert, ended, r));
        EXPECT(is_heard(audit, started, ES_TUPLE(second, ES_TUPLE(alert, ES_ANY))));
        EXPECT(es_event_swap(m, ES_HANDLER(audit_handler), r, ES_HANDLER(alarm_handler), second, NULL) ==
               ES_OK);
        EXPECT(is_heard(audit, ended, r));
        EXPECT(is_heard(alert, started, ES_TUPLE(second, audit)));
    }
    wait_for_end(notifier);
    EXPECT(es_event_sync_notify(m, nop) == ES_OK);
    for (int i = 0; i < 50; i++) { /* in the order in which they were sent, whichever handler got them */
        int64_t n = -1;
        es_receive {
            es_case(ES_TUPLE(es_am_event, ES_ANY, heard_of, &n)) {
            }
            es_after(0) {
            }
        }
        EXPECT(n == i);
    }
    EXPECT(heard(alert, heard_of, nop));
    EXPECT(is_quiet());
}

STORY(a_handler_may_put_another_in_its_place, "GEV-11")
{
    es_term out = es_none();
    es_pid m = manager_of_one(none);
    EXPECT(es_event_add(m, ES_HANDLER(plain_handler), none, NULL) == ES_OK);
    EXPECT(es_event_sync_notify(m, ES_TUPLE(alert, change)) == ES_OK);
    EXPECT(is_heard(alert, ended, alert));
    EXPECT(is_heard(audit, started, ES_TUPLE(none, ES_TUPLE(alert, 1))));
    EXPECT(!is_heard(audit, heard_of, ES_ANY)); /* the old handler got this event */
    EXPECT(es_event_delete(m, ES_HANDLER(plain_handler), none, NULL) == ES_OK);
    EXPECT(has(m, ES_LIST(audit_name())));
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), none, NULL) == ES_OK);
    EXPECT(es_event_call(m, ES_HANDLER(alarm_handler), change, 5000, &out) == ES_OK && es_is(out, es_am_ok));
    EXPECT(has(m, ES_LIST(audit_name(), audit_name())));
    EXPECT(es_event_add(m, ES_HANDLER(alarm_handler), none, NULL) == ES_OK);
    EXPECT(es_event_sync_notify(m, ES_TUPLE(alert, change_badly)) == ES_OK);
    EXPECT(has(m, ES_LIST(audit_name(), audit_name())));
}

typedef struct {
    int64_t number;
} numbered;
extern es_event_handler numbered_handler;

static es_answer numbered_init(numbered *self, es_term args)
{
    EXPECT(es_match(args, &self->number) || es_match(args, ES_TUPLE(&self->number, ES_ANY)));
    return es_ok();
}

/* The handler with the number of the event is replaced by one with ten times that number. */
static es_answer numbered_event(numbered *self, es_term event)
{
    if (!es_match(event, self->number))
        return es_ok();
    return es_swap_handler(none, ES_HANDLER(numbered_handler), 10 * self->number);
}

static es_term numbered_terminate(numbered *self, es_term why)
{
    (void)why;
    return es_keep(self->number);
}
ES_EVENT_HANDLER(numbered_handler, numbered, .init = numbered_init, .event = numbered_event,
                 .terminate = numbered_terminate);

STORY(of_handlers_with_one_name_a_request_finds_the_first_in_the_list, "GEV-11")
{
    const es_pid m = es_event_start(ES_WITH(.link = true));
    for (int i = 1; i <= 4; i++)
        EXPECT(es_event_add(m, ES_HANDLER(numbered_handler), i, NULL) == ES_OK);
    const int swaps[] = {2, 1, 4, 20}, order[] = {40, 3, 200, 10};
    for (int i = 0; i < 4; i++)
        EXPECT(es_event_sync_notify(m, swaps[i]) == ES_OK);
    for (int i = 0; i < 4; i++) {
        es_term number = es_none();
        EXPECT(es_event_delete(m, ES_HANDLER(numbered_handler), none, &number) == ES_OK);
        EXPECT(es_match(number, order[i]));
    }
    EXPECT(has(m, ES_NIL));
}

STORY(a_handler_that_is_swapped_in_from_outside_comes_first, "GEV-11")
{
    es_pid m = manager_of_two();
    EXPECT(es_event_swap(m, ES_HANDLER(audit_handler), r, ES_HANDLER(alarm_handler, 2), second, NULL) ==
           ES_OK);
    EXPECT(has(m, ES_LIST(ES_TUPLE(alarm_name(), 2), alarm_name())));
}

STORY(a_swap_without_an_old_handler_installs_the_new_one, "GEV-12")
{
    es_term why = es_none();
    es_pid m = manager_of_one(none);
    EXPECT(es_event_swap(m, ES_HANDLER(plain_handler), r, ES_HANDLER(audit_handler), second, NULL) == ES_OK);
    EXPECT(is_heard(audit, started, ES_TUPLE(second, es_am_error)));
    EXPECT(has(m, ES_LIST(audit_name(), alarm_name())));
    EXPECT(es_event_swap(m, ES_HANDLER(alarm_handler), r, ES_HANDLER(audit_handler), refuse, &why) ==
               ES_EINVAL &&
           es_match(why, ES_TUPLE(es_am_error, ES_TUPLE(es_am_error, r))));
    EXPECT(has(m, ES_LIST(audit_name())));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
