/* cluster/io/user.h - the process that prints for processes of other nodes. */
#ifndef CLUSTER_IO_USER_H
#define CLUSTER_IO_USER_H

#include <engset/term.h>

/* The main function of the process `user`: it writes to stdout what processes of other nodes print for
 * functions that this node has called there. */
void esi_user_main(es_term unused);

#endif
