/* logger_event.c - what a handler gets of an event, the limits of the log, and what a handler owns. */
#include <errno.h>
#include <limits.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include "descriptors.h"
#include "logger.h"
#include "base/log_dates.h"
#include "log/handler.h"

ES_ATOMS(speaker, stuck);

static char long_text[PATH_MAX + 1];

/* Returns a string of `length` letters, until the next call. */
static const char *letters(size_t length)
{
    memset(long_text, 'x', length);
    long_text[length] = '\0';
    return long_text;
}

static void flush(void)
{
    EXPECT(es_log_flush(ES_INFINITY) == ES_OK);
}

static es_log_counts counts_of(const char *id)
{
    es_log_counts counts = {-1, -1, -1, -1, {0}};
    EXPECT(es_log_handler_counts(id, &counts) == ES_OK);
    return counts;
}

/* ------------------------------------------------------------ events */

static es_log_event last; /* only its numbers stay valid */

/* Writes the texts of an event to `content`. */
static es_err keeps(const es_log_event *e, void *state)
{
    (void)state;
    last = *e;
    int length = snprintf(content, sizeof content, "%s|%s|%s|%.3s|%s|%s|%s|", e->message, e->code, e->file,
                          e->pid, e->name, e->label, e->application);
    for (int64_t i = 0; i < e->field_count; i++)
        length += snprintf(content + length, sizeof content - (size_t)length, "%s=%s,", e->fields[i].key,
                           e->fields[i].value);
    return ES_OK;
}

static void keep_events(void)
{
    EXPECT(es_log_add_handler("keeps", ES_LOG_DEBUG, keeps, NULL) == ES_OK);
}

/* Returns the fields of the last event. */
static const char *fields_kept(void)
{
    flush();
    return strrchr(content, '|') + 1;
}

static void leads(void)
{
    es_label("application shop");
    waits();
}

static void be_somebody(void)
{
    es_pid leader = es_spawn(leads);
    es_sleep(1);
    es_set_group_leader(es_self(), leader);
    es_label("tag");
    EXPECT(es_register(speaker, es_self()) == ES_OK);
}

SIMULATED_STORY(a_function_gets_each_part_of_an_event, "")
{
    keep_events();
    be_somebody();
    esi_log_say(ES_LOG_ALERT, "a.c", 7, ES_LOG_FIELDS({"k", "v"}, {NULL, "v"}, {"k", NULL}, {"e", ""}), 4,
                "said");
    flush();
    EXPECT(has("said||a.c|<0.|speaker|tag|shop|k=v,e=,"));
    EXPECT(last.level == ES_LOG_ALERT && last.line == 7);
    EXPECT(last.time_ns / 1000000000 == 1767225601); /* a second after the simulated clock began */
    EXPECT(es_log_remove_handler("keeps") == ES_OK);
}

static const struct esi_log_event report = {
    .level = ESI_LOG_ERROR, .code = "E0101", .message = "m", .message_length = 1};

SIMULATED_STORY(what_is_not_known_of_an_event_is_empty, "")
{
    keep_events();
    es_label("a leader of no application");
    es_set_group_leader(es_self(), es_self());
    es_log(ES_LOG_ERROR, "m");
    flush();
    EXPECT(has("|<0.||a leader of no application||"));
    esi_log_pass(&report);
    flush();
    EXPECT(strcmp(content, "m|E0101||||||") == 0);
    EXPECT(es_log_remove_handler("keeps") == ES_OK);
}

SIMULATED_STORY(a_message_has_2047_bytes_and_a_value_2048, "")
{
    keep_events();
    for (size_t length = 2046; length <= 2049; length++) {
        es_log_with(ES_LOG_NOTICE, ES_LOG_FIELDS({"k", letters(length)}), "%s", letters(length));
        EXPECT(strlen(fields_kept()) - strlen("k=,") == (length < 2048 ? length : 2048));
        EXPECT(strcspn(content, "|") == (length < 2047 ? length : 2047));
    }
    es_log(ES_LOG_NOTICE, "x");
    flush();
    EXPECT(strcspn(content, "|") == 1);
    EXPECT(es_log_remove_handler("keeps") == ES_OK);
}

