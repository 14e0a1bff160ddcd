/* bursts.c - the short writes of a handler share system calls, and none waits for what the handler does next. */
#include "base/fail.h"
#include "bounds.h"
#include "platform/os.h"
#include "simulated_client.h"
#include "term/copy.h"

ES_ATOMS(returned);

enum { ROW_BYTES = 10, REQUEST_MS = 50 * SECOND };

static int write_count;
static int64_t write_ns;

ssize_t __real_esi_sim_send(int fd, const void *data, size_t size, int flags);
ssize_t __wrap_esi_sim_send(int fd, const void *data, size_t size, int flags);
ssize_t __wrap_esi_sim_send(int fd, const void *data, size_t size, int flags)
{
    write_count++;
    write_ns = es_now_ns();
    return __real_esi_sim_send(fd, data, size, flags);
}

/* ---- the site ---- */

static void (*_Atomic handler)(es_http *request);
static _Atomic int row_count;
static _Atomic int written_count;

/* Only a simulated clock may end a request. */
static void any_get(es_http *request)
{
    if (!esi_platform_is_sim())
        es_http_configure(request, .request_ms = ES_INFINITY);
    handler(request);
}

ES_HTTP(web, .listener = {.address = "127.0.0.1:0", .max_queued_bytes = 128 << 10}, .grace_ms = 1,
        .request_ms = REQUEST_MS, ES_ROUTES({"/", any_get}));

static int ask_for(void (*function)(es_http *request))
{
    handler = function;
    written_count = 0;
    write_count = 0;
    return ask(GET("/"));
}

static es_err row_write(es_http *request)
{
    char row[2 * ROW_BYTES];
    snprintf(row, sizeof row, "%09d\n", written_count);
    const es_err error = es_http_try_write(request, es_bytes(row, ROW_BYTES));
    if (error == ES_OK)
        written_count++;
    return error;
}

static void writes_rows(es_http *request)
{
    EXPECT_INT(es_http_try_begin(request, 200, NULL), ES_OK);
    while (written_count < row_count)
        if (!EXPECT_INT(row_write(request), ES_OK))
            return;
}

/* ---- a client that decodes chunks ---- */

static const char *line_read(int fd)
{
    static char line[100];
    const int64_t size = es_read_packet(fd, line, sizeof line - 1, es_deadline_in_ms(STORY_PATIENCE_MS));
    line[size > 0 ? size : 0] = '\0';
    return line;
}

static void head_skip(int fd)
{
    EXPECT_INT(es_packet(fd, ES_PACKET_LINE, 0), ES_OK);
    while (strlen(line_read(fd)) > strlen("\r\n"))
        continue;
}

/* Reads the head, and chunks until they have had `count` rows. */
static void expect_rows(int fd, int count)
{
    head_skip(fd);
    for (int row = 0; row < count;) {
        const long size = strtol(line_read(fd), NULL, 16);
        if (!EXPECT_COMPARE(size, >, 0))
            return;
        for (long done = 0; done < size; done += ROW_BYTES)
            if (!EXPECT_INT(strtol(line_read(fd), NULL, 10), row++))
                return;
        EXPECT_TEXT(line_read(fd), "\r\n");
    }
}

/* ---- the stories ---- */

/* A simulated connection may run after any message, so the number varies. */
SIMULATED_STORY(a_thousand_short_writes_take_few_system_calls, "")
{
    const int64_t shared_count = esi_shared_live();
    site_start(&web);
    row_count = 1000;
    const int fd = ask_for(writes_rows);
    expect_rows(fd, row_count);
    EXPECT_TEXT(line_read(fd), "0\r\n");
    EXPECT_COMPARE(write_count, <=, 20);
    es_sleep(SECOND);
    EXPECT_INT(esi_shared_live(), shared_count);
}

/* The connection closes bursts while the handler appends to them. */
static void yields_between_rows(es_http *request)
{
    EXPECT_INT(es_http_try_begin(request, 200, NULL), ES_OK);
    while (written_count < row_count && EXPECT_INT(row_write(request), ES_OK))
        if (written_count % 7 == 0)
            es_yield();
}

STORY(each_write_arrives_once_and_in_order, "")
{
    site_start(&web);
    row_count = 20000;
    for (int i = 0; i < 2; i++) {
        const int fd = ask_for(i == 0 ? writes_rows : yields_between_rows);
        expect_rows(fd, row_count);
        EXPECT_TEXT(line_read(fd), "0\r\n");
    }
}

static void writes_and_waits(es_http *request)
{
    writes_rows(request);
    es_sleep(ES_INFINITY);
}

static void writes_and_crashes(es_http *request)
{
    writes_rows(request);
    es_exit(es_am_badarg);
}

static void writes_and_is_killed(es_http *request)
{
    writes_rows(request);
    es_send_exit(es_self(), es_am_kill);
}

