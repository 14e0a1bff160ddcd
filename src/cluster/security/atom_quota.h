/* cluster/security/atom_quota.h - limits the atoms that other nodes make, since atoms are never freed.
 *
 * A node may make ESI_ATOMS_PER_NODE atoms over all its connections. All nodes together may fill half of the
 * atom table. A node that has used its quota is refused until es_admit_node(). All functions: any thread. */
#ifndef CLUSTER_SECURITY_ATOM_QUOTA_H
#define CLUSTER_SECURITY_ATOM_QUOTA_H

#include <engset/term.h>

enum { ESI_ATOMS_PER_NODE = 100000 };

/* Returns how many atoms `node` may still make. */
uint32_t esi_atom_quota_left(es_atom node);

/* Returns true if `node` must be refused. A node that has made no atom is never refused, so that an operator
 * can connect. */
bool esi_atom_quota_is_spent(es_atom node);

/* Charges `count` atoms to `node`. Logs a warning at 80% of its quota, and at 80% of the common quota. */
void esi_atom_quota_use(es_atom node, uint32_t count);

#endif
