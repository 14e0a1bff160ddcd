/* proc/fault/report_text.h - builds a report: a heading and fields, written as text or as JSON.
 *
 * Text:  error[E0101]: process kv <0.101.0> crashed: {signal,sigsegv,<<"handle+0x1c in kv">>}
 *          at              handle+0x1c in kv (src/kv.c:41)
 * JSON:  {"ts":"...","level":"error","code":"E0101","pid":"<0.101.0>","msg":"process kv ...","at":"..."}
 *
 * One thread at a time uses a text. report.c decides what reports say. */
#ifndef PROC_FAULT_REPORT_TEXT_H
#define PROC_FAULT_REPORT_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <engset/term.h>
#include "base/log.h"
#include "base/text.h"

enum {
    ESI_REPORT_TEXT_HEADING_BYTES = 640,
    ESI_REPORT_TEXT_ARENA_BYTES = 4096,
    ESI_REPORT_TEXT_METADATA_BYTES = 512
};

struct esi_report_text {
    int level;
    const char *code;
    uint64_t id;  /* the process that the report is about, or 0 */
    uint64_t ns;  /* since 1970 */
    es_atom name; /* of a process that has crashed, as the next two; 0: none */
    char label[ESI_LOG_LABEL_BYTES], metadata[ESI_REPORT_TEXT_METADATA_BYTES];
    size_t metadata_size;
    enum esi_log_audience audience;
    bool hides_strings; /* it shows only the size of a string: term/print.h */
    char heading_bytes[ESI_REPORT_TEXT_HEADING_BYTES];
    struct esi_text heading;
    int field_count;
    struct esi_log_field fields[ESI_LOG_FIELDS]; /* values in the arena */
    char arena_bytes[ESI_REPORT_TEXT_ARENA_BYTES];
    size_t arena_used;
    struct esi_text value; /* of the field that is being written */
    char out_bytes[ESI_LOG_LINE_BYTES];
};

/* May a report begin now? Counts it against the limit, and reports how many were suppressed before. Any
 * thread. */
bool esi_report_text_is_admitted(void);

/* Writes a report that says how many reports were suppressed. Any thread. */
void esi_report_text_tell_suppressed(uint64_t count);

/* Is ES_REPORTS=0 set? Is ES_REPORTS=all set? Any thread. */
bool esi_report_text_is_off(void);
bool esi_report_text_tells_exits(void);

/* Begins a report; end it with esi_report_text_publish(). NULL: there is no memory, and another thread uses
 * the reserve. The report is lost. Any thread. */
struct esi_report_text *esi_report_text_begin(int level, const char *code, uint64_t id);

/* Begins a field. Append the value to the text returned, then call esi_report_text_finish(). */
struct esi_text *esi_report_text_field(struct esi_report_text *d);

/* Ends the field. `key` is static text. A field for which there is no room is left out; room for the decision
 * is reserved. */
void esi_report_text_finish(struct esi_report_text *d, const char *key);

/* Adds a field. */
void esi_report_text_say(struct esi_report_text *d, const char *key, const char *value);

/* Adds the supervisor's decision as the last field. It replaces an earlier decision. */
void esi_report_text_set_decision(struct esi_report_text *d, const char *decision);

/* Returns a hash of the fields that say where and why the process has failed. It is never 0. */
uint64_t esi_report_text_cause(const struct esi_report_text *d);

/* May the report wait for a decision? Not if it uses the reserved memory. */
bool esi_report_text_may_wait(const struct esi_report_text *d);

/* Writes the report, or passes it to the logger, and frees it. Preserves errno. */
void esi_report_text_publish(struct esi_report_text *d);

#endif
