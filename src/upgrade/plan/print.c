/* print.c - prints the entries of a plan as text or JSON, and its summary. */
#include "upgrade/plan/print.h"

#include <engset/logger.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include "upgrade/release/client_output.h"

enum { LINE_BYTES = 512 };

enum kind {
    KIND_CHANGE,
    KIND_FAULT, /* a change that was not made, or not undone */
    KIND_STATE,
    KIND_REMARK,
};

/* clang-format off */
static const struct {
    const char *name, *sign; /* in JSON, and in a line */
    enum kind kind;
    bool is_routine;
} actions[ESI_PLAN_ACTIONS] = {
    [ESI_PLAN_START]           = {"start",           "+",           KIND_CHANGE, false},
    [ESI_PLAN_STOP]            = {"stop",            "-",           KIND_CHANGE, false},
    [ESI_PLAN_RESTART]         = {"restart",         "-/+",         KIND_CHANGE, false},
    [ESI_PLAN_UPDATE]          = {"update",          "~",           KIND_CHANGE, false},
    [ESI_PLAN_UPDATE_NEW]      = {"update_new",      "~",           KIND_CHANGE, false},
    [ESI_PLAN_PENDING]         = {"pending_restart", "!",           KIND_FAULT,  false},
    [ESI_PLAN_NOT_UNDONE]      = {"not_undone",      "not undone:", KIND_FAULT,  false},
    [ESI_PLAN_STATE_KEPT]      = {"state",           "",            KIND_STATE,  true},
    [ESI_PLAN_STATE_CONVERTED] = {"state",           "",            KIND_STATE,  false},
    [ESI_PLAN_STATE_DROPPED]   = {"state",           "",            KIND_STATE,  false},
    [ESI_PLAN_ROUTINE_NOTE]    = {"note",            "note:",       KIND_REMARK, true},
    [ESI_PLAN_NOTE]            = {"note",            "note:",       KIND_REMARK, false},
    [ESI_PLAN_WARNING]         = {"warning",         "warning:",    KIND_REMARK, false},
};
/* clang-format on */

/* ---- entries ---- */

static void entry_format(const struct esi_plan_entry *entry, char line[static LINE_BYTES])
{
    const struct esi_plan_text *text = &entry->text;
    const long long count = entry->count;
    const char *sign = actions[text->action].sign;
    if (actions[text->action].kind == KIND_STATE)
        snprintf(line, LINE_BYTES, "%-24s %7lld %s  %s", text->subject, count,
                 count == 1 ? "process  " : "processes", text->detail);
    else if (count > 1)
        snprintf(line, LINE_BYTES, "%s %s (%lld processes): %s", sign, text->subject, count, text->detail);
    else
        snprintf(line, LINE_BYTES, "%s %s: %s", sign, text->subject, text->detail);
}

static void entry_log(const struct esi_upgrade_plan *plan, const struct esi_plan_entry *entry,
                      const char *line)
{
    const enum kind kind = actions[entry->text.action].kind;
    const bool warns_of_process = entry->text.action == ESI_PLAN_WARNING && entry->count > 0;
    if (kind == KIND_CHANGE)
        es_log(ES_LOG_NOTICE, "release: plan for version %s: %s", plan->to->name, line);
    else if (kind == KIND_FAULT || warns_of_process)
        es_log(ES_LOG_WARNING, "release: plan for version %s: %s", plan->to->name, line);
}

/* A restart has one entry without a field, and one for each field that causes it. The second comparison adds to the
 * entries of the first, so each is counted when it is printed. */
static void entry_count(struct esi_upgrade_plan *plan, const struct esi_plan_entry *entry)
{
    const enum esi_plan_action action = entry->text.action;
    if (action == ESI_PLAN_RESTART && *entry->text.field)
        return;
    plan->printed_counts[action]++;
    if (action == ESI_PLAN_RESTART || action == ESI_PLAN_STOP)
        plan->lost_states += entry->count;
}

static void entry_print(struct esi_upgrade_plan *plan, struct esi_plan_entry *entry)
{
    const struct esi_release_client client = esi_release_client();
    const struct esi_plan_text *text = &entry->text;
    char line[LINE_BYTES];
    entry->is_printed = true;
    entry_count(plan, entry);
    entry_format(entry, line);
    if (client.is_json)
        esi_release_reply_json(&(struct esi_release_entry){actions[text->action].name, text->subject,
                                                           text->field, entry->count, text->detail});
    else if (!client.is_brief || !actions[text->action].is_routine)
        esi_release_reply("  %s", line);
    if (!plan->is_dry)
        entry_log(plan, entry, line);
}

