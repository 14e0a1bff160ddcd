/* tests/base/log_format.c - each part of an event as text and as JSON, and the way of an event to its
 * reader. */
#include <errno.h>
#include <fcntl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "case.h"
#include "base/log.h"
#include "base/log_frame.h"

#define NOON_NS UINT64_C(1790340067213456789) /* 2026-09-25 12:41:07 UTC */

static char bytes[ESI_LOG_LINE_BYTES];
static uint64_t clock_ns;
static int sunk_level, taken, settled_ms;
static bool is_wanted;

static uint64_t test_clock(void)
{
    return clock_ns;
}

static void keep_line(int level, const char *line, size_t length)
{
    sunk_level = level;
    memcpy(bytes, line, length + 1);
}

static void set_zone(const char *zone)
{
    setenv("TZ", zone, 1);
    tzset();
}

static int start(void **state)
{
    (void)state;
    set_zone("UTC");
    setenv("ES_LOG", "text", 1);
    unsetenv("ES_LOG_LEVEL");
    esi_log_configure();
    esi_log_set_sink(keep_line);
    esi_log_set_clock(test_clock);
    esi_log_set_who(NULL);
    esi_log_set_back(NULL);
    clock_ns = NOON_NS;
    bytes[0] = '\0';
    return 0;
}

static struct esi_log_event event_with(const struct esi_log_field *fields, int count)
{
    return (struct esi_log_event){.ns = NOON_NS,
                                  .level = ESI_LOG_NOTICE,
                                  .message = "m",
                                  .message_length = 1,
                                  .fields = fields,
                                  .field_count = count};
}

static const char *text_of(struct esi_log_event event, bool is_coloured)
{
    struct esi_text text;
    esi_text_init(&text, bytes, sizeof bytes);
    esi_log_text(&text, &event, is_coloured);
    return bytes;
}

static const char *json_of(struct esi_log_event event)
{
    struct esi_text text;
    esi_text_init(&text, bytes, sizeof bytes);
    esi_log_json(&text, &event);
    return bytes;
}

/* Returns the JSON behind the message. */
static const char *pairs_of(const struct esi_log_field *fields, int count)
{
    return strstr(json_of(event_with(fields, count)), "\"msg\":\"m\"") + strlen("\"msg\":\"m\"");
}

/* ---------------------------------------------------------------- time and level */

FIXTURE(start, NULL)

TEST(test_json_has_utc_and_text_has_the_local_time)
{
    set_zone("EAST-13:30");
    assert_memory_equal(json_of(event_with(NULL, 0)), "{\"ts\":\"2026-09-25T12:41:07.213456Z\"", 35);
    assert_string_equal(text_of(event_with(NULL, 0), false), "02:11:07.213 NTC m");
}

TEST(test_each_part_of_a_time_has_its_leading_zeros_and_is_not_rounded_up)
{
    struct esi_log_event event = event_with(NULL, 0);
    event.ns = UINT64_C(1767323045006007999);
    assert_memory_equal(json_of(event), "{\"ts\":\"2026-01-02T03:04:05.006007Z\"", 35);
    assert_string_equal(text_of(event, false), "03:04:05.006 NTC m");
    event.ns = UINT64_C(1798761599999999999);
    assert_memory_equal(json_of(event), "{\"ts\":\"2026-12-31T23:59:59.999999Z\"", 35);
    assert_string_equal(text_of(event, false), "23:59:59.999 NTC m");
}

TEST(test_without_a_hook_the_time_is_that_of_the_wall_clock)
{
    esi_log_set_clock(NULL);
    uint64_t seconds = esi_log_now_ns() / 1000000000, now = (uint64_t)time(NULL);
    assert_in_range(seconds, now - 3600, now + 3600);
}

TEST(test_each_level_has_its_name_its_mark_and_its_colour)
{
    static const char *const levels[][3] = {{"emergency", "EMG", "1;31"}, {"alert", "ALR", "1;31"},
                                            {"critical", "CRT", "1;31"},  {"error", "ERR", "31"},
                                            {"warning", "WRN", "33"},     {"notice", "NTC", "36"},
                                            {"info", "INF", "32"},        {"debug", "DBG", "90"}};
    struct esi_log_event event = event_with(NULL, 0);
    char expected[64];
    for (event.level = 0; event.level < 8; event.level++) {
        const char *const *level = levels[event.level];
        assert_int_equal(esi_log_level_named(level[0], 99), event.level);
        snprintf(expected, sizeof expected, "12:41:07.213 %s m", level[1]);
        assert_string_equal(text_of(event, false), expected);
        snprintf(expected, sizeof expected, "12:41:07.213 \033[%sm%s\033[0m m", level[2], level[1]);
        assert_string_equal(text_of(event, true), expected);
        snprintf(expected, sizeof expected, ",\"level\":\"%s\",", level[0]);
        assert_non_null(strstr(json_of(event), expected));
    }
}

