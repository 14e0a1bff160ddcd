/* base/spec_field.h - describes a field of a specification, and what a change of version does about it. upgrade/plan/rules.h
 * reads such tables. A library that upgrade/ does not link has its own, and passes it in its hooks. */
#ifndef BASE_SPEC_FIELD_H
#define BASE_SPEC_FIELD_H

#include <stddef.h>
#include <stdint.h>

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

/* clang-format off */
#define ESI_SPEC_FIELD(spec, field, type, rule) \
    {#field, offsetof(spec, field), sizeof(__typeof__(((spec *)0)->field)), ESI_VALUE_##type, ESI_FIELD_##rule}
/* clang-format on */

#endif
