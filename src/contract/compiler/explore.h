/* contract/compiler/explore.h - plays a contract: all orders in which the messages of both sides can arrive. */
#ifndef CONTRACT_COMPILER_EXPLORE_H
#define CONTRACT_COMPILER_EXPLORE_H

#include "contract/compiler/model.h"

enum esi_play_fault {
    ESI_PLAY_RIGHT,
    ESI_PLAY_UNKNOWN,  /* `side` gets `message` in `state`, which does not have it */
    ESI_PLAY_WAITING,  /* `side` waits in `state` for a message that never comes */
    ESI_PLAY_NO_ROOM,  /* too many messages wait for `side` */
    ESI_PLAY_TOO_LARGE /* there are too many orders */
};

struct esi_play {
    enum esi_play_fault fault;
    int side;
    uint16_t state, message;
    uint32_t room[2]; /* how many messages to each side can wait */
};

/* The sides of the contract are made. */
struct esi_play esi_play_contract(const struct esi_contract *contract, struct esi_memory *memory);

#endif
