/* receivers.c - each kind of receiver for each way to send, what a failure says, and receives with many
 * clauses. */
#include <engset.h>
#include "as_written.h"
#include "ending.h"
#include "quiet.h"

typedef struct {
    int32_t number;
} parcel;
ES_STRUCT(parcel, number);

typedef struct {
    int32_t number;
} letter;
ES_STRUCT(letter, number);

ES_ATOMS(r, a_name, nobody, ping, pong, filler);

#define HERE(name) ES_AT(name, es_am_nonode_nohost)

/* ---- sending ---- */

SHORT_STORY(a_term_is_a_receiver_if_it_is_a_pid_name_pair_or_alias)
{
    EXPECT(es_register(a_name, es_self()) == ES_OK);
    EXPECT(es_send(es_lend(es_self()), 0) == ES_OK && es_send(es_lend(a_name), 1) == ES_OK);
    EXPECT(es_send(es_lend(ES_TUPLE(a_name, es_am_nonode_nohost)), 2) == ES_OK);
    EXPECT(es_send(es_lend(es_alias(ES_ALIAS_REPLY)), 3) == ES_OK);
    EXPECT(es_send(es_lend(ES_TUPLE(a_name, nobody)), 4) == ES_OK);
    EXPECT(es_send(es_lend(nobody), 5) == ES_ENAME && es_last_error() == ES_ENAME);
    for (int i = 0; i < 4; i++)
        EXPECT_NEXT(i);
    EXPECT(is_quiet());
}

static es_pid spawn_limited(int64_t limit, es_limit_policy policy)
{
    return es_spawn_opt(ES_WITH(.name = "a_name", .message_limit = limit, .message_limit_policy = policy),
                        waits);
}

SHORT_STORY(a_sender_may_wait_for_a_name_on_its_own_node)
{
    es_pid p = spawn_limited(1, ES_LIMIT_KILL);
    EXPECT(es_send_wait(HERE(a_name), ping, 10) == ES_OK);
    EXPECT(es_send_wait(HERE(a_name), ping, 10) == ES_ETIMEOUT && info_of(p).messages == 1);
    EXPECT(es_send_wait(HERE(nobody), ping, 10) == ES_ENAME);
}

SHORT_STORY(a_wait_for_room_that_fails_names_receiver_and_cause)
{
    spawn_limited(1, ES_LIMIT_DROP_NEWEST);
    EXPECT(es_send_wait(a_name, ping, 0) == ES_OK);
    EXPECT(es_send_wait(a_name, ping, 0) == ES_ETIMEOUT && es_last_error() == ES_ETIMEOUT);
    EXPECT_IN(es_last_detail(), "send_wait: a_name: its mailbox stayed full until the timeout");
    EXPECT(es_send_wait(nobody, ping, 0) == ES_ENAME);
    EXPECT_IN(es_last_detail(), "send_wait: nobody: no process has that name");
    EXPECT(es_send_wait(dead_pid(), ping, 0) == ES_ECLOSED);
    EXPECT_IN(es_last_detail(), "no such process, or it has exited");
}

static void waits_with_a_pattern(void)
{
    es_send_wait(a_name, ES_ANY, 0);
}

SHORT_STORY(a_message_that_was_not_sent_takes_no_room)
{
    spawn_limited(1, ES_LIMIT_KILL);
    EXPECT_END("{badarg,send_wait}", waits_with_a_pattern);
    EXPECT(es_send_wait(a_name, ping, 0) == ES_OK);
}

static void sends_itself_three(void)
{
    for (int i = 0; i < 3; i++)
        EXPECT(es_send_wait(es_self(), i, 0) == ES_OK);
    EXPECT(got(0) && got(1) && got(2));
}

SHORT_STORY(a_process_never_waits_for_room_in_its_own_mailbox)
{
    es_ref ref;
    es_spawn_opt(ES_WITH(.monitor = &ref, .message_limit = 1), sends_itself_three);
    EXPECT_DOWN(ref, "normal");
}

static void waits_for_room(es_term number)
{
    EXPECT(es_send_wait(a_name, number, ES_INFINITY) == ES_OK);
}

static void takes_four_slowly(void)
{
    es_sleep(100);
    for (int i = 0; i < 4; i++) {
        EXPECT_NEXT(i);
        let_all_run();
    }
}