SIMULATED_STORY(an_event_has_16_fields_and_those_of_the_process_come_last, "")
{
    es_log_field fields[17];
    for (int i = 0; i < 17; i++)
        fields[i] = (es_log_field){"k", "v"};
    keep_events();
    EXPECT(es_log_metadata("own", "1") == ES_OK && es_log_metadata("more", "2") == ES_OK);
    for (int count = 15; count <= 17; count++) {
        esi_log_say(ES_LOG_NOTICE, "a.c", 1, fields, count, "m");
        EXPECT(strcmp(fields_kept() + 15 * strlen("k=v,"), count == 15 ? "own=1," : "k=v,") == 0);
        EXPECT(last.field_count == 16);
    }
    EXPECT(es_log_remove_handler("keeps") == ES_OK);
}

SIMULATED_STORY(metadata_has_512_bytes_and_a_refusal_changes_nothing, "")
{
    keep_events();
    EXPECT(es_log_metadata(NULL, "v") == ES_EINVAL && es_log_metadata("k", NULL) == ES_OK);
    EXPECT(es_log_metadata("k", letters(510)) == ES_ELIMIT && es_log_metadata("k", letters(509)) == ES_OK);
    EXPECT(es_log_metadata("k", letters(505)) == ES_OK && es_log_metadata("a", "1") == ES_OK);
    EXPECT(es_log_metadata("a", "12") == ES_ELIMIT && es_log_metadata("b", "") == ES_ELIMIT);
    EXPECT(es_log_metadata("k", NULL) == ES_OK && es_log_metadata("ab", "") == ES_OK);
    EXPECT(es_log_metadata("c", "3") == ES_OK && es_log_metadata("d", "4") == ES_OK);
    EXPECT(es_log_metadata("c", NULL) == ES_OK);
    es_log(ES_LOG_NOTICE, "m");
    EXPECT(strcmp(fields_kept(), "a=1,ab=,d=4,") == 0);
    EXPECT(es_log_remove_handler("keeps") == ES_OK);
}

SIMULATED_STORY(only_the_eight_levels_make_events, "")
{
    keep_events();
    es_log_level before = es_log_set_level(ES_LOG_DEBUG);
    for (int level = -1; level <= 8; level++)
        es_log((es_log_level)level, "m");
    flush();
    EXPECT(counts_of("keeps").handled == 8 && last.level == ES_LOG_DEBUG);
    es_log_set_level(before);
    EXPECT(es_log_remove_handler("keeps") == ES_OK);
}

SIMULATED_STORY(a_log_call_can_say_errno_and_leaves_it_also_if_the_write_fails, "")
{
    keep_events();
    EXPECT(es_log_add_descriptor("closed", ES_LOG_NOTICE, ES_LOG_TEXT, -1) == ES_OK);
    for (int i = 0; i < 2; i++) {
        *es_errno() = EPIPE;
        es_log(ES_LOG_NOTICE, "%m");
        EXPECT(*es_errno() == EPIPE);
    }
    flush();
    EXPECT(has("Broken pipe|") && counts_of("closed").lost == 2);
    EXPECT(es_log_remove_handler("keeps") == ES_OK && es_log_remove_handler("closed") == ES_OK);
}

SIMULATED_STORY(sensitive_gives_the_value_before, "")
{
    EXPECT(!es_sensitive(true));
    EXPECT(es_sensitive(true));
    EXPECT(es_sensitive(false));
    EXPECT(!es_sensitive(false));
}

/* ------------------------------------------------------------ slow handlers */

