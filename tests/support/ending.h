/* tests/support/ending.h - for stories: how a process ends, what it shows, and which message is the next. */
#ifndef TESTS_SUPPORT_ENDING_H
#define TESTS_SUPPORT_ENDING_H

#include "story.h"

/* For a story whose order of events hardly depends on the seed. */
static inline void play_in_two_worlds(void (*body)(void))
{
    play_simulated(body, 2);
}
#define SHORT_STORY(name) STORY_WITH(name, 1, "", play_in_two_worlds)

/* Expects that `text` has `part`. A failure shows both. */
#define EXPECT_IN(text, part) story_expect_text((text), (part), false, __FILE__, __LINE__)

/* Expects that es_print() writes `text` for the term. */
#define EXPECT_TERM(term, text) story_expect_term((term), (text), __FILE__, __LINE__)

/* Waits for the DOWN of `monitor`, and expects that es_print() writes `reason` for its reason. */
#define EXPECT_DOWN(monitor, reason) story_expect_down((monitor), (reason), __FILE__, __LINE__)

/* Spawns as es_spawn() with the arguments after `reason`, and expects that the process ends with it. */
#define EXPECT_END(reason, ...)                        \
    do {                                               \
        es_ref story_monitor;                          \
        es_spawn_monitor(&story_monitor, __VA_ARGS__); \
        EXPECT_DOWN(story_monitor, reason);            \
    } while (0)

/* Takes the oldest message, and expects that it matches. */
#define EXPECT_NEXT(pattern)                   \
    do {                                       \
        es_term story_next = take_next();      \
        EXPECT(es_match(story_next, pattern)); \
        es_drop(story_next);                   \
    } while (0)

static inline void story_expect_text(const char *text, const char *wanted, bool is_whole, const char *file,
                                     int line)
{
    char what[400];
    if (is_whole ? strcmp(text, wanted) == 0 : strstr(text, wanted) != NULL)
        return;
    snprintf(what, sizeof what, "wanted `%.130s`, got `%.240s`", wanted, text);
    story_expect(false, what, file, line);
}

static inline void story_expect_term(es_term term, const char *wanted, const char *file, int line)
{
    char text[240];
    es_print(text, sizeof text, term);
    story_expect_text(text, wanted, true, file, line);
}

static inline void story_expect_down(es_ref monitor, const char *wanted, const char *file, int line)
{
    es_term reason;
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, es_am_process, ES_ANY, &reason))
            story_expect_term(reason, wanted, file, line);
        es_after(STORY_PATIENCE_MS)
            story_expect_text("no end", wanted, true, file, line);
    }
}

/* Returns a copy of the oldest message, which the caller owns; `timeout` if none comes. */
static inline es_term take_next(void)
{
    es_term message = es_from_atom(es_am_timeout);
    es_receive {
        es_case(&message)
            message = es_keep(message);
        es_after(STORY_PATIENCE_MS) {
        }
    }
    return message;
}

/* Returns the snapshot of a process that must exist. */
static inline es_info info_of(es_pid pid)
{
    es_info info = {0};
    EXPECT(es_process_info(pid, &info));
    return info;
}

/* In a simulated world: returns when all other processes wait, because the clock moves only then. */
static inline void let_all_run(void)
{
    es_sleep(1);
}

#endif
