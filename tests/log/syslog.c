/* syslog.c - ES_LOG=syslog, with a socket of the test in place of /dev/log. */
#include <engset.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include "base/assert.h"
#include "base/last_message.h"
#include "case.h"
#include "log/handler.h"
#include "log/identifier.h"

enum { PATIENCE_MS = 60000 };

static char directory[] = "/tmp/engset-syslog-XXXXXX";
static struct sockaddr_un address = {.sun_family = AF_UNIX};
static int daemon_socket = -1;

static void daemon_start(void)
{
    daemon_socket = socket(AF_UNIX, SOCK_DGRAM, 0);
    assert_int_equal(bind(daemon_socket, (struct sockaddr *)&address, sizeof address), 0);
}

static void daemon_start_stream(void)
{
    daemon_socket = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(bind(daemon_socket, (struct sockaddr *)&address, sizeof address), 0);
    assert_int_equal(listen(daemon_socket, 4), 0);
}

static void daemon_stop(void)
{
    close(daemon_socket);
    unlink(address.sun_path);
}

/* Returns the next datagram, or "" if there is none. */
static const char *daemon_receive(void)
{
    static char datagram[ESI_LOG_OUT_BYTES];
    assert_int_equal(es_log_flush(PATIENCE_MS), ES_OK);
    const ssize_t length = recv(daemon_socket, datagram, sizeof datagram - 1, MSG_DONTWAIT);
    datagram[length > 0 ? length : 0] = '\0';
    return datagram;
}

static void expect_datagram(int priority, const char *text)
{
    char expected[400];
    snprintf(expected, sizeof expected, "<%d>Feb  3 04:05:06 test_log_syslog[%d]: %s", priority, getpid(),
             text);
    assert_string_equal(daemon_receive(), expected);
}

static uint64_t clock_fixed(void)
{
    return UINT64_C(981173106) * 1000000000; /* 2001-02-03T04:05:06Z */
}

static int start(void **state)
{
    (void)state;
    strcpy(strrchr(directory, '-'), "-XXXXXX");
    assert_non_null(mkdtemp(directory));
    snprintf(address.sun_path, sizeof address.sun_path, "%s/log", directory);
    esi_syslog_path = address.sun_path;
    setenv("TZ", "UTC", 1);
    tzset();
    setenv("ES_LOG", "syslog", 1);
    unsetenv("ES_LOG_LEVEL");
    esi_log_configure();
    esi_log_set_clock(clock_fixed);
    daemon_start();
    return 0;
}

static int stop(void **state)
{
    (void)state;
    daemon_stop();
    return rmdir(directory);
}

FIXTURE(start, stop)

/* It is the first test, since the socket stays open. */
TEST(the_first_event_needs_no_free_descriptor)
{
    struct rlimit limit;
    esi_handlers_map(); /* as at the start of a node */
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);
    es_log(ES_LOG_ERROR, "no descriptors");
    const es_err error = es_log_flush(PATIENCE_MS);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(error, ES_OK);
    expect_datagram(27, "no descriptors");
}

TEST(an_event_has_its_priority_and_cannot_forge_a_line)
{
    es_log_with(ES_LOG_WARNING, ES_LOG_FIELDS({"call", "17"}), "full\n<0>forged");
    es_log(ES_LOG_EMERGENCY, "fire");
    expect_datagram(28, "full\\n<0>forged call=17");
    expect_datagram(24, "fire");
}

TEST(each_line_of_a_report_is_a_datagram_unless_it_is_folded)
{
    const struct esi_log_field field = {"at", "here", 4};
    struct esi_log_event report = {.ns = clock_fixed(),
                                   .level = ESI_LOG_ERROR,
                                   .code = "E0101",
                                   .message = "m",
                                   .message_length = 1,
                                   .fields = &field,
                                   .field_count = 1};
    esi_log_pass(&report);
    report.audience = ESI_LOG_TO_UNFOLDED;
    esi_log_pass(&report);
    esi_log_to(ESI_LOG_TO_FOLDED, ESI_LOG_ERROR, "a count");
    expect_datagram(27, "error[E0101]: m");
    expect_datagram(27, "  at              here");
    expect_datagram(27, "a count");
}

/* No earlier test may lose an event. */
TEST(the_first_lost_event_is_explained_on_stderr)
{
    const int saved = dup(STDERR_FILENO), capture = memfd_create("stderr", 0);
    daemon_stop();
    dup2(capture, STDERR_FILENO);
    es_log(ES_LOG_NOTICE, "one");
    es_log(ES_LOG_NOTICE, "two");
    const es_err error = es_log_flush(PATIENCE_MS);
    dup2(saved, STDERR_FILENO);
    close(saved);
    daemon_start();
    assert_int_equal(error, ES_OK);
    es_log(ES_LOG_NOTICE, "three");
    expect_datagram(28, "2 events before this one could not be written and are lost");
    expect_datagram(29, "three");

    char text[400] = "", expected[400];
    assert_true(pread(capture, text, sizeof text - 1, 0) >= 0);
    close(capture);
    snprintf(expected, sizeof expected,
             "engset: ES_LOG=syslog: events are lost until a syslog daemon reads the socket %s: %s\n",
             address.sun_path, strerror(ENOENT));
    assert_string_equal(text, expected);
}

