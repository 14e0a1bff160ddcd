/* base/log.h - the interface through which the runtime logs.
 *
 * One call makes one event, and an event is one line. Text, in colour on a terminal:
 *     12:41:07.213 WRN kv <0.101.0> mailbox over its limit call=17
 * or, with ES_LOG=json, one JSON object a line. ES_LOG_LEVEL=error|warning|notice|info|debug (or another
 * level of engset/logger.h) sets the level (default notice). Text from outside is escaped, so a message
 * cannot forge a line. errno stays unchanged.
 *
 * Hooks provide the time and the identity of the process that logs (its name and pid). The destination of
 * lines can be changed, and so can that of events: the module log/ takes events and writes them in other
 * threads. Without it, the thread that logs makes one write(2) a line. Any thread, but not a signal handler:
 * that builds its line with base/text.h. */
#ifndef BASE_LOG_H
#define BASE_LOG_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include "base/text.h"

/* As es_log_level of engset/logger.h, and syslog(3). */
enum esi_log_level {
    ESI_LOG_NOTHING = -1, /* a level that lets nothing through */
    ESI_LOG_EMERGENCY,
    ESI_LOG_ALERT,
    ESI_LOG_CRITICAL,
    ESI_LOG_ERROR,
    ESI_LOG_WARNING,
    ESI_LOG_NOTICE,
    ESI_LOG_INFO,
    ESI_LOG_DEBUG
};

/* The values of ES_LOG. DATED is text whose lines and reports begin with the date and time. */
enum esi_log_format { ESI_LOG_TEXT, ESI_LOG_JSON, ESI_LOG_DATED, ESI_LOG_SYSLOG };

/* A *folded* log shows the repeated failures of a child only as counts (supervise/repeats.h). Text and syslog
 * are folded. All other readers get each failure, and no count. */
enum esi_log_audience { ESI_LOG_TO_ALL, ESI_LOG_TO_UNFOLDED, ESI_LOG_TO_FOLDED };

/* Logs a message, formatted as by printf, at `level` (enum esi_log_level). An event below the program's level
 * costs a load and a branch, and its arguments are not evaluated. */
#define esi_log(level, ...)                                       \
    do {                                                          \
        if (esi_log_is_on(level))                                 \
            esi_log_at(__FILE__, __LINE__, (level), __VA_ARGS__); \
    } while (0)

/* As esi_log(), but logs at most `per_second` events a second from this place in the source. The first line
 * after that gives the number of suppressed events. */
#define esi_log_limited(per_second, level, ...)                                                  \
    do {                                                                                         \
        static struct esi_log_limit limit_;                                                      \
        uint64_t suppressed_ = 0;                                                                \
        if (!esi_log_is_on(level) || !esi_log_limit_admits(&limit_, (per_second), &suppressed_)) \
            break;                                                                               \
        if (suppressed_)                                                                         \
            esi_log_at(__FILE__, __LINE__, (level), "suppressed %llu similar",                   \
                       (unsigned long long)suppressed_);                                         \
        esi_log_at(__FILE__, __LINE__, (level), __VA_ARGS__);                                    \
    } while (0)

/* The counter of one place in the source. All zero at first. */
struct esi_log_limit {
    _Atomic uint64_t window; /* high 32 bits: the second; low 32: the lines requested in it */
};

/* The process that logs. The hook sets the fields that it knows. `metadata` are keys and values, each a
 * string with its 0, in memory that stays valid as long as the event is in use. */
struct esi_log_who {
    struct esi_text node, name, pid, label, application;
    const char *metadata;
    size_t metadata_size;
};

enum { ESI_LOG_WHO_BYTES = 96, ESI_LOG_LABEL_BYTES = 32 };

/* Memory for the texts of one esi_log_who. */
struct esi_log_who_room {
    char node[ESI_LOG_WHO_BYTES], name[ESI_LOG_WHO_BYTES], pid[ESI_LOG_WHO_BYTES], label[ESI_LOG_LABEL_BYTES],
        application[ESI_LOG_LABEL_BYTES];
};

struct esi_log_field {
    const char *key, *value; /* the key is a string, the value `length` bytes */
    size_t length;
};

enum { ESI_LOG_FIELDS = 16, ESI_LOG_LINE_BYTES = 8192, ESI_LOG_MESSAGE_BYTES = 2048 };

/* A log event before it is formatted. All of it is lent. */
struct esi_log_event {
    uint64_t ns; /* since 1970 */
    int level;
    const char *code; /* the code of a report ("E0101"), which has several lines of text; or NULL */
    const char *file; /* NULL in a report */
    int line;
    const char *message;
    size_t message_length;
    struct esi_log_who who;
    const struct esi_log_field *fields;
    int field_count;
    enum esi_log_audience audience;
};

static inline bool esi_log_is_for(const struct esi_log_event *event, bool is_folded)
{
    return event->audience != (is_folded ? ESI_LOG_TO_UNFOLDED : ESI_LOG_TO_FOLDED);
}

