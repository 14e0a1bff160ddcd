/* upgrade/convert/fields.h - lists what ES_CONVERT_FIELDS() copies. Call from: the release handler. */
#ifndef UPGRADE_CONVERT_FIELDS_H
#define UPGRADE_CONVERT_FIELDS_H

#include "behaviour/move.h"
#include "upgrade/convert/find_chain.h"

/* Sets the copies of `step`, which the caller frees by esi_free(). `older` and `newer` are the behaviour in
 * the versions of `link`. ES_EINVAL: a field has another type, or nothing describes the fields. ES_ENOMEM. */
es_err esi_fields_plan(const struct esi_chain_link *link, const struct esi_part *older,
                       const struct esi_part *newer, struct esi_route_step *step);

#endif
