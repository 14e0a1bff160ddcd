/* plan.c - keeps the entries of a plan, and prints them as text or JSON. */
#include "upgrade/plan/plan.h"

#include <engset/logger.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include "base/fnv.h"
#include "base/text.h"
#include "proc/process/memory.h"
#include "upgrade/release/client_output.h"

enum { FIELD_BYTES = 48, DETAIL_BYTES = 232, LINE_BYTES = 512 };

struct plan_entry {
    struct esi_map_node by_hash;
    struct esi_list in_plan;
    int64_t count;
    bool is_printed;
    struct plan_text { /* zeroed, so that its bytes can be hashed */
        enum esi_plan_action action;
        char subject[ESI_SUBJECT_BYTES], field[FIELD_BYTES], detail[DETAIL_BYTES];
    } text;
};

static const struct {
    const char *name, *sign;
} actions[] = {
    [ESI_PLAN_START] = {"start", "+"},
    [ESI_PLAN_STOP] = {"stop", "-"},
    [ESI_PLAN_RESTART] = {"restart", "-/+"},
    [ESI_PLAN_UPDATE] = {"update", "~"},
    [ESI_PLAN_UPDATE_NEW] = {"update_new", "~"},
    [ESI_PLAN_PENDING] = {"pending_restart", "!"},
    [ESI_PLAN_NOT_UNDONE] = {"not_undone", "not undone:"},
    [ESI_PLAN_STATE] = {"state", ""},
    [ESI_PLAN_NOTE] = {"note", "note:"},
    [ESI_PLAN_WARNING] = {"warning", "warning:"},
};

void esi_upgrade_plan_init(struct esi_upgrade_plan *plan)
{
    esi_list_init(&plan->entries);
    esi_list_init(&plan->steps);
    esi_list_init(&plan->memory);
    esi_map_init(&plan->entries_by_hash);
    plan->dropped_counts = esi_plan_alloc(plan, plan->from->part_count * sizeof *plan->dropped_counts);
}

void esi_upgrade_plan_fini(struct esi_upgrade_plan *plan)
{
    while (!esi_list_is_empty(&plan->memory))
        es_free(esi_list_pop_front(&plan->memory));
}

void *esi_plan_alloc(struct esi_upgrade_plan *plan, size_t size)
{
    struct esi_list *block;
    while (!(block = esi_alloc_try(sizeof *block + size)))
        es_sleep(1);
    esi_list_push_back(&plan->memory, block);
    return block + 1;
}

void esi_plan_add(struct esi_upgrade_plan *plan, enum esi_plan_action action, const char *subject,
                  const char *field, int64_t count, const char *format, ...)
{
    struct plan_text text = {.action = action};
    va_list arguments;
    snprintf(text.subject, sizeof text.subject, "%s", subject);
    snprintf(text.field, sizeof text.field, "%s", field ? field : "");
    va_start(arguments, format);
    vsnprintf(text.detail, sizeof text.detail, format, arguments);
    va_end(arguments);

    const struct esi_key key = {esi_fnv(&text, sizeof text), 0};
    struct esi_map_node *equal = esi_map_find(&plan->entries_by_hash, key);
    if (equal) {
        ESI_CONTAINER_OF(equal, struct plan_entry, by_hash)->count += count;
        return;
    }
    struct plan_entry *entry = esi_plan_alloc(plan, sizeof *entry);
    entry->count = count;
    entry->text = text;
    esi_map_insert(&plan->entries_by_hash, &entry->by_hash, key);
    esi_list_push_back(&plan->entries, &entry->in_plan);
}

void esi_plan_count_dropped(struct esi_upgrade_plan *plan, const void *function)
{
    const struct esi_part *part = esi_version_part_by_main(plan->from, function);
    for (size_t i = 0; part && i < plan->from->part_count; i++)
        plan->dropped_counts[i] += plan->from->parts[i] == part;
}

/* ---- output ---- */

/* Truncates between two characters, so that a line is always valid JSON. */
static const char *json_escape(const char *string, char *out, size_t size)
{
    struct esi_text text;
    esi_text_init(&text, out, size);
    esi_text_escaped(&text, string, strlen(string));
    return out;
}

static void entry_print_json(const struct plan_entry *entry)
{
    struct plan_text escaped;
    esi_release_reply(
        "{\"action\":\"%s\",\"subject\":\"%s\",\"field\":\"%s\",\"processes\":%lld,\"detail\":\"%s\"}",
        actions[entry->text.action].name,
        json_escape(entry->text.subject, escaped.subject, sizeof escaped.subject),
        json_escape(entry->text.field, escaped.field, sizeof escaped.field), (long long)entry->count,
        json_escape(entry->text.detail, escaped.detail, sizeof escaped.detail));
}

static void entry_format(const struct plan_entry *entry, char line[static LINE_BYTES])
{
    const struct plan_text *text = &entry->text;
    const long long count = entry->count;
    const char *sign = actions[text->action].sign;
    if (text->action == ESI_PLAN_STATE)
        snprintf(line, LINE_BYTES, "%-24s %7lld %s  %s", text->subject, count,
                 count == 1 ? "process  " : "processes", text->detail);
    else if (count > 1)
        snprintf(line, LINE_BYTES, "%s %s (%lld processes): %s", sign, text->subject, count, text->detail);
    else
        snprintf(line, LINE_BYTES, "%s %s: %s", sign, text->subject, text->detail);
}

static void plan_print_actions(struct esi_upgrade_plan *plan, enum esi_plan_action last)
{
    char line[LINE_BYTES];
    ESI_LIST_EACH(node, &plan->entries)
    {
        struct plan_entry *entry = ESI_CONTAINER_OF(node, struct plan_entry, in_plan);
        const enum esi_plan_action action = entry->text.action;
        if (entry->is_printed || action > last)
            continue;
        entry->is_printed = true;
        entry_format(entry, line);
        if (plan->is_json)
            entry_print_json(entry);
        else
            esi_release_reply("  %s", line);
        if (!plan->is_dry && (action < ESI_PLAN_STATE || (action == ESI_PLAN_WARNING && entry->count > 0)))
            es_log(action >= ESI_PLAN_PENDING ? ES_LOG_WARNING : ES_LOG_NOTICE,
                   "release: plan for version %s: %s", plan->to->name, line);
    }
}

/* Changes keep their order, and notes follow them. */
void esi_plan_print(struct esi_upgrade_plan *plan)
{
    plan_print_actions(plan, ESI_PLAN_STATE);
    plan_print_actions(plan, ESI_PLAN_WARNING);
}
