/* mistakes.c - runs the programs of tests/compile that a plain compiler lets pass. Each ends with the reason
 * of a check in the runtime; what one forgets is released when it ends. tests/source/test_mistakes.py checks
 * that none is missing here. */
#define ES_NO_STRICT
#include <engset.h>
#include "story.h"
#include "proc/fault/report.h"
#include "proc/mailbox/quarantine.h"
#include "desk.h"
#include "post.h"
#include "screen.h"
#include "shop.h"

#pragma GCC diagnostic ignored "-Wpragmas"
#pragma GCC diagnostic ignored "-Wunknown-warning-option"
#pragma GCC diagnostic ignored "-Wfree-nonheap-object"
#pragma GCC diagnostic ignored "-Wmismatched-dealloc"
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wnonnull"
#pragma GCC diagnostic ignored "-Wunused-result"
#pragma GCC diagnostic ignored "-Wunused-value"
#pragma GCC diagnostic ignored "-Wunused-variable"
#pragma GCC diagnostic ignored "-Wuse-after-free"

#define server callback_is_null
#include "../compile/contract/callback_is_null.c"
#undef server
#define client conversation_not_ended
#include "../compile/contract/conversation_not_ended.c"
#undef client
#define server next_state_not_used
#include "../compile/contract/next_state_not_used.c"
#undef server
#define server next_state_used_twice
#include "../compile/contract/next_state_used_twice.c"
#undef server
#define client object_offered_after_it_was_given
#include "../compile/contract/object_offered_after_it_was_given.c"
#undef client
#define client object_sent_after_it_was_given
#include "../compile/contract/object_sent_after_it_was_given.c"
#undef client
#define client object_used_after_a_step
#include "../compile/contract/object_used_after_a_step.c"
#undef client
#define client object_used_after_it_was_sent
#include "../compile/contract/object_used_after_it_was_sent.c"
#undef client
#define draw request_object_used_after_a_cast
#include "../compile/contract/request_object_used_after_a_cast.c"
#undef draw
#define client second_object_used_after_a_step
#include "../compile/contract/second_object_used_after_a_step.c"
#undef client
#define client state_in_a_struct
#include "../compile/contract/state_in_a_struct.c"
#undef client
#define client state_kept_by_a_message
#include "../compile/contract/state_kept_by_a_message.c"
#undef client
#define server state_of_the_last_round
#include "../compile/contract/state_of_the_last_round.c"
#undef server
#define client state_offered_after_a_step
#include "../compile/contract/state_offered_after_a_step.c"
#undef client
#define client state_offered_with_an_object_after_a_step
#include "../compile/contract/state_offered_with_an_object_after_a_step.c"
#undef client
#define server state_received_after_a_step
#include "../compile/contract/state_received_after_a_step.c"
#undef server
#define client state_used_after_a_step
#include "../compile/contract/state_used_after_a_step.c"
#undef client
#define client state_used_after_a_step_on_one_way
#include "../compile/contract/state_used_after_a_step_on_one_way.c"
#undef client
#define client state_used_after_a_step_with_an_object
#include "../compile/contract/state_used_after_a_step_with_an_object.c"
#undef client
#define server state_used_after_receiving
#include "../compile/contract/state_used_after_receiving.c"
#undef server
#define f alias_used_after_give
#include "../compile/ownership/alias_used_after_give.c"
#undef f
#define f freed_by_free
#include "../compile/ownership/freed_by_free.c"
#undef f
#define f given_in_a_loop
#include "../compile/ownership/given_in_a_loop.c"
#undef f
#define f given_on_one_way_and_used_on_all
#include "../compile/ownership/given_on_one_way_and_used_on_all.c"
#undef f
#define f given_on_one_way_and_used_there
#include "../compile/ownership/given_on_one_way_and_used_there.c"
#undef f
#define f given_twice
#include "../compile/ownership/given_twice.c"
#undef f
#define f inner_pointer_given
#include "../compile/ownership/inner_pointer_given.c"
#undef f
#define f inner_pointer_used_after_give
#include "../compile/ownership/inner_pointer_used_after_give.c"
#undef f
#define f kept_on_one_way
#include "../compile/ownership/kept_on_one_way.c"
#undef f
#define f local_variable_given
#include "../compile/ownership/local_variable_given.c"
#undef f
#define f member_used_after_give
#include "../compile/ownership/member_used_after_give.c"
#undef f
#define f new_memory_ignored
#include "../compile/ownership/new_memory_ignored.c"
#undef f
#define f parameter_used_after_give
#include "../compile/ownership/parameter_used_after_give.c"
#undef f
#define f static_variable_given
#include "../compile/ownership/static_variable_given.c"
#undef f
#define f used_after_give
#include "../compile/ownership/used_after_give.c"
#undef f
#define f used_on_one_way_after_give
#include "../compile/ownership/used_on_one_way_after_give.c"
#undef f

