/* obstacle.c - the conditions under which a limit, a name or a listener's socket can change in place. */
#include "upgrade/plan/obstacle.h"

#include "base/assert.h"

static const struct esi_obstacle no_obstacle = {.needs_restart = false};
static const struct esi_obstacle by_rule = {.needs_restart = true};

/* Is the new address of a listener free, while all listeners still have their old ones? */
static bool listener_can_move(const struct esi_spec_report *listener)
{
    const int address = esi_spec_field_index(esi_listener_fields, "address");
    const uint16_t port = listener->ports[ESI_AFTER];
    esi_assert(listener->fields == esi_listener_fields);
    for (const struct esi_spec_report *other = NULL; (other = esi_survey_next(other));) {
        if (other->fields != esi_listener_fields)
            continue;
        const uint64_t taken = other->change.values[ESI_BEFORE][address];
        if (port ? other->ports[ESI_BEFORE] == port : taken == listener->change.values[ESI_AFTER][address])
            return false;
    }
    return true;
}

/* Can the running child take its new limit? A start function may set limits of its own, which apply where the
 * specification has none. They could not be restored. */
static bool limit_can_change(const struct esi_plan_subject *s, const struct esi_spec_field *field,
                             uint64_t old)
{
    esi_assert(s->child);
    const es_child_spec *spec = s->child->change->specs[ESI_AFTER];
    const bool is_memory = field->offset == offsetof(es_child_spec, memory_limit_bytes);
    const int64_t limit = is_memory ? (int64_t)spec->memory_limit_bytes : spec->message_limit;
    es_info info;
    if (spec->isolated || !es_process_info(s->pid, &info))
        return false;
    if (spec->start && (limit == 0 || old == 0))
        return false;
    return limit == 0 || limit >= (is_memory ? info.memory_bytes + info.runtime_bytes : info.messages);
}

static struct esi_obstacle name_find_obstacle(const struct esi_upgrade_plan *plan,
                                              const struct esi_plan_subject *s,
                                              const struct esi_spec_field *field,
                                              const struct esi_started *started)
{
    esi_assert(s->child);
    const bool is_via = field->rule == ESI_FIELD_VIA;
    const bool is_pending = started->version.w != plan->from->atom.w;
    if (is_via && is_pending) /* the text of the old name is gone */
        return by_rule;
    const bool has_name = is_via ? s->child->change->specs[ESI_BEFORE]->via != NULL : started->value != 0;
    if (has_name && plan->has_old_code)
        return (struct esi_obstacle){true, "old code may still use the name"};
    return no_obstacle;
}

struct esi_obstacle esi_obstacle_find(const struct esi_upgrade_plan *plan,
                                      const struct esi_plan_subject *subject,
                                      const struct esi_spec_field *field, const struct esi_started *started)
{
    esi_assert(field->rule >= ESI_FIELD_RESTART);
    switch (field->rule) {
    case ESI_FIELD_LIMIT:
        if (limit_can_change(subject, field, started->value))
            return no_obstacle;
        return (struct esi_obstacle){true, "the running process cannot take that limit"};
    case ESI_FIELD_NAME:
    case ESI_FIELD_VIA:
        return name_find_obstacle(plan, subject, field, started);
    case ESI_FIELD_ADDRESS:
        if (listener_can_move(subject->report))
            return no_obstacle;
        return (struct esi_obstacle){true, "a listener still has that port"};
    case ESI_FIELD_SOCKET:
        return listener_can_move(subject->report) ? no_obstacle : by_rule;
    case ESI_FIELD_LISTENER:
    case ESI_FIELD_POOL_SIZE:
        return no_obstacle;
    default:
        return by_rule;
    }
}
