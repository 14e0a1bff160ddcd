/* reports.c - keeps the reports of the open survey, which any process may submit. */
#include "upgrade/plan/reports.h"

#include <stdio.h>
#include <string.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"

static struct {
    pthread_mutex_t lock;   /* guards the rest */
    struct esi_map reports; /* by pid and table of fields */
    bool is_open;
} survey = {.lock = PTHREAD_MUTEX_INITIALIZER};

#define REPORT_OF(node) ((node) ? ESI_CONTAINER_OF((node), struct esi_spec_report, in_survey) : NULL)

static void report_free(void *memory)
{
    struct esi_spec_report *report = memory;
    for (int64_t i = 0; report && i < report->child_count; i++) {
        struct esi_spec_change *change = report->children[i].change;
        const bool is_shared = !report->children[i].id.w && i > 0;
        if (!change || is_shared)
            continue;
        esi_free(change->specs[ESI_BEFORE]);
        esi_free(change->specs[ESI_AFTER]);
        esi_free(change);
    }
    esi_free(report);
}

bool esi_spec_report_allocate(void *slot, size_t size)
{
    esi_enter();
    void *memory = esi_alloc_zeroed(1, size);
    memcpy(slot, (void *)&memory, sizeof memory);
    esi_leave();
    return memory != NULL;
}

struct esi_spec_report *esi_spec_report_new(const struct esi_spec_report *model, int64_t child_capacity)
{
    struct esi_process *self = esi_enter();
    struct esi_spec_report *report =
        esi_alloc_zeroed(1, sizeof *report + (size_t)child_capacity * sizeof *report->children);
    if (report && esi_own(self, report, report_free) != ES_OK) {
        esi_free(report);
        report = NULL;
    }
    esi_leave();
    if (report)
        *report = *model;
    return report;
}

void esi_spec_report_init(struct esi_spec_report *report, const char *name,
                          const struct esi_spec_field *fields, const void *before, const void *after)
{
    *report = (struct esi_spec_report){.pid = es_self(), .owner = es_self(), .fields = fields};
    snprintf(report->name, sizeof report->name, "%s", name);
    esi_values_read(fields, before, report->change.values[ESI_BEFORE]);
    esi_values_read(fields, after, report->change.values[ESI_AFTER]);
}

uint64_t *esi_spec_report_value(struct esi_spec_report *report, int side, const char *field)
{
    return &report->change.values[side][esi_spec_field_index(report->fields, field)];
}

es_err esi_spec_report_submit(struct esi_spec_report *report, bool is_complete)
{
    if (report) {
        const struct esi_key key = {report->pid.id, (uintptr_t)report->fields};
        esi_disown(esi_enter(), report, report_free);
        pthread_mutex_lock(&survey.lock);
        if (survey.is_open && is_complete) {
            report_free(esi_map_take(&survey.reports, key));
            esi_map_insert(&survey.reports, &report->in_survey, key);
        } else {
            report_free(report);
        }
        pthread_mutex_unlock(&survey.lock);
        esi_leave();
    }
    return report && is_complete ? ES_OK : es_fail(ES_ENOMEM, "there is no memory for the plan");
}

es_err esi_spec_report_submit_copy(const struct esi_spec_report *model)
{
    return esi_spec_report_submit(esi_spec_report_new(model, 0), true);
}

bool esi_spec_change_may_matter(const struct esi_spec_change *change)
{
    return memcmp(change->values[ESI_BEFORE], change->values[ESI_AFTER], sizeof change->values[0]) != 0 ||
           esi_started_next(ESI_STARTED_FIELDS, &(struct esi_started){0});
}

/* ---- for the release handler ---- */

static void survey_set_open(bool value)
{
    const uint32_t before = esi_uninterrupted_lock(&survey.lock);
    survey.is_open = value;
    esi_uninterrupted_unlock(&survey.lock, before);
}

void esi_spec_reports_open(void)
{
    esi_assert(!survey.reports.root); /* the last survey was cleared */
    survey_set_open(true);
}

void esi_survey_close(void)
{
    survey_set_open(false);
}

void esi_survey_clear(void)
{
    const uint32_t before = esi_uninterrupted_lock(&survey.lock);
    survey.is_open = false;
    while (survey.reports.root)
        report_free(esi_map_take(&survey.reports, survey.reports.root->key));
    esi_uninterrupted_unlock(&survey.lock, before);
}

struct esi_spec_report *esi_survey_next(const struct esi_spec_report *after)
{
    struct esi_map_node *node =
        after ? esi_map_next_after(&survey.reports, after->in_survey.key) : esi_map_first(&survey.reports);
    return REPORT_OF(node);
}

struct esi_spec_report *esi_survey_find_supervisor(es_pid pid)
{
    struct esi_map_node *node =
        esi_map_find(&survey.reports, (struct esi_key){pid.id, (uintptr_t)esi_supervisor_fields});
    return REPORT_OF(node);
}
