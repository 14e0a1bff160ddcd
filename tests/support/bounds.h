/* tests/support/bounds.h - checks that a number, or the time of a wait, stays within a bound. */
#ifndef TESTS_SUPPORT_BOUNDS_H
#define TESTS_SUPPORT_BOUNDS_H

#include "story.h"

/* Enough for any one event, on a loaded machine and with a sanitizer. */
enum { PATIENCE_MS = 60000 };

/* A story that has failed waits little, so that it reports before the time limit of its program. */
static inline int64_t patience_ms(void)
{
    return story_notes.failures ? 100 : PATIENCE_MS;
}

/* Compares two integers, as in EXPECT_COMPARE(size, <, 100). A failure shows both. Any thread. */
#define EXPECT_COMPARE(left, relation, right)                                                           \
    __extension__({                                                                                     \
        const long long bounds_left = (long long)(left);                                                \
        const long long bounds_right = (long long)(right);                                              \
        expect_compared(bounds_left relation bounds_right, #left, bounds_left, #relation, bounds_right, \
                        __FILE__, __LINE__);                                                            \
    })

static inline bool expect_compared(bool holds, const char *what, long long left, const char *relation,
                                   long long right, const char *file, int line)
{
    if (holds)
        return true;
    char text[200];
    snprintf(text, sizeof text, "%.100s is %lld, expected %s %lld", what, left, relation, right);
    return story_expect(false, text, file, line);
}

/* Checks a number that the load of the machine can disturb, such as resident memory or processor time. A miss
 * fails the program with a status of its own. Any thread of the test's OS process, but not a forked child. */
#define EXPECT_MEASURED(value, bound) expect_measured((value), (bound), #value, __FILE__, __LINE__)

static inline void expect_measured(long long value, long long bound, const char *what, const char *file,
                                   int line)
{
    if (value <= bound)
        return;
    char text[300];
    snprintf(text, sizeof text, "%s:%d: %.100s is %lld, expected at most %lld", file, line, what, value,
             bound);
    case_miss(text);
}

/* Runs the statement `step` until `condition` holds. The story fails if that takes too long. Any thread. */
#define REPEAT_UNTIL(condition, step)                                                           \
    do {                                                                                        \
        const int64_t bounds_deadline_ns = es_deadline_in_ms(patience_ms());                    \
        while (!(condition)) {                                                                  \
            if (es_now_ns() >= bounds_deadline_ns) {                                            \
                story_expect(false, "timeout in the wait for " #condition, __FILE__, __LINE__); \
                break;                                                                          \
            }                                                                                   \
            step;                                                                               \
        }                                                                                       \
    } while (0)

/* As wait_for_end(), but the story fails if that takes too long. */
#define EXPECT_GONE(pid) story_expect(ends_in_time(pid), #pid " has not ended", __FILE__, __LINE__)

static inline bool ends_in_time(es_pid pid)
{
    const es_ref monitor = es_monitor(pid);
    return got_within(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY), patience_ms());
}

#endif
