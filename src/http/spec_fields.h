/* http/spec_fields.h - the rules for es_http_spec in an upgrade. */
#ifndef HTTP_SPEC_FIELDS_H
#define HTTP_SPEC_FIELDS_H

#include "base/spec_field.h"

/* For struct esi_http_hooks. */
extern const struct esi_spec_field esi_http_spec_fields[];

#endif
