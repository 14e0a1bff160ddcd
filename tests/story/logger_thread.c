/* logger_thread.c - handlers and threads: a descriptor that is full, a thread that is no process, the end of
 * the node. */
#include <poll.h>
#include <pthread.h>
#include "logger.h"
#include "log/handler.h"

ES_ATOMS(listener, heard);

enum { LINES = 20, LINE_BYTES = 2000 };

static int ends[2];

/* Adds the handler "pipe" with a pipe that is full, and logs. */
static void overfill_a_pipe(void)
{
    assert_int_equal(pipe2(ends, O_CLOEXEC | O_NONBLOCK), 0);
    while (write(ends[1], content, 4096) > 0)
        continue;
    assert_int_equal(es_log_add_descriptor("pipe", ES_LOG_NOTICE, ES_LOG_TEXT, ends[1]), ES_OK);
    for (int i = 0; i < LINES; i++)
        es_log(ES_LOG_NOTICE, "%*d", LINE_BYTES, i);
    assert_int_equal(es_log_flush(5), ES_ETIMEOUT);
}

static void read_all_lines(void)
{
    char bytes[4096];
    for (int lines = 0; lines < LINES;) {
        assert_int_equal(poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, STORY_PATIENCE_MS), 1);
        ssize_t length = read(ends[0], bytes, sizeof bytes);
        for (ssize_t i = 0; i < length; i++)
            lines += bytes[i] == '\n';
    }
}

TEST(test_a_full_descriptor_that_does_not_block_loses_no_line)
{
    es_log_counts counts;
    overfill_a_pipe();
    read_all_lines();
    assert_int_equal(es_log_flush(STORY_PATIENCE_MS), ES_OK);
    assert_int_equal(es_log_handler_counts("pipe", &counts), ES_OK);
    assert_true(counts.handled == LINES && counts.lost == 0);
    assert_int_equal(es_log_remove_handler("pipe"), ES_OK);
    close(ends[0]);
    close(ends[1]);
}

TEST(test_a_handler_that_is_stuck_at_its_removal_frees_its_place_later)
{
    overfill_a_pipe();
    const struct esi_log_handler *handler = esi_handler_find("pipe");
    assert_int_equal(es_log_remove_handler("pipe"), ES_OK);
    assert_int_equal(es_log_remove_handler("pipe"), ES_ENOTFOUND);
    assert_int_equal(es_log_flush(0), ES_OK);
    read_all_lines();
    for (int i = 0; i < STORY_PATIENCE_MS && handler->state != ESI_HANDLER_FREE; i++)
        poll(NULL, 0, 1);
    assert_int_equal(handler->state, ESI_HANDLER_FREE);
    close(ends[0]);
    close(ends[1]);
}

static es_err tells_listener(const es_log_event *event, void *state)
{
    (void)state;
    (void)es_send(listener, ES_TUPLE(heard, (int)event->level, (int)strlen(event->pid)));
    return ES_OK;
}

static void *logs_twice(void *unused)
{
    for (int i = 0; i < 2; i++) {
        es_log(ES_LOG_WARNING, "from a thread");
        EXPECT(es_log_flush(STORY_PATIENCE_MS) == ES_OK);
    }
    return unused;
}

REAL_STORY(a_function_also_gets_the_events_of_a_thread_that_is_no_process, 1, "")
{
    pthread_t thread;
    EXPECT(es_register(listener, es_self()) == ES_OK);
    EXPECT(es_log_add_handler("function", ES_LOG_WARNING, tells_listener, NULL) == ES_OK);
    EXPECT(es_log_add_handler("function", ES_LOG_WARNING, tells_listener, NULL) == ES_EEXIST);
    if (!EXPECT(pthread_create(&thread, NULL, logs_twice, NULL) == 0))
        return;
    for (int i = 0; i < 2; i++)
        EXPECT(got(ES_TUPLE(heard, ES_LOG_WARNING, 0)));
    pthread_join(thread, NULL);
    EXPECT(es_log_remove_handler("function") == ES_OK);
}

static void leaves_a_handler(void)
{
    EXPECT(es_log_add_handler("function", ES_LOG_EMERGENCY, tells_listener, NULL) == ES_OK);
    es_sleep(1);
}

TEST(test_a_function_ends_with_the_node_and_no_line_says_so)
{
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    for (int i = 0; i < 2; i++)
        play_simulated(leaves_a_handler, 1);
    assert_string_equal(written(), "");
    assert_int_equal(es_log_remove_handler("function"), ES_ENOTFOUND);
    assert_int_equal(es_log_reopen("file"), ES_OK);
    close_file();
}

int main(void)
{
    es_log_remove_handler("default");
    return run_all_tests(NULL, NULL);
}
