/* upgrade/convert/losses.h - counts the named losses of an upgrade, and compares them with those that the operator
 * accepts. A dropped field is named BEHAVIOUR.FIELD, and a child that keeps its old code by its path. */
#ifndef UPGRADE_CONVERT_LOSSES_H
#define UPGRADE_CONVERT_LOSSES_H

#include <engset/term.h>

enum { ESI_ACCEPTED_MAX = 64, ESI_LOSS_NAMES_BYTES = 112 };

/* A list of names, of which only the first ones may fit. */
struct esi_loss_names {
    int64_t count, omitted;
    char text[ESI_LOSS_NAMES_BYTES];
};

/* Set `accepted`, and zero the rest. */
struct esi_losses {
    es_bin accepted; /* borrowed: names with spaces between them */
    uint64_t used;   /* a bit for each of them that is the name of a loss */
    struct esi_loss_names all, unaccepted;
};

/* Is `names` a valid value of `accepted`? */
bool esi_losses_can_be_accepted(es_bin names);

void esi_losses_add(struct esi_losses *losses, const char *name);

/* Writes "a, b and 3 more". Returns `out`. */
const char *esi_loss_names_print(const struct esi_loss_names *names, char *out, size_t size);

/* Returns the accepted names that match no loss. `used` has the bits of all lists with these `accepted` names. */
struct esi_loss_names esi_losses_find_unused(es_bin accepted, uint64_t used);

#endif