TEST(events_without_a_daemon_are_counted_when_it_is_back)
{
    for (int outage = 0; outage < 2; outage++) {
        daemon_stop();
        es_log(ES_LOG_NOTICE, "one");
        es_log(ES_LOG_NOTICE, "two");
        assert_int_equal(es_log_flush(PATIENCE_MS), ES_OK);
        daemon_start();
        es_log(ES_LOG_NOTICE, "three");
        expect_datagram(28, "2 events before this one could not be written and are lost");
        expect_datagram(29, "three");
    }
}

/* The pause is longer than the socket's timeout, and the events are more than it can queue. */
TEST(a_pause_of_the_daemon_loses_nothing)
{
    enum { EVENTS = 2000 };
    char datagram[200];
    for (int i = 0; i < EVENTS; i++)
        es_log(ES_LOG_NOTICE, "burst");
    assert_int_equal(es_log_flush(700), ES_ETIMEOUT);
    for (int i = 0; i < EVENTS; i++)
        assert_true(recv(daemon_socket, datagram, sizeof datagram, 0) > 0);
    es_log(ES_LOG_NOTICE, "after");
    expect_datagram(29, "after");
}

/* Such a thread writes in a simulated world, or if the handler's thread cannot be created. */
TEST(another_thread_does_not_wait_for_a_full_socket)
{
    static struct esi_log_handler handler = {.told_of_path = true};
    const struct esi_log_event event = {.level = ESI_LOG_ERROR, .message = "m", .message_length = 1};
    while (esi_write_syslog(&handler, &event))
        continue;
    assert_int_equal(errno, EAGAIN);
    close(handler.about.descriptor);
}

TEST(a_last_message_leaves_no_descriptor_open)
{
    const int lowest = dup(STDERR_FILENO);
    close(lowest);
    esi_last_printf("engset: last\n");
    assert_int_equal(fcntl(lowest, F_GETFD), -1);
    assert_non_null(strstr(daemon_receive(), "]: engset: last"));
}

TEST(the_cause_of_a_fatal_error_is_sent_too)
{
    char expected[200];
    const pid_t child = fork();
    if (child == 0) {
        setenv("ES_DUMP", "0", 1);
        esi_panic("shop.c", 7, "no stock");
    }
    assert_int_equal(waitpid(child, NULL, 0), child);
    snprintf(expected, sizeof expected,
             "<26>test_log_syslog[%d]: engset: broken invariant at shop.c:7: no stock", child);
    assert_string_equal(daemon_receive(), expected);
}

TEST(a_last_message_goes_to_no_daemon_without_es_log_syslog)
{
    esi_log_set_format(ESI_LOG_TEXT);
    esi_last_printf("engset: only for stderr\n");
    assert_string_equal(daemon_receive(), "");
}

/* Accepts a connection, and expects that it has received exactly one message, which ends in `text`. */
static void expect_connection(const char *text)
{
    char bytes[200];
    assert_int_equal(es_log_flush(PATIENCE_MS), ES_OK);
    assert_int_equal(poll(&(struct pollfd){.fd = daemon_socket, .events = POLLIN}, 1, 0), 1);
    const int connection = accept(daemon_socket, NULL, NULL);
    const ssize_t length = recv(connection, bytes, sizeof bytes, MSG_DONTWAIT);
    close(connection);
    assert_true(length > 0);
    assert_int_equal(strnlen(bytes, (size_t)length), length - 1);
    assert_int_equal(bytes[0], '<');
    assert_string_equal(strstr(bytes, "]: ") + 3, text);
}

TEST(the_daemon_may_use_a_stream_and_close_it_and_change_back)
{
    daemon_stop();
    daemon_start_stream();
    es_log(ES_LOG_NOTICE, "one");
    expect_connection("one");
    es_log(ES_LOG_NOTICE, "two");
    expect_connection("two");
    esi_last_printf("engset: last\n");
    expect_connection("engset: last");
    daemon_stop();
    daemon_start();
    es_log(ES_LOG_NOTICE, "three");
    expect_datagram(29, "three");
}

TEST(only_engset_run_takes_the_name_of_its_application)
{
    char *own_name = program_invocation_short_name;
    char runner[] = "engset-node-guarded";
    esi_log_note_application("ignored");
    assert_string_equal(esi_log_identifier(), own_name);
    program_invocation_short_name = runner;
    esi_log_note_application("shop");
    program_invocation_short_name = own_name;
    es_log(ES_LOG_NOTICE, "named");
    assert_non_null(strstr(daemon_receive(), ":06 shop["));
}

/* It is the last test, since the default handler cannot be added again. */
TEST(the_journal_is_not_folded)
{
    assert_int_equal(es_log_remove_handler("default"), ES_OK);
    assert_int_equal(es_log_add_journal("journal", ES_LOG_NOTICE, address.sun_path), ES_OK);
    esi_log_to(ESI_LOG_TO_FOLDED, ESI_LOG_ERROR, "a count");
    esi_log_to(ESI_LOG_TO_UNFOLDED, ESI_LOG_ERROR, "a failure");
    assert_non_null(strstr(daemon_receive(), "MESSAGE=a failure\n"));
    assert_int_equal(es_log_remove_handler("journal"), ES_OK);
}
