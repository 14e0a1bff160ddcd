/* exchange/tests/takeover.c - a call outlives its process, unless the crash repeats. */
#include "bugs.h"
#include "keeper.h"
#include "phone.h"

ES_ATOMS(crash, recovery, farewells, listener);

enum fault { ABORT, KILL, NO_MEMORY, PARTITION, ALL_PARTITIONS, WITHOUT_RECOVERY, FAULTS };

static es_pid call_of(const struct phone *caller)
{
    char key[32];
    snprintf(key, sizeof key, "c%u@x", caller->address.port);
    return es_registry_whereis(exchange_calls, key);
}

/* Ends the call's process, and waits. A new one must have come without a message of a telephone. */
static void inject(enum fault fault, const struct phone *caller, int wait_ms)
{
    const es_pid call = call_of(caller), partition = info_of(call).parent;
    if (fault == WITHOUT_RECOVERY)
        es_send_exit(es_whereis(recovery), es_am_kill);
    if (fault == ABORT)
        es_send(call, ES_TUPLE(crash, (int)BUG_ABORT));
    else if (fault == PARTITION || fault == ALL_PARTITIONS)
        es_send_exit(fault == PARTITION ? partition : info_of(partition).parent, es_am_kill);
    else
        es_send_exit(call, fault == NO_MEMORY ? es_am_system_limit : es_am_kill);
    es_sleep(wait_ms);
    EXPECT(!es_is_alive(call) && !es_pid_is_none(call_of(caller)));
}

static void unregisters(struct phone *b)
{
    registers(b, "bob", 0, "");
    EXPECT(hears(b, "SIP/2.0 200 "));
}

static void expect_nothing_left(void)
{
    es_sleep(70000);
    EXPECT(exchange_calls_count() == 0 && es_table_size(exchange_store) == 0);
    close_exchange();
}

SIMULATED_STORY(a_call_outlives_each_fault_in_each_phase, "")
{
    enum { APART_MS = 6000 };
    char to[400];
    open_exchange_in("", "/dev/null");
    for (enum fault fault = ABORT; fault < FAULTS; fault++) {
        struct phone a = new_phone(), b = new_phone();
        rings(&a, &b);
        inject(fault, &a, APART_MS);
        answers(&b, "200 OK");
        EXPECT(hears(&a, "SIP/2.0 200 "));
        inject(fault, &a, APART_MS);
        says_in_call(&a, "ACK", 1, heard(&a, "To:", to));
        EXPECT(hears(&b, "ACK "));
        inject(fault, &a, APART_MS);
        says_in_call(&a, "INVITE", 2, to);
        EXPECT(hears(&b, "INVITE "));
        inject(fault, &a, APART_MS);
        const struct phone invited = b;
        picks_up(&a, &b, 2, to);
        b = invited; /* that ACK was lost */
        a.count--;
        picks_up(&a, &b, 2, to);
        says_in_call(&a, "BYE", 3, to);
        EXPECT(hears(&a, "SIP/2.0 200 ") && hears(&b, "BYE "));
        inject(fault, &a, 400);
        b.count = 0; /* that BYE was lost */
        EXPECT(hears(&b, "BYE "));
        answers(&b, "200 OK");
        unregisters(&b);
    }
    expect_nothing_left();
}

SIMULATED_STORY(faults_that_are_not_its_own_do_not_end_a_call_however_often_they_come, "")
{
    char to[400];
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), b = new_phone();
    connects(&a, &b, to);
    for (enum fault fault = NO_MEMORY; fault <= ALL_PARTITIONS; fault++)
        for (int i = 0; i < 4; i++)
            inject(fault, &a, 500);
    holds(&a, &b, 2, to);
    close_exchange();
}

