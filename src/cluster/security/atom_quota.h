/* cluster/security/atom_quota.h - how many atoms other nodes may make, for atoms are never freed.
 *
 * A node may make ESI_ATOMS_A_NODE of them, over all its connections, and all nodes together half of those
 * for which the table has room. A node that has made them all is refused until es_admit_node(). All
 * functions: any thread. */
#ifndef CLUSTER_SECURITY_ATOM_QUOTA_H
#define CLUSTER_SECURITY_ATOM_QUOTA_H

#include <engset/term.h>

enum { ESI_ATOMS_A_NODE = 100000 };

/* Returns how many atoms `node` may still make. */
uint32_t esi_quota_left(es_atom node);

/* Is `node` refused? One that has made no atom is not, so that an operator can connect. */
bool esi_quota_is_spent(es_atom node);

/* `node` has made `count` atoms. Logs when it has made most of its number, or all nodes most of theirs. */
void esi_quota_use(es_atom node, uint32_t count);

#endif