SHORT_STORY(senders_get_room_in_the_order_in_which_they_began_to_wait)
{
    es_ref ref;
    es_spawn_opt(ES_WITH(.name = "a_name", .monitor = &ref, .message_limit = 1), takes_four_slowly);
    for (int i = 0; i < 4; i++) {
        es_spawn(waits_for_room, i);
        let_all_run();
    }
    EXPECT_DOWN(ref, "normal");
}

SHORT_STORY(a_limit_counts_messages_by_name_and_structs_and_dropping_frees_them)
{
    for (es_limit_policy policy = ES_LIMIT_DROP_NEWEST; policy <= ES_LIMIT_DROP_OLDEST; policy++) {
        es_pid p = spawn_limited(2, policy);
        es_send(a_name, 1);
        es_send(a_name, 2);
        let_all_run();
        es_info full = info_of(p);
        EXPECT(es_give(p, es_new(parcel)) == ES_OK);
        EXPECT(es_send(a_name, 3) == ES_OK && es_send(HERE(a_name), 4) == ES_OK);
        let_all_run();
        EXPECT(full.messages_dropped == 0 && info_of(p).messages_dropped == 3);
        EXPECT(info_of(p).messages == 2 && info_of(p).memory_bytes == full.memory_bytes);
        EXPECT(es_unregister(a_name) == ES_OK);
    }
}

static _Atomic(bool) is_computing;

static UNCHECKED void computes(void)
{
    is_computing = true;
    for (volatile bool goes_on = true; goes_on;) {
    }
}

REAL_STORY(a_message_too_many_ends_a_receiver_that_computes, 1, "")
{
    es_ref ref;
    es_pid p = es_spawn_opt(ES_WITH(.monitor = &ref, .message_limit = 1), computes);
    while (!is_computing)
        es_sleep(1);
    es_send(p, ping);
    es_send(p, ping);
    EXPECT_DOWN(ref, "message_limit");
}

/* ---- calls ---- */

static void answers_pong(void)
{
    es_term from;
    for (;;)
        es_receive {
            es_case_call(from, ping)
                es_reply_to(from, pong);
            es_case_call(from, r)
                es_exit(ES_TUPLE(r, 1));
        }
}

SHORT_STORY(a_call_reaches_a_name_on_its_own_node_and_not_that_of_another)
{
    es_term answer = es_none();
    es_spawn_opt(ES_WITH(.name = "a_name"), answers_pong);
    EXPECT(es_is(es_call(HERE(a_name), ping, 10), pong));
    EXPECT(es_try_call(HERE(nobody), ping, 10, &answer) == ES_ECLOSED && es_is(answer, es_am_noproc));
    EXPECT(es_try_call(ES_AT(a_name, nobody), ping, 10, &answer) == ES_ECLOSED);
}

SHORT_STORY(a_call_that_fails_names_server_and_cause)
{
    es_pid p = es_spawn_opt(ES_WITH(.name = "a_name"), answers_pong);
    es_term answer = es_lend(filler);
    EXPECT(es_try_call(p, go, 10, &answer) == ES_ETIMEOUT && es_is_none(answer));
    EXPECT_IN(es_last_detail(), "call: a_name <0.");
    EXPECT_IN(es_last_detail(), ">: no answer in time");
    answer = es_lend(filler);
    EXPECT(es_try_call(p, ES_ANY, 10, &answer) == ES_EINVAL && es_is_none(answer));
    EXPECT(es_try_ask(a_name, ping, 10, r) == ES_EPROTO && es_last_error() == ES_EPROTO);
    EXPECT_IN(es_last_detail(), "the reply from a_name: pong");
    EXPECT(es_try_call(a_name, r, 10, &answer) == ES_ECLOSED && es_match(answer, ES_TUPLE(r, 1)));
    EXPECT_IN(es_last_detail(), "call: a_name exited before it replied: {r,1}");
    EXPECT(es_try_call(p, ping, 10, &answer) == ES_ECLOSED && es_is(answer, es_am_noproc));
    EXPECT_IN(es_last_detail(), "no such process");
    EXPECT(es_register(a_name, es_self()) == ES_OK);
    EXPECT(es_try_call(a_name, ping, 10, &answer) == ES_ECLOSED && es_is(answer, es_am_calling_self));
    EXPECT_IN(es_last_detail(), "call: a_name is the caller itself");
}

