/* callers.c - what calls of an entity leave behind, and callers that meet at one key. */
#include "ending.h"
#include "fixture.h"
#include "leftovers.h"
#include "outcome.h"

enum { SHORT_MS = 30, IDLE_MS = 100, LONG_MS = 5000 };

/* ---- leftovers ---- */

static void writes_and_reads(void)
{
    EXPECT_INT(es_try_ask(ONE, ES_TUPLE(note, "text"), LONG_MS, 0), ES_OK);
    EXPECT(number_of(ONE, add) > 0);
    EXPECT_INT(es_try_ask(ONE, notes, LONG_MS, "text"), ES_OK);
    EXPECT_INT(es_try_ask(ONE, "no request", LONG_MS, ES_ANY), ES_ECLOSED);
}

static void gives_up(void)
{
    EXPECT_INT(es_try_ask(ONE, pause_, SHORT_MS, ES_ANY), ES_ETIMEOUT);
    EXPECT_INT(es_try_ask(ONE, add, SHORT_MS, ES_ANY), ES_EBUSY);
    const es_term callback = await_call(paused);
    es_reply_to(callback, 0);
    es_drop(callback);
}

static void ends_the_entity(void)
{
    EXPECT_INT(es_try_ask(ONE, crash, LONG_MS, ES_ANY), ES_ECLOSED);
    EXPECT_INT(es_try_ask(ES_ENTITY("bank", refuses), get, LONG_MS, ES_ANY), ES_EBUSY);
}

static void loses_commits(void)
{
    for (int outcome = REFUSED; outcome <= LOST_AFTER; outcome++) {
        is_gated = true;
        call_begin(add);
        const es_term commit = await_call(commits);
        es_reply_to(commit, outcome);
        es_drop(commit);
        EXPECT(call_ended(add, outcome == REFUSED ? ES_EBUSY : ES_ECLOSED, ES_ANY));
    }
}

static void calls_a_new_key_in_vain(void)
{
    static int key;
    key++;
    EXPECT_INT(es_try_ask(ES_ENTITY("bank", key), get, SHORT_MS, ES_ANY), ES_EBUSY);
    EXPECT_INT(es_try_ask(ES_ENTITY("bank", -key), get, 0, ES_ANY), ES_EBUSY);
}

SHORT_STORY(calls_that_fail_leave_nothing)
{
    bank_start();
    EXPECT_LEAVES_NOTHING(writes_and_reads);
    EXPECT_LEAVES_NOTHING(gives_up);
    EXPECT_LEAVES_NOTHING(ends_the_entity);
    EXPECT_LEAVES_NOTHING(loses_commits);
    is_down = true;
    EXPECT_LEAVES_NOTHING(calls_a_new_key_in_vain);
    shard_close();
    EXPECT_LEAVES_NOTHING(calls_a_new_key_in_vain);
}

/* ---- callers that meet ---- */

STORY(callers_that_meet_at_a_new_key_reach_one_entity, "")
{
    enum { KEYS = 6, CALLERS = 3 };
    bank_start();
    for (int key = 1; key <= KEYS && !story_notes.failures; key++) {
        for (int i = 0; i < CALLERS; i++)
            es_spawn(caller_main, ES_TUPLE(ES_ENTITY("bank", key), add));
        for (int balance = 1; balance <= CALLERS; balance++)
            EXPECT(call_ended(add, ES_OK, balance));
    }
    EXPECT_INT(write_count, (int64_t)KEYS * CALLERS);
}

/* The caller's request stands between two others while `obstacle` is suspended. */
static void gives_up_between_patient_callers(es_pid obstacle, int64_t balance)
{
    EXPECT_INT(es_suspend(obstacle), ES_OK);
    call_begin(add);
    let_all_come_to_rest();
    call_begin(add);
    EXPECT_INT(took_ms(EXPECT_INT(es_try_ask(ONE, crash, SHORT_MS, ES_ANY), ES_EBUSY)), SHORT_MS);
    EXPECT_INT(es_resume(obstacle), ES_OK);
    EXPECT(call_ended(add, ES_OK, balance + 1));
    EXPECT(call_ended(add, ES_OK, balance + 2));
    EXPECT_INT(number_of(ONE, get), balance + 2);
}

SIMULATED_STORY(a_caller_that_gives_up_before_the_start_withdraws_only_its_request, "")
{
    bank_start();
    let_all_come_to_rest();
    gives_up_between_patient_callers(esi_directory_shard_host(service->directory, 0), 0);
}

SIMULATED_STORY(a_caller_that_gives_up_in_a_load_or_a_write_withdraws_only_its_request, "")
{
    bank_start();
    let_all_come_to_rest();
    gives_up_between_patient_callers(esi_writer_of(service, 0), 0);
    gives_up_between_patient_callers(esi_writer_of(service, 0), 2);
}

SIMULATED_STORY(an_entity_stays_for_a_patient_caller_after_a_call_with_a_short_timeout, "")
{
    bank_start();
    spec.idle_ms = IDLE_MS;
    call_begin(later);
    EXPECT(got(ES_TUPLE(later, ES_ANY)));
    EXPECT_INT(es_try_ask(ONE, get, SHORT_MS, 0), ES_OK);
    es_sleep(LONG_MS);
    if (!EXPECT_INT(service->active, 1))
        return;
    EXPECT_INT(number_of(ONE, release), 1);
    EXPECT(call_ended(later, ES_OK, 1));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
