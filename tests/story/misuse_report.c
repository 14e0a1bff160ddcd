/* misuse_report.c - a plain process that calls a function wrongly gets a crash report with the way out. */
#include <engset.h>
#include "expect.h"
#include "outcome.h"

ES_ATOMS(stock);

static uint8_t buffer[600];
static struct {
    int number;
} no_ends;

static es_term identity(es_term term)
{
    return term;
}

static void ignores(es_term term)
{
    (void)term;
}

static void sleeps(void)
{
    es_sleep(ES_INFINITY);
}

static void awaits_twice(void)
{
    const es_task task = es_task_async(identity, 1);
    es_drop(es_task_await(task, ES_INFINITY));
    es_drop(es_task_await(task, ES_INFINITY));
}

static void drops_a_lent_value(size_t size)
{
    es_term value = es_none();
    EXPECT_INT(es_table_new(&(es_table_options){.name = stock}, NULL), ES_OK);
    EXPECT_INT(es_table_insert(stock, 1, es_bytes(buffer, size)), ES_OK);
    EXPECT(es_table_lookup(stock, 1, &value));
    es_drop(value);
}

#define BYTES "es_bytes(data, size)"

/* The name of the test, the reason, a part of the report, and the call. */
#define MISTAKES(X)                                                                                        \
    X(a_buffer_in_a_message, "{badarg,send}", BYTES, es_send(es_self(), ES_TUPLE(1, buffer)))              \
    X(a_buffer_in_a_call, "{badarg,call}", BYTES, es_drop(es_call(es_spawn(sleeps), ES_TUPLE(buffer), 1))) \
    X(a_buffer_in_a_kept_term, "{badarg,keep}", BYTES, es_drop(es_keep(ES_TUPLE(buffer))))                 \
    X(a_buffer_in_a_reason, "{badarg,exit}", BYTES, es_exit(ES_TUPLE(buffer)))                             \
    X(a_buffer_in_an_argument, "{badarg,spawn}", BYTES, es_spawn(ignores, ES_TUPLE(buffer)))               \
    X(a_drop_of_a_short_lent_value, "{not_owner,", "is only lent", drops_a_lent_value(3))                  \
    X(a_drop_of_a_long_lent_value, "{not_owner,", "is only lent", drops_a_lent_value(sizeof buffer))       \
    X(a_request_to_a_number, "{badarg,send_request}", "Pass a pid",                                        \
      es_exit(es_send_request(es_lend(1), 1).ref))                                                         \
    X(a_number_as_nodes, "{badarg,multi_call}", "list of atoms", es_drop(es_multi_call(1, stock, 1, 1)))   \
    X(a_wait_for_no_task, "{badarg,task}", "has not started", es_drop(es_task_await((es_task){0}, 1)))     \
    X(a_second_wait_for_a_task, "{badarg,task}", "only once", awaits_twice())                              \
    X(a_number_as_tasks, "{badarg,task_each}", "must be a list", es_drop(es_task_each(1, identity, NULL))) \
    X(a_reply_without_a_call, "{badarg,reply}", "es_reply_to()", es_answer_now(es_reply(1)))               \
    X(an_answer_without_a_callback, "{badarg,answer}", "callback", es_answer_now(es_ok()))                 \
    X(a_number_as_an_end, "{badarg,{not_an_end,", "es_in()", es_free(ES_WITH_ENDS(&no_ends, number)))

#define DEFINE(name, reason, part, call)                          \
    static void name(void)                                        \
    {                                                             \
        call;                                                     \
    }                                                             \
    LOGGED_STORY(name##_is_reported)                              \
    {                                                             \
        es_spawn(name);                                           \
        EXPECT(is_logged("crashed: " reason) && is_logged(part)); \
    }
MISTAKES(DEFINE)