SIMULATED_STORY(the_third_crash_ends_a_call_for_both_telephones_within_a_second_and_no_other_call, "")
{
    char to[400], other_to[400];
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), other = new_phone(), b = new_phone();
    connects(&other, &b, other_to);
    connects(&a, &b, to);
    const es_pid other_call = call_of(&other);
    inject(ABORT, &a, 1000);
    inject(KILL, &a, 1000);
    holds(&a, &b, 2, to);
    const int64_t crashed_ms = exchange_now_ms();
    inject(ABORT, &a, 10);
    EXPECT(hears(&a, "BYE ") && hears(&b, "BYE ") && exchange_now_ms() - crashed_ms < 1000);
    EXPECT(es_pid_equal(info_of(call_of(&a)).parent, es_whereis(farewells)) && es_is_alive(other_call));
    answers(&a, "200 OK");
    answers(&b, "200 OK");
    hangs_up(&other, &b, 2, other_to);
    unregisters(&b);
    expect_nothing_left();
}

SIMULATED_STORY(a_crash_that_repeats_while_it_rings_refuses_the_caller_and_cancels_the_callee, "")
{
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), b = new_phone();
    rings(&a, &b);
    for (int i = 0; i < 3; i++)
        inject(ABORT, &a, 10);
    EXPECT(hears(&a, "SIP/2.0 500 ") && hears(&b, "CANCEL "));
    unregisters(&b);
    expect_nothing_left();
}

SIMULATED_STORY(a_call_that_cannot_be_loaded_is_deleted_with_its_alias, "")
{
    open_exchange_in("", "/dev/null");
    keeper_keep("call 1@x", "malformed");
    keeper_keep("alias 2@x", "1@x");
    expect_nothing_left();
}

SIMULATED_STORY(a_rejection_waits_two_seconds_for_a_silent_telephone_also_after_a_crash, "")
{
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), b = new_phone(), silent = new_phone();
    registers(&silent, "bob", 3600, "");
    EXPECT(hears(&silent, "SIP/2.0 200 "));
    const int64_t begun_ms = exchange_now_ms();
    rings(&a, &b);
    answers(&b, "486 Busy Here");
    EXPECT(hears(&b, "ACK "));
    inject(ABORT, &a, 10);
    EXPECT(hears(&a, "SIP/2.0 486 "));
    EXPECT(exchange_now_ms() - begun_ms >= 2000 && exchange_now_ms() - begun_ms < 2500);
    close_exchange();
}

SIMULATED_STORY(an_invite_that_is_repeated_after_a_long_pause_can_be_answered, "")
{
    char to[400];
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), b = new_phone();
    registers(&b, "bob", 3600, "");
    EXPECT(hears(&b, "SIP/2.0 200 "));
    calls(&a, "anna", 1, "");
    EXPECT(hears(&a, "SIP/2.0 100 ") && hears(&b, "INVITE ") && es_suspend(call_of(&a)) == ES_OK);
    es_sleep(40000);
    inject(KILL, &a, 100);
    picks_up(&a, &b, 1, to);
    close_exchange();
}

REAL_STORY(a_full_socket_drops_new_calls_and_not_the_requests_of_others, 1, "")
{
    char to[400];
    open_exchange_in("", "/dev/null");
    struct phone a = new_phone(), b = new_phone(), late = new_phone(), noise = new_phone();
    connects(&a, &b, to);
    EXPECT(setsockopt(exchange->fd, SOL_SOCKET, SO_RCVBUF, &(int){32 << 10}, sizeof(int)) == 0);
    EXPECT(es_suspend(es_whereis(listener)) == ES_OK);
    calls(&late, "anna", 1, "");
    says_in_call(&a, "INVITE", 2, to);
    for (int i = 0; i < 500; i++)
        says_in_call(&noise, "ACK", 1, to);
    EXPECT(es_resume(es_whereis(listener)) == ES_OK);
    EXPECT(hears(&b, "INVITE ") && strstr(b.heard, "CSeq: 2 ") && es_pid_is_none(call_of(&late)));
    close_exchange();
}
