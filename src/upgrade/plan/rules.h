/* upgrade/plan/rules.h - what a change of version does about each field of each specification.
 *
 * A field's *value* is one word that stands for its contents and has no pointer into a version. So it can be compared
 * after that version is gone. The test source/upgrade_rules fails if a field has no rule. */
#ifndef UPGRADE_PLAN_RULES_H
#define UPGRADE_PLAN_RULES_H

#include <engset/term.h>

enum esi_field_rule {
    ESI_FIELD_ELSEWHERE, /* other code compares it, and rejects what cannot change */
    ESI_FIELD_LIVE,      /* it is read at each use */
    ESI_FIELD_FOR_NEW,   /* it applies to later connections or entities */
    ESI_FIELD_RESTART,
    /* The following need a step of the plan, or else a restart. */
    ESI_FIELD_LIMIT,
    ESI_FIELD_NAME,
    ESI_FIELD_VIA,
    ESI_FIELD_ADDRESS,
    ESI_FIELD_SOCKET,    /* it changes only with the address */
    ESI_FIELD_LISTENER,  /* the listener reads it again on request */
    ESI_FIELD_POOL_SIZE, /* of ES_SQL() */
};

/* Only the first three are printed: the others may contain a password. */
enum esi_value_type {
    ESI_VALUE_NUMBER,
    ESI_VALUE_NAME,      /* an atom; 0: NULL */
    ESI_VALUE_BEHAVIOUR, /* likewise, its C name */
    ESI_VALUE_STRING,    /* this and the next two are hashes */
    ESI_VALUE_TERM,
    ESI_VALUE_STRINGS,
    ESI_VALUE_BYTES,
    ESI_VALUE_POINTER, /* whether it is set */
};

struct esi_spec_field {
    const char *name;
    uint16_t offset, size;
    enum esi_value_type type;
    enum esi_field_rule rule;
};

enum { ESI_SPEC_FIELDS_MAX = 32 };

/* Each ends with a row without a name. */
extern const struct esi_spec_field esi_application_fields[], esi_supervisor_fields[], esi_child_fields[],
    esi_listener_fields[], esi_http_fields[], esi_pool_fields[], esi_sql_fields[], esi_service_fields[],
    esi_entities_fields[];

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
