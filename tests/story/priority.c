/* priority.c - proves that a message with priority comes before those that wait, if its receiver allows it.
 * */
#include "story.h"
#include <engset/server.h>

ES_ATOMS(first, second, work, go, done);

/* The numbers that wait in the mailbox, in their order, as the digits of one number. */
static int64_t numbers_in_order(void)
{
    int64_t all = 0, number;
    for (;;)
        es_receive {
            es_case(&number)
                all = 10 * all + number;
            es_after(0)
                return all;
        }
}

/* Moves all that has arrived into the mailbox. */
static void look_for_nothing(void)
{
    es_receive {
        es_case(done) {
        }
        es_after(0) {
        }
    }
}

STORY(messages_with_priority_come_first_in_their_own_order, "")
{
    es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS | ES_ALIAS_PRIORITY);
    es_send(es_self(), 4);
    es_send(es_self(), 5);
    look_for_nothing();
    EXPECT(es_send_priority(alias, 1) == ES_OK);
    es_send_priority(alias, 2);
    look_for_nothing();
    es_make_ref();
    es_send_priority(alias, 3);
    es_send(alias, 6);
    EXPECT(numbers_in_order() == 123456);
}

/* The receiver decides. */
STORY(an_alias_without_priority_keeps_the_usual_order, "")
{
    es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS);
    es_send(es_self(), 1);
    es_send_priority(alias, 2);
    es_send(es_self(), 3);
    EXPECT(numbers_in_order() == 123);
    es_unalias(alias);
    es_send_priority(alias, 4);
    es_send(es_self(), 5);
    EXPECT(numbers_in_order() == 5);
}

STORY(a_reply_alias_takes_one_message_with_priority, "")
{
    es_ref alias = es_alias(ES_ALIAS_REPLY | ES_ALIAS_PRIORITY);
    es_send(es_self(), 2);
    es_send_priority(alias, 1);
    es_send_priority(alias, 3);
    EXPECT(numbers_in_order() == 12);
}

/* A receive that has looked at many messages has an index, and one for a new reference skips old messages. */
STORY(a_message_with_priority_is_found_in_a_long_mailbox, "")
{
    enum { WAITING = 200 };
    es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS | ES_ALIAS_PRIORITY);
    int64_t number;
    for (int64_t i = 0; i < WAITING; i++)
        es_send(es_self(), ES_TUPLE(work, i));
    look_for_nothing();
    es_ref ref = es_make_ref();
    es_send_priority(alias, ES_TUPLE(ref, 1));
    es_receive
        es_case(ES_TUPLE(ref, &number))
            EXPECT(number == 1);
    es_send_priority(alias, ES_TUPLE(work, -1));
    for (int64_t i = -1; i < WAITING; i++)
        es_receive
            es_case(ES_TUPLE(work, &number))
                EXPECT(number == i);
}

static bool asks_for_more(es_ref alias, int *times)
{
    if ((*times)++ == 0)
        es_send_priority(alias, 1);
    look_for_nothing(); /* a receive in a guard takes what has arrived */
    return false;
}

STORY(a_message_with_priority_that_comes_during_a_guard_is_seen, "")
{
    es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS | ES_ALIAS_PRIORITY);
    int64_t number = 0;
    int times = 0;
    es_send(es_self(), second);
    es_send(es_self(), 2);
    es_receive {
        es_case_when(second, asks_for_more(alias, &times)) {
        }
        es_case(&number) {
        }
    }
    EXPECT(number == 1);
    EXPECT(numbers_in_order() == 2);
    es_receive
        es_case(second) {
        }
}

/* ---- a server ---- */

static es_answer busy_call(es_ref *alias, es_term request, es_from from)
{
    (void)request;
    (void)from;
    *alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS | ES_ALIAS_PRIORITY);
    return es_reply(*alias);
}

static es_answer busy_info(es_ref *alias, es_term message)
{
    es_pid to;
    (void)alias;
    if (es_match(message, ES_TUPLE(work, &to))) {
        es_send(to, work);
        es_receive /* the others come meanwhile */
            es_case(go) {
            }
    } else if (es_match(message, ES_TUPLE(ES_ANY, &to))) {
        es_send(to, es_tuple_get(message, 0));
    }
    return es_noreply();
}
ES_SERVER(busy, es_ref, .call = busy_call, .info = busy_info);

STORY(a_server_handles_a_message_with_priority_next, "")
{
    es_ref alias;
    es_pid server = es_start_link(&busy, es_nil());
    es_ask(server, go, 5000, &alias);
    es_send(server, ES_TUPLE(work, es_self()));
    es_receive
        es_case(work) {
        }
    es_send(server, ES_TUPLE(second, es_self()));
    es_send_priority(alias, ES_TUPLE(first, es_self()));
    es_send(server, go);
    const es_atom expected[] = {first, second};
    for (int i = 0; i < 2; i++) {
        es_atom message;
        es_receive
            es_case(&message)
                EXPECT(es_atom_equal(message, expected[i]));
    }
}

/* ---- monitors ---- */

static void ends_when_told(void)
{
    es_receive
        es_case(go) {
        }
}

STORY(a_down_message_can_have_priority, "")
{
    es_pid child = es_spawn(ends_when_told);
    es_ref ref = es_monitor_opt(child, (&(es_monitor_options){.has_priority = true})),
           usual = es_monitor(child);
    es_term message;
    es_send(es_self(), work);
    es_send(child, go);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, usual, ES_ANY, ES_ANY, ES_ANY)) {
        }
    EXPECT(stays_there(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    es_receive
        es_case(&message)
            EXPECT(es_match(message, ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY)));
    es_receive
        es_case(&message)
            EXPECT(es_is(message, work));
}
