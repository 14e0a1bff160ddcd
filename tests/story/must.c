/* tests/story/must.c - results that a caller does not expect: es_must(), and a comparison as the answer of es_ask(). */
#include <engset.h>
#include "expect.h"
#include "quiet.h"

ES_ATOM(full, "ES_EFULL");

static char report[4096];
static _Atomic bool is_reported;
static int failing_line;

static void report_keep(const char *text, size_t length)
{
    snprintf(report, sizeof report, "%.*s", (int)length, text);
    is_reported = true;
}

static void expect_crash(void (*function)(void), es_literal reason)
{
    es_ref ref;
    is_reported = false;
    const es_pid pid = es_spawn_monitor(&ref, function);
    EXPECT(got_down(ref, pid, reason));
    for (int i = 0; i < STORY_PATIENCE_MS && !is_reported; i++)
        es_sleep(1);
}

STORY(must_evaluates_once_and_returns_a_count, "")
{
    int64_t count = INT64_C(1) << 31;
    EXPECT_INT(es_must(count++), INT64_C(1) << 31);
    EXPECT_INT(count, (INT64_C(1) << 31) + 1);
    es_must(ES_OK);
}

static void fails(void)
{
    failing_line = __LINE__ + 1;
    es_must(es_fail(ES_EFULL, "100%%s full"));
}

static void fails_without_detail(void)
{
    es_fail(ES_ERANGE, "an earlier call");
    es_must(ES_EFULL);
}

REAL_STORY(must_exits_with_the_detail_of_its_error_and_reports_its_line, 1, "")
{
    char place[40];
    expect_crash(fails, ES_TUPLE(full, "100%s full"));
    snprintf(place, sizeof place, "must.c:%d:", failing_line);
    EXPECT(strstr(report, place));
    expect_crash(fails_without_detail, ES_TUPLE(full, es_strerror(ES_EFULL)));
}

static void echoes(void)
{
    es_term from, request;
    es_receive {
        es_case_call(from, &request)
            es_reply_to(from, request);
    }
}

static void asks_for_true(void)
{
    es_ask(es_spawn(echoes), 2 > 1, STORY_PATIENCE_MS, true);
}

static bool has_hint(es_literal answer, es_literal pattern)
{
    EXPECT_INT(es_try_ask(es_spawn(echoes), answer, STORY_PATIENCE_MS, pattern), ES_EPROTO);
    return strstr(es_last_detail(), "(bool)");
}

REAL_STORY(an_integer_in_place_of_a_bool_gets_a_hint, 1, "")
{
    bool flag;
    expect_crash(asks_for_true, ES_TUPLE(es_am_badmatch, 1));
    EXPECT(strstr(report, "(bool)"));
    EXPECT(has_hint(ES_TUPLE(go, 0), ES_TUPLE(go, &flag)));
    EXPECT(has_hint(ES_LIST(go, ES_MAP(go, 1)), ES_LIST(ES_ANY, ES_MAP(go, false))));
    EXPECT(!has_hint(ES_T(2), ES_T(true)));
    EXPECT(!has_hint(ES_TUPLE(1, false), ES_TUPLE(1, true)));
    es_ask(es_spawn(echoes), (bool)(2 > 1), STORY_PATIENCE_MS, true);
}

int main(void)
{
    be_quiet();
    esi_report_set_sink(report_keep);
    return run_all_tests(NULL, NULL);
}