/* ------------------------ what the programs need */

static es_pid taker;
static tcp_server_Ready *peer; /* of the last new_client() */

static tcp_client_Ready *new_client(void)
{
    tcp_client_Ready *client;
    tcp_new(&client, &peer);
    return client;
}

/* A server to which Connect has been sent. */
static tcp_server_Ready *called_server(void)
{
    tcp_client_ConnResult *asked = tcp_client_Ready_send_Connect(new_client(), 1, 80);
    EXPECT(asked != NULL);
    return peer;
}

/* A server to which Close has been sent. */
static tcp_server_Connected *connected_server(void)
{
    tcp_server_Connected *server = NULL;
    tcp_client_ConnResult *asked = tcp_client_Ready_send_Connect(new_client(), 1, 80);
    tcp_server_Ready_RECV(peer, m)
        ES_ON(Connect, next)
            server = tcp_server_ConnResult_send_OK(next);
        ES_ON(Close)
            EXPECT(false);
        ES_ON(TIMEOUT)
            EXPECT(false);
        ES_ON(PEER_GONE)
            EXPECT(false);
    ES_ON_END
    tcp_client_ConnResult_RECV(asked, m)
        ES_ON(OK, next)
            tcp_client_Connected_send_Close(next);
        ES_ON(CouldNot, next)
            EXPECT(false);
        ES_ON(PEER_GONE)
            EXPECT(false);
    ES_ON_END
    return server;
}

/* The client's end of a new conversation. The server's end stays open. */
#define NEW_CLIENT(contract)              \
    __extension__({                       \
        contract##_client_Open *client;   \
        contract##_server_Open *server;   \
        contract##_new(&client, &server); \
        client;                           \
    })

#define STALE   "{protocol,stale_state}"
#define TOUCHED "{signal,sigsegv," /* with ES_POISON=1 */

/* The name of a program, its arguments, and how its exit reason begins. */
#define MISTAKES(X)                                                                                          \
    X(callback_is_null, (called_server()), "{signal,sigsegv,")                                               \
    X(conversation_not_ended, (new_client(), true), "normal")                                                \
    X(next_state_not_used, (called_server()), "normal")                                                      \
    X(next_state_used_twice, (called_server()), STALE)                                                       \
    X(object_offered_after_it_was_given, (NEW_CLIENT(large_shop), taker, es_new(form)), "{use_after_give,")  \
    X(object_sent_after_it_was_given, (NEW_CLIENT(desk), taker, es_new(form)), "{use_after_give,")           \
    X(object_used_after_a_step, (NEW_CLIENT(desk)), TOUCHED)                                                 \
    X(object_used_after_it_was_sent, (NEW_CLIENT(large_shop)), TOUCHED)                                      \
    X(request_object_used_after_a_cast, (taker, es_new(page)), TOUCHED)                                      \
    X(second_object_used_after_a_step, (NEW_CLIENT(post), new_client()), TOUCHED)                            \
    X(state_in_a_struct, (&(struct caller){new_client()}), STALE)                                            \
    X(state_kept_by_a_message, (NEW_CLIENT(desk), new_client()), STALE)                                      \
    X(state_of_the_last_round, (called_server()), "{protocol,tcp,'Ready',['Connect','Close'],stale_state}")  \
    X(state_offered_after_a_step, (NEW_CLIENT(large_shop)), "{protocol,large_shop,'Open',")                  \
    X(state_offered_with_an_object_after_a_step, (NEW_CLIENT(large_shop), es_new(form)),                     \
      "{protocol,large_shop,'Open',")                                                                        \
    X(state_received_after_a_step, (connected_server()), "{protocol,tcp,'Connected',['Close'],stale_state}") \
    X(state_used_after_a_step, (new_client()), STALE)                                                        \
    X(state_used_after_a_step_on_one_way, (new_client(), true), STALE)                                       \
    X(state_used_after_a_step_with_an_object, (NEW_CLIENT(desk)), "{protocol,desk,'Open',")                  \
    X(state_used_after_receiving, (connected_server()), STALE)                                               \
    X(alias_used_after_give, (taker), TOUCHED)                                                               \
    X(freed_by_free, (), "{signal,sigabrt,")                                                                 \
    X(given_in_a_loop, (taker), "{use_after_give,")                                                          \
    X(given_on_one_way_and_used_on_all, (taker, true), TOUCHED)                                              \
    X(given_on_one_way_and_used_there, (taker, true), TOUCHED)                                               \
    X(given_twice, (taker), "{use_after_give,")                                                              \
    X(inner_pointer_given, (taker), "{not_owner,")                                                           \
    X(inner_pointer_used_after_give, (taker), TOUCHED)                                                       \
    X(kept_on_one_way, (taker, false), "normal")                                                             \
    X(local_variable_given, (taker), "{not_owner,")                                                          \
    X(member_used_after_give, (taker, &(struct box){es_new(frame)}), TOUCHED)                                \
    X(new_memory_ignored, (), "normal")                                                                      \
    X(parameter_used_after_give, (taker, es_new(frame)), TOUCHED)                                            \
    X(static_variable_given, (taker), "{not_owner,")                                                         \
    X(used_after_give, (taker), TOUCHED)                                                                     \
    X(used_on_one_way_after_give, (taker, true), TOUCHED)

