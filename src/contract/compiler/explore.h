/* contract/compiler/explore.h - explores each interleaving of the messages of a contract. */
#ifndef CONTRACT_COMPILER_EXPLORE_H
#define CONTRACT_COMPILER_EXPLORE_H

#include "contract/compiler/model.h"

enum esi_explore_fault {
    ESI_EXPLORE_OK,
    ESI_EXPLORE_UNKNOWN,  /* `side` gets `message` in `state`, which does not have it */
    ESI_EXPLORE_DEADLOCK, /* `side` waits in `state` for a message that never comes */
    ESI_EXPLORE_OVERFLOW, /* too many messages wait for `side` */
    ESI_EXPLORE_TOO_LARGE /* there are too many interleavings */
};

struct esi_exploration {
    enum esi_explore_fault fault;
    int side;
    uint16_t state, message;
    uint32_t capacity[2]; /* how many messages to each side can wait */
};

/* Returns the first fault, or the capacities of the queues. Call it when contract->sides is complete. */
struct esi_exploration esi_explore_contract(const struct esi_contract *contract, struct esi_arena *arena);

#endif
