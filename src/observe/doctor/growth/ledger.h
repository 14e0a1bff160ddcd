/* observe/doctor/growth/ledger.h - holds a series of samples for each figure and owner. */
#ifndef OBSERVE_DOCTOR_GROWTH_LEDGER_H
#define OBSERVE_DOCTOR_GROWTH_LEDGER_H

#include "base/map.h"
#include "observe/doctor/growth/trend.h"

/* Each enum esi_leak is a figure. These others help to interpret them. */
enum {
    ESI_FIGURE_ABANDONED = ESI_LEAKS, /* processes that nothing is known to end */
    ESI_FIGURE_RECENCY,               /* only chooses the one of these that has run last */
    ESI_FIGURE_CALLERS,               /* processes that wait for another one */
    ESI_FIGURE_CLAIMS,                /* owned descriptors, always by function */
    ESI_FIGURE_DUE,                   /* timers that will fire before long */
    ESI_FIGURE_ATOM_MAKER,            /* 1 for the function that has made the newest atom */
    ESI_FIGURE_REDUCTIONS,
    ESI_FIGURE_KNOWN_BYTES,   /* of processes, messages and tables */
    ESI_FIGURE_PROCESS_BYTES, /* the part of these that processes count */
    ESI_FIGURE_TABLE_BYTES,   /* the part that tables count */
    ESI_FIGURE_CHUNK_BYTES,   /* the part that the pool counts and has not got from malloc() */
    ESI_FIGURES
};

struct esi_owner {
    enum { ESI_OWNER_NODE, ESI_OWNER_FUNCTION, ESI_OWNER_PROCESS, ESI_OWNER_TABLE } kind;
    uint64_t value; /* 0, the function's address, the process's id, or the word of the es_table */
};
#define ESI_NODE_OWNER ((struct esi_owner){ESI_OWNER_NODE, 0})

struct esi_account {
    struct esi_map_node in_ledger;
    struct esi_owner owner;
    int64_t samples[ESI_TREND_SAMPLES];
    uint64_t process; /* that with the largest single amount in the latest sample; or 0 */
    int64_t process_amount;
    bool is_shared; /* several processes have added to the latest sample */
};

/* All zero: empty. */
struct esi_ledger {
    struct esi_map accounts[ESI_FIGURES];
    struct esi_account *recent[ESI_FIGURES];
    int sample; /* the one that is being taken */
    int64_t times_ms[ESI_TREND_SAMPLES];
    bool lacks_memory;
};

/* Adds to the current sample. Without memory it sets `lacks_memory`. */
void esi_ledger_add(struct esi_ledger *ledger, int figure, struct esi_owner owner, uint64_t process,
                    int64_t amount);

/* Returns an account of zeros if there is none. */
const struct esi_account *esi_ledger_get(const struct esi_ledger *ledger, int figure, struct esi_owner owner);

/* Returns the account after `previous` (NULL: the first), or NULL. */
const struct esi_account *esi_ledger_next(const struct esi_ledger *ledger, int figure,
                                          const struct esi_account *previous);

/* Returns the last sample less the first, but at least 0. */
int64_t esi_ledger_gain(const struct esi_ledger *ledger, int figure, struct esi_owner owner);

void esi_ledger_fini(struct esi_ledger *ledger);

#endif