TEST(test_none_and_all_are_levels_and_other_words_are_not)
{
    assert_int_equal(esi_log_level_named("none", 99), ESI_LOG_NOTHING);
    assert_int_equal(esi_log_level_named("all", 99), ESI_LOG_DEBUG);
    assert_int_equal(esi_log_level_named(NULL, 99), 99);
    assert_int_equal(esi_log_level_named("", 99), 99);
    assert_int_equal(esi_log_level_named("errors", 99), 99);
}

TEST(test_unknown_values_in_the_environment_leave_the_defaults_and_errno)
{
    setenv("ES_LOG", "text", 1);
    setenv("ES_LOG_LEVEL", "loud", 1);
    errno = EPIPE;
    esi_log_configure();
    assert_int_equal(errno, EPIPE);
    assert_int_equal(esi_log_format_now(), ESI_LOG_TEXT);
    assert_int_equal(esi_log_set_level(ESI_LOG_ALERT), ESI_LOG_NOTICE);
    assert_true(esi_log_admits(ESI_LOG_ALERT));
    assert_false(esi_log_admits(ESI_LOG_CRITICAL));
}

TEST(test_a_level_out_of_range_counts_as_an_error)
{
    static const int levels[][2] = {{-1, ESI_LOG_ERROR}, {0, 0}, {7, 7}, {8, ESI_LOG_ERROR}};
    esi_log_set_level(ESI_LOG_DEBUG);
    for (int i = 0; i < 4; i++) {
        esi_log_at("a.c", 1, levels[i][0], "m");
        assert_int_equal(sunk_level, levels[i][1]);
    }
}

