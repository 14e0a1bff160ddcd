/* plan.c - keeps the entries and the steps of a plan, and their memory. */
#include "upgrade/plan/plan.h"

#include <stdarg.h>
#include <stdio.h>
#include "base/assert.h"
#include "base/fnv.h"
#include "proc/process/memory.h"

void esi_upgrade_plan_init(struct esi_upgrade_plan *plan)
{
    esi_assert(plan->from);
    esi_assert(plan->to);
    esi_list_init(&plan->entries);
    esi_list_init(&plan->steps);
    esi_list_init(&plan->memory);
    esi_map_init(&plan->entries_by_hash);
    esi_map_init(&plan->stopping_old);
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
    struct esi_plan_text text = {.action = action};
    va_list arguments;
    esi_assert(action < ESI_PLAN_ACTIONS);
    esi_assert(count >= 0);
    snprintf(text.subject, sizeof text.subject, "%s", subject);
    snprintf(text.field, sizeof text.field, "%s", field ? field : "");
    va_start(arguments, format);
    vsnprintf(text.detail, sizeof text.detail, format, arguments);
    va_end(arguments);

    const struct esi_key key = {esi_fnv(&text, sizeof text), 0};
    struct esi_map_node *equal = esi_map_find(&plan->entries_by_hash, key);
    if (equal) {
        ESI_CONTAINER_OF(equal, struct esi_plan_entry, by_hash)->count += count;
        return;
    }
    struct esi_plan_entry *entry = esi_plan_alloc(plan, sizeof *entry);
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

void esi_plan_add_step(struct esi_upgrade_plan *plan, const struct esi_plan_step *model)
{
    const bool is_update = model->kind == ESI_PLAN_STEP_UPDATE;
    esi_assert(is_update == (model->field != NULL));
    esi_assert(is_update || model->child);
    struct esi_plan_step *step = esi_plan_alloc(plan, sizeof *step);
    *step = *model;
    esi_list_push_back(&plan->steps, &step->in_plan);
}

bool esi_plan_starts_children(const struct esi_upgrade_plan *plan)
{
    return !esi_list_is_empty(&plan->steps) &&
           ESI_PLAN_STEP_OF(plan->steps.prev)->kind >= ESI_PLAN_STEP_START; /* starts come last */
}
