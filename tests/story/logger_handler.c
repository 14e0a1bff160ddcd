/* logger_handler.c - handlers of log events: files, descriptors, functions, the journal, and a full disk. */
#include <signal.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include "logger.h"
#include "base/log_dates.h"
#include "log/handler.h"

ES_ATOMS(boss, up, stuck);

STORY(names_of_handlers_are_unique_and_there_are_eight, "")
{
    char id[16];
    open_file(ES_LOG_NONE, ES_LOG_TEXT);
    EXPECT(es_log_add_descriptor("file", ES_LOG_ERROR, ES_LOG_TEXT, 2) == ES_EEXIST);
    EXPECT(es_log_add_descriptor("", ES_LOG_ERROR, ES_LOG_TEXT, 2) == ES_ELIMIT);
    EXPECT(es_log_add_descriptor("a name of more than 31 characters", ES_LOG_ERROR, ES_LOG_TEXT, 2) ==
           ES_ELIMIT);
    EXPECT(es_log_add_file("other", ES_LOG_ERROR, ES_LOG_TEXT, "/nowhere/at/all") == ES_EOS);
    for (int i = 0; i < 7; i++) {
        snprintf(id, sizeof id, "h%d", i);
        EXPECT(es_log_add_descriptor(id, ES_LOG_NONE, ES_LOG_TEXT, 2) == ES_OK);
    }
    EXPECT(es_log_add_descriptor("ninth", ES_LOG_NONE, ES_LOG_TEXT, 2) == ES_ELIMIT);
    for (int i = 0; i < 7; i++) {
        snprintf(id, sizeof id, "h%d", i);
        EXPECT(es_log_remove_handler(id) == ES_OK);
    }
    EXPECT(es_log_remove_handler("h0") == ES_ENOTFOUND);
    EXPECT(es_log_handler_counts("h0", &(es_log_counts){0}) == ES_ENOTFOUND);
    EXPECT(es_log_flush(-2) == ES_EINVAL);
    close_file();
}

#define TEXT(string) es_bytes((string), strlen(string))

static es_err tells_boss(const es_log_event *event, void *state)
{
    EXPECT(state == content);
    es_log(ES_LOG_ERROR, "what the handler says itself it does not get");
    (void)es_send(boss, ES_TUPLE(up, (int)event->level, TEXT(event->message),
                                 TEXT(event->field_count ? event->fields[0].value : "")));
    return event->level <= ES_LOG_CRITICAL ? ES_EPROTO : ES_OK;
}

STORY(a_function_gets_events_in_a_process_of_its_own, "")
{
    EXPECT(es_register(boss, es_self()) == ES_OK);
    open_file(ES_LOG_ERROR, ES_LOG_TEXT);
    EXPECT(es_log_add_handler("function", ES_LOG_WARNING, tells_boss, content) == ES_OK);
    es_log(ES_LOG_NOTICE, "too low");
    es_log_with(ES_LOG_WARNING, ES_LOG_FIELDS({"k", "v"}), "one");
    EXPECT(got(ES_TUPLE(up, ES_LOG_WARNING, TEXT("one"), TEXT("v"))));
    EXPECT(es_log_flush(STORY_PATIENCE_MS) == ES_OK);
    es_log_counts counts;
    EXPECT(es_log_handler_counts("function", &counts) == ES_OK && counts.handled == 1 && counts.waiting == 0);
    EXPECT(es_log_remove_handler("function") == ES_OK);
    es_log(ES_LOG_WARNING, "no handler gets this");
    written();
    EXPECT(times("what the handler says") == 1 && times("removed") == 0);
    EXPECT(is_quiet());
    close_file();
}

STORY(a_handler_that_gives_an_error_is_removed_with_a_line, "")
{
    EXPECT(es_register(boss, es_self()) == ES_OK);
    open_file(ES_LOG_ERROR, ES_LOG_TEXT);
    EXPECT(es_log_add_handler("function", ES_LOG_ERROR, tells_boss, content) == ES_OK);
    es_log(ES_LOG_CRITICAL, "too much for it");
    EXPECT(comes("the log's handler function exited and is removed\n"));
    EXPECT(has("the log's handler function returned "));
    EXPECT(es_log_remove_handler("function") == ES_ENOTFOUND);
    close_file();
}

static es_err faults(const es_log_event *event, void *state)
{
    volatile int *nowhere = state;
    (void)event;
    *nowhere = 1;
    return ES_OK;
}

STORY(a_handler_that_crashes_is_removed_and_nothing_else_stops, "")
{
    open_file(ES_LOG_ERROR, ES_LOG_TEXT);
    EXPECT(es_log_add_handler("function", ES_LOG_ERROR, faults, NULL) == ES_OK);
    es_log(ES_LOG_ERROR, "its end");
    EXPECT(comes("the log's handler function exited and is removed\n"));
    es_log(ES_LOG_ERROR, "others go on");
    written();
    EXPECT(has("its end\n") && has("others go on\n"));
    EXPECT(has("(log function) crashed: {signal,sigsegv"));
    close_file();
}

