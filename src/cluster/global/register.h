/* cluster/global/register.h - registers global names at all nodes. */
#ifndef CLUSTER_GLOBAL_REGISTER_H
#define CLUSTER_GLOBAL_REGISTER_H

#include <engset/term.h>

/* The main function of the process global_registrar, which handles the registrations of this node one at a
 * time. */
void esi_global_registrar_main(es_term unused);

#endif
