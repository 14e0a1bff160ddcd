/* tests/surroundings/log.c - log files that are rotated, and a journal that is restarted. */
#include <engset/logger.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include "apart.h"
#include "log/handler.h"
#include "proc/fault/report.h"
#include "remove_all.h"

static char folder[] = "/tmp/engset-logs-XXXXXX";

static const char *at(const char *name)
{
    static char paths[4][100];
    static int next;
    char *path = paths[next++ % 4];
    snprintf(path, sizeof paths[0], "%s/%s", folder, name);
    return path;
}

/* Does the file have this number of lines, and is `text` the last one? */
static bool ends_with(const char *path, int lines, const char *text)
{
    static char content[4096];
    EXPECT(es_log_flush(STORY_PATIENCE_MS) == ES_OK);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t length = read(fd, content, sizeof content - 1);
    close(fd);
    content[length > 0 ? length : 0] = 0;
    for (const char *c = content; *c; c++)
        lines -= *c == '\n';
    return lines == 0 && length > (ssize_t)strlen(text) &&
           strncmp(content + length - strlen(text) - 1, text, strlen(text)) == 0;
}

static void open_log(const char *path)
{
    EXPECT(es_log_add_file("file", ES_LOG_NOTICE, ES_LOG_TEXT, path) == ES_OK);
}

static void close_log(void)
{
    EXPECT(es_log_remove_handler("file") == ES_OK);
}

/* ---------------------------------------------------------------- files */

/* The program changes its user after it has opened the log. */
static void may_not_open_it_again(void *unused)
{
    (void)unused;
    EXPECT(mkdir(at("roots"), 0755) == 0);
    open_log(at("roots/app.log"));
    EXPECT(es_log_add_file("other", ES_LOG_ERROR, ES_LOG_TEXT, at("other.log")) == ES_OK);
    EXPECT(rename(at("roots/app.log"), at("roots/app.log.1")) == 0);
    EXPECT(chmod(at("roots/app.log.1"), 0644) == 0 &&
           chmod(at("other.log"), 0644) == 0); /* the test reads them below */
    EXPECT(become_nobody());
    es_log(ES_LOG_NOTICE, "one");
    es_log(ES_LOG_NOTICE, "two");
    EXPECT(ends_with(at("roots/app.log.1"), 2, "two"));
    EXPECT(ends_with(at("other.log"), 1, "it keeps writing to the old file, and will retry"));
}

/* This runs first, while there is one thread: see tests/surroundings/file.c. */
TEST(test_a_log_that_cannot_be_opened_again_goes_on_and_says_so)
{
    if (geteuid() != 0)
        skip_since("only root can give up its user");
    assert_int_equal(chmod(folder, 0755), 0);
    play_apart(NULL, may_not_open_it_again);
}

STORY(a_log_that_was_opened_again_reports_the_next_failure_too, "")
{
    open_log(at("app.log"));
    EXPECT(es_log_add_file("errors", ES_LOG_ERROR, ES_LOG_TEXT, at("errors.log")) == ES_OK);
    for (int failures = 1; failures <= 2; failures++) {
        /* No user can open a folder for writing. */
        EXPECT(rename(at("app.log"), at("app.log.1")) == 0 && mkdir(at("app.log"), 0700) == 0);
        es_log(ES_LOG_NOTICE, "stuck");
        EXPECT(ends_with(at("app.log.1"), failures, "stuck"));
        EXPECT(ends_with(at("errors.log"), failures, "the old file, and will retry"));
        EXPECT(rmdir(at("app.log")) == 0);
        es_log(ES_LOG_NOTICE, "free");
        EXPECT(ends_with(at("app.log"), 1, "free"));
    }
    EXPECT(es_log_remove_handler("errors") == ES_OK);
    close_log();
    unlink(at("app.log"));
    unlink(at("app.log.1"));
    unlink(at("errors.log"));
}