TEST(test_a_function_needs_a_node)
{
    assert_int_equal(es_log_add_handler("function", ES_LOG_ERROR, faults, NULL), ES_ECLOSED);
    assert_int_equal(es_log_remove_handler("function"), ES_ENOTFOUND);
}

/* ------------------------------------------------------------ the journal */

static int journal_at(char *socket_path, size_t size)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(socket_path, size, "%s.socket", path);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", socket_path);
    int journal = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(journal, (struct sockaddr *)&address, sizeof address), 0);
    return journal;
}

TEST(test_journald_gets_its_own_protocol)
{
    char socket_path[100], got_bytes[4096];
    story_notes.failures = 0;
    make_file();
    assert_int_equal(es_log_add_journal("journal", ES_LOG_INFO, path), ES_EOS);
    int journal = journal_at(socket_path, sizeof socket_path);
    assert_int_equal(es_log_add_journal("journal", ES_LOG_NOTICE, socket_path), ES_OK);
    es_log_with(ES_LOG_WARNING, ES_LOG_FIELDS({"peer address", "host"}, {"two", "a\nb"}), "said");
    ssize_t length = recv(journal, got_bytes, sizeof got_bytes - 1, 0);
    assert_true(length > 0);
    got_bytes[length] = '\0';
    assert_memory_equal(
        got_bytes, "PRIORITY=4\nSYSLOG_IDENTIFIER=test_story_logger_handler\nMESSAGE=said\nCODE_FILE=",
        strlen("PRIORITY=4\nSYSLOG_IDENTIFIER=test_story_logger_handler\nMESSAGE=said\nCODE_FILE="));
    assert_non_null(strstr(got_bytes, "\nENGSET_PEER_ADDRESS=host\n"));
    static const char binary[] = "\nENGSET_TWO\n\3\0\0\0\0\0\0\0a\nb\n";
    assert_true(memmem(got_bytes, (size_t)length, binary, sizeof binary - 1) != NULL);
    assert_int_equal(es_log_remove_handler("journal"), ES_OK);
    close(journal);
    unlink(socket_path);
    unlink(path);
}

TEST(test_it_is_known_whether_stderr_is_the_journals)
{
    struct stat at;
    char stream[64];
    assert_int_equal(fstat(STDOUT_FILENO, &at), 0);
    snprintf(stream, sizeof stream, "%llu:%llu", (unsigned long long)at.st_dev,
             (unsigned long long)at.st_ino);
    assert_true(esi_journal_is_behind(STDOUT_FILENO, stream));
    assert_false(esi_journal_is_behind(STDOUT_FILENO, "1:1"));
    assert_false(esi_journal_is_behind(STDOUT_FILENO, "none"));
    assert_false(esi_journal_is_behind(STDOUT_FILENO, NULL));
}

/* ------------------------------------------------------------ dates */

static bool file_gets_dates(void)
{
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    es_log(ES_LOG_NOTICE, "a line");
    const bool has_date = written()[strlen("2027-01-04")] == 'T';
    close_file();
    return has_date;
}

TEST(test_a_file_gets_dates_unless_es_log_is_text)
{
    unsetenv("ES_LOG");
    assert_true(file_gets_dates());
    setenv("ES_LOG", "text", 1);
    assert_false(file_gets_dates());
}

TEST(test_the_stream_of_the_journal_gets_no_dates)
{
    struct stat at;
    char stream[64];
    const int descriptor = open("/", O_RDONLY | O_CLOEXEC);
    assert_int_equal(fstat(descriptor, &at), 0);
    snprintf(stream, sizeof stream, "%llu:%llu", (unsigned long long)at.st_dev,
             (unsigned long long)at.st_ino);
    unsetenv("ES_LOG");
    setenv("JOURNAL_STREAM", stream, 1);
    assert_false(esi_log_has_dates(descriptor));
    unsetenv("JOURNAL_STREAM");
    assert_true(esi_log_has_dates(descriptor));
    setenv("ES_LOG", "text", 1);
    close(descriptor);
}

/* ------------------------------------------------------------ a full disk */