static void exits_with_the_answer(es_term request)
{
    es_exit(es_call(a_name, request, 1000));
}

/* Takes the call with `request`, and returns its `from`, which the caller owns. */
static es_term take_call(int request)
{
    es_term from = es_none();
    es_receive {
        es_case_call(from, request)
            from = es_keep(from);
    }
    return from;
}

SHORT_STORY(calls_can_be_answered_in_any_order_and_the_first_answer_counts)
{
    es_ref refs[3];
    es_term froms[3];
    EXPECT(es_register(a_name, es_self()) == ES_OK);
    for (int i = 0; i < 3; i++) {
        es_pid caller = es_spawn_monitor(&refs[i], exits_with_the_answer, i);
        froms[i] = take_call(i);
        EXPECT(es_match(froms[i], ES_TUPLE(caller, ES_ANY)));
    }
    for (int i = 2; i >= 0; i--) {
        EXPECT(es_reply_to(froms[i], ES_TUPLE(pong, i)) == ES_OK && es_reply_to(froms[i], r) == ES_OK);
        EXPECT(got_down(refs[i], ES_ANY, ES_TUPLE(pong, i)));
        EXPECT(es_reply_to(froms[i], r) == ES_OK);
    }
}

static void replies(es_term from)
{
    es_reply_to(from, ES_TUPLE(pong, 1));
}

static void replies_with_a_pattern(es_term from)
{
    es_reply_to(from, ES_ANY);
}

SHORT_STORY(another_process_than_the_server_may_answer)
{
    es_ref ref;
    EXPECT(es_register(a_name, es_self()) == ES_OK);
    es_spawn_monitor(&ref, exits_with_the_answer, 0);
    es_term from = take_call(0);
    EXPECT_END("{badarg,reply_to}", replies_with_a_pattern, from);
    es_spawn(replies, from);
    EXPECT_DOWN(ref, "{pong,1}");
}

static void answers_the_middle_one_and_exits(void)
{
    es_sleep(50);
    es_reply_to(take_call(1), pong);
    es_exit(ES_TUPLE(r, 1));
}

SHORT_STORY(a_server_that_ends_tells_the_callers_that_it_has_not_answered)
{
    es_ref refs[3];
    es_spawn_opt(ES_WITH(.name = "a_name"), answers_the_middle_one_and_exits);
    for (int i = 0; i < 3; i++) {
        es_spawn_monitor(&refs[i], exits_with_the_answer, i);
        let_all_run();
    }
    for (int i = 0; i < 3; i++)
        EXPECT_DOWN(refs[i], i == 1 ? "pong" : "{r,1}");
}

SHORT_STORY(a_part_of_the_answer_is_refused_wherever_the_pattern_has_it)
{
    es_term term;
    es_bin bytes;
    es_pid p = es_spawn(answers_pong);
    const es_literal patterns[] = {
        ES_T(&bytes),      ES_TUPLE(1, 2, &term),   ES_LIST(1, &term),
        ES_CONS(1, &term), ES_MAP(1, 2, 3, &bytes), ES_TUPLE(ES_LIST(ES_TUPLE(&term)), 1)};
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        EXPECT(es_try_ask(p, ping, 10, patterns[i]) == ES_EINVAL);
}

/* ---- long mailboxes ---- */

/* Makes the mailbox so long that a receive searches by the tags of its clauses. */
static void fill_mailbox(void)
{
    for (int i = 0; i < 100; i++)
        es_send(es_self(), ES_TUPLE(filler, i));
    EXPECT(!there_is(never_sent));
}

ES_ATOMS(c1, c2, c3, c4, c5, c6, c7, c8, c9, c10);

SHORT_STORY(each_of_ten_clauses_finds_its_message_in_a_long_mailbox)
{
    const es_atom atoms[] = {c1, c2, c3, c4, c5, c6, c7, c8, c9, c10};
    fill_mailbox();
    for (int i = 0; i < 10; i++) {
        es_send(es_self(), atoms[i]);
        es_receive {
            for (int clause = 0; clause <= i; clause++)
                es_case(atoms[clause])
                    EXPECT(clause == i);
            es_after(0)
                EXPECT(!"it was not found");
        }
    }
}

