/* upgrade/plan/rules.h - what a change of version does about each field of each specification.
 *
 * A field's *value* is one word that stands for its contents and has no pointer into a version. So it can be compared
 * after that version is gone. The test source/upgrade_rules fails if a field has no rule. */
#ifndef UPGRADE_PLAN_RULES_H
#define UPGRADE_PLAN_RULES_H

#include <engset/term.h>
#include "base/spec_field.h"

/* Each ends with a row without a name. */
extern const struct esi_spec_field esi_application_fields[], esi_supervisor_fields[], esi_child_fields[],
    esi_listener_fields[], esi_pool_fields[], esi_sql_fields[], esi_service_fields[], esi_entities_fields[];

/* Process only. */

void esi_values_read(const struct esi_spec_field *fields, const void *spec,
                     uint64_t out[static ESI_SPEC_FIELDS_MAX]);

/* Returns the index of a field that exists. */
int esi_spec_field_index(const struct esi_spec_field *fields, const char *name);

uint64_t esi_value_of_name(const char *name);

/* An integer, a text or a list of atoms has the value of the field that it overrides. It may be es_none(). Without
 * memory the caller exits. */
uint64_t esi_value_of_setting(es_term setting);

#endif
