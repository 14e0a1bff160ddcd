/* tests/upgrade/record.c - the files of a release folder, the digest, and the verdicts of a trial. */
#include "case.h"
#include "upgrade/release/attempts.h"
#include "upgrade/release/record.h"
#include "upgrade/trial/verdict.h"

static struct esi_record record;

static es_err parse(const char *text)
{
    return esi_record_parse(text, strlen(text), &record);
}

TEST(the_digest_is_that_of_the_standard)
{
    static char million[1000000];
    char hash[ESI_HASH_DIGITS + 1];
    esi_sha256("", 0, hash);
    assert_string_equal(hash, "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
    esi_sha256("abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq", 56, hash);
    assert_string_equal(hash, "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1");
    esi_sha256(memset(million, 'a', sizeof million), sizeof million, hash);
    assert_string_equal(hash, "cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0");
}

/* The sample never changes: each later version of Engset must read it. */
TEST(the_record_of_format_1_is_read_and_written)
{
    static char text[ESI_RECORD_BYTES], again[ESI_RECORD_BYTES];
    FILE *file = fopen(SAMPLES "/record-1.txt", "r");
    assert_non_null(file);
    assert_int_equal(esi_record_parse(text, fread(text, 1, sizeof text, file), &record), ES_OK);
    assert_int_equal(fclose(file), 0);
    assert_string_equal(esi_record_good(&record, 0), "1.10.0");
    assert_string_equal(esi_record_good(&record, 1), "1.9.0");
    assert_string_equal(esi_record_refusal(&record, "2.0.0-rc1"), "it was rolled back by command");
    (void)esi_record_print(&record, again);
    assert_string_equal(again, text);
}

TEST(a_record_may_come_from_an_editor_but_not_be_damaged)
{
    assert_int_equal(parse("\xef\xbb\xbf"
                           "engset-release 1\r\n\r\ngood 1 \r\nrefused 2"),
                     ES_OK);
    assert_string_equal(esi_record_good(&record, 0), "1");
    assert_non_null(esi_record_refusal(&record, "2"));
    assert_int_equal(parse("engset-release 1\n  good\t7\nrefused  8 \ttoo  slow\n"), ES_OK);
    assert_string_equal(esi_record_good(&record, 0), "7");
    assert_string_equal(esi_record_refusal(&record, "8"), "too  slow");
    assert_int_equal(parse("engset-release 1\ngood\xc2\xa0"
                           "1\n"),
                     ES_ESYNTAX);
    assert_non_null(strstr(es_last_detail(), "line 2 has the byte 0xc2"));
    assert_int_equal(parse("engset-release 1\rgood 1\r"), ES_ESYNTAX);
    assert_non_null(strstr(es_last_detail(), "line 1 has the byte 0x0d"));
    assert_int_equal(parse(""), ES_ESYNTAX);
    assert_int_equal(parse("engset-release 2\ngood 1\n"), ES_ESYNTAX);
    assert_int_equal(parse("engset-release 1\ngood 1\ngood ../1\n"), ES_ESYNTAX);
    assert_non_null(strstr(es_last_detail(), "line 3"));
}

TEST(a_cause_stays_one_line_and_the_lists_drop_their_oldest)
{
    static char text[ESI_RECORD_BYTES];
    assert_int_equal(parse("engset-release 1\n"), ES_OK);
    for (int i = 0; i < 100; i++) {
        snprintf(text, sizeof text, "%d", i);
        esi_record_promote(&record, text);
        snprintf(text, sizeof text, "bad%d", i);
        esi_record_refuse(&record, text, "one\ngood 7");
    }
    assert_int_equal(esi_record_parse(text, esi_record_print(&record, text), &record), ES_OK);
    assert_string_equal(esi_record_good(&record, 0), "99");
    assert_null(esi_record_refusal(&record, "bad0"));
    assert_string_equal(esi_record_refusal(&record, "bad99"), "one good 7");
}

static bool check_crashes(const char *crashes)
{
    assert_int_equal(parse("engset-release 1\ngood 1\ngood 2\n"), ES_OK);
    return esi_record_check_crashes(&record, crashes, strlen(crashes), SIZE_MAX, 1000);
}

TEST(one_crash_refuses_a_trial_and_three_in_ten_minutes_a_good_version)
{
    assert_true(check_crashes("\n3 5\n") && esi_record_refusal(&record, "3"));
    assert_false(check_crashes("2 399\n2 900\n2 950\n1 990\n3"));
    assert_false(check_crashes("2 1001\n2 50000\n2 90000\n")); /* the clock is behind */
    assert_true(check_crashes("2 400\n2 900\n2 950\n"));
    assert_string_equal(esi_record_good(&record, 0), "1");
    assert_false(
        esi_record_check_crashes(&record, "1 999\n1 999\n1 999\n", 18, 0, 1000)); /* the only one stays */
}

static bool check_short_runs(const char *crashes, size_t short_runs_at)
{
    assert_int_equal(parse("engset-release 1\ngood 1\ngood 2\n"), ES_OK);
    return esi_record_check_crashes(&record, crashes, strlen(crashes), short_runs_at, 1000);
}

TEST(three_short_runs_refuse_a_good_version_only_if_the_clock_is_behind)
{
    assert_true(check_short_runs("2 1030\n2 1030\n2 1030\n", 0));
    assert_true(check_short_runs("2 1030\n2 100\n2 990\n", 0));
    assert_false(check_short_runs("2 1030\n2 1030\n2 1030\n", 7));
    assert_false(check_short_runs("2 1030\n1 1030\n2 1030\n", 0));
    assert_false(check_short_runs("2 100\n2 550\n2 1000\n", 0));
    assert_false(check_short_runs("2 1030\n2 100\n2 550\n2 1000\n", 7));
}

static struct esi_attempts attempts;

/* The sample never changes: each later version of Engset must read it. */
TEST(the_attempts_of_format_1_are_read_and_written)
{
    static char text[ESI_ATTEMPTS_BYTES], again[ESI_ATTEMPTS_BYTES];
    FILE *file = fopen(SAMPLES "/attempts-1.txt", "r");
    assert_non_null(file);
    esi_attempts_parse(text, fread(text, 1, sizeof text, file), &attempts);
    assert_int_equal(fclose(file), 0);
    assert_int_equal(esi_attempts_get(&attempts, ESI_ATTEMPT_START, "1.10.0"), 3);
    assert_int_equal(esi_attempts_get(&attempts, ESI_ATTEMPT_TRIAL, "2.0.0-rc1"), 2);
    assert_int_equal(esi_attempts_get(&attempts, ESI_ATTEMPT_RUN, "1.10.0"), 41);
    assert_int_equal(esi_attempts_get(&attempts, ESI_ATTEMPT_WITHDRAWAL, "2.0.0-rc1"), 1);
    (void)esi_attempts_print(&attempts, again);
    assert_string_equal(again, text);
}

static int parse_attempts(const char *text)
{
    esi_attempts_parse(text, strlen(text), &attempts);
    return attempts.count;
}

TEST(attempts_may_come_from_an_editor_and_damaged_lines_count_for_nothing)
{
    assert_int_equal(parse_attempts("\xef\xbb\xbf"
                                    "engset-attempts 1\r\n\r\n start\t2  3 \r\ntrial 2 1"),
                     2);
    assert_int_equal(esi_attempts_get(&attempts, ESI_ATTEMPT_START, "2"), 3);
    assert_int_equal(parse_attempts("engset-attempts 1\nstart 2\nstart 2 -1\nstart 2 3x\nstart 2 3 4\n"
                                    "start ../2 3\nboot 2 3\nstart 2 0\nstart 2 9999999999999999999\n"),
                     0);
    assert_int_equal(parse_attempts("engset-attempts 2\nstart 2 3\n"), 0);
    assert_int_equal(parse_attempts(""), 0);
}

TEST(a_full_list_of_attempts_drops_the_one_that_was_changed_first)
{
    static char text[ESI_ATTEMPTS_BYTES];
    char name[ESI_VERSION_BYTES];
    attempts.count = 0;
    for (int i = 0; i < 2 * ESI_ATTEMPTS_MAX; i++) {
        snprintf(name, sizeof name, "%047d", i);
        esi_attempts_set(&attempts, ESI_ATTEMPT_WITHDRAWAL, name, 999999999999999);
        esi_attempts_set(&attempts, ESI_ATTEMPT_START, "1", i + 1);
    }
    esi_attempts_parse(text, esi_attempts_print(&attempts, text), &attempts);
    assert_int_equal(attempts.count, ESI_ATTEMPTS_MAX);
    assert_int_equal(esi_attempts_get(&attempts, ESI_ATTEMPT_START, "1"), 2 * ESI_ATTEMPTS_MAX);
    assert_int_equal(esi_attempts_get(&attempts, ESI_ATTEMPT_WITHDRAWAL, name), 999999999999999);
}

#define HASH "E3B0C44298FC1C149AFBF4C8996FB92427AE41E4649B934CA495991B7852B855"

static es_err parse_sums(const char *text, struct esi_files *files)
{
    return esi_files_parse(text, strlen(text), files);
}

TEST(the_list_of_files_is_that_of_sha256sum_and_names_no_path)
{
    struct esi_files files;
    assert_int_equal(parse_sums("\xef\xbb\xbf" HASH " *liba.so.1\r\n\n" HASH "  ./app.so", &files), ES_OK);
    assert_int_equal(files.count, 2);
    assert_string_equal(files.all[1].name, "app.so");
    assert_int_equal(parse_sums("# 1.1\n" HASH " app.so\n" HASH "  SHA256SUMS\n", &files), ES_OK);
    assert_int_equal(files.count, 1);
    assert_string_equal(files.all[0].name, "app.so");
    assert_int_equal(parse_sums(HASH "  ../app.so\n", &files), ES_ESYNTAX);
    assert_int_equal(parse_sums(HASH "  /app.so\n", &files), ES_ESYNTAX);
    assert_int_equal(parse_sums("e3b0  app.so\n", &files), ES_ESYNTAX);
    assert_int_equal(parse_sums("\n", &files), ES_ESYNTAX);
}

static bool is_worse(struct esi_figures new, struct esi_figures old)
{
    char reason[200];
    return esi_verdict_is_worse(&new, &old, reason, sizeof reason);
}

TEST(a_version_is_worse_only_by_a_clear_margin)
{
    const int64_t s = 1000000000, ms = 1000000;
    const struct esi_figures old = {.calls = 1000, .errors = 50, .latency_ns = ms};
    assert_false(esi_verdict_crashes_too_often((struct esi_crashes){4, s}, (struct esi_crashes){0, s}));
    assert_true(esi_verdict_crashes_too_often((struct esi_crashes){5, 100 * s}, (struct esi_crashes){0, s}));
    assert_false(
        esi_verdict_crashes_too_often((struct esi_crashes){9, ms}, (struct esi_crashes){100, 100 * s}));
    assert_true(
        esi_verdict_crashes_too_often((struct esi_crashes){11, ms}, (struct esi_crashes){100, 100 * s}));
    assert_false(is_worse((struct esi_figures){.calls = 100, .errors = 10, .latency_ns = 39 * ms / 10}, old));
    assert_true(is_worse((struct esi_figures){.calls = 100, .errors = 12}, old));
    assert_true(is_worse((struct esi_figures){.calls = 100, .latency_ns = 41 * ms / 10}, old));
    assert_false(is_worse((struct esi_figures){.calls = 19, .errors = 19, .latency_ns = s}, old));
    assert_true(is_worse((struct esi_figures){.violations = 1}, old));
    assert_false(is_worse((struct esi_figures){.timeouts = 4}, old));
    assert_true(is_worse((struct esi_figures){.timeouts = 5}, old));
    assert_false(is_worse((struct esi_figures){.calls = 95, .timeouts = 5},
                          (struct esi_figures){.calls = 99, .timeouts = 1}));
    assert_false(is_worse((struct esi_figures){.timeouts = 5}, (struct esi_figures){.latency_ns = 6 * s}));
    char reason[100];
    assert_true(esi_verdict_is_worse(&(struct esi_figures){.violations = 9, .crashes = {9, s}}, &old, reason,
                                     sizeof reason));
    assert_string_equal(reason, "it has violated a contract");
    int64_t times[ESI_TIME_CLASSES] = {0};
    times[esi_verdict_class_of(ms)] = 90;
    times[esi_verdict_class_of(9 * ms)] = 10;
    assert_in_range(esi_verdict_latency_of(times), ms * 4 / 5, ms);
    times[esi_verdict_class_of(9 * ms)]++;
    assert_in_range(esi_verdict_latency_of(times), 7 * ms, 9 * ms);
}
