/* finding.c - composes a finding: its sentences, its processes and its hint. */
#include "observe/doctor/finding.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"

enum { FINDINGS_OF_A_KIND_MAX = 20 };

bool esi_finding_begin(struct esi_finding *finding, const char *kind)
{
    if (!finding->kind || strcmp(finding->kind, kind) != 0)
        finding->count_of_kind = 0;
    finding->kind = kind;
    finding->text[0] = '\0';
    finding->culprit_count = 0;
    if (++finding->count_of_kind <= FINDINGS_OF_A_KIND_MAX)
        return true;
    finding->omitted++;
    return false;
}

const struct esi_culprit *esi_finding_add(struct esi_finding *finding, const struct esi_identity *process,
                                          const struct esi_source_frame *location)
{
    esi_assert(finding->culprit_count < ESI_CULPRITS_MAX);
    struct esi_culprit culprit = {.pid.id = process->id, .has_location = location != NULL};
    if (location)
        culprit.location = *location;
    char pid[sizeof culprit.number];
    es_print(pid, sizeof pid, esi_from_local_pid(process->id));
    snprintf(culprit.number, sizeof culprit.number, "%.*s", (int)strlen(pid) - 2, pid + 1);
    snprintf(culprit.name, sizeof culprit.name, "%s",
             process->name ? es_atom_text((es_atom){process->name}) : process->label);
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
    vsnprintf(finding->text + length, sizeof finding->text - length, format, arguments);
    va_end(arguments);
}

void esi_finding_print_location(struct esi_finding *finding, const struct esi_culprit *culprit)
{
    const struct esi_symbol *symbol = &culprit->location.symbol;
    if (symbol->line)
        esi_finding_print(finding, " at %s:%d (%s)", symbol->file, symbol->line, symbol->function);
    else
        esi_finding_print(finding, " in %s", symbol->function[0] ? symbol->function : "an unknown function");
}

void esi_finding_end(struct esi_finding *finding, size_t count, const char *advice, const char *subcommand,
                     const char *arguments)
{
    struct esi_query *query = finding->query;
    char hint[300];
    snprintf(hint, sizeof hint, "%s Next: engset %s NODE%s%s", advice, subcommand, *arguments ? " " : "",
             arguments);
    esi_put_object(query, NULL);
    esi_put_text(query, "kind", finding->kind);
    esi_put_text(query, "text", finding->text);
    esi_put_text(query, "hint", hint);
    esi_put_int(query, "count", (int64_t)count);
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
