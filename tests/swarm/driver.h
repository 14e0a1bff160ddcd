/* tests/swarm/driver.h - the first process of a node. */
#ifndef TESTS_SWARM_DRIVER_H
#define TESTS_SWARM_DRIVER_H

/* Runs the plan as the node whose index is the int at `index`. Returns only if all checks have passed. */
void driver_main(void *index);

#endif
