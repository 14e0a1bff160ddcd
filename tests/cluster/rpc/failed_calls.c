/* failed_calls.c - proves that a caller may drop `*out` after each failure of a call. */
#include <engset.h>
#include "../conn/steps.h"
#include "expect.h"

static const es_term garbage = {UINT64_C(0xa5a5a5a5a5a5a5a0)};

static void never_replies(void)
{
    es_sleep(ES_INFINITY);
}

SHORT_STORY(out_is_none_after_a_timeout_and_the_reason_after_an_exit)
{
    const es_pid server = es_spawn(never_replies);
    es_term outs[] = {garbage, garbage, garbage}, *next = outs;
    EXPECT_INT(es_try_call(server, hello, 1, next++), ES_ETIMEOUT);
    EXPECT_INT(next - outs, 1);
    EXPECT(es_is_none(outs[0]));
    EXPECT_INT(es_pool_call(server, hello, 1, &outs[1]), ES_ETIMEOUT);
    EXPECT(es_is_none(outs[1]));
    es_send_exit(server, es_am_kill);
    EXPECT_INT(es_try_call(server, hello, 1, &outs[2]), ES_ECLOSED);
    EXPECT(es_is_atom(outs[2]));
}

SHORT_STORY(out_is_none_after_the_timeout_of_an_rpc)
{
    es_term out = garbage;
    join();
    listen_as("peer");
    EXPECT_INT(es_rpc(peer_name, echo, hello, ES_NIL, 1, &out), ES_ETIMEOUT);
    EXPECT(es_is_none(out));
}

SHORT_STORY(the_function_that_earlier_binaries_call_leaves_out_unchanged)
{
    es_term out = es_from_atom(stop);
    const es_pid server = es_spawn(never_replies);
    EXPECT_INT(esi_try_call(es_lend(server), es_from_atom(hello), 1, &out), ES_ETIMEOUT);
    EXPECT_EQUAL(out, stop);
}

TEST(test_out_is_none_after_a_failure_in_a_thread_outside_the_runtime)
{
    es_term out = garbage;
    assert_int_equal(es_try_call(echo, hello, -2, &out), ES_EINVAL);
    assert_true(es_is_none(out));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
