/* proc/fault/report_text.c - builds a report, checks that it may be made, and writes it. */
#include "proc/fault/report_text.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include "base/character.h"
#include "base/fnv.h"
#include "base/log_frame.h"
#include "base/unmap.h"
#include "proc/fault/crash_history.h"
#include "proc/fault/report.h"
#include "term/print.h"

enum { DECISION_BYTES = 320, PER_SECOND = 20 };

/* Used when there is no other memory. */
static struct esi_report_text emergency;
static atomic_flag emergency_is_taken = ATOMIC_FLAG_INIT;

/* Settings: single words, relaxed. A report in progress uses the old or the new value. */
static _Atomic bool is_configured, is_off, is_json, tells_exits;
static _Atomic(esi_report_sink *) the_sink;
static struct esi_log_limit limit;
static const char decision_key[] = "decision";

void esi_report_set_sink(esi_report_sink *sink)
{
    /* release: pairs with the acquire in esi_report_text_publish(), which then sees the data that the sink
     * uses. */
    atomic_store_explicit(&the_sink, sink, memory_order_release);
}

void esi_report_configure(void)
{
    const char *reports = getenv("ES_REPORTS"), *format = getenv("ES_LOG");
    atomic_store_explicit(&is_off, reports && strcmp(reports, "0") == 0, memory_order_relaxed);
    atomic_store_explicit(&tells_exits, reports && strcmp(reports, "all") == 0, memory_order_relaxed);
    atomic_store_explicit(&is_json, format && strcmp(format, "json") == 0, memory_order_relaxed);
    atomic_store_explicit(&limit.window, 0, memory_order_relaxed);
    atomic_store_explicit(&is_configured, true, memory_order_release);
}

/* ---- whether a report may be made ---- */

static void look_at_settings(void)
{
    if (!atomic_load_explicit(&is_configured, memory_order_acquire))
        esi_report_configure();
}

bool esi_report_text_is_off(void)
{
    return atomic_load_explicit(&is_off, memory_order_relaxed);
}

bool esi_report_text_tells_exits(void)
{
    look_at_settings();
    return atomic_load_explicit(&tells_exits, memory_order_relaxed);
}

bool esi_report_admits(uint64_t *suppressed)
{
    *suppressed = 0;
    look_at_settings();
    return !esi_report_text_is_off() && esi_log_limit_admits(&limit, PER_SECOND, suppressed);
}

bool esi_report_text_is_admitted(void)
{
    uint64_t suppressed;
    if (!esi_report_admits(&suppressed))
        return false;
    if (suppressed)
        esi_report_text_tell_suppressed(suppressed);
    return true;
}

/* ---- building ---- */

/* The text has its own mapping. It is not on the stack: a process may have only 16 KiB, and a thread may
 * never have used so much before. It is not from malloc, which would give an arena to each thread that
 * reports. */
