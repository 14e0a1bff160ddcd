/* last_report.c - proves that the node gets the reason of an isolated child whose OS process ends at once,
 * however late the processes of the connection run. The linker redirects three functions here. */
#include <engset.h>
#include <poll.h>
#include "cluster/conn/writer.h"
#include "expect.h"
#include "quiet.h"

#define LATE_WRITER "TEST_LATE_WRITER"

ES_ATOMS(worker_, fails, hello, failed_to_start_child);

/* ---- the child ---- */

static es_answer worker_init(int *self, es_term args)
{
    (void)self;
    return es_is(args, fails) ? es_stop(hello) : es_ok();
}

static es_answer worker_info(int *self, es_term what)
{
    (void)self, (void)what;
    return es_stop(hello);
}
ES_SERVER(worker, int, .init = worker_init, .info = worker_info);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "worker",
                                 ES_START(worker, .name = "worker"),
                                 .restart = ES_TEMPORARY,
                                 .isolated = true}));
ES_SUPERVISOR(failing, ES_CHILDREN({.id = "worker", ES_START(worker, .args = "fails"), .isolated = true}));

static bool is_node; /* a child does not run main() */

static bool is_writer_late(void)
{
    return !is_node && getenv(LATE_WRITER);
}

es_pid real_claim(es_atom node, es_pid conn) __asm__("__real_esi_conn_table_claim");
es_pid held_claim(es_atom node, es_pid conn) __asm__("__wrap_esi_conn_table_claim");
es_err real_send_exit(es_pid to, es_term reason) __asm__("__real_esi_send_exit");
es_err held_send_exit(es_pid to, es_term reason) __asm__("__wrap_esi_send_exit");

/* The keeper has just spawned the connection process, which does not run until it is told to end. */
es_pid held_claim(es_atom node, es_pid conn)
{
    if (is_writer_late() && es_suspend(conn) != ES_OK)
        abort();
    return real_claim(node, conn);
}

es_err held_send_exit(es_pid to, es_term reason)
{
    const es_err error = real_send_exit(to, reason);
    if (is_writer_late() && es_is(reason, es_am_shutdown) && es_is_alive(to))
        return es_resume(to);
    return error;
}

/* ---- the node ---- */

static struct {
    int fd;
    es_pid writer, reader;
} connection;

void real_read_frames(es_term about) __asm__("__real_esi_read_frames");
void noted_read_frames(es_term about) __asm__("__wrap_esi_read_frames");

void noted_read_frames(es_term about)
{
    es_match(about, ES_TUPLE(&connection.fd, ES_ANY, ES_ANY, &connection.writer, ES_ANY, ES_ANY));
    connection.reader = es_self();
    real_read_frames(about);
}

static void fails_to_start(void)
{
    es_term reason = es_none();
    es_pid pid;
    EXPECT(es_try_start(NULL, &failing, es_nil(), &pid, &reason) != ES_OK);
    EXPECT_EQUAL(reason, ES_TUPLE(es_am_shutdown, ES_TUPLE(failed_to_start_child, worker_, hello)));
}

TEST(test_a_reason_is_written_by_a_connection_process_that_has_not_run_before)
{
    assert_int_equal(setenv(LATE_WRITER, "1", 1), 0);
    play_real(fails_to_start);
}

static bool is_hung_up(int fd)
{
    struct pollfd polled = {.fd = fd};
    return poll(&polled, 1, 0) == 1;
}

static bool is_busy(es_pid pid)
{
    es_info info;
    if (!es_process_info(pid, &info))
        return false;
    return info.state != ES_STATE_WAITING || info.messages > 0;
}

static void ends_before_a_write(void)
{
    es_start_link(&root, es_nil());
    const es_pid proxy = es_whereis(worker_);
    const es_ref monitor = es_monitor(proxy);
    EXPECT_INT(es_suspend(proxy), ES_OK); /* else its time limit for the last reports would begin */
    EXPECT_INT(es_suspend(connection.reader), ES_OK);

    EXPECT_INT(esi_writer_send(connection.writer, worker_, ES_T(1)), ES_OK);
    while (!is_hung_up(connection.fd))
        es_sleep(1);
    EXPECT_INT(esi_writer_send(connection.writer, worker_, ES_T(2)), ES_OK); /* this write fails */
    while (is_busy(connection.writer))
        es_sleep(1);

    if (es_is_alive(connection.reader))
        EXPECT_INT(es_resume(connection.reader), ES_OK);
    wait_for_end(connection.writer);
    EXPECT_INT(es_resume(proxy), ES_OK);
    es_term reason;
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
            EXPECT_EQUAL(reason, hello);
}

TEST(test_a_reason_is_read_after_a_write_to_the_child_has_failed)
{
    assert_int_equal(unsetenv(LATE_WRITER), 0);
    play_real(ends_before_a_write);
}

int main(void)
{
    is_node = true;
    be_quiet();
    return run_all_tests(NULL, NULL);
}