TEST(test_only_a_terminal_without_no_color_gets_colours)
{
    int terminal = open("/dev/ptmx", O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (terminal < 0)
        skip_since("there is no pseudo-terminal");
    int saved = dup(STDERR_FILENO), null = open("/dev/null", O_WRONLY | O_CLOEXEC);
    const struct {
        const char *no_color;
        esi_log_sink *sink;
        int descriptor;
    } rows[] = {{NULL, NULL, terminal},
                {"", NULL, terminal},
                {"1", NULL, terminal},
                {NULL, keep_line, terminal},
                {NULL, NULL, null}};
    char found[6] = "";
    for (int i = 0; i < 5; i++) {
        unsetenv("NO_COLOR");
        if (rows[i].no_color)
            setenv("NO_COLOR", rows[i].no_color, 1);
        dup2(rows[i].descriptor, STDERR_FILENO);
        esi_log_set_sink(rows[i].sink);
        esi_log_configure();
        found[i] = esi_log_is_coloured() ? 'y' : 'n';
    }
    dup2(saved, STDERR_FILENO);
    close(saved);
    close(null);
    close(terminal);
    assert_string_equal(found, "yynnn");
}

/* ---------------------------------------------------------------- fields */

TEST(test_a_value_is_quoted_unless_it_is_one_word)
{
    static const char *const rows[][2] = {{"word", "word"},       {"", "\"\""},       {" a", "\" a\""},
                                          {"a ", "\"a \""},       {"a=b", "\"a=b\""}, {"a\"b", "\"a\\\"b\""},
                                          {"a\\b", "\"a\\\\b\""}, {"a\nb", "a\\nb"}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct esi_log_field field = {"k", rows[i][0], strlen(rows[i][0])};
        assert_string_equal(text_of(event_with(&field, 1), false) + strlen("12:41:07.213 NTC m k="),
                            rows[i][1]);
    }
}

static void be_everything(struct esi_log_who *who)
{
    esi_text_str(&who->node, "no");
    esi_text_str(&who->name, "na\n");
    esi_text_str(&who->pid, "pi");
    esi_text_str(&who->label, "la");
    esi_text_str(&who->application, "ap");
    who->metadata = "k\n\0v\0e\0";
    who->metadata_size = 8;
}

TEST(test_a_name_or_a_key_cannot_forge_a_line)
{
    esi_log_set_who(be_everything);
    esi_log(ESI_LOG_NOTICE, "m");
    assert_string_equal(bytes, "12:41:07.213 NTC na\\n pi m k\\n=v e=\"\"");
}

TEST(test_json_has_all_that_is_known_of_the_process)
{
    esi_log_set_who(be_everything);
    esi_log_set_format(ESI_LOG_JSON);
    esi_log_at("main.c", 7, ESI_LOG_NOTICE, "%s", "");
    assert_string_equal(
        strstr(bytes, "\"node\""),
        "\"node\":\"no\",\"pid\":\"pi\",\"name\":\"na\\n\",\"label\":\"la\",\"application\":\"ap\","
        "\"file\":\"main.c\",\"line\":7,\"msg\":\"\",\"k\\n\":\"v\",\"e\":\"\"}");
}

TEST(test_a_report_has_its_code_and_one_aligned_line_a_field)
{
    const struct esi_log_field fields[] = {
        {"at", "here", 4}, {"fifteen letters", "a", 1}, {"sixteen letters!", "b c", 3}};
    struct esi_log_event event = event_with(fields, 3);
    event.code = "E0101";
    assert_string_equal(
        text_of(event, false),
        "notice[E0101]: m\n  at              here\n  fifteen letters a\n  sixteen letters! b c");
    assert_string_equal(strstr(json_of(event), "\"code\""),
                        "\"code\":\"E0101\",\"msg\":\"m\",\"at\":\"here\",\"fifteen_letters\":\"a\","
                        "\"sixteen_letters!\":\"b c\"}");
}

static const char *line_in(const char *format, struct esi_log_event event)
{
    struct esi_text text;
    setenv("ES_LOG", format, 1);
    esi_log_configure();
    esi_text_init(&text, bytes, sizeof bytes);
    esi_log_line(&text, &event, esi_log_format_now(), false);
    return bytes;
}

TEST(test_a_dated_line_and_each_report_have_the_date_and_the_zone)
{
    const struct esi_log_field fields[] = {{"at", "here", 4}, {"decision", "d", 1}};
    struct esi_log_event event = event_with(fields, 1);
    event.ns = UINT64_C(981173106789) * 1000000; /* 2001-02-03T04:05:06.789Z */
    assert_string_equal(line_in("dated", event), "2001-02-03T04:05:06.789+00:00 NTC m at=here");
    set_zone("WEST5:30");
    assert_string_equal(line_in("text", event), "22:35:06.789 NTC m at=here");
    event.code = "E0101";
    assert_string_equal(line_in("dated", event),
                        "2001-02-02T22:35:06.789-05:30 notice[E0101]: m\n  at              here");
    event.field_count = 2;
    assert_string_equal(line_in("text", event), "notice[E0101]: m\n"
                                                "  at              here\n"
                                                "  time            2001-02-02T22:35:06.789-05:30\n"
                                                "  decision        d");
}

TEST(test_the_reader_of_frames_adds_the_dates_itself)
{
    int status;
    const pid_t child = fork(); /* frames cannot be switched off */
    if (child == 0) {
        setenv("ES_LOG", "dated", 1);
        esi_log_configure();
        esi_log_frames_begin();
        _exit(esi_log_format_now() != ESI_LOG_TEXT);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

TEST(test_each_name_of_the_log_is_reserved_also_if_the_event_lacks_it)
{
    static const char *const own[] = {"ts",    "level",       "code", "node", "pid", "name",
                                      "label", "application", "file", "line", "msg"};
    char expected[64];
    for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
        snprintf(expected, sizeof expected, ",\"%s_2\":\"v\"}", own[i]);
        assert_string_equal(pairs_of(&(struct esi_log_field){own[i], "v", 1}, 1), expected);
    }
    assert_string_equal(pairs_of(&(struct esi_log_field){"lines", "v", 1}, 1), ",\"lines\":\"v\"}");
    assert_string_equal(pairs_of(&(struct esi_log_field){"xs", "v", 1}, 1), ",\"xs\":\"v\"}");
    assert_string_equal(pairs_of(&(struct esi_log_field){" a  \" ", "v", 1}, 1), ",\"_a__\\\"_\":\"v\"}");
}

TEST(test_sixteen_equal_keys_get_sixteen_names)
{
    struct esi_log_field fields[ESI_LOG_FIELDS];
    char expected[300] = ",\"k\":\"\"";
    for (int i = 0; i < ESI_LOG_FIELDS; i++)
        fields[i] = (struct esi_log_field){"k", "", 0};
    for (int i = 2; i <= ESI_LOG_FIELDS; i++)
        snprintf(expected + strlen(expected), 16, ",\"k_%d\":\"\"%s", i, i == ESI_LOG_FIELDS ? "}" : "");
    assert_string_equal(pairs_of(fields, ESI_LOG_FIELDS), expected);
}

TEST(test_the_pairs_behind_one_without_room_are_left_out_too)
{
    static char long_value[ESI_LOG_LINE_BYTES];
    memset(long_value, 'v', sizeof long_value);
    const struct esi_log_field fields[] = {
        {"a", "1", 1}, {"b", long_value, sizeof long_value}, {"c", "3", 1}};
    assert_string_equal(pairs_of(fields, 3), ",\"a\":\"1\"}");
}

TEST(test_a_message_that_fills_the_line_leaves_no_room_for_a_pair)
{
    const struct esi_log_field field = {"key", "value", 5};
    char message[200];
    memset(message, 'm', sizeof message);
    struct esi_log_event event = event_with(&field, 1);
    event.message = message;
    for (event.message_length = 0; event.message_length <= sizeof message; event.message_length++) {
        char line[sizeof message];
        struct esi_text text;
        esi_text_init(&text, line, sizeof line);
        esi_log_json(&text, &event);
        assert_int_equal(strlen(line), text.length);
        assert_string_equal(line + text.length - 2, "\"}");
    }
}

TEST(test_metadata_fills_the_fields_that_are_left)
{
    struct esi_log_field fields[ESI_LOG_FIELDS + 1];
    static const char metadata[] = "a\0xy\0b\0z";
    assert_int_equal(esi_log_unpack(NULL, 0, fields, 3), 3);
    assert_int_equal(esi_log_unpack(metadata, sizeof metadata, fields, 14), 16);
    assert_string_equal(fields[15].key, "b");
    assert_int_equal(esi_log_unpack(metadata, sizeof metadata, fields, 15), 16);
    assert_string_equal(fields[15].value, "xy");
    assert_int_equal(fields[15].length, 2);
}

TEST(test_a_message_is_cut_at_2047_bytes)
{
    for (int length = 2046; length <= 2049; length++) {
        esi_log(ESI_LOG_NOTICE, "%*d", length, 1);
        assert_int_equal(strlen(bytes) - strlen("12:41:07.213 NTC "), length < 2047 ? length : 2047);
    }
}

/* ---------------------------------------------------------------- limits and readers */

TEST(test_only_events_over_the_limit_count_as_suppressed_and_only_once)
{
    for (uint64_t asked = 1; asked <= 4; asked++) {
        struct esi_log_limit limit = {0};
        uint64_t suppressed = 9;
        for (uint64_t i = 0; i < asked; i++) {
            assert_int_equal(esi_log_limit_admits(&limit, 2, &suppressed), i < 2);
            assert_int_equal(suppressed, 0);
        }
        clock_ns += UINT64_C(5000000000);
        assert_true(esi_log_limit_admits(&limit, 2, &suppressed));
        assert_int_equal(suppressed, asked > 2 ? asked - 2 : 0);
        assert_true(esi_log_limit_admits(&limit, 2, &suppressed));
        assert_int_equal(suppressed, 0);
    }
    assert_false(esi_log_limit_admits(&(struct esi_log_limit){0}, 0, &(uint64_t){0}));
    assert_true(esi_log_limit_admits(&(struct esi_log_limit){0}, 1, &(uint64_t){0}));
}

static bool back_take(const struct esi_log_event *event)
{
    (void)event;
    taken++;
    return true;
}

static bool back_wants(int level)
{
    (void)level;
    return is_wanted;
}

static void back_settle(int ms)
{
    settled_ms = ms;
}

TEST(test_an_event_goes_to_the_sink_or_else_to_a_back_end_that_wants_it)
{
    static const struct esi_log_back back = {back_take, back_wants, back_settle};
    struct esi_log_event event = event_with(NULL, 0);
    assert_false(esi_log_offer(&event));
    esi_log_set_back(&back);
    esi_log(ESI_LOG_ERROR, "for the sink");
    assert_string_equal(bytes, "12:41:07.213 ERR for the sink");
    esi_log_set_sink(NULL);
    esi_log(ESI_LOG_ERROR, "not wanted");
    event.level = ESI_LOG_INFO;
    assert_true(esi_log_offer(&event));
    assert_int_equal(taken, 0);
    is_wanted = true;
    assert_false(esi_log_has_reader(ESI_LOG_INFO));
    esi_log(ESI_LOG_ERROR, "wanted");
    assert_int_equal(taken, 1);
    esi_log_settle(17);
    assert_int_equal(settled_ms, 17);
}
