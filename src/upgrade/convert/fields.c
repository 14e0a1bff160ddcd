/* fields.c - pairs the fields of two states by the debug information, or else by their .state. */
#include "upgrade/convert/fields.h"

#include <engset/struct.h>
#include <stdio.h>
#include <string.h>
#include "base/alloc.h"
#include "upgrade/convert/layout_check.h"
#include "term/struct.h"

struct plan {
    const struct esi_chain_link *link;
    size_t old_bits, new_bits; /* of the states */
    struct esi_route_step *step;
};

static es_err plan_refuse(const struct plan *plan, const char *field, const char *cause)
{
    return es_fail(ES_EINVAL,
                   "ES_CONVERT_FIELDS(%s, \"%s\") of version %s cannot copy the state (%s%s): write "
                   "ES_CONVERT() and ES_CONVERT_BACK()",
                   plan->link->conversion->name, plan->link->older->name, plan->link->newer->name, field,
                   cause);
}

static es_err plan_add(const struct plan *plan, size_t old_at, size_t new_at, size_t bits)
{
    struct esi_route_step *step = plan->step;
    const bool is_back = plan->link->conversion->kind == ESI_PART_BACK;
    if (old_at > plan->old_bits || bits > plan->old_bits - old_at || new_at > plan->new_bits ||
        bits > plan->new_bits - new_at)
        return plan_refuse(plan, "", "its debug information is wrong");
    struct esi_field_copy *copies = esi_realloc(step->copies, (step->copy_count + 1) * sizeof *copies);
    if (!copies)
        return ES_ENOMEM;
    step->copies = copies;
    copies[step->copy_count++] =
        (struct esi_field_copy){is_back ? new_at : old_at, is_back ? old_at : new_at, bits};
    return ES_OK;
}

static es_err plan_by_report(const struct plan *plan, const char *report)
{
    char text[ESI_LAYOUT_TEXT_BYTES];
    size_t old_at, new_at, bits;
    es_err error = ES_OK;
    while (error == ES_OK && esi_layout_next(&report, plan->link->conversion->state_name, "copy", text) &&
           sscanf(text, "%zu %zu %zu", &old_at, &new_at, &bits) == 3)
        error = plan_add(plan, old_at, new_at, bits);
    return error;
}

static es_err plan_by_descriptors(const struct plan *plan, const struct es_struct_descriptor *old,
                                  size_t old_at, const struct es_struct_descriptor *new, size_t new_at)
{
    es_err error = ES_OK;
    for (const struct es_struct_field *a = old->fields; a < old->fields + old->field_count; a++)
        for (const struct es_struct_field *b = new->fields;
             error == ES_OK &&b < new->fields + new->field_count; b++) {
            if (strcmp(a->name, b->name) != 0)
                continue;
            if (a->kind == ESI_FIELD_NESTED && b->kind == ESI_FIELD_NESTED)
                error = plan_by_descriptors(plan, a->type, old_at + a->offset, b->type, new_at + b->offset);
            else if (a->kind != b->kind || a->size != b->size ||
                     (a->type && !esi_struct_is_same(a->type, b->type)))
                error = plan_refuse(plan, a->name, " has another type");
            else
                error =
                    plan_add(plan, 8 * (old_at + a->offset), 8 * (new_at + b->offset), 8 * (size_t)a->size);
        }
    return error;
}

es_err esi_fields_plan(const struct esi_chain_link *link, const struct esi_part *older,
                       const struct esi_part *newer, struct esi_route_step *step)
{
    const struct plan plan = {link, 8 * older->state_bytes, 8 * newer->state_bytes, step};
    const char *report, *key = link->conversion->state_name;
    char text[ESI_LAYOUT_TEXT_BYTES] = "that needs -g or .state in both versions";
    const es_err error = esi_layout_report(link->older, link->newer, &report);
    if (esi_layout_find(report, key, "same", text))
        return plan_by_report(&plan, report);
    if (!esi_layout_find(report, key, "differs", text) && *older->layout && *newer->layout)
        return plan_by_descriptors(&plan, *older->layout, 0, *newer->layout, 0);
    (void)esi_layout_find(report, "both", "absent", text);
    return error == ES_OK ? plan_refuse(&plan, "", text) : error;
}