STORY(after_a_rotation_lines_go_to_a_new_file, "")
{
    open_log(at("app.log"));
    es_log(ES_LOG_NOTICE, "before");
    EXPECT(es_log_flush(STORY_PATIENCE_MS) == ES_OK);
    EXPECT(rename(at("app.log"), at("app.log.1")) == 0);
    es_log(ES_LOG_NOTICE, "after");
    EXPECT(ends_with(at("app.log"), 1, "after") && ends_with(at("app.log.1"), 1, "before"));
    EXPECT(unlink(at("app.log")) == 0);
    es_log(ES_LOG_NOTICE, "again");
    EXPECT(ends_with(at("app.log"), 1, "again"));
    /* Another program made the new file. */
    EXPECT(rename(at("app.log"), at("app.log.1")) == 0);
    close(open(at("app.log"), O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
    es_log(ES_LOG_NOTICE, "there");
    EXPECT(ends_with(at("app.log"), 1, "there"));
    close_log();
    unlink(at("app.log"));
    unlink(at("app.log.1"));
}

/* The handler does not check its path for each line of a burst. */
REAL_STORY(a_rotation_within_a_burst_sends_each_later_line_to_the_new_file, 1, "")
{
    for (int burst = 1; burst <= 40; burst++) {
        char content[4096] = "";
        open_log(at("app.log"));
        for (int i = 0; i < burst; i++)
            es_log(ES_LOG_NOTICE, "before");
        EXPECT(rename(at("app.log"), at("app.log.1")) == 0);
        es_log(ES_LOG_NOTICE, "after");
        EXPECT(es_log_flush(STORY_PATIENCE_MS) == ES_OK);
        close_log();
        const int fd = open(at("app.log"), O_RDONLY | O_CLOEXEC);
        EXPECT(read(fd, content, sizeof content - 1) > 0);
        EXPECT(strstr(content, "after\n") != NULL);
        close(fd);
        unlink(at("app.log"));
        unlink(at("app.log.1"));
    }
}

REAL_STORY(a_relative_path_stays_where_it_was, 1, "")
{
    char before[PATH_MAX];
    EXPECT(getcwd(before, sizeof before) && chdir(folder) == 0);
    open_log("relative.log");
    EXPECT(chdir("/") == 0);
    EXPECT(unlink(at("relative.log")) == 0);
    es_log(ES_LOG_NOTICE, "here");
    EXPECT(ends_with(at("relative.log"), 1, "here"));
    EXPECT(chdir(before) == 0);
    close_log();
}

STORY(a_log_is_reopened_by_request, "")
{
    open_log(at("app.log"));
    EXPECT(rename(at("app.log"), at("app.log.1")) == 0);
    EXPECT(es_log_reopen("file") == ES_OK && access(at("app.log"), F_OK) == 0);
    es_log(ES_LOG_NOTICE, "after");
    EXPECT(ends_with(at("app.log"), 1, "after"));
    /* The handler was removed meanwhile, and another one has its place. */
    int late = open("/dev/null", O_RDONLY | O_CLOEXEC);
    EXPECT(!esi_handler_take_fresh(esi_handler_find("file"), 0, late) && fcntl(late, F_GETFD) < 0);
    EXPECT(es_log_reopen("none") == ES_ENOTFOUND && es_log_reopen(NULL) == ES_ENOTFOUND);
    EXPECT(es_log_add_descriptor("descriptor", ES_LOG_NONE, ES_LOG_TEXT, STDERR_FILENO) == ES_OK);
    EXPECT(es_log_reopen("descriptor") == ES_EINVAL);
    EXPECT(es_log_remove_handler("descriptor") == ES_OK);
    close_log();
    unlink(at("app.log"));
    unlink(at("app.log.1"));
}

/* ---------------------------------------------------------------- keys */

STORY(a_programs_keys_are_never_taken_for_those_of_the_log, "")
{
    static char line[2048];
    EXPECT(es_log_add_file("json", ES_LOG_NOTICE, ES_LOG_JSON, at("keys")) == ES_OK);
    EXPECT(es_log_metadata("call", "of the process") == ES_OK);
    es_log_with(ES_LOG_NOTICE,
                ES_LOG_FIELDS({"level", "emergency"}, {"ts", "1970"}, {"msg", "another"}, {"code", "x"},
                              {"k", "1"}, {"k_2", "2"}, {"k", "3"}, {"a b", "4"}, {"a_b", "5"},
                              {"größe", "6"}, {"call", "of the line"}),
                "the message");
    EXPECT(es_log_remove_handler("json") == ES_OK);
    int fd = open(at("keys"), O_RDONLY | O_CLOEXEC);
    ssize_t length = read(fd, line, sizeof line - 1);
    close(fd);
    unlink(at("keys"));
    line[length > 0 ? length : 0] = 0;
    EXPECT(strstr(line, ",\"level\":\"notice\","));
    const char *own = strstr(line, "\"msg\":");
    EXPECT(own &&
           strcmp(own,
                  "\"msg\":\"the message\",\"level_2\":\"emergency\",\"ts_2\":\"1970\",\"msg_2\":\"another\","
                  "\"code_2\":\"x\",\"k\":\"1\",\"k_2\":\"2\",\"k_3\":\"3\",\"a_b\":\"4\",\"a_b_2\":\"5\","
                  "\"größe\":\"6\",\"call\":\"of the line\",\"call_2\":\"of the process\"}\n") == 0);
}

/* ---------------------------------------------------------------- levels */

ES_ATOMS(no_luck);

static void exits_for_a_reason(void)
{
    es_exit(no_luck);
}

static void aborts(void)
{
    es_abort();
}

static void crash_both(void)
{
    wait_for_end(es_spawn(exits_for_a_reason));
    wait_for_end(es_spawn(aborts));
}

STORY(reports_of_crashes_keep_to_the_level_of_the_log, "")
{
    static const es_log_level levels[] = {ES_LOG_NONE, ES_LOG_CRITICAL};
    struct stat status;
    /* Clears the count: only a limited number of reports is written within a second. */
    esi_report_configure();
    open_log(at("level"));
    for (int i = 0; i < 2; i++) {
        es_log_level before = es_log_set_level(levels[i]);
        crash_both();
        EXPECT(es_log_flush(STORY_PATIENCE_MS) == ES_OK);
        EXPECT(stat(at("level"), &status) == 0 && status.st_size == 0);
        es_log_set_level(before);
    }
    crash_both();
    EXPECT(es_log_flush(STORY_PATIENCE_MS) == ES_OK);
    EXPECT(stat(at("level"), &status) == 0 && status.st_size > 0);
    close_log();
    unlink(at("level"));
}

/* ---------------------------------------------------------------- the journal */

static int open_journal(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    snprintf(address.sun_path, sizeof address.sun_path, "%s", at("journal"));
    EXPECT(bind(fd, (struct sockaddr *)&address, sizeof address) == 0);
    return fd;
}

static bool hears(int journal, const char *text)
{
    char bytes[4096];
    EXPECT(es_log_flush(STORY_PATIENCE_MS) == ES_OK);
    ssize_t length = recv(journal, bytes, sizeof bytes - 1, 0);
    bytes[length > 0 ? length : 0] = 0;
    return strstr(bytes, text) != NULL;
}

STORY(a_journal_that_was_restarted_gets_the_next_event, "")
{
    es_log_counts counts;
    int journal = open_journal();
    EXPECT(es_log_add_journal("journal", ES_LOG_NOTICE, at("journal")) == ES_OK);
    es_log_with(ES_LOG_NOTICE, ES_LOG_FIELDS({"pid", "7"}), "first");
    EXPECT(hears(journal, "ENGSET_PID_2=7\n"));
    close(journal);
    unlink(at("journal"));
    journal = open_journal();
    es_log(ES_LOG_NOTICE, "second");
    EXPECT(hears(journal, "MESSAGE=second\n"));
    EXPECT(es_log_handler_counts("journal", &counts) == ES_OK && counts.lost == 0);
    EXPECT(es_log_reopen("journal") == ES_OK);
    EXPECT(es_log_remove_handler("journal") == ES_OK);
    close(journal);
    unlink(at("journal"));
}

int main(void)
{
    if (!mkdtemp(folder))
        return 1;
    es_log_remove_handler("default");
    int failed = run_all_tests(NULL, NULL);
    return remove_all(folder) != 0 || failed;
}