/* The descriptor leads to /dev/full first, and to a file later. */
CASE(a_full_disk_loses_lines_and_nothing_else, 1, "RES-07")
{
    es_log_counts counts;
    story_notes.failures = 0;
    int full = open("/dev/full", O_WRONLY | O_CLOEXEC);
    assert_true(full >= 0);
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    assert_int_equal(es_log_add_descriptor("full", ES_LOG_NOTICE, ES_LOG_TEXT, full), ES_OK);
    for (int i = 0; i < 3; i++)
        es_log(ES_LOG_NOTICE, "line %d", i);
    written();
    assert_int_equal(times("the log's handler full cannot write: No space left on device"), 1);
    assert_int_equal(times("line "), 3);
    assert_int_equal(es_log_handler_counts("full", &counts), ES_OK);
    assert_true(counts.lost == 3 && counts.handled == 0);
    /* There is room again. */
    char later[80];
    snprintf(later, sizeof later, "%s.later", path);
    int file = open(later, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(dup3(file, full, O_CLOEXEC), full);
    es_log(ES_LOG_NOTICE, "after");
    assert_int_equal(es_log_flush(STORY_PATIENCE_MS), ES_OK);
    memset(content, 0, sizeof content);
    assert_true(pread(file, content, sizeof content - 1, 0) > 0);
    assert_non_null(strstr(content, "3 events before this one could not be written and are lost\n"));
    assert_non_null(strstr(content, "NTC after\n"));
    assert_int_equal(es_log_remove_handler("full"), ES_OK);
    close_file();
    close(file);
    close(full);
    unlink(later);
    assert_int_equal(story_notes.failures, 0);
}

static es_err logs_slowly(const es_log_event *event, void *state)
{
    (void)event, (void)state;
    es_sleep(5);
    es_log(ES_LOG_ERROR, "from the first handler");
    return ES_OK;
}

static es_err counts_slowly(const es_log_event *event, void *count)
{
    (void)event;
    es_sleep(5);
    atomic_fetch_add((atomic_int *)count, 1);
    return ES_OK;
}

STORY(a_flush_waits_for_what_a_handler_reports_about_the_events, "")
{
    static atomic_int count;
    atomic_store(&count, 0);
    EXPECT(es_log_add_handler("first", ES_LOG_NOTICE, logs_slowly, NULL) == ES_OK);
    EXPECT(es_log_add_handler("second", ES_LOG_ERROR, counts_slowly, &count) == ES_OK);
    es_log(ES_LOG_NOTICE, "for the first handler");
    EXPECT(es_log_flush(STORY_PATIENCE_MS) == ES_OK);
    EXPECT(atomic_load(&count) == 1);
    EXPECT(es_log_remove_handler("first") == ES_OK && es_log_remove_handler("second") == ES_OK);
}

/* Writes the first line in part and nothing of the second one. Then there is room again. */
static void write_two_lines_in_part(void)
{
    enum { ROOM = 20 };
    struct rlimit before;
    void (*action_before)(int) =
        signal(SIGXFSZ, SIG_IGN); /* in a simulated world the logging thread itself writes */
    EXPECT(getrlimit(RLIMIT_FSIZE, &before) == 0);
    EXPECT(setrlimit(RLIMIT_FSIZE, &(struct rlimit){ROOM, before.rlim_max}) == 0);
    for (int i = 0; i < 2; i++) {
        es_log(ES_LOG_NOTICE, "cut off");
        EXPECT(strlen(written()) == ROOM);
    }
    EXPECT(setrlimit(RLIMIT_FSIZE, &before) == 0);
    signal(SIGXFSZ, action_before);
}

STORY(after_lines_that_failed_the_next_begins_on_a_line_of_its_own, "")
{
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    write_two_lines_in_part();
    es_log(ES_LOG_NOTICE, "whole");
    written();
    EXPECT(times("\n") == 3 && has(" whole\n"));
    EXPECT(content[20] == '\n' && has(" 2 events before this one could not be written and are lost\n"));
    close_file();
}

STORY(a_new_handler_knows_nothing_of_what_the_one_before_lost, "")
{
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    write_two_lines_in_part();
    close_file();
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT); /* the new handler gets the place of the old one */
    es_log(ES_LOG_NOTICE, "its own");
    written();
    EXPECT(times("\n") == 1 && has(" its own\n"));
    close_file();
}

static es_err is_stuck_and_fails(const es_log_event *event, void *state)
{
    (void)event, (void)state;
    (void)es_send(boss, ES_TUPLE(stuck, es_self()));
    es_receive
        es_case(go) {
        }
    return ES_EPROTO;
}

STORY(a_new_handler_knows_nothing_of_what_the_one_before_dropped, "")
{
    es_pid handler = ES_NO_PID;
    es_log_counts counts = {.dropped = 0};
    EXPECT(es_register(boss, es_self()) == ES_OK);
    EXPECT(es_log_add_handler("function", ES_LOG_NOTICE, is_stuck_and_fails, NULL) == ES_OK);
    es_log(ES_LOG_NOTICE, "the first");
    es_receive
        es_case(ES_TUPLE(stuck, &handler)) {
        }
    while (counts.dropped == 0) {
        es_log(ES_LOG_NOTICE, "%2000d", 1);
        EXPECT(es_log_handler_counts("function", &counts) == ES_OK);
    }
    es_ref ref = es_monitor(handler);
    es_send(handler, go);
    EXPECT(got_down(ref, handler, ES_ANY));
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    es_log(ES_LOG_NOTICE, "its own");
    written();
    EXPECT(times(" were dropped: ") == 0 && has(" its own\n"));
    close_file();
}

int main(void)
{
    es_log_remove_handler("default");
    return run_all_tests(NULL, NULL);
}
