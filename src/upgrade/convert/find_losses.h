/* upgrade/convert/find_losses.h - finds the fields and the static variables that a change of version would drop, and
 * what it cannot compare. Call from: the release handler. */
#ifndef UPGRADE_CONVERT_FIND_LOSSES_H
#define UPGRADE_CONVERT_FIND_LOSSES_H

#include "upgrade/convert/find_chain.h"
#include "upgrade/convert/losses.h"

/* For tests that link the library statically, and so have no engset-types. Set it before the node starts. */
extern bool esi_losses_assume_comparable;

/* Adds the fields of the state of `part` that ES_CONVERT_FIELDS() drops on one link of its chain, in the direction of
 * the conversion. */
void esi_losses_find_fields(struct esi_losses *losses, const struct esi_part *part,
                            const struct esi_chain_link *link);

/* Adds the static variables of `from` that have changed, and prints a line for each new one. `is_down`: `to` is the
 * older version. */
void esi_losses_find_statics(struct esi_losses *losses, const struct esi_version *from,
                             const struct esi_version *to, bool is_down);

/* Prints the static variables of `to` that have changed while it ran before. */
void esi_losses_warn_of_stale_statics(const struct esi_version *from, const struct esi_version *to,
                                      bool is_down);

#endif
