/* tests/swarm/wave.h - a wave: workers run a fixed number of random steps while they are killed and
 * replaced. */
#ifndef TESTS_SWARM_WAVE_H
#define TESTS_SWARM_WAVE_H

/* Returns when all workers have exited. The caller traps exits. */
void wave_run(void);

#endif
