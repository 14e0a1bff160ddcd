/* commands.h - the commands, and what they know of their connection. */
#pragma once
#include "kv.h"

typedef struct {
    es_table subscriptions; /* Channel => 0; none before the first SUBSCRIBE or UNSUBSCRIBE */
    es_term mget;           /* the keys of an MGET whose answer is incomplete, or none */
    size_t mget_offset;     /* of the next key */
    es_term blpop;          /* the key for which a BLPOP waits, or none */
    es_ref blpop_timer;
    size_t answer_bytes;  /* grows with each bulk string that is written */
    int64_t credit_bytes; /* see store_admits() */
} session;

typedef struct {
    const char *name;
    int64_t count_min, count_max; /* of arguments */
    void (*run)(session *self, es_bin words);
    bool is_for_subscribers, is_not_for_transactions;
} command;

/* Returns the command of a request with `count` arguments. NULL: it is refused, and the error is written. */
const command *command_find(const session *self, es_bin name, int64_t count, bool is_in_transaction);
bool session_is_subscriber(const session *self);
/* Writes the next value of self->mget. */
void session_continue_mget(session *self);
/* Ends the wait of a BLPOP, if there is one. */
void session_end_blpop(session *self);
/* Handles a message of PUBLISH, of LPUSH, or of the timer of a BLPOP. False: `info` is none of these. */
bool session_info(session *self, es_term info);
