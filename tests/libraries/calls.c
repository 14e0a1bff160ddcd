/* calls.c - many processes call a library at once after es_cooperate(). Each gets its own answer, also if no
 * further thread is left. */
#include "bounds.h"
#include "callers.h"
#include "platform/sanitize.h"
#include "proc/node/node.h"

enum { CALLERS = 100, CALLS = 20, LARGE_BYTES = 16 << 20 };

static enum mock_mode mode;

/* Makes one call that the mock holds back, and then quick ones. No two calls have the same text. */
static void calls(void)
{
    void *connection = connection_open(mode, 0);
    for (int i = 0; i < CALLS; i++) {
        char text[64];
        snprintf(text, sizeof text, "%s %llu %d", i == 0 ? MOCK_HOLD : "call",
                 (unsigned long long)es_self().id, i);
        expect_echo(connection, text);
    }
}

static void all_callers_wait_at_once(void)
{
    es_pid pids[CALLERS];
    es_ref monitor;
    cooperate();
    destructors_run = 0;
    for (int i = 0; i < CALLERS; i++)
        pids[i] = es_spawn_monitor(&monitor, calls);
    EXPECT_SOON(mock_held() == CALLERS);
    EXPECT_SOON(all_wait(pids, CALLERS));
    /* libpq and AddressSanitizer leave the address of errno in unused parts of their frames. */
    if (client != &client_libpq && !ESI_ASAN)
        EXPECT_COMPARE(node_info().dedicated_threads, <, CALLERS / 2);
    mock_release();
    expect_ends(CALLERS, es_am_normal);
    EXPECT_INT(destructors_run, CALLERS);
}

static void no_scheduler_is_handed_over(void)
{
    const es_node_info before = node_info();
    all_callers_wait_at_once();
    EXPECT_INT(node_info().handovers, before.handovers);
    EXPECT_COMPARE(node_info().threads, <=, before.threads);
}

/* The watchdog would also take the scheduler from a process that computes for long, as under load. */
static void play_past_limit_without_watchdog(void (*body)(void))
{
    story_begin(body);
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1, .dedicated_thread_limit = 1}), ES_OK);
    const es_pid pid = es_spawn(use_up_dedicated_threads);
    while (es_is_alive(pid))
        usleep(1000);
    esi_watchdog_stop();
    es_spawn(story_first, (void *)NULL);
    while (!story_notes.is_told)
        usleep(1000);
    story_check(es_node_stop(STORY_PATIENCE_MS), "node without a watchdog", 0);
}

/* The text is larger than the buffers of the sockets, so the library's write must wait too. */
static void echoes_a_large_text(void)
{
    cooperate();
    char *text = es_alloc(LARGE_BYTES + 1);
    for (int i = 0; i < LARGE_BYTES; i++)
        text[i] = (char)('a' + i % 23);
    text[LARGE_BYTES] = '\0';
    expect_echo(connection_open(mode, 0), text);
}

static void play_plain_and_with_tls(void (*player)(void (*body)(void)), void (*body)(void))
{
    need_descriptors_for(CALLERS);
    mode = MOCK_PLAIN;
    player(body);
    mode = MOCK_TLS;
    if (client->has_tls)
        player(body);
}

CASE(each_process_gets_its_own_answers, 1, "")
{
    play_plain_and_with_tls(play_real, all_callers_wait_at_once);
}

CASE(past_the_limit_one_thread_serves_all_callers, 1, "")
{
    play_plain_and_with_tls(play_past_limit_without_watchdog, no_scheduler_is_handed_over);
}

CASE(a_large_text_arrives_whole, 1, "")
{
    play_plain_and_with_tls(play_real, echoes_a_large_text);
}

CASE(a_thread_outside_the_runtime_calls_the_library_as_before, 1, "")
{
    play_real(cooperate);
    void *connection = client->open(&(struct client_options){.mode = MOCK_PLAIN});
    assert_true(client->echo(connection, "from a thread"));
    client->close(connection);
}

int main(int argc, char **argv)
{
    callers_init(argc, argv);
    return run_all_tests(NULL, NULL);
}