SHORT_STORY(a_clause_with_a_new_reference_hides_no_older_message_from_the_others)
{
    es_ref older = es_make_ref();
    es_send(es_self(), ES_TUPLE(older, 1));
    es_send(es_self(), ping);
    es_give(es_self(), es_new(parcel));
    fill_mailbox();
    es_ref newer = es_make_ref();
    int found = 0;
    es_receive {
        es_case(ES_TUPLE(older, 1))
            found++;
        es_case(ES_TUPLE(newer, 1)) {
        }
        es_after(0) {
        }
    }
    es_receive {
        es_case(ping)
            found++;
        es_case(ES_TUPLE(newer, 1)) {
        }
        es_after(0) {
        }
    }
    es_receive {
        es_case_struct(parcel, in)
            found += in->number + 1;
        es_case(ES_TUPLE(newer, 1)) {
        }
        es_after(0) {
        }
    }
    EXPECT(found == 3);
}

SHORT_STORY(the_first_message_after_a_reference_is_found_when_older_ones_are_gone)
{
    for (int taken = 0; taken <= 100; taken += 50) {
        fill_mailbox();
        es_ref ref = es_make_ref();
        es_send(es_self(), ES_TUPLE(ref, pong));
        for (int i = 99; i >= 100 - taken; i--)
            EXPECT(there_is(ES_TUPLE(filler, i)));
        EXPECT(there_is(ES_TUPLE(ref, pong)));
    }
}

SHORT_STORY(a_tuple_that_does_not_fit_a_struct_stays_for_other_clauses)
{
    es_atom name = {0};
    EXPECT(es_atom_make("parcel", 6, &name) == ES_OK);
    es_send(es_self(), ES_TUPLE(name, ping));
    es_send(es_self(), ES_TUPLE(name, 1, 2));
    es_send(es_self(), ES_TUPLE(ping, 1));
    es_send(es_self(), ES_TUPLE(name, 7));
    es_receive {
        es_case_struct(parcel, in)
            EXPECT(in->number == 7);
    }
    EXPECT_NEXT(ES_TUPLE(name, ping));
    EXPECT_NEXT(ES_TUPLE(name, 1, 2));
    EXPECT_NEXT(ES_TUPLE(ping, 1));
    EXPECT(is_quiet());
}

SHORT_STORY(messages_with_priority_keep_their_order_when_some_are_taken)
{
    es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS | ES_ALIAS_PRIORITY);
    es_send(es_self(), 9);
    es_send_priority(alias, 1);
    es_send_priority(alias, 2);
    EXPECT(got(2));
    es_send_priority(alias, 3);
    let_all_run();
    es_make_ref();
    es_send_priority(alias, 4);
    let_all_run();
    EXPECT_NEXT(1);
    EXPECT_NEXT(3);
    EXPECT_NEXT(4);
    EXPECT_NEXT(9);
}

SHORT_STORY(a_struct_in_a_long_mailbox_is_found_in_either_form_and_by_its_type_alone)
{
    es_atom name = {0};
    EXPECT(es_atom_make("parcel", 6, &name) == ES_OK);
    fill_mailbox();
    for (int i = 1; i <= 3; i++) {
        parcel *sent = es_new(parcel);
        sent->number = i;
        es_give(es_self(), sent);
    }
    es_give(es_self(), es_new(letter));
    es_receive {
        es_case_struct(letter, in)
            EXPECT(in->number == 0);
    }
    EXPECT(there_is(ES_TUPLE(name, 3)) && there_is(ES_TUPLE(name, 1)));
    es_receive {
        es_case_struct(parcel, in)
            EXPECT(in->number == 2);
    }
    EXPECT(!there_is(ES_TUPLE(name, ES_ANY)) && info_of(es_self()).messages == 100);
}

SHORT_STORY(a_reference_that_is_the_whole_message_is_found_in_a_long_mailbox)
{
    es_ref older = es_make_ref();
    es_send(es_self(), older);
    fill_mailbox();
    es_ref newer = es_make_ref();
    es_send(es_self(), newer);
    EXPECT(there_is(newer) && there_is(older));
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1); /* the places in reports take long to find */
    be_quiet();
    return run_all_tests(NULL, NULL);
}