static void plan_print_up_to(struct esi_upgrade_plan *plan, enum kind last)
{
    ESI_LIST_EACH(node, &plan->entries)
    {
        struct esi_plan_entry *entry = ESI_CONTAINER_OF(node, struct esi_plan_entry, in_plan);
        if (!entry->is_printed && actions[entry->text.action].kind <= last)
            entry_print(plan, entry);
    }
}

/* Changes keep their order, and remarks follow them. */
void esi_plan_print(struct esi_upgrade_plan *plan)
{
    plan_print_up_to(plan, KIND_STATE);
    plan_print_up_to(plan, KIND_REMARK);
}

/* ---- the summary ---- */

/* Appends a clause to a list of them. */
static __attribute__((format(printf, 3, 4))) void clauses_add(char clauses[static LINE_BYTES],
                                                              const char *separator, const char *format, ...)
{
    char clause[LINE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(clause, sizeof clause, format, arguments);
    va_end(arguments);
    const size_t length = strlen(clauses);
    snprintf(clauses + length, LINE_BYTES - length, "%s%s", length > 0 ? separator : "", clause);
}

/* Lists the subjects of the routine notes on `field`, which the brief form omits. Returns whether there is one. */
static bool notes_print_subjects(const struct esi_upgrade_plan *plan, const char *field,
                                 char names[static LINE_BYTES])
{
    enum { NAMED_MAX = 8 };
    long long count = 0;
    *names = '\0';
    ESI_LIST_EACH(node, &plan->entries)
    {
        const struct esi_plan_text *text = &ESI_CONTAINER_OF(node, struct esi_plan_entry, in_plan)->text;
        if (text->action != ESI_PLAN_ROUTINE_NOTE || strcmp(text->field, field) != 0)
            continue;
        count++;
        if (count <= NAMED_MAX)
            clauses_add(names, ", ", "%s", text->subject);
    }
    if (count > NAMED_MAX)
        clauses_add(names, " ", "and %lld more", count - NAMED_MAX);
    return count > 0;
}

static void summary_add_losses(const struct esi_upgrade_plan *plan, char summary[static LINE_BYTES])
{
    char names[LINE_BYTES];
    const struct esi_losses_printed dropped =
        esi_losses_print_all(plan->losses, ESI_LOSS_FIELD | ESI_LOSS_STATIC, names);
    if (dropped.count > 0)
        clauses_add(summary, "; ", "drops %s%s", names, dropped.is_truncated ? " and more" : "");
    if (plan->lost_states == 1)
        clauses_add(summary, "; ", "drops the state of 1 child");
    else if (plan->lost_states > 1)
        clauses_add(summary, "; ", "drops the states of %lld children", (long long)plan->lost_states);
    if (*plan->losses->unchecked)
        clauses_add(summary, "; ", "may drop what it cannot compare");
    if (!*summary)
        clauses_add(summary, "; ", "drops no state");
    if (notes_print_subjects(plan, "code", names))
        clauses_add(summary, "; ", "leaves old code in %s", names);
}

static void summary_print_inits(const struct esi_upgrade_plan *plan)
{
    const struct esi_release_client client = esi_release_client();
    char names[LINE_BYTES];
    if (notes_print_subjects(plan, "init", names) && client.is_brief && !client.is_json)
        esi_release_reply("  note: init does not run again in %s", names);
}

void esi_plan_print_summary(struct esi_upgrade_plan *plan)
{
    char summary[LINE_BYTES] = "", changes[LINE_BYTES] = "";
    esi_plan_print(plan);
    summary_print_inits(plan);
    const int64_t *counts = plan->printed_counts;
    const struct {
        int64_t count;
        const char *words;
    } rows[] = {
        {counts[ESI_PLAN_PENDING], "not applied"},
        {counts[ESI_PLAN_NOT_UNDONE], "not undone"},
        {counts[ESI_PLAN_STOP], "to stop"},
        {counts[ESI_PLAN_RESTART], "to restart"},
        {counts[ESI_PLAN_START], "to start"},
        {counts[ESI_PLAN_UPDATE] + counts[ESI_PLAN_UPDATE_NEW], "to change"},
        {counts[ESI_PLAN_STATE_CONVERTED], "to convert"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (rows[i].count > 0)
            clauses_add(changes, ", ", "%lld %s", (long long)rows[i].count, rows[i].words);
    }
    summary_add_losses(plan, summary);
    esi_release_reply("plan: %s; %s", summary, *changes ? changes : "only the code changes");
}
