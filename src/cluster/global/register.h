/* cluster/global/register.h - registers global names at all nodes. */
#ifndef CLUSTER_GLOBAL_REGISTER_H
#define CLUSTER_GLOBAL_REGISTER_H

#include <engset/term.h>

/* The function of the process global_registrar, which does that for all processes of this node, one after the
 * other. */
void esi_registrar_of_names_main(es_term unused);

#endif