SIMULATED_STORY(writes_arrive_before_a_wait_a_crash_or_a_kill_and_the_body_stays_incomplete, "")
{
    void (*const functions[])(es_http *) = {writes_and_waits, writes_and_crashes, writes_and_is_killed};
    const int64_t shared_count = esi_shared_live();
    site_start(&web);
    row_count = 300;
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        const int64_t begin_ns = es_now_ns();
        const int fd = ask_for(functions[i]);
        expect_rows(fd, row_count);
        EXPECT_COMPARE(es_now_ns() - begin_ns, <, 1000000000);
        EXPECT_TEXT(hear(fd, 60 * SECOND), END);
    }
    es_sleep(SECOND);
    EXPECT_INT(esi_shared_live(), shared_count);
}

static _Atomic bool has_arrived;

static void writes_and_blocks(es_http *request)
{
    writes_rows(request);
    while (!has_arrived)
        usleep(1000);
}

REAL_STORY(writes_arrive_while_the_handler_blocks_its_thread, 1, "")
{
    site_start(&web);
    row_count = 3;
    has_arrived = false;
    const int fd = ask_for(writes_and_blocks);
    expect_rows(fd, row_count);
    has_arrived = true;
    EXPECT_TEXT(line_read(fd), "0\r\n");
}

SIMULATED_STORY(a_client_that_does_not_read_holds_the_handler_back_and_loses_nothing, "")
{
    site_start(&web);
    row_count = 100000;
    const int fd = ask_for(writes_rows);
    es_sleep(10 * SECOND);
    EXPECT_COMPARE(written_count, <, row_count);
    expect_rows(fd, row_count);
}

static void writes_after_a_pause(es_http *request)
{
    writes_rows(request);
    es_sleep(SECOND);
    EXPECT_INT(row_write(request), ES_OK);
    EXPECT_COMPARE(write_ns, ==, es_now_ns());
    EXPECT_INT(es_http_deadline_ns(request), es_now_ns() + (int64_t)REQUEST_MS * 1000000);
    es_send(test, returned);
}

SIMULATED_STORY(a_write_after_a_pause_waits_for_the_socket_and_restarts_the_time_limit, "")
{
    site_start(&web);
    row_count = 3;
    expect_rows(ask_for(writes_after_a_pause), row_count + 1);
    EXPECT(got(returned));
}

static void outlives_its_connection(es_http *request)
{
    es_info info;
    EXPECT(es_process_info(es_self(), &info));
    es_trap_exit(true);
    EXPECT_INT(es_http_try_begin(request, 200, NULL), ES_OK);
    EXPECT_INT(es_suspend(info.parent), ES_OK);
    EXPECT_INT(row_write(request), ES_OK);
    es_send_exit(info.parent, es_am_kill);
    es_sleep(1);
    es_send(test, ES_TUPLE(returned, (int)row_write(request)));
}

SIMULATED_STORY(no_write_joins_a_burst_whose_connection_has_exited, "")
{
    site_start(&web);
    ask_for(outlives_its_connection);
    EXPECT(got(ES_TUPLE(returned, (int)ES_ECLOSED)));
}

ES_HTTP(tight, .listener = {.address = "127.0.0.1:0", .max_total_queued_bytes = 1000},
        .request_ms = REQUEST_MS, ES_ROUTES({"/", any_get}));

/* The large write joins a burst, so the handler is not in a call when the listener closes its connection. */
static void writes_until_closed(es_http *request)
{
    static const char large[60000];
    es_err error = es_http_try_begin(request, 200, NULL);
    while (error == ES_OK) {
        error = row_write(request);
        if (error == ES_OK)
            error = es_http_try_write(request, es_bytes(large, sizeof large));
        es_sleep(20);
    }
    es_send(test, ES_TUPLE(returned, (int)error));
}

SIMULATED_STORY(a_handler_cleans_up_when_its_client_reads_too_little, "")
{
    site_start(&tight);
    ask_for(writes_until_closed);
    EXPECT(got(ES_TUPLE(returned, (int)ES_ECLOSED)));
}

static int failing_allocation;

static void writes_without_memory(es_http *request)
{
    EXPECT_INT(es_http_try_begin(request, 200, NULL), ES_OK);
    esi_fail_after((uint64_t)failing_allocation);
    EXPECT_INT(row_write(request), ES_OK);
    EXPECT(esi_fail_stop());
    EXPECT_INT(row_write(request), ES_OK);
}

SIMULATED_STORY(a_write_waits_if_there_is_no_memory_for_a_burst, "")
{
    site_start(&web);
    for (failing_allocation = 1; failing_allocation <= 3; failing_allocation++) {
        const int fd = ask_for(writes_without_memory);
        expect_rows(fd, 2);
        EXPECT_TEXT(line_read(fd), "0\r\n");
    }
}