/* Formats an event as a line without the line end: text (in colour, as for a terminal), or one JSON object,
 * which is complete even if its fields were cut. */
void esi_log_text(struct esi_text *text, const struct esi_log_event *event, bool is_coloured);
void esi_log_json(struct esi_text *text, const struct esi_log_event *event);

/* Formats an event for a stream or a file. Unlike esi_log_text(), it also shows the time of a report. */
void esi_log_line(struct esi_text *text, const struct esi_log_event *event, enum esi_log_format format,
                  bool is_coloured);

/* As esi_log_text(), without the time and the level that begin a line. */
void esi_log_body(struct esi_text *text, const struct esi_log_event *event);

/* Returns the level of that name ("none": ESI_LOG_NOTHING, "all": ESI_LOG_DEBUG), or `otherwise`. `name` may
 * be NULL. */
int esi_log_level_named(const char *name, int otherwise);

/* Return the format, which the environment or esi_log_set_format() sets, and whether stderr gets colours. */
enum esi_log_format esi_log_format_now(void);
bool esi_log_is_coloured(void);

/* The time, from the hook. */
uint64_t esi_log_now_ns(void);

/* Initialises `who` with memory for its texts, then calls the hook. */
void esi_log_ask_who(struct esi_log_who *who, struct esi_log_who_room *room);

/* Appends the key-value pairs of `metadata` to `fields`, at most ESI_LOG_FIELDS in all. Returns the new
 * number of fields. */
int esi_log_unpack(const char *metadata, size_t size, struct esi_log_field *fields, int count);

/* Passes an event to the back end (struct esi_log_back), or drops it if the back end does not want its level.
 * False: there is no back end, or it cannot take an event now. */
bool esi_log_offer(const struct esi_log_event *event);

/* Passes an event to the sink, the back end or stderr. The caller has already checked the level. */
void esi_log_pass(const struct esi_log_event *event);

/* Waits, at most `ms`, until the back end has written all events that it took. Any thread, also in a signal
 * handler. */
void esi_log_settle(int ms);

/* Writes a line to stderr with one write(2), and adds a line end, for which the text must have room. */
void esi_log_write(struct esi_text *line);

/* The destination of a finished line. The line has no line end, but ends in 0. Called in the thread that
 * logs. */
typedef void esi_log_sink(int level, const char *line, size_t length);
typedef void esi_log_who_hook(struct esi_log_who *who);

/* The back end: the destination of events if there is no sink. The thread that logs calls these functions. */
struct esi_log_back {
    bool (*take)(const struct esi_log_event *event); /* does not wait. False: it cannot take an event now */
    bool (*wants)(int level); /* whether it wants such an event; counts those that it refuses */
    /* Waits, at most `ms`, until all events that it took are written. Also in a signal handler. */
    void (*settle)(int ms);
};
typedef uint64_t esi_log_clock(void);

/* Set a hook. NULL restores the default: stderr, no process, CLOCK_REALTIME in ns since 1970. */
void esi_log_set_sink(esi_log_sink *sink);
void esi_log_set_who(esi_log_who_hook *who);
void esi_log_set_clock(esi_log_clock *clock);
void esi_log_set_back(const struct esi_log_back *back);

/* Override the environment. esi_log_set_level() returns the previous level. */
enum esi_log_level esi_log_set_level(enum esi_log_level level);
void esi_log_set_format(enum esi_log_format format);

/* Reads ES_LOG, ES_LOG_LEVEL and NO_COLOR again, and checks whether stderr is a terminal. The first line does
 * this by itself. */
void esi_log_configure(void);

/* For the macros above. */
/* The level. Before the first line it lets all events through, and the level is then checked again. */
extern _Atomic int esi_log_threshold;
static inline bool esi_log_is_on(int level)
{
    /* relaxed: a thread may see a change of the level a moment later. */
    return level <= atomic_load_explicit(&esi_log_threshold, memory_order_relaxed);
}
/* As esi_log_is_on(), also before the first line: then it reads the environment first. */
bool esi_log_admits(int level);
bool esi_log_limit_admits(struct esi_log_limit *limit, uint32_t per_second, uint64_t *suppressed);
/* Returns whether the back end wants an event of that level. It counts refused events here, before they are
 * formatted. */
bool esi_log_has_reader(int level);
__attribute__((format(printf, 4, 5))) void esi_log_at(const char *file, int line, int level,
                                                      const char *format, ...);

/* As esi_log(), for some of the readers. */
#define esi_log_to(audience, level, ...) esi_log_to_at((audience), __FILE__, __LINE__, (level), __VA_ARGS__)
__attribute__((format(printf, 5, 6))) void esi_log_to_at(enum esi_log_audience audience, const char *file,
                                                         int line, int level, const char *format, ...);

#endif