/* Waits at the event "wait" until it is told to go on. Notes the line about dropped events. */
static es_err hesitates(const es_log_event *event, void *state)
{
    if (strstr(event->message, "were dropped"))
        return keeps(event, state);
    if (strcmp(event->message, "wait") != 0)
        return ES_OK;
    EXPECT(es_log_remove_handler("slow") == ES_EBUSY);
    (void)es_send(speaker, ES_TUPLE(stuck, es_self()));
    (void)got_within(go, ES_INFINITY);
    return ES_OK;
}

static es_pid stuck_handler(void)
{
    es_pid handler = ES_NO_PID;
    es_log(ES_LOG_NOTICE, "wait");
    EXPECT(got(ES_TUPLE(stuck, &handler)));
    return handler;
}

static void add_slow_handler(void)
{
    EXPECT(es_register(speaker, es_self()) == ES_OK);
    EXPECT(es_log_add_handler("slow", ES_LOG_NOTICE, hesitates, NULL) == ES_OK);
}

static int64_t ms_since(int64_t before_ns)
{
    return (es_now_ns() - before_ns) / 1000000;
}

SIMULATED_STORY(a_flush_gives_up_after_its_time_and_the_events_still_wait, "")
{
    add_slow_handler();
    es_pid handler = stuck_handler();
    es_log(ES_LOG_NOTICE, "next");
    int64_t before_ns = es_now_ns();
    EXPECT(es_log_flush(50) == ES_ETIMEOUT && ms_since(before_ns) >= 50 && ms_since(before_ns) < 60);
    EXPECT(es_log_flush(0) == ES_ETIMEOUT);
    es_log_counts counts = counts_of("slow");
    EXPECT(counts.waiting == 2 && counts.handled == 0 && counts.dropped == 0 && counts.lost == 0);
    es_send(handler, go);
    flush();
    EXPECT(es_log_flush(0) == ES_OK && counts_of("slow").handled == 2);
    EXPECT(es_log_remove_handler("slow") == ES_OK);
}

SIMULATED_STORY(a_removal_waits_a_second_and_then_ends_the_handler, "")
{
    add_slow_handler();
    es_pid handler = stuck_handler();
    es_ref ref = es_monitor(handler);
    int64_t before_ns = es_now_ns();
    EXPECT(es_log_remove_handler("slow") == ES_OK && ms_since(before_ns) >= 990 &&
           ms_since(before_ns) < 1100);
    EXPECT(got_down(ref, handler, es_am_killed));
}

SIMULATED_STORY(a_removal_lets_the_handler_take_what_waits, "")
{
    keep_events();
    es_log(ES_LOG_NOTICE, "one");
    es_log(ES_LOG_NOTICE, "the last");
    int64_t before_ns = es_now_ns();
    EXPECT(es_log_remove_handler("keeps") == ES_OK && has("the last|") && ms_since(before_ns) < 100);
}

SIMULATED_STORY(each_overload_is_told_with_its_own_number_and_errors_get_through, "")
{
    char expected[100];
    add_slow_handler();
    for (int64_t round = 0; round < 2; round++) {
        es_pid handler = stuck_handler();
        while (counts_of("slow").dropped < 5 + 3 * round)
            es_log(ES_LOG_WARNING, "%s", letters(2000));
        int64_t waiting = counts_of("slow").waiting;
        es_log(ES_LOG_ERROR, "an error");
        EXPECT(counts_of("slow").waiting == waiting + 1);
        es_send(handler, go);
        flush();
        snprintf(expected, sizeof expected, "%d events were dropped: they came faster than the handler slow ",
                 round ? 3 : 5);
        EXPECT(strncmp(content, expected, strlen(expected)) == 0 && last.level == ES_LOG_WARNING);
        EXPECT(counts_of("slow").waiting == 0);
    }
    EXPECT(es_log_remove_handler("slow") == ES_OK);
    keep_events();
    es_log_counts counts = counts_of("keeps");
    EXPECT(counts.waiting == 0 && counts.handled == 0 && counts.dropped == 0 && counts.lost == 0);
    EXPECT(es_log_remove_handler("keeps") == ES_OK);
}