struct esi_report_text *esi_report_text_begin(int level, const char *code, uint64_t id)
{
    struct esi_report_text *d =
        mmap(NULL, sizeof *d, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (d == MAP_FAILED) {
        if (atomic_flag_test_and_set_explicit(&emergency_is_taken, memory_order_acquire))
            return NULL;
        d = &emergency;
    }
    d->level = level;
    d->code = code;
    d->audience = ESI_LOG_TO_ALL;
    d->hides_strings = false;
    d->id = id;
    d->ns = esi_log_now_ns();
    d->name.w = 0;
    d->label[0] = '\0';
    d->metadata_size = 0;
    d->field_count = 0;
    d->arena_used = 0;
    esi_text_init(&d->heading, d->heading_bytes, sizeof d->heading_bytes);
    return d;
}

struct esi_text *esi_report_text_field(struct esi_report_text *d)
{
    size_t left = sizeof d->arena_bytes - d->arena_used; /* at least DECISION_BYTES */
    esi_text_init(&d->value, d->arena_bytes + d->arena_used, left > 400 ? 400 : left);
    return &d->value;
}

/* The last field is reserved for the supervisor's decision. */
void esi_report_text_finish(struct esi_report_text *d, const char *key)
{
    if (d->field_count == ESI_LOG_FIELDS - 1 ||
        d->arena_used + d->value.length + 1 + DECISION_BYTES >= sizeof d->arena_bytes)
        return;
    d->fields[d->field_count++] = (struct esi_log_field){key, d->value.bytes, d->value.length};
    d->arena_used += d->value.length + 1;
}

void esi_report_text_say(struct esi_report_text *d, const char *key, const char *value)
{
    esi_text_str(esi_report_text_field(d), value);
    esi_report_text_finish(d, key);
}

/* An earlier decision is the last field, and is overwritten. */
void esi_report_text_set_decision(struct esi_report_text *d, const char *decision)
{
    if (d->field_count > 0 && d->fields[d->field_count - 1].key == decision_key)
        d->arena_used = (size_t)(d->fields[--d->field_count].value - d->arena_bytes);
    size_t length = strlen(decision), left = sizeof d->arena_bytes - d->arena_used;
    if (length >= left)
        length = esi_character_boundary(decision, left - 1);
    memcpy(d->arena_bytes + d->arena_used, decision, length);
    d->fields[d->field_count++] =
        (struct esi_log_field){decision_key, d->arena_bytes + d->arena_used, length};
    d->arena_used += length;
}

/* Hashes a text without its digits: a detail may name a pid, a port or a count that differs each time. */
static uint64_t report_text_hash_words(uint64_t hash, const char *text, size_t length)
{
    for (size_t i = 0; i < length; i++) {
        if (text[i] < '0' || text[i] > '9')
            hash = esi_fnv_add(hash, &text[i], 1);
    }
    return hash;
}

uint64_t esi_report_text_cause(const struct esi_report_text *d)
{
    static const char *const keys[] = {"assertion", "error", "at", "called by"};
    uint64_t hash = ESI_FNV_OF_NOTHING;
    for (int i = 0; i < d->field_count; i++) {
        if (strcmp(d->fields[i].key, "detail") == 0)
            hash = report_text_hash_words(hash, d->fields[i].value, d->fields[i].length);
        for (size_t k = 0; k < sizeof keys / sizeof *keys; k++) {
            if (strcmp(d->fields[i].key, keys[k]) == 0)
                hash = esi_fnv_add(hash, d->fields[i].value, d->fields[i].length);
        }
    }
    return hash | 1;
}

bool esi_report_text_may_wait(const struct esi_report_text *d)
{
    return d != &emergency;
}

/* ---- writing ---- */

/* Writes the report in the calling thread. */
static void report_text_put_out(esi_report_sink *sink, struct esi_report_text *d,
                                const struct esi_log_event *event)
{
    struct esi_text out;
    esi_text_init(&out, d->out_bytes, sizeof d->out_bytes);
    if (sink) {
        if (atomic_load_explicit(&is_json, memory_order_relaxed))
            esi_log_json(&out, event);
        else
            esi_log_text(&out, event, false);
        sink(out.bytes, out.length);
        return;
    }
    const enum esi_log_format format = esi_log_format_now();
    if (!esi_log_is_for(event, format != ESI_LOG_JSON))
        return;
    esi_log_line(&out, event, format, false);
    esi_log_frame(&out, '0' + event->level);
    esi_log_write(&out);
}

static void report_text_give_back(struct esi_report_text *d)
{
    if (d == &emergency)
        atomic_flag_clear_explicit(&emergency_is_taken, memory_order_release);
    else
        esi_unmap(d, sizeof *d);
}

void esi_report_text_publish(struct esi_report_text *d)
{
    int saved_errno = errno;
    char pid[ESI_LOG_WHO_BYTES], name[ESI_LOG_WHO_BYTES];
    struct esi_log_event event = {.ns = d->ns,
                                  .level = d->level,
                                  .code = d->code,
                                  .message = d->heading.bytes,
                                  .message_length = d->heading.length,
                                  .fields = d->fields,
                                  .field_count = d->field_count,
                                  .audience = d->audience};
    esi_text_init(&event.who.pid, pid, sizeof pid);
    esi_print_short(&event.who.pid, esi_from_local_pid(d->id));
    esi_text_init(&event.who.name, name, sizeof name);
    if (d->name.w)
        esi_text_strn(&event.who.name, es_atom_text(d->name), es_atom_length(d->name));
    event.who.label =
        (struct esi_text){.bytes = d->label, .size = sizeof d->label, .length = strlen(d->label)};
    event.who.metadata = d->metadata;
    event.who.metadata_size = d->metadata_size;
    if (d->level == ESI_LOG_ERROR)
        esi_crash_history_add_report(d->id, &event);
    esi_report_sink *sink = atomic_load_explicit(&the_sink, memory_order_acquire);
    if (sink || !esi_log_offer(&event))
        report_text_put_out(sink, d, &event);
    report_text_give_back(d);
    errno = saved_errno;
}

void esi_report_text_tell_suppressed(uint64_t count)
{
    struct esi_report_text *d = esi_report_text_begin(ESI_LOG_WARNING, "E0199", 0);
    if (!d)
        return;
    esi_text_str(&d->heading, "suppressed ");
    esi_text_u64(&d->heading, count);
    esi_text_str(&d->heading, count == 1 ? " report" : " reports");
    esi_report_text_publish(d);
}