#define AS_FUNCTION(name, arguments, reason) \
    static void runs_##name(void)            \
    {                                        \
        name arguments;                      \
    }
MISTAKES(AS_FUNCTION)

#define AS_ROW(name, arguments, reason) {#name, runs_##name, reason},
static const struct {
    const char *name;
    void (*run)(void);
    const char *reason;
} mistakes[] = {MISTAKES(AS_ROW)};

/* The sanitizers would end the program at a null argument, and at the read in front of memory that is not an
 * object. */
static bool is_found_by_sanitizers(unsigned i)
{
    return mistakes[i].run == runs_callback_is_null || strcmp(mistakes[i].reason, "{not_owner,") == 0;
}

/* A receive would turn each object into a tuple, and free it. */
static void keeps_its_messages(void)
{
    es_sleep(ES_INFINITY);
}

static void all_mistakes(void)
{
    taker = es_spawn(keeps_its_messages);
    for (unsigned i = 0; i < sizeof mistakes / sizeof *mistakes; i++) {
        char text[200] = "";
        es_ref ref;
        es_term reason;
        if (!esi_quarantine_is_on && strcmp(mistakes[i].reason, TOUCHED) == 0)
            continue;
        if (ESI_ASAN && is_found_by_sanitizers(i))
            continue;
        if ((ESI_ASAN || ESI_TSAN) && mistakes[i].run == runs_freed_by_free) /* they replace free() */
            continue;
        es_spawn_monitor(&ref, mistakes[i].run);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, &reason))
                es_print(text, sizeof text, reason);
        /* What stands on the stack in front of a variable may look like the header of a sent object. */
        if (mistakes[i].run == runs_local_variable_given && strstr(text, "{use_after_give,") == text)
            continue;
        if (!EXPECT(strncmp(text, mistakes[i].reason, strlen(mistakes[i].reason)) == 0))
            printf("%s ended with %s\n", mistakes[i].name, text);
    }
    EXPECT(es_is_alive(taker));
}

CASE(a_mistake_that_compiles_ends_its_process_with_the_reason_of_the_check, 1, "")
{
    for (int is_on = 0; is_on < 2; is_on++) {
        esi_quarantine_is_on = is_on;
        play_real(all_mistakes);
    }
}

static char report[4096];

static void keep_report(const char *text, size_t length)
{
    snprintf(report, sizeof report, "%.*s", (int)length, text);
}

static void runs_one(void *mistake)
{
    es_ref ref;
    es_spawn_monitor(&ref, (void (*)(void))mistake);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY))
            return;
}

CASE(an_old_state_is_reported_as_a_crash, 1, "")
{
    void (*const runs[])(void) = {runs_state_used_after_a_step, runs_state_received_after_a_step};
    for (int i = 0; i < 2; i++) {
        report[0] = '\0';
        esi_report_configure(); /* no report is suppressed */
        esi_report_set_sink(keep_report);
        assert_int_equal(es_run(runs_one, (void *)runs[i], NULL), 0);
        assert_non_null(strstr(report, "crashed: {protocol,"));
        assert_non_null(strstr(report, "makes the old state invalid"));
    }
}
