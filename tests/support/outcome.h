/* outcome.h - what a call has led to in a simulated world: its time, an exit reason, lines of the log. */
#ifndef TESTS_SUPPORT_OUTCOME_H
#define TESTS_SUPPORT_OUTCOME_H

#include "story.h"
#include "quiet.h"
#include "substring.h"

/* How many milliseconds of the virtual clock a statement takes. */
#define took_ms(...)                         \
    __extension__({                          \
        int64_t esi_begun = es_now_ns();     \
        __VA_ARGS__;                         \
        (es_now_ns() - esi_begun) / 1000000; \
    })

/* Spawns a process as es_spawn() does. Does it end with `reason`? */
#define process_ends_with(reason, ...)             \
    __extension__({                                \
        es_ref esi_watch;                          \
        es_spawn_monitor(&esi_watch, __VA_ARGS__); \
        got_down(esi_watch, ES_ANY, reason);       \
    })

/* The virtual clock moves only when all processes wait. */
static inline void let_all_come_to_rest(void)
{
    es_sleep(1);
}

static inline bool detail_has(const char *part)
{
    return text_has(es_last_detail(), part);
}

/* Is `term` printed as `expected`? */
static inline bool reads(es_term term, const char *expected)
{
    char text[400];
    es_print(text, sizeof text, term);
    if (strcmp(text, expected) == 0)
        return true;
    print_message("%s instead of %s\n", text, expected);
    return false;
}

/* All that the runtime knows of `pid` when it has come to rest. */
static inline es_info info_at_rest(es_pid pid)
{
    es_info info = {0};
    let_all_come_to_rest();
    EXPECT(es_process_info(pid, &info));
    return info;
}

/* ---- the log ---- */

/* The lines and crash reports of the world that runs. It has one thread. */
static char log_text[1 << 14];

static inline void note_report(const char *text, size_t length)
{
    size_t used = strlen(log_text);
    snprintf(log_text + used, sizeof log_text - used, "%.*s\n", (int)length, text);
}

static inline void note_line(int level, const char *line, size_t length)
{
    (void)level;
    note_report(line, length);
}

static inline void play_logged(void (*body)(void))
{
    enum esi_log_level before = esi_log_set_level(ESI_LOG_INFO);
    log_text[0] = '\0';
    esi_report_set_sink(note_report);
    esi_log_set_sink(note_line);
    story_begin(body);
    int status = es_run_simulated(1, story_first, NULL, NULL, NULL);
    be_quiet();
    esi_log_set_level(before);
    story_check(status, "simulated", 1);
}
#define LOGGED_STORY(name) STORY_WITH(name, 1, "", play_logged)

static inline bool is_logged(const char *part)
{
    let_all_come_to_rest();
    return text_has(log_text, part);
}

static inline int times_logged(const char *part)
{
    let_all_come_to_rest();
    return text_count(log_text, part);
}

#endif
