/* signals.c - proves that messages, exit signals, the log and the result of a start pass between a
 * node and an isolated child as they do within a node. */
#include <engset.h>
#include <engset/cluster.h>
#include "expect.h"
#include "quiet.h"

ES_ATOMS(worker_, ask, say, fails, hello, failed_to_start_child);

/* ---- the child ---- */

static es_pid asker;

static es_answer worker_init(int *self, es_term args)
{
    (void)self;
    es_trap_exit(true);
    return es_is(args, fails) ? es_stop(hello) : es_ok();
}

static es_answer worker_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    if (es_is(request, say)) {
        es_log(ES_LOG_WARNING, "a warning of the child");
        (void)fputs("an error of the child\n", stderr);
        (void)fputs("a line without its end", stdout);
        (void)fflush(stdout);
        return es_stop(es_am_normal);
    }
    return es_match(request, ES_TUPLE(ask, &asker)) ? es_reply(getenv("ENGSET_READY_FILE") == NULL)
                                                    : es_unknown(request);
}

static es_answer worker_info(int *self, es_term what)
{
    (void)self;
    es_send(asker, ES_TUPLE(hello, what));
    return es_noreply();
}
ES_SERVER(worker, int, .init = worker_init, .call = worker_call, .info = worker_info);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "worker",
                                 ES_START(worker, .name = "worker"),
                                 .restart = ES_TEMPORARY,
                                 .isolated = true}));
ES_SUPERVISOR(failing, ES_CHILDREN({.id = "worker", ES_START(worker, .args = "fails"), .isolated = true}));

/* ---- the node ---- */

static bool is_next(es_literal what)
{
    es_term found;
    bool is_it = false;
    es_receive {
        es_case(ES_TUPLE(hello, &found))
            is_it = es_match(found, what);
        es_after(STORY_PATIENCE_MS) {
        }
    }
    return is_it;
}

REAL_STORY(long_messages_and_exit_signals_keep_their_order_among_short_ones, 1, "")
{
    static uint8_t much[200000];
    int is_hidden = 0;
    es_term answer = es_none();
    es_start_link(&root, es_nil());
    const es_pid pid = es_whereis(worker_);
    EXPECT(es_try_call(pid, ES_TUPLE(ask, es_self()), STORY_PATIENCE_MS, &answer) == ES_OK);
    EXPECT(es_match(answer, &is_hidden) && is_hidden);
    EXPECT(es_suspend(pid) == ES_OK); /* it finds them all at once */
    es_send(pid, 1);
    es_send(pid, es_bytes(much, sizeof much));
    es_send(pid, 2);
    es_resume(pid);
    EXPECT(is_next(ES_T(1)) && is_next(ES_T(es_bytes(much, sizeof much))) && is_next(ES_T(2)));
    es_send(pid, 3);
    es_send_exit(pid, 4);
    EXPECT(is_next(ES_T(3)) && is_next(ES_TUPLE(es_am_EXIT, ES_ANY, 4)));
}

static _Atomic(int) seen;

static void look_for_lines(int level, const char *line, size_t length)
{
    static const char *const texts[] = {"a warning of the child", "an error of the child",
                                        "a line without its end"};
    for (int i = 0; i < 3; i++)
        if (memmem(line, length, texts[i], strlen(texts[i])) && level == (i ? ES_LOG_NOTICE : ES_LOG_WARNING))
            atomic_fetch_or(&seen, 1 << i);
}

REAL_STORY(the_log_of_a_child_keeps_its_level_and_all_of_its_output_is_logged, 1, "")
{
    es_term reason = es_none();
    esi_log_set_sink(look_for_lines);
    es_start_link(&root, es_nil());
    EXPECT(es_try_call(worker_, say, STORY_PATIENCE_MS, &reason) == ES_ECLOSED &&
           es_is(reason, es_am_normal));
    for (int i = 0; i < STORY_PATIENCE_MS && seen != 7; i++)
        es_sleep(1);
    EXPECT(seen == 7);
    be_quiet();
}

REAL_STORY(a_child_that_does_not_start_gives_its_reason, 1, "")
{
    es_term reason = es_none();
    es_pid pid;
    EXPECT(es_try_start(NULL, &failing, es_nil(), &pid, &reason) != ES_OK);
    EXPECT_EQUAL(reason, ES_TUPLE(es_am_shutdown, ES_TUPLE(failed_to_start_child, worker_, hello)));
}

int main(void)
{
    be_quiet();
    setenv("ENGSET_READY_FILE", "", 1);
    return run_all_tests(NULL, NULL);
}
