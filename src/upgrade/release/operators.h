/* upgrade/release/operators.h - decides which other nodes may change this one. Any thread. */
#ifndef UPGRADE_RELEASE_OPERATORS_H
#define UPGRADE_RELEASE_OPERATORS_H

#include <stdbool.h>

/* Borrows es_release_options.operators until the next call. */
void esi_operators_set(const char *const *names);

bool esi_operators_are_listed(void);

/* Without a list, the nodes of this host are operators. */
bool esi_is_operator(const char *node);

#endif
