/* finding.c - composes a finding: its sentences, its processes and its hint. */
#include "observe/doctor/finding.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include "backtrace/symbol_name.h"
#include "base/assert.h"
#include "base/character.h"
#include "observe/doctor/kinds.h"

enum { FINDINGS_OF_A_KIND_MAX = 20, HINT_BYTES = 512 };

struct esi_note {
    struct esi_note *next;
    struct esi_finding finding;
    size_t count;
    char hint[HINT_BYTES];
};

static uint64_t kind_bit(const char *kind)
{
    const uint64_t bit = esi_doctor_kind(kind);
    esi_assert(bit);
    return bit;
}

bool esi_finding_is_skipped(const struct esi_finding *finding, const char *kind)
{
    return finding->skipped & kind_bit(kind);
}

void esi_finding_examine(struct esi_finding *finding, const char *kinds)
{
    for (const char *at = kinds; *at; at += strspn(at, " ")) {
        const size_t length = strcspn(at, " ");
        const uint64_t bit = esi_doctor_kind_find(at, length);
        esi_assert(bit);
        finding->examined |= bit & ~finding->skipped;
        at += length;
    }
}

static bool finding_begin(struct esi_finding *finding, const char *kind, bool is_note)
{
    if (esi_finding_is_skipped(finding, kind))
        return false;
    finding->kind = kind;
    finding->is_note = is_note;
    finding->text[0] = '\0';
    finding->culprit_count = 0;
    finding->waiters = 0;
    int *count = &finding->counts[is_note][__builtin_ctzll(kind_bit(kind))];
    *count += 1;
    if (*count <= FINDINGS_OF_A_KIND_MAX)
        return true;
    if (!is_note)
        finding->omitted++;
    return false;
}

bool esi_finding_begin(struct esi_finding *finding, const char *kind)
{
    return finding_begin(finding, kind, false);
}

bool esi_finding_begin_note(struct esi_finding *finding, const char *kind)
{
    return finding_begin(finding, kind, true);
}

const struct esi_culprit *esi_finding_add(struct esi_finding *finding, const struct esi_identity *process,
                                          const struct esi_source_frame *location)
{
    esi_assert(finding->culprit_count < ESI_CULPRITS_MAX);
    struct esi_culprit culprit = {.pid.id = process->id, .has_location = location != NULL};
    if (location) {
        culprit.location = *location;
        esi_symbol_name_by_offset(&culprit.location.symbol);
    }
    char pid[sizeof culprit.number];
    es_print(pid, sizeof pid, esi_from_local_pid(process->id));
    snprintf(culprit.number, sizeof culprit.number, "%.*s", (int)strlen(pid) - 2, pid + 1);
    const int length = snprintf(culprit.name, sizeof culprit.name, "%s",
                                process->name ? es_atom_text((es_atom){process->name}) : process->label);
    esi_character_trim(culprit.name, sizeof culprit.name, length);
    snprintf(culprit.title, sizeof culprit.title, "%s%s%s", culprit.name, culprit.name[0] ? " " : "", pid);
    finding->culprits[finding->culprit_count] = culprit;
    return &finding->culprits[finding->culprit_count++];
}

const struct esi_culprit *esi_finding_add_living(struct esi_finding *finding, uint64_t id)
{
    const es_pid pid = {.id = id};
    struct esi_identity process = {.id = id};
    es_info info;
    if (es_process_info(pid, &info)) {
        process.name = info.name.w;
        memcpy(process.label, info.label, sizeof process.label);
    }
    struct esi_source_frame location;
    return esi_finding_add(finding, &process, esi_process_locate(pid, &location) ? &location : NULL);
}

void esi_finding_print(struct esi_finding *finding, const char *format, ...)
{
    const size_t length = strlen(finding->text);
    va_list arguments;
    va_start(arguments, format);
    const int added = vsnprintf(finding->text + length, sizeof finding->text - length, format, arguments);
    va_end(arguments);
    esi_character_trim(finding->text + length, sizeof finding->text - length, added);
}

void esi_finding_print_location(struct esi_finding *finding, const struct esi_culprit *culprit)
{
    const struct esi_symbol *symbol = &culprit->location.symbol;
    if (symbol->line)
        esi_finding_print(finding, " at %s:%d (%s)", symbol->file, symbol->line, symbol->function);
    else
        esi_finding_print(finding, " in %s", symbol->function[0] ? symbol->function : "an unknown function");
}

void esi_finding_print_waiters(struct esi_finding *finding, int64_t waiters)
{
    finding->waiters = waiters;
    if (waiters)
        esi_finding_print(finding, " %lld %s for it.", (long long)waiters,
                          waiters == 1 ? "process waits" : "processes wait");
}

static void finding_put(const struct esi_finding *finding, size_t count, const char *hint)
{
    struct esi_query *query = finding->query;
    esi_put_object(query, NULL);
    esi_put_text(query, "kind", finding->kind);
    esi_put_text(query, "text", finding->text);
    esi_put_text(query, "hint", hint);
    esi_put_int(query, "count", (int64_t)count);
    esi_put_int(query, "waiters", finding->waiters);
    esi_put_list(query, "processes");
    for (size_t i = 0; i < finding->culprit_count; i++) {
        const struct esi_culprit *culprit = &finding->culprits[i];
        esi_put_object(query, NULL);
        esi_put_process(query, "pid", culprit->pid);
        esi_put_text(query, "name", culprit->name[0] ? culprit->name : NULL);
        if (culprit->has_location)
            esi_put_frame(query, "location", &culprit->location);
        else
            esi_put_text(query, "location", NULL);
        esi_put_end(query);
    }
    esi_put_end(query);
    esi_put_end(query);
}

void esi_finding_end(struct esi_finding *finding, size_t count, const char *advice, const char *subcommand,
                     const char *arguments)
{
    char hint[HINT_BYTES];
    snprintf(hint, sizeof hint, "%s Next: engset %s NODE%s%s", advice, subcommand, *arguments ? " " : "",
             arguments);
    if (!finding->is_note) {
        finding_put(finding, count, hint);
        return;
    }
    struct esi_note *note = malloc(sizeof *note);
    if (!note) {
        esi_query_fail(finding->query, "the node has no memory for the notes");
        return;
    }
    *note = (struct esi_note){.finding = *finding, .count = count};
    memcpy(note->hint, hint, sizeof hint);
    struct esi_note **last = &finding->notes;
    while (*last)
        last = &(*last)->next;
    *last = note;
}

static void kinds_put(struct esi_query *query, const char *key, uint64_t kinds)
{
    char names[] = ESI_DOCTOR_KINDS;
    esi_put_list(query, key);
    for (char *rest = names; rest; kinds >>= 1) {
        const char *name = strsep(&rest, " ");
        if (kinds & 1)
            esi_put_text(query, NULL, name);
    }
    esi_put_end(query);
}

void esi_findings_close(struct esi_finding *finding)
{
    struct esi_query *query = finding->query;
    esi_put_end(query);
    esi_put_int(query, "omitted", finding->omitted);
    esi_put_list(query, "notes");
    while (finding->notes) {
        struct esi_note *note = finding->notes;
        finding->notes = note->next;
        finding_put(&note->finding, note->count, note->hint);
        free(note);
    }
    esi_put_end(query);
    kinds_put(query, "examined", finding->examined);
    kinds_put(query, "skipped", finding->skipped);
}
