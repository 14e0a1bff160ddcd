/* timers_and_zombies.c - proves that the timers of an isolated child work, and that its OS process leaves no
 * zombie. */
#include <assert.h>
#include <engset.h>
#include <engset/cluster.h>
#include <signal.h>
#include "platform/sanitize.h"
#include "quiet.h"
#include "story.h"

ES_ATOMS(asker_, worker_, os_pid, timers, cancelled, first, second, third, quit, leave, get_killed,
         terminated, fail_, fill, logged);

/* ---- the child ---- */

static void passes_on(es_term to)
{
    if (got(ES_T(third)))
        es_send(to, third);
}

/* Timers for the child's pid, for its name, for a process that it has spawned, and for one of the node. */
static es_answer try_timers(es_pid asker)
{
    es_ref never = es_send_after(STORY_PATIENCE_MS, es_self(), cancelled);
    es_ref ref = es_start_timer(1, es_self(), first);
    if (es_cancel_timer(never) < 0 || !got(ES_TUPLE(es_am_timeout, ref, first)))
        return es_reply(first);
    es_send_after(1, worker_, second);
    if (!got(ES_T(second)) || got_within(ES_ANY, 1))
        return es_reply(second);
    es_send_after(1, es_spawn(passes_on, asker), third);
    if (es_cancel_timer(es_start_timer(STORY_PATIENCE_MS, asker, cancelled)) < 0)
        return es_reply(cancelled);
    es_send_after(1, asker_, second);
    es_send(asker, ES_TUPLE(timers, es_start_timer(1, asker, first)));
    return es_reply(es_am_ok);
}

static es_answer worker_call(int *self, es_term request, es_from from)
{
    es_pid asker;
    (void)self, (void)from;
    if (es_match(request, ES_TUPLE(timers, &asker)))
        return try_timers(asker);
    if (es_is(request, fail_)) {
        printf("printed before\n");
        assert(!"this text");
    }
    while (es_is(request, fill))
        *(volatile char *)malloc(1 << 20) = 1;
    if (es_is(request, leave))
        _exit(3);
    if (es_is(request, get_killed))
        (void)raise(SIGKILL);
    return es_is(request, os_pid) ? es_reply(getpid()) : es_stop(quit);
}
ES_SERVER(worker, int, .call = worker_call);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "worker",
                                 ES_START(worker, .name = "worker"),
                                 .restart = ES_TEMPORARY,
                                 .isolated = true}));

/* ---- the node ---- */

REAL_STORY(the_timers_of_an_isolated_child_fire, 1, "")
{
    es_term answer = es_none();
    es_ref ref = {0};
    EXPECT(es_register(asker_, es_self()) == ES_OK);
    es_start_link(&root, es_nil());
    EXPECT(es_try_call(worker_, ES_TUPLE(timers, es_self()), ES_INFINITY, &answer) == ES_OK);
    EXPECT(es_is(answer, es_am_ok) && got(ES_T(third)) && got(ES_T(second)));
    EXPECT(got(ES_TUPLE(timers, &ref)) && got(ES_TUPLE(es_am_timeout, ref, first)));
}

/* Does such an OS process run, or is it a zombie? */
static bool exists(int64_t number)
{
    return number > 0 && kill((pid_t)number, 0) == 0;
}

REAL_STORY(an_isolated_child_leaves_no_zombie_however_it_ends, 1, "")
{
    const es_atom ends[] = {quit, leave, get_killed, terminated};
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        int64_t number = 0;
        es_term why = es_none();
        const es_pid top = es_start_link(&root, es_nil()), pid = es_whereis(worker_);
        es_ask(pid, os_pid, STORY_PATIENCE_MS, &number);
        EXPECT(exists(number));
        if (es_atom_equal(ends[i], terminated))
            EXPECT(es_terminate_child(top, worker_) == ES_OK);
        else
            EXPECT(es_try_call(pid, ends[i], STORY_PATIENCE_MS, &why) == ES_ECLOSED);
        wait_for_end(pid);
        /* No event tells that an OS process has been waited for. */
        for (int tries = 0; tries < STORY_PATIENCE_MS && exists(number); tries++)
            es_sleep(1);
        EXPECT(!exists(number));
    }
}

static es_err passes_log_on(const es_log_event *event, void *to)
{
    if (strstr(event->message, "printed before") || strstr(event->message, "this text"))
        return es_send(*(es_pid *)to, logged);
    return ES_OK;
}

REAL_STORY(what_a_child_prints_before_a_crash_is_logged_and_so_is_its_report, 1, "")
{
    static es_pid self;
    es_term reason = es_none();
    self = es_self();
    esi_log_set_sink(NULL);
    EXPECT(es_log_add_handler("test", ES_LOG_DEBUG, passes_log_on, &self) == ES_OK);
    es_start_link(&root, es_nil());
    EXPECT(es_try_call(worker_, fail_, STORY_PATIENCE_MS, &reason) == ES_ECLOSED);
    EXPECT(got(ES_T(logged)) && got(ES_T(logged)));
    EXPECT(es_log_remove_handler("test") == ES_OK);
    be_quiet();
}

ES_SUPERVISOR(limited_root, ES_CHILDREN({.id = "worker",
                                         ES_START(worker, .name = "worker"),
                                         .restart = ES_TEMPORARY,
                                         .isolated = true,
                                         .isolation = {.memory_bytes = 128 << 20}}));

REAL_STORY(a_child_that_crashes_at_its_limit_of_memory_does_not_seem_to_end_well, 1, "")
{
    es_term reason = es_none();
    if (ESI_ASAN || ESI_TSAN)
        return; /* the memory of a sanitizer counts against the limit */
    es_start_link(&limited_root, es_nil());
    EXPECT(es_try_call(worker_, fill, STORY_PATIENCE_MS, &reason) == ES_ECLOSED);
    EXPECT(!es_match(reason, ES_TUPLE(ES_ANY, 0)));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