/* ------------------------------------------------------------ names, files and descriptors */

SIMULATED_STORY(a_name_has_up_to_31_bytes, "")
{
    EXPECT(es_log_add_descriptor(letters(32), ES_LOG_NONE, ES_LOG_TEXT, 2) == ES_ELIMIT);
    EXPECT(es_log_add_descriptor(letters(31), ES_LOG_NONE, ES_LOG_TEXT, 2) == ES_OK);
    EXPECT(es_log_remove_handler(letters(30)) == ES_ENOTFOUND && es_log_remove_handler(NULL) == ES_ENOTFOUND);
    EXPECT(es_log_remove_handler(letters(31)) == ES_OK);
    EXPECT(es_log_add_descriptor(NULL, ES_LOG_NONE, ES_LOG_TEXT, 2) == ES_ELIMIT);
}

SIMULATED_STORY(a_file_is_made_with_mode_0640_and_is_appended_to, "")
{
    struct stat status;
    mode_t mask = umask(0);
    make_file();
    unlink(path);
    for (int i = 0; i < 2; i++) {
        EXPECT(es_log_add_file("file", ES_LOG_NOTICE, ES_LOG_TEXT, path) == ES_OK);
        EXPECT(fcntl(esi_handler_find("file")->about.descriptor, F_GETFD) == FD_CLOEXEC);
        es_log(ES_LOG_NOTICE, "a line");
        EXPECT(es_log_remove_handler("file") == ES_OK);
    }
    umask(mask);
    written();
    EXPECT(times("a line\n") == 2 && stat(path, &status) == 0 && (status.st_mode & 07777) == 0640);
    unlink(path);
}

SIMULATED_STORY(a_handler_closes_each_descriptor_that_it_opened, "")
{
    int before = descriptors_open();
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    EXPECT(es_log_add_file("file", ES_LOG_NOTICE, ES_LOG_TEXT, path) == ES_EEXIST);
    EXPECT(es_log_add_journal("journal", ES_LOG_NOTICE, path) == ES_EOS);
    EXPECT(es_log_reopen("file") == ES_OK && es_log_reopen("file") == ES_OK);
    es_log(ES_LOG_NOTICE, "takes the new descriptor");
    EXPECT(es_log_reopen("file") == ES_OK);
    close_file();
    EXPECT(descriptors_open() == before);
}

SIMULATED_STORY(a_descriptor_of_the_program_gets_its_format_and_stays_open, "")
{
    make_file();
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    EXPECT(es_log_add_descriptor("given", ES_LOG_NOTICE, ES_LOG_JSON, fd) == ES_OK);
    EXPECT(es_log_add_descriptor("given", ES_LOG_NOTICE, ES_LOG_JSON, fd) == ES_EEXIST);
    es_log(ES_LOG_NOTICE, "m");
    written();
    EXPECT(has("\"msg\":\"m\"}\n") && es_log_remove_handler("given") == ES_OK && close(fd) == 0);
    unlink(path);
}

SIMULATED_STORY(a_path_that_cannot_be_opened_gives_its_cause, "")
{
    EXPECT(es_log_add_file("file", ES_LOG_NOTICE, ES_LOG_TEXT, letters(PATH_MAX)) == ES_EOS &&
           *es_errno() == ENAMETOOLONG);
    EXPECT(es_log_add_journal("journal", ES_LOG_NOTICE, letters(107)) == ES_EOS &&
           *es_errno() != ENAMETOOLONG);
    EXPECT(es_log_add_journal("journal", ES_LOG_NOTICE, letters(108)) == ES_EOS &&
           *es_errno() == ENAMETOOLONG);
    open_file(ES_LOG_NOTICE, ES_LOG_TEXT);
    EXPECT(unlink(path) == 0 && mkdir(path, 0700) == 0);
    EXPECT(es_log_reopen("file") == ES_EOS && *es_errno() == EISDIR && rmdir(path) == 0);
    es_log(ES_LOG_NOTICE, "goes on");
    written();
    EXPECT(has("goes on\n"));
    close_file();
}

/* ------------------------------------------------------------ the journal */

static int open_journal(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int journal = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    make_file();
    unlink(path);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", path);
    EXPECT(bind(journal, (struct sockaddr *)&address, sizeof address) == 0);
    EXPECT(es_log_add_journal("journal", ES_LOG_NOTICE, path) == ES_OK);
    return journal;
}

static size_t hear(int journal)
{
    ssize_t length = recv(journal, content, sizeof content - 1, 0);
    content[length > 0 ? length : 0] = '\0';
    return length > 0 ? (size_t)length : 0;
}

static void close_journal(int journal)
{
    EXPECT(es_log_remove_handler("journal") == ES_OK);
    close(journal);
    unlink(path);
}

SIMULATED_STORY(the_journal_gets_each_part_of_an_event_that_is_known, "")
{
    int journal = open_journal();
    be_somebody();
    esi_log_say(ES_LOG_EMERGENCY, "a.c", 71, NULL, 0, "m");
    hear(journal);
    EXPECT(has("PRIORITY=0\n") && has("\nMESSAGE=m\nCODE_FILE=a.c\nCODE_LINE=71\nENGSET_PID=<0."));
    EXPECT(has(">\nENGSET_NAME=speaker\nENGSET_LABEL=tag\nENGSET_APPLICATION=shop\n"));
    esi_log_pass(&report);
    hear(journal);
    EXPECT(has("\nMESSAGE=m\nENGSET_CODE=E0101\n") && times("\n") == 4);
    close_journal(journal);
}

SIMULATED_STORY(a_key_becomes_a_valid_name_of_the_journal_that_the_log_does_not_use, "")
{
    int journal = open_journal();
    es_log_with(ES_LOG_NOTICE,
                ES_LOG_FIELDS({"code", "1"}, {"Name", "2"}, {"label", "3"}, {"application", "4"},
                              {"a9=\xc3\xa4", "5"}, {"codes", "6"}, {letters(99), "7"}),
                "m");
    hear(journal);
    EXPECT(has("\nENGSET_CODE_2=1\nENGSET_NAME_2=2\nENGSET_LABEL_2=3\nENGSET_APPLICATION_2=4\n"));
    EXPECT(has("\nENGSET_A9___=5\nENGSET_CODES=6\nENGSET_XXX") && has("X=7\n") && times("X") <= 64 - 7);
    close_journal(journal);
}

SIMULATED_STORY(a_long_value_with_a_line_feed_has_its_whole_length_in_front, "")
{
    static const char expected[] = "\nENGSET_K\n\x2d\x01\0\0\0\0\0\0xx";
    int journal = open_journal();
    char value[302];
    snprintf(value, sizeof value, "%.300s\n", letters(300));
    es_log_with(ES_LOG_NOTICE, ES_LOG_FIELDS({"k", value}), "m");
    EXPECT(memmem(content, hear(journal), expected, sizeof expected - 1) != NULL);
    close(journal);
    es_log(ES_LOG_NOTICE, "no journal listens");
    EXPECT(counts_of("journal").lost == 1 && counts_of("journal").handled == 1);
    close_journal(-1);
}

TEST(test_the_journal_is_behind_a_descriptor_only_if_device_and_inode_agree)
{
    struct stat at;
    char stream[64];
    int fd = open("/", O_RDONLY | O_CLOEXEC);
    assert_int_equal(fstat(fd, &at), 0);
    for (unsigned long long i = 0; i < 3; i++) {
        snprintf(stream, sizeof stream, "%llu:%llu", at.st_dev + i % 2, at.st_ino + i / 2);
        assert_int_equal(esi_journal_is_behind(fd, stream), i == 0);
    }
    close(fd);
}

int main(void)
{
    es_log_remove_handler("default");
    return run_all_tests(NULL, NULL);
}
